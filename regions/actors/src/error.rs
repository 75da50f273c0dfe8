//! A region reports its failures with these errors.

mod failure;
mod impairment;
mod request;
mod shortage;
mod start;
mod warning;

use tombolo_causality::RegionId;
use tombolo_memory::ShareExhausted;
use tombolo_replication::leader::WriteRefusal;
use tombolo_storage::Exhausted;
use tombolo_storage::database::DatabaseError;

pub use tombolo_replication::request::Shortfall;

pub use self::impairment::Impairment;
pub use self::request::{ForwardReply, IndexError, Obstacle, RequestError, UNREPLICATED};
pub(crate) use self::request::{LAGGING, LINK_PAUSED};
pub use self::start::StartError;
pub use self::warning::ChangeWarning;

/// The reason why a command failed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum SubmitError {
    /// A queue or another resource is at its limit. Nothing was done.
    #[error("the region is overloaded; retry later")]
    Overloaded,
    /// The user holds its share of a pool. Nothing was done.
    #[error(transparent)]
    Share(#[from] ShareExhausted),
    /// The disk is full. Nothing was done.
    #[error("the disk is full; writes are refused until space is freed")]
    StorageFull,
    /// The region has stopped taking writes, although its storage works. Nothing was done.
    #[error("this region takes no writes: {0}; use another region")]
    WritesStopped(Impairment),
    /// The region's database is away, or this node has lost the lease. Nothing was done.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// The region's clock is far ahead of most others'. Only release 0.1 returns this; the code stays
    /// documented for its clients.
    #[error("this region's clock is too far ahead of the other regions; correct the clock")]
    ClockAhead,
    /// The region is still checking its identity. Nothing was done.
    #[error("the region is starting")]
    Starting,
    /// A state transfer is in progress. Nothing was done.
    #[error("the region is copying a snapshot from a peer; retry later or use another region")]
    CatchingUp,
    /// The region began empty, and may lack data that its cluster has. Nothing was done.
    #[error(
        "the region began empty, and waits for a peer's data or an answer from every member; retry later or \
         use another region"
    )]
    Empty,
    /// A failover has voided writes that the region had committed. Nothing was done.
    #[error("this region serves no data: {}; use another region", Impairment::Voided)]
    Voided,
    /// The region was removed from its cluster. Nothing was done.
    #[error("this region was removed from the cluster; use another region")]
    NotAMember,
    /// The settings of two regions name different sequencers. Nothing was done.
    #[error(
        "the setting `cluster.regions` differs between {region} and another region; list the same regions \
         in the same order everywhere, and restart the regions that you correct"
    )]
    SettingsDiffer {
        /// A peer involved in the disagreement.
        region: RegionId,
    },
    /// The region is stopping. Nothing was done.
    #[error("the region is stopping")]
    Stopping,
    /// The region is leaving the space. Nothing was done.
    #[error("this region is leaving the space; retry, or use another region")]
    Leaving,
    /// A keyed write must be passed on, and the note of its decider cannot be stored. Nothing was done.
    #[error("cannot store the idempotency key before passing the write on: {detail}")]
    NotNoted {
        /// The cause.
        detail: String,
    },
    /// The table has another home, or a takeover is under way. Nothing was done.
    #[error("this region is not the table's home region")]
    NotHome,
    /// The item or its table has as many unconfirmed writes as it may have. Nothing was done.
    #[error("too many writes are waiting for followers to confirm them")]
    TooManyUnconfirmed,
    /// The leader refused the command. Nothing was done.
    #[error(transparent)]
    Refused(#[from] WriteRefusal),
    /// The items of an atomic write do not fit the memory together. Nothing was done.
    #[error(transparent)]
    ItemsTooLarge(#[from] tombolo_memory::ItemsTooLarge),
    /// The present state could not be read. Nothing was done.
    #[error("cannot read stored data: {detail}")]
    Unreadable {
        /// The cause.
        detail: String,
    },
    /// A loaded text would exceed the region's whole memory bound. Nothing was done.
    #[error(
        "the text takes about {bytes} bytes of memory to load, which exceeds this region's bound; raise \
         region.memory_bytes_max"
    )]
    TextExceedsMemory {
        /// The estimated memory.
        bytes: usize,
    },
    /// The commit failed, so the write may or may not be durable. The region stops.
    #[error("the storage failed during the write; the outcome is unknown")]
    Unknown,
}

