//! A region reports its failures with these errors.

mod request;

use std::io;
use std::net::SocketAddr;

use tombolo_causality::RegionId;
use tombolo_replication::leader::{ItemCommand, WriteRefusal};
use tombolo_storage::disk::DiskOpenError;
use tombolo_storage::{Exhausted, StorageError};

pub use self::request::{Obstacle, RequestError, Shortfall};

/// The reason why a region did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The data directory could not be opened, or another process has locked it.
    #[error(transparent)]
    Directory(#[from] DiskOpenError),
    /// The directory's content could not be opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The replication listener could not be bound.
    #[error("cannot listen for other regions on {address}: is another process there?")]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// Another process of this region is running, on another copy of the directory.
    #[error(
        "another process of this region is connected to {peer}: two of them would write different \
         changes under one name; stop it, or do without this one"
    )]
    Running {
        /// The peer that is connected to that process.
        peer: RegionId,
    },
    /// A peer knows a different history of this region.
    #[error(
        "{peer} knows another history of this region: the data directory is a copy that was written to; \
         run `tombolo recover-fork --config FILE`, which keeps what both have, and start the region then"
    )]
    Forked {
        /// The peer.
        peer: RegionId,
    },
    /// The voter's record cannot be used.
    #[error(transparent)]
    Agreement(#[from] tombolo_agreement::AgreementError),
    /// A thread could not be started or has ended.
    #[error("a thread of the region ended while it was starting")]
    Thread,
    /// The operating system gave no random numbers.
    #[error("the operating system gives no random numbers")]
    Random(#[source] io::Error),
}

impl StartError {
    /// Returns the exhausted resource, if a retry may succeed.
    pub(crate) fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::Directory(error) => error.exhausted(),
            Self::Storage(error) => error.exhausted(),
            _ => None,
        }
    }
}

/// The reason why a command failed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum SubmitError {
    /// A queue or another resource is at its limit. Nothing was done.
    #[error("the region has more to do than it may keep waiting")]
    Overloaded,
    /// The disk is full. Nothing was done.
    #[error("the disk is full; reads go on, and so do writes once there is room")]
    StorageFull,
    /// The region's clock is far ahead of most others'. Only release 0.1 returns this; the code stays
    /// documented for its clients.
    #[error(
        "this region's clock is far ahead of most others', which would not take what it writes"
    )]
    ClockAhead,
    /// The region is still checking its identity. Nothing was done.
    #[error("the region is starting")]
    Starting,
    /// A state transfer is in progress. Nothing was done.
    #[error("the region catches up with the others: until it has, its items do not fit together")]
    CatchingUp,
    /// The region was removed from its cluster. Nothing was done.
    #[error("this region is no longer a member")]
    NotAMember,
    /// The settings of two regions name different sequencers. Nothing was done.
    #[error(
        "the settings of {region} and of another region differ in who orders tables and members: \
         `cluster.regions` must name the same regions in the same order everywhere; correct it, and restart \
         the regions that have it wrong"
    )]
    SettingsDiffer {
        /// A peer involved in the disagreement.
        region: RegionId,
    },
    /// The region is stopping. Nothing was done.
    #[error("the region is stopping")]
    Stopping,
    /// The table has another home, or a takeover is under way. The caller gets its command back.
    #[error("this region is not the table's home")]
    NotHome(Box<ItemCommand>),
    /// The item or its table has as many unconfirmed writes as it may have. Nothing was done.
    #[error("too many writes wait for their followers")]
    TooManyUnconfirmed,
    /// The leader refused the command. Nothing was done.
    #[error(transparent)]
    Refused(#[from] WriteRefusal),
    /// The present state could not be read. Nothing was done.
    #[error("the present state cannot be read: {detail}")]
    Unreadable {
        /// The cause.
        detail: String,
    },
    /// The commit failed, so the write may or may not be durable. The region stops.
    #[error("the disk failed while the write was being made durable")]
    Unknown,
}

