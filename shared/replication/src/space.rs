//! A space is a set of tables with its own regions and its own log. The catalog of `default` lists the others.
//!
//! A region's part of a space is its *copy*. An operator begins each change of a copy, and a report ends it:
//!
//! ```text
//!  founding ─┬─ report ─▶ member ── operator ─▶ leaving ── report ─▶ erasing ── report ─▶ erased
//!  joining ──┘               └──────── the space is dropped ────────────▲
//! ```
//!
//! A copy is *lost* if its region leaves the cluster before it has confirmed an erasure.

mod command;
mod condition;
mod goal;
mod members;
mod name;
pub mod placement;
mod refusal;
mod residency;
#[cfg(test)]
mod tests;

use tombolo_causality::{Dot, RegionId};

pub use self::command::SpaceCommand;
pub use self::condition::SpaceCondition;
pub use self::goal::{SpaceGoal, WitnessGoal};
pub use self::members::{MemberFacts, MemberStep};
pub use self::name::{SpaceId, SpaceName, SpaceNameError};
pub use self::refusal::SpaceRefusal;
pub use self::residency::{Residency, SpaceResidency};

/// The spaces of a cluster, without `default`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spaces {
    /// The number of changes to the list.
    pub version: u64,
    /// The spaces in the order of their creation, with the dropped ones.
    pub all: Vec<Space>,
}

/// One space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Space {
    /// Its id.
    pub id: SpaceId,
    /// Its name. Only dropped spaces can share one.
    pub name: SpaceName,
    /// Its first members, in their order. They never change.
    pub founders: Vec<RegionId>,
    /// At most one copy for each region.
    pub copies: Vec<SpaceCopy>,
    /// The outsider that votes in its agreement.
    pub witness: Option<RegionId>,
    /// The answer of outsiders.
    pub outside: Outside,
    /// True once it is dropped.
    pub is_dropped: bool,
}

/// One version of a space, as a change carries it and the catalog stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpaceRecord {
    /// The space.
    pub space: Space,
    /// The version of the list that created the space.
    pub created: u64,
    /// The version of the list that wrote this record.
    pub version: u64,
    /// The change that wrote it.
    pub changed_by: Dot,
}

/// The way in which a region outside a space treats requests for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Outside {
    /// The region passes the requests to the nearest member.
    #[default]
    Relay,
    /// The region refuses the requests and names the members, so no data passes through it.
    Refuse,
}

/// One region's part of a space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceCopy {
    /// The region.
    pub region: RegionId,
    /// Its state.
    pub state: CopyState,
    /// The version of the list that gave it this state. So a late report cannot end a later state.
    pub since: u64,
}

/// The stage of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyState {
    /// The region has not reported its first start. Only now may it begin without data.
    Founding,
    /// It copies the data of the members.
    Joining,
    /// It serves the space.
    Member,
    /// It takes no writes, and ships its last ones.
    Leaving,
    /// It must erase its copy.
    Erasing,
    /// The region has confirmed that it has erased its copy.
    Erased,
    /// Its region has left the cluster without confirming an erasure.
    Lost,
}

/// A process's report on its part in one space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyReport {
    /// The space.
    pub space: SpaceId,
    /// The state of this process's part.
    pub status: CopyStatus,
    /// The copies, as they are listed, whose states this process has seen end.
    pub finished: Vec<SpaceCopy>,
}

/// The state of a process's part in one space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyStatus {
    /// It does not serve yet.
    Starting,
    /// It runs the space's leader, or its witness.
    Serving,
    /// Another node holds the lease.
    Standby,
    /// It has stopped because its copy ends.
    Stopped,
    /// It has failed for this cause, and tries again.
    Failed(String),
}

impl Spaces {
    /// The most spaces beside `default`.
    pub const MAX: usize = 16;

    /// While this many dropped spaces await an erasure, no space is created.
    pub const DROPPING_MAX: usize = 64;

    /// The number of wholly erased spaces that are remembered, for nodes that were away.
    pub const ERASED_MAX: usize = 256;

    /// Returns the spaces that are not dropped.
    pub fn live(&self) -> impl Iterator<Item = &Space> {
        self.all.iter().filter(|space| !space.is_dropped)
    }

