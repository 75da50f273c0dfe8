//! What a region answers when it cannot do what it was asked.

mod request;

use std::io;
use std::net::SocketAddr;

use tombolo_causality::RegionId;
use tombolo_replication::leader::{Command, Refusal};
use tombolo_storage::disk::DiskOpenError;
use tombolo_storage::{Exhausted, StorageError};

pub use self::request::{RequestError, Shortfall};

/// Why a region did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The data directory could not be opened, or another process has it.
    #[error(transparent)]
    Directory(#[from] DiskOpenError),
    /// What it holds could not be opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The replication listener could not be bound.
    #[error("cannot listen for other regions on {address}: is another process there?")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// Why not.
        source: io::Error,
    },
    /// Another process of the region runs, on a copy of the directory or on what this is a copy of.
    #[error(
        "another process of this region is connected to {peer}: two of them would write different \
         changes under one name; stop it, or do without this one"
    )]
    Running {
        /// Who hears of it.
        peer: RegionId,
    },
    /// The directory has another history than a peer knows under the same name.
    #[error(
        "{peer} knows another history of this region: the data directory is a copy that was written to; \
         run `tombolo recover-fork --config FILE`, which keeps what both have, and start the region then"
    )]
    Forked {
        /// Who knows it.
        peer: RegionId,
    },
    /// The voter's record cannot be used.
    #[error(transparent)]
    Agreement(#[from] tombolo_agreement::Fault),
    /// A thread could not be started or has ended.
    #[error("a thread of the region ended while it was starting")]
    Thread,
    /// The operating system gave no random numbers.
    #[error("the operating system gives no random numbers")]
    Random(#[source] io::Error),
}

impl StartError {
    /// The resource that was used up, if the same start may succeed later.
    pub(crate) fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::Directory(error) => error.exhausted(),
            Self::Storage(error) => error.exhausted(),
            _ => None,
        }
    }
}

/// Why a command was not done.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum SubmitError {
    /// More waits than may wait. Nothing was done.
    #[error("the region has more to do than it may keep waiting")]
    Overloaded,
    /// The disk is full. Nothing was done.
    #[error("the disk is full; reads go on, and so do writes once there is room")]
    StorageFull,
    /// The region's clock is far ahead of most others'. Only regions of release 0.1 refuse so; the code
    /// stays documented for their clients.
    #[error(
        "this region's clock is far ahead of most others', which would not take what it writes"
    )]
    ClockAhead,
    /// The region is still making sure of who it is. Nothing was done.
    #[error("the region is starting")]
    Starting,
    /// The region catches up by state. Nothing was done.
    #[error("the region catches up with the others: until it has, its items do not fit together")]
    CatchingUp,
    /// The region was removed from its cluster. Nothing was done.
    #[error("this region is no longer a member")]
    NotAMember,
    /// By the settings of two regions different ones order tables and members. Nothing was done.
    #[error(
        "the settings of {region} and of another region differ in who orders tables and members: \
         `cluster.regions` must name the same regions in the same order everywhere; correct it, and restart \
         the regions that have it wrong"
    )]
    SettingsDiffer {
        /// One of them, and not the one that was asked.
        region: RegionId,
    },
    /// The region is stopping. Nothing was done.
    #[error("the region is stopping")]
    Stopping,
    /// The table has another home, or a takeover is under way. The caller gets its command back.
    #[error("this region is not the table's home")]
    NotHome(Box<Command>),
    /// Refused. Nothing was done.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The present state could not be read. Nothing was done.
    #[error("the present state cannot be read: {detail}")]
    Unreadable {
        /// Why.
        detail: String,
    },
    /// Making it durable failed: it may or may not be. The region stops.
    #[error("the disk failed while the write was being made durable")]
    Unknown,
}

/// Why a request is answered nowhere. Nothing was done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RouteError {
    /// As many requests wait as may.
    #[error("as many requests wait as may wait")]
    Overloaded,
    /// This region does not show what is required, and no region that does can be reached.
    #[error("no region that can be reached is known to show what this session has seen")]
    Stale,
    /// This region may lack writes for longer than the request allows, and so may every region that can be
    /// asked.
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

