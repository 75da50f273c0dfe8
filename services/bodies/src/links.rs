//! These bodies answer `/v1/links`.

use serde::{Deserialize, Serialize};

/// A peer that needs a snapshot is down after this silence.
const SILENCE_MS: u64 = 10_000;

/// All links, by peer.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Links))]
pub struct LinksBody {
    pub links: Vec<LinkBody>,
}

/// The link to one peer.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Link))]
pub struct LinkBody {
    /// The region at its other end.
    pub peer: String,
    /// `up`, `lagging`, `paused`, `down` or `needs_snapshot`.
    pub state: String,
    /// The time at which that state began. An outage begins when the peer was last heard.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub since: String,
    /// The reason why the link is not up.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub reason: Option<String>,
    /// The peer's own `impairment`, as it reports it.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub impairment: Option<String>,
    /// The replication breaker: `closed`, `open` or `half_open`.
    pub breaker: String,
    /// The circuit breakers of replication, forwarding and quorums, in this order.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, max_items = 3))]
    pub breakers: Vec<BreakerBody>,
    /// The age of the latest moment up to which all of the peer's writes are visible here.
    pub inbound_lag_ms: u64,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub last_heard_ms: Option<u64>,
    /// Own changes that the peer has not acknowledged: all of them if it has been silent since the start.
    pub outbound_pending_changes: u64,
    /// Their approximate size.
    pub outbound_pending_bytes: u64,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub rtt_ms: Option<f64>,
    /// The peer's wall clock minus this region's, measured in the shortest recent round trip.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub clock_skew_ms: Option<i64>,
    /// The region whose clock is wrong, if the two differ by more than `leader.clock_skew_ms_max`. Both are
    /// listed if the other regions' clocks cannot decide.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, max_items = 2))]
    pub wrong_clock: Vec<String>,
    pub bytes_sent: u64,
    pub bytes_received: u64,
    pub batches_sent: u64,
}

/// One circuit breaker of a link.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Breaker))]
pub struct BreakerBody {
    /// The traffic that it guards: `replication`, `forwarding` or `quorum`.
    pub path: String,
    /// `closed`, `open` or `half_open`.
    pub state: String,
    /// `silence`, `errors`, `slowness` or `paused`; null while it is closed.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub cause: Option<String>,
    /// The cause in words.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub reason: Option<String>,
    /// The time at which it last opened or closed.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub since: String,
    /// Its latest transitions since the region started, newest first.
    #[cfg_attr(feature = "openapi", schema(max_items = 16))]
    pub history: Vec<BreakerTransitionBody>,
}

/// A breaker opened, closed, or stayed open for another cause.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = BreakerTransition))]
pub struct BreakerTransitionBody {
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub at: String,
    /// `open` or `closed`.
    pub state: String,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub cause: Option<String>,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub reason: Option<String>,
}

/// The state of a link, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkState {
    Up,
    Lagging,
    Paused,
    NeedsSnapshot,
    Down,
}

impl LinkState {
    /// The contract's word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Lagging => "lagging",
            Self::Paused => "paused",
            Self::NeedsSnapshot => "needs_snapshot",
            Self::Down => "down",
        }
    }

    pub fn label(self) -> String {
        self.word().replace('_', " ")
    }
}

impl LinkBody {
    /// Returns the state. With an unknown word, changes are not known to flow, so the link counts as down.
    pub fn state(&self) -> LinkState {
        let known =
            [LinkState::Up, LinkState::Lagging, LinkState::Paused, LinkState::NeedsSnapshot];
        known.into_iter().find(|state| state.word() == self.state).unwrap_or(LinkState::Down)
    }

    /// Returns true if changes flow over the link.
    pub fn is_connected(&self) -> bool {
        self.state() <= LinkState::Lagging
    }

    /// Returns the state that the findings judge. A dead peer's link reports `needs_snapshot` once the journal
    /// has dropped its changes, but it is still down.
    pub fn effective_state(&self) -> LinkState {
        let is_silent = !self.can_dial() && self.last_heard_ms.is_none_or(|ms| ms >= SILENCE_MS);
        if self.state() == LinkState::NeedsSnapshot && is_silent {
            LinkState::Down
        } else {
            self.state()
        }
    }

    pub fn is_down(&self) -> bool {
        self.effective_state() == LinkState::Down
    }

    /// Returns true if this end paused the link. Only that end can resume it.
    pub fn is_paused_here(&self) -> bool {
        self.state() == LinkState::Paused && self.reason().starts_with("paused here")
    }

    /// Returns true if the connection that this end dials works.
    pub fn can_dial(&self) -> bool {
        self.breaker == "closed"
    }

    pub fn reason(&self) -> &str {
        self.reason.as_deref().unwrap_or_default()
    }
}