/// The reason why no region answers a request. Nothing was done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RouteError {
    /// The limit of waiting requests is reached.
    #[error("as many requests wait as may wait")]
    Overloaded,
    /// Neither this region nor a reachable one has applied the required changes.
    #[error("no region that can be reached is known to show what this session has seen")]
    Stale,
    /// This region and every reachable one may be staler than the request allows.
    #[error(
        "what {peer} has written lately may be missing here, for longer than the request allows, and no \
         region that can be asked is known to have it"
    )]
    TooOld {
        /// The region whose writes may be missing.
        peer: RegionId,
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
    #[error("the table was dropped by another call at the same time")]
    Gone,
    /// The new home or strategy could not serve. Nothing was done.
    #[error(transparent)]
    Obstructed(#[from] Obstacle),
    /// The call needs a protocol that these regions' release lacks. Nothing was done.
    #[error("{regions:?} must be upgraded first")]
    UpgradeNeeded {
        /// The members that run an earlier release.
        regions: Vec<RegionId>,
    },
    /// The change is applied but not yet confirmed everywhere.
    #[error("not yet confirmed by {regions:?}")]
    Pending {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
    },
    /// The deciding region does not know yet which earlier catalog changes its peers hold. Nothing was done.
    #[error("it is not known yet what {regions:?} have of what was ordered before")]
    Unsettled {
        /// The regions that have not reported, or are ahead.
        regions: Vec<RegionId>,
    },
    /// The proposal was not agreed in time. It may still be.
    #[error("no majority has agreed on it yet; {regions:?} are not heard")]
    Undecided {
        /// The silent members and witnesses.
        regions: Vec<RegionId>,
    },
    /// The region that orders tables is unreachable. The call may or may not have been applied.
    #[error("{region}, which orders table definitions, cannot be reached")]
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
    #[error("not yet confirmed by {regions:?}")]
    Pending {
        /// The regions that have not confirmed it.
        regions: Vec<RegionId>,
    },
    /// The earlier removal of the region to be added is not yet confirmed. Nothing was done.
    #[error("its earlier removal is not yet confirmed by {regions:?}")]
    RemovalPending {
        /// The regions that have not confirmed the removal.
        regions: Vec<RegionId>,
    },
    /// A removal could leave acknowledged writes with too few copies. Nothing was done.
    #[error(
        "the writes of `balanced` tables must reach a majority first, and {regions:?} do not confirm them; \
         remove a region that is gone for good as `lost`"
    )]
    TooFewCopies {
        /// The members that have not answered.
        regions: Vec<RegionId>,
    },
    /// The region was asked to remove itself, but only a remaining member can confirm that. Nothing was done.
    #[error("the region that is asked is the one that is to be removed")]
    SelfRemoval,
    /// The deciding region does not know yet which earlier catalog changes its peers hold. Nothing was done.
    #[error(
        "it is not known yet what {regions:?} have of what was ordered before; a region that is gone \
         for good can be removed as `lost`"
    )]
    Unsettled {
        /// The regions that have not reported, or are ahead.
        regions: Vec<RegionId>,
    },
    /// The call was forwarded to the sequencer, which is still waiting for its peers. Nothing was done.
    #[error(
        "{region}, which orders members, does not know yet what others have of what was ordered before; \
         asked itself, it names them"
    )]
    SequencerUnsettled {
        /// The sequencer.
        region: RegionId,
    },
    /// The proposal was not agreed in time. It may still be.
    #[error("no majority has agreed on it yet; {regions:?} are not heard")]
    Undecided {
        /// The silent members and witnesses.
        regions: Vec<RegionId>,
    },
    /// A promotion would leave out regions that are alive. Nothing was done.
    #[error("{regions:?} do not vote but are still connected: upgrade, repair or stop them first")]
    StillConnected {
        /// The regions that are still connected.
        regions: Vec<RegionId>,
    },
    /// A promotion timed out.
    #[error("the regions that are heard have not agreed yet; one of them may be catching up")]
    NotPromoted,
    /// The region that orders members is unreachable. The call may or may not have been applied.
    #[error("{region}, which orders members, cannot be reached")]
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
#[error("{peer} is not a peer of this region")]
pub struct UnknownPeer {
    /// The name.
    pub peer: RegionId,
}