/// Why a call on a table was not done, or is not known to be.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum TableError {
    /// Done, and another call has dropped the table since.
    #[error("the table was dropped by another call at the same time")]
    Gone,
    /// The call needs agreement, which these regions' release lacks. Nothing was done.
    #[error("{regions:?} must be upgraded first")]
    UpgradeNeeded {
        /// The members that run an earlier release.
        regions: Vec<RegionId>,
    },
    /// Done, but not yet confirmed by these regions.
    #[error("not yet confirmed by {regions:?}")]
    Pending {
        /// Who has not confirmed.
        regions: Vec<RegionId>,
    },
    /// The region that orders has begun anew, and does not know yet what these regions have of what it
    /// ordered before. Nothing was done.
    #[error("it is not known yet what {regions:?} have of what was ordered before")]
    Unsettled {
        /// Who has not said, or has more than is here.
        regions: Vec<RegionId>,
    },
    /// Proposed, and not agreed in time. It may still be.
    #[error("no majority has agreed on it yet; {regions:?} are not heard")]
    Undecided {
        /// The members and witnesses that are not heard.
        regions: Vec<RegionId>,
    },
    /// The region that orders definitions cannot be reached. Nothing was done, or nobody knows.
    #[error("{region}, which orders table definitions, cannot be reached")]
    OrdererUnreachable {
        /// That region.
        region: RegionId,
    },
    /// Not decided.
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

/// Why a member was not added or removed, or is not known to be.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum MemberError {
    /// Done, but not yet confirmed by these regions.
    #[error("not yet confirmed by {regions:?}")]
    Pending {
        /// Who has not confirmed.
        regions: Vec<RegionId>,
    },
    /// The region that is to be added was removed before, which these regions have not confirmed.
    /// Nothing was done.
    #[error("its earlier removal is not yet confirmed by {regions:?}")]
    RemovalPending {
        /// Who has not confirmed.
        regions: Vec<RegionId>,
    },
    /// The region that is asked would itself be removed: only one that stays can say when that is
    /// agreed. Nothing was done.
    #[error("the region that is asked is the one that is to be removed")]
    AskedToLeave,
    /// The region that orders has begun anew, and does not know yet what these regions have of what it
    /// ordered before. Nothing was done.
    #[error(
        "it is not known yet what {regions:?} have of what was ordered before; a region that is gone \
         for good can be removed as `lost`"
    )]
    Unsettled {
        /// Who has not said, or has more than is here.
        regions: Vec<RegionId>,
    },
    /// The same of the region that orders, which was asked to decide it. Nothing was done.
    #[error(
        "{region}, which orders members, does not know yet what others have of what was ordered before; \
         asked itself, it names them"
    )]
    UnsettledThere {
        /// Which.
        region: RegionId,
    },
    /// Proposed, and not agreed in time. It may still be.
    #[error("no majority has agreed on it yet; {regions:?} are not heard")]
    Undecided {
        /// The members and witnesses that are not heard.
        regions: Vec<RegionId>,
    },
    /// A promotion would leave out regions that are alive. Nothing was done.
    #[error("{regions:?} do not vote but are still connected: upgrade, repair or stop them first")]
    StillConnected {
        /// Those regions.
        regions: Vec<RegionId>,
    },
    /// A promotion has not ended in time.
    #[error("the regions that are heard have not agreed yet; one of them may be catching up")]
    NotPromoted,
    /// The region that orders members cannot be reached. Nothing was done, or nobody knows.
    #[error("{region}, which orders members, cannot be reached")]
    OrdererUnreachable {
        /// That region.
        region: RegionId,
    },
    /// Not decided.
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

/// Why something that was ordered is not known to have arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Unconfirmed {
    /// These regions have not confirmed it.
    Pending(Vec<RegionId>),
    /// The region is stopping.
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