/// The reason why no region answers a request. Nothing was done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RouteError {
    /// The limit of waiting requests is reached.
    #[error("too many requests are waiting for other regions; retry later")]
    Overloaded,
    /// The user holds its share of the waiting requests.
    #[error(transparent)]
    Share(ShareExhausted),
    /// Neither this region nor a reachable one has applied the required changes.
    #[error("no reachable region has caught up with this session or version; retry later")]
    Stale,
    /// This region and every reachable one may be staler than the request allows.
    #[error("lag from {peer} exceeds max_staleness_ms={staleness_ms_max}")]
    TooOld {
        /// The region whose writes may be missing.
        peer: RegionId,
        /// The lag that the request allows.
        staleness_ms_max: u64,
    },
    /// The region is stopping.
    #[error("the region is stopping")]
    Stopping,
}

/// The reason why a table call failed or is unconfirmed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum TableError {
    /// The call succeeded, but another call has since dropped the table.
    #[error("the table was dropped by a concurrent request")]
    Gone,
    /// The new home or strategy could not serve. Nothing was done.
    #[error(transparent)]
    Obstructed(#[from] Obstacle),
    /// The call needs a protocol that these regions' release lacks. Nothing was done.
    #[error("{}", upgrade_advice(regions))]
    UpgradeNeeded {
        /// The members that are known to run an earlier release.
        regions: Vec<RegionId>,
    },
    /// The change is applied but not yet confirmed everywhere.
    #[error("the change is not yet confirmed by {}", names(regions))]
    Pending {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
    },
    /// The change is applied but not yet confirmed everywhere, which weakens a guarantee.
    #[error("the change is not yet confirmed by {}; {warning}", names(regions))]
    Weakened {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
        /// The effect for clients.
        warning: ChangeWarning,
    },
    /// A change of quorums has taken only its first step.
    #[error(
        "the table keeps the higher of its old and new quorums until {} catches up; repeat the call",
        names(regions)
    )]
    Unfinished {
        /// The regions that the second step waits for.
        regions: Vec<RegionId>,
    },
    /// Another call has changed the table between the two steps of a change of quorums.
    #[error(
        "a concurrent request changed the table before the new quorums applied; repeat the call"
    )]
    Overtaken,
    /// There is no Raft group or no majority without these regions. Nothing was done.
    #[error(
        "still waiting for {} to report earlier table and member changes; retry later",
        names(regions)
    )]
    Unsettled {
        /// The regions that have not reported, or are ahead.
        regions: Vec<RegionId>,
    },
    /// The proposal was not agreed in time. It may still be.
    #[error("no majority has accepted the change yet; not answering: {}", names(regions))]
    Undecided {
        /// The silent members and witnesses.
        regions: Vec<RegionId>,
    },
    /// The region that orders tables is unreachable. The call may or may not have been applied.
    #[error("region {region}, which coordinates table changes, is unreachable")]
    SequencerUnreachable {
        /// The unreachable region.
        region: RegionId,
    },
    /// The command was refused or failed.
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

