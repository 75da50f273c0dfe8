//! The membership, and the way in which pages show the reports of regions.

use serde::Deserialize;
use tombolo_findings::report::Level;
pub(crate) use tombolo_findings::report::{
    Agreement, Link, Links, Region, State, Tables, Transition,
};
use tombolo_findings::{ImpactLevel, Severity};

use crate::format;

/// `GET /v1/members`.
#[derive(Debug, Deserialize)]
pub(super) struct Membership {
    pub(super) epoch: u64,
    pub(super) members: Vec<Member>,
    pub(super) removed: Vec<RemovedMember>,
    #[serde(default)]
    pub(super) warnings: Vec<String>,
    pub(super) agreement: Agreement,
}

#[derive(Debug, Deserialize)]
pub(super) struct Member {
    pub(super) region: String,
    pub(super) replication: String,
    pub(super) unconfirmed_by: Vec<String>,
    #[serde(default)]
    pub(super) joining: bool,
    pub(super) transfer: Option<Transfer>,
}

/// The state transfer that a member receives.
#[derive(Debug, Deserialize)]
pub(super) struct Transfer {
    pub(super) donor: String,
    pub(super) phase: String,
    pub(super) done: u64,
    pub(super) total: Option<u64>,
    pub(super) left_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct RemovedMember {
    pub(super) region: String,
    pub(super) unconfirmed_by: Vec<String>,
    pub(super) behind: Vec<String>,
}

/// A state that has a colour.
pub(super) trait Tone {
    /// The CSS class of its colour.
    fn tone(&self) -> &'static str;
}

impl Tone for State {
    fn tone(&self) -> &'static str {
        match self {
            Self::Up => "ok",
            Self::Lagging | Self::Paused => "warn",
            Self::NeedsSnapshot | Self::Down => "bad",
        }
    }
}

impl Tone for Severity {
    fn tone(&self) -> &'static str {
        match self {
            Self::Error => "bad",
            Self::Warning => "warn",
        }
    }
}

impl Tone for ImpactLevel {
    fn tone(&self) -> &'static str {
        match self {
            Self::Failing => "bad",
            Self::Degraded => "warn",
            Self::Working => "ok",
        }
    }
}

impl Tone for Level {
    fn tone(&self) -> &'static str {
        match self {
            Self::Ok => "own",
            Self::Warning => "warn",
            Self::Critical => "bad",
        }
    }
}

/// The measurements of a link, as text.
pub(super) trait LinkFigures {
    fn round_trip(&self) -> String;
    fn skew(&self) -> String;
    fn traffic(&self) -> String;
}

impl LinkFigures for Link {
    fn round_trip(&self) -> String {
        format::latency_ms(self.rtt_ms.filter(|_| self.is_connected()))
    }

    fn skew(&self) -> String {
        let Some(ms) = self.clock_skew_ms else { return "–".to_owned() };
        let sign = match ms {
            ..0 => "−",
            0 => "",
            1.. => "+",
        };
        format!("{sign}{}", format::duration_ms(ms.unsigned_abs()))
    }

    fn traffic(&self) -> String {
        format!("{} / {}", format::bytes(self.bytes_sent), format::bytes(self.bytes_received))
    }
}