    /// Returns the live space of this name.
    pub fn named(&self, name: SpaceName) -> Option<&Space> {
        self.live().find(|space| space.name == name)
    }

    /// Returns the space with this id, also if it is dropped.
    pub fn get(&self, id: SpaceId) -> Option<&Space> {
        self.all.iter().find(|space| space.id == id)
    }
}

impl Space {
    /// The number of erased and lost copies that a space remembers.
    pub const ENDED_COPIES_MAX: usize = 64;

    /// Returns the regions that are meant to hold it.
    pub fn regions(&self) -> impl Iterator<Item = RegionId> {
        self.copies.iter().filter(|copy| copy.state.stays()).map(|copy| copy.region)
    }

    /// Returns true if no copy waits for a report.
    pub fn is_settled(&self) -> bool {
        self.copies.iter().all(|copy| copy.state.after_report().is_none())
    }

    /// Returns true if it is dropped, and all its copies have ended.
    pub fn has_ended(&self) -> bool {
        self.is_dropped && self.is_settled()
    }

    /// Returns the copy of `region`.
    pub fn copy(&self, region: RegionId) -> Option<SpaceCopy> {
        self.copies.iter().copied().find(|copy| copy.region == region)
    }

    /// Returns true if `region` runs a copy.
    pub fn is_run_by(&self, region: RegionId) -> bool {
        self.copy(region).is_some_and(|copy| copy.state.runs())
    }

    /// Returns this space with `region` as its only member. A member never begins without data, as a founder may.
    pub(crate) fn alone_in(&self, region: RegionId, since: u64) -> Self {
        let copies = vec![SpaceCopy { region, state: CopyState::Member, since }];
        Self { founders: vec![region], copies, witness: None, ..self.clone() }
    }

    /// Returns the regions that take the requests of applications.
    pub fn serving(&self) -> impl Iterator<Item = RegionId> {
        self.copies.iter().filter(|copy| copy.state.serves()).map(|copy| copy.region)
    }

    /// Returns the region that stands for `named` in this space: itself if it serves, or else the first that does.
    ///
    /// Only `members` of the space's own agreement count, because the list may still name a lost region.
    pub fn substitute(&self, named: RegionId, members: &[RegionId]) -> Option<RegionId> {
        let candidates = self.serving().filter(|region| members.contains(region));
        candidates.min_by_key(|region| *region != named)
    }
}

impl Outside {
    /// All ways to treat a request outside its space.
    pub const ALL: [Self; 2] = [Self::Relay, Self::Refuse];

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Relay => "relay",
            Self::Refuse => "refuse",
        }
    }
}

impl CopyState {
    /// All states.
    pub const ALL: [Self; 7] = [
        Self::Founding,
        Self::Joining,
        Self::Member,
        Self::Leaving,
        Self::Erasing,
        Self::Erased,
        Self::Lost,
    ];

    /// Returns its name in the API and in the formats.
    pub fn name(self) -> &'static str {
        match self {
            Self::Founding => "founding",
            Self::Joining => "joining",
            Self::Member => "member",
            Self::Leaving => "leaving",
            Self::Erasing => "erasing",
            Self::Erased => "erased",
            Self::Lost => "lost",
        }
    }

    /// Returns true if the copy takes the requests of applications.
    pub fn serves(self) -> bool {
        matches!(self, Self::Founding | Self::Member)
    }

    /// Returns true if the region runs its copy.
    pub fn runs(self) -> bool {
        self.stays() || self == Self::Leaving
    }

    /// Returns true if nothing more is expected of the region.
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Erased | Self::Lost)
    }

    /// Returns the next state, if a report ends this one.
    pub fn after_report(self) -> Option<Self> {
        match self {
            Self::Founding | Self::Joining => Some(Self::Member),
            Self::Leaving => Some(Self::Erasing),
            Self::Erasing => Some(Self::Erased),
            Self::Member | Self::Erased | Self::Lost => None,
        }
    }

    fn stays(self) -> bool {
        self.serves() || self == Self::Joining
    }
}