/// The reason why a membership call failed or is unconfirmed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum MemberError {
    /// The change is applied but not yet confirmed everywhere.
    #[error("the change is not yet confirmed by {}", names(regions))]
    Pending {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
    },
    /// The change is applied but not yet confirmed everywhere, which weakens a guarantee.
    #[error("the change is not yet confirmed by {}; {warning}", names(regions))]
    Weakened {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
        /// The effect for clients.
        warning: ChangeWarning,
    },
    /// The earlier removal of the region to be added is not yet confirmed. Nothing was done.
    #[error("the region's earlier removal is not yet confirmed by {}; retry later", names(regions))]
    RemovalPending {
        /// The regions that have not confirmed the removal.
        regions: Vec<RegionId>,
    },
    /// A removal could leave acknowledged writes with too few copies. Nothing was done.
    #[error(
        "writes to `balanced` tables must reach a majority first, but are not confirmed by {}; if a \
         region is permanently gone, remove it as `lost`",
        names(regions)
    )]
    TooFewCopies {
        /// The members that have not answered.
        regions: Vec<RegionId>,
    },
    /// The region was asked to remove itself, but only a remaining member can confirm that. Nothing was done.
    #[error("a region cannot remove itself; send the request to another member")]
    SelfRemoval,
    /// The list of spaces does not give this space to the region. Nothing was done.
    #[error("space {space} does not list {region}; add it with `tombolo spaces alter`")]
    NotListed {
        /// The region to be added.
        region: RegionId,
        /// The space.
        space: tombolo_replication::space::SpaceName,
    },
    /// There is no Raft group or no majority without these regions. Nothing was done.
    #[error(
        "still waiting for {} to report earlier table and member changes; if a region is permanently \
         gone, remove it as `lost`",
        names(regions)
    )]
    Unsettled {
        /// The regions that have not reported, or are ahead.
        regions: Vec<RegionId>,
    },
    /// The proposal was not agreed in time. It may still be.
    #[error("no majority has accepted the change yet; not answering: {}", names(regions))]
    Undecided {
        /// The silent members and witnesses.
        regions: Vec<RegionId>,
    },
    /// A promotion would leave out regions that are alive. Nothing was done.
    #[error(
        "cannot exclude regions that are connected but not voting: {}; upgrade, repair or stop them first",
        names(regions)
    )]
    StillConnected {
        /// The regions that are still connected.
        regions: Vec<RegionId>,
    },
    /// A promotion timed out.
    #[error("the reachable regions have not formed a majority yet; one may still be catching up")]
    NotPromoted,
    /// The region that orders members is unreachable. The call may or may not have been applied.
    #[error("region {region}, which coordinates member changes, is unreachable")]
    SequencerUnreachable {
        /// The unreachable region.
        region: RegionId,
    },
    /// The command was refused or failed.
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

impl From<Exhausted> for SubmitError {
    fn from(exhausted: Exhausted) -> Self {
        match exhausted {
            Exhausted::Space => Self::StorageFull,
            Exhausted::Descriptors => Self::Overloaded,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Unconfirmed {
    /// These regions have not confirmed it.
    Pending(Vec<RegionId>),
    Stopping,
}

impl From<Unconfirmed> for MemberError {
    fn from(unconfirmed: Unconfirmed) -> Self {
        match unconfirmed {
            Unconfirmed::Pending(regions) => Self::Pending { regions },
            Unconfirmed::Stopping => Self::Submit(SubmitError::Stopping),
        }
    }
}

impl From<Unconfirmed> for TableError {
    fn from(unconfirmed: Unconfirmed) -> Self {
        match unconfirmed {
            Unconfirmed::Pending(regions) => Self::Pending { regions },
            Unconfirmed::Stopping => Self::Submit(SubmitError::Stopping),
        }
    }
}

/// No region of that name is a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("region \"{peer}\" is not a peer of this region")]
pub struct UnknownPeer {
    /// The name.
    pub peer: RegionId,
}

/// Lists regions for a message.
fn upgrade_advice(outdated: &[RegionId]) -> String {
    if outdated.is_empty() {
        "not every region has confirmed that its release supports the request; check that all \
         are running and linked"
            .to_owned()
    } else {
        format!("the request needs a newer release in {}; upgrade first", names(outdated))
    }
}

fn names(regions: &[RegionId]) -> String {
    let names: Vec<_> = regions.iter().map(RegionId::as_str).collect();
    if names.is_empty() { "no region".to_owned() } else { names.join(", ") }
}
