//! A reign is the period in which one replica accepts a table's writes. Its epoch fences the previous reign.
//!
//! ```text
//! serving ─ a majority agrees on a home ─▶ taking over ─ it has the former reign's writes ─▶ serving
//! ```
//!
//! Both steps are catalog changes. A follower that has applied the first no longer counts for the former
//! home. The new home asks enough of those followers to find every acknowledged write.

mod cut;
mod declaration;
mod failure_detector;
mod group;
mod reconfiguration;
mod void_versions;

use std::collections::BTreeSet;

use tombolo_causality::{Dot, RegionId, ReplicaId};

pub use self::cut::Cut;
pub use self::declaration::HomeDeclaration;
pub use self::failure_detector::successors;
pub use self::group::{TableGroupRefusal, TableGroupRule};
pub use self::reconfiguration::{Opening, Reconfiguration};
use crate::{Acks, Membership};

/// The leadership state of a table. The default belongs to a table that never had a home.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Reign {
    /// The fencing number. Every write of the table carries it in its stamp.
    pub epoch: u32,
    /// The takeover that is under way. The home serves when there is none.
    pub takeover: Option<Takeover>,
    /// The replica that served last. During a takeover this is the former home.
    pub holder: Option<Holder>,
    /// Former homes and lost followers. Writes do not wait for them until they are back.
    pub deposed: BTreeSet<RegionId>,
    /// The ends of the latest reigns, the oldest first.
    pub ends: Vec<ReignEnd>,
    /// The epoch of the latest cut that is no longer among `ends`, or 0.
    pub forgotten: u32,
}

/// The kind of a takeover says whom the new home waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    /// The table is new, so the home waits for nobody.
    First,
    /// The home waits until no acknowledged write can be missing.
    Planned,
    /// The home waits as in `Planned`, but writes of an `async` table may be stranded.
    Unplanned,
    /// The home serves with the regions that answer. Any write may be stranded.
    Forced,
}

/// The replica that opened a reign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The replica. Another incarnation of its region must take over first.
    pub replica: ReplicaId,
    /// The epoch that it opened.
    pub epoch: u32,
    /// The copies of its acknowledged writes.
    pub redundancy: Redundancy,
    /// True if the holder promised that its acknowledged writes survive a failover.
    pub survives_failover: bool,
}

/// A lower bound: every acknowledged write has `copies` among `members`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redundancy {
    /// The regions that hold each write, the home included.
    pub copies: usize,
    /// The members at that time.
    pub members: usize,
}

/// The record that divides the accepted writes of a former reign from the stranded ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReignEnd {
    /// The epoch that ended.
    pub epoch: u32,
    /// Its holder.
    pub replica: ReplicaId,
    /// The last sequence of the holder that the next home had when it began to serve.
    pub accepted: u64,
    /// The change that fenced the holder, if the holder did not respond. Only then can writes be stranded.
    pub fenced_by: Option<Dot>,
    /// Set if the stranded writes are void. None of them was acknowledged, unless a region was put back to a snapshot.
    pub cut: Option<Cut>,
}

impl ReignEnd {
    /// Returns true if the holder may have acknowledged writes that its successor lacked. They merge once they arrive.
    pub fn strands_acknowledged_writes(&self) -> bool {
        self.fenced_by.is_some() && self.cut.is_none()
    }
}

impl Reign {
    /// The number of former reigns that a table remembers, beside older cuts that are still needed.
    pub const ENDS_MAX: usize = 16;

    /// The reign of a new table.
    pub fn first() -> Self {
        Self { epoch: 1, takeover: Some(Takeover::First), ..Self::default() }
    }

    /// Returns true if `replica` is the serving home.
    pub fn is_held_by(&self, replica: ReplicaId) -> bool {
        self.takeover.is_none() && self.holder.is_some_and(|holder| holder.replica == replica)
    }

    /// Returns true if a planned takeover waits for `replica`. That replica has every write, so it can take
    /// the table back.
    pub fn is_handed_over_by(&self, replica: ReplicaId) -> bool {
        self.takeover == Some(Takeover::Planned)
            && self.holder.is_some_and(|holder| holder.replica == replica)
    }

    /// Returns true if the holder made no promise that acknowledged writes outlive it.
    pub fn is_async(&self) -> bool {
        self.holder.is_some_and(|holder| !holder.survives_failover)
    }

    /// The copies that a write needs now.
    pub fn redundancy(&self, acks: Acks, members: &Membership) -> Redundancy {
        let members = members.members();
        let present = members.iter().filter(|member| !self.deposed.contains(&member.region));
        let followers = acks.policy().followers(present.count().saturating_sub(1));
        Redundancy { copies: followers + 1, members: members.len() }
    }

    /// Returns true if `takeover` may complete without all acknowledged writes.
    pub fn may_strand(&self, takeover: Takeover) -> bool {
        match takeover {
            Takeover::First | Takeover::Forced => true,
            Takeover::Unplanned => !self.holder.is_some_and(|holder| holder.survives_failover),
            Takeover::Planned => false,
        }
    }

    /// The regions that must answer a takeover without the former home, the new home included.
    pub fn answers_needed(&self, takeover: Takeover, members: usize) -> usize {
        match self.holder {
            _ if self.may_strand(takeover) => 1,
            // Any region may have written before the table had a home.
            None => members,
            Some(Holder { redundancy, .. }) => {
                let lacking = members.max(redundancy.members).saturating_sub(redundancy.copies);
                members.min(lacking + 1)
            }
        }
    }

    /// Returns true if `replica` by itself has every surviving write that the former reign acknowledged.
    pub fn is_complete_at(&self, replica: ReplicaId) -> bool {
        self.holder.is_some_and(|holder| {
            let was_alone = holder.survives_failover && holder.redundancy.copies == 1;
            holder.replica == replica || was_alone && holder.replica.region == replica.region
        })
    }

    /// Returns true if `region` is deposed and was a home. It may have been one in a reign that is forgotten.
    pub fn has_deposed_home(&self, region: RegionId) -> bool {
        let was_home = || self.ends.iter().any(|end| end.replica.region == region);
        self.deposed.contains(&region) && (was_home() || self.ends.len() >= Self::ENDS_MAX)
    }

    /// Returns the changes that ended reigns of `region` while it did not respond.
    pub fn fences_of(&self, region: RegionId) -> impl Iterator<Item = Dot> {
        let ends = self.ends.iter().filter(move |end| end.replica.region == region);
        ends.filter_map(|end| end.fenced_by)
    }

    /// Returns the last sequence of `replica` that a successor had when it began to serve, or 0.
    pub fn accepted_from(&self, replica: ReplicaId) -> u64 {
        let ends = self.ends.iter().filter(|end| end.replica == replica);
        ends.map(|end| end.accepted).max().unwrap_or(0)
    }

    /// Returns true if the successor of `epoch` is known to have started without the change `dot`.
    pub fn has_stranded(&self, epoch: u32, dot: Dot) -> bool {
        self.ends.iter().any(|end| end.epoch == epoch) && !self.has_inherited(epoch, dot)
    }

    /// Returns true if a home serves that has taken over without the holder of `epoch`, or of a later one.
    pub fn has_fenced(&self, epoch: u32) -> bool {
        self.ends.iter().any(|end| end.epoch >= epoch && end.fenced_by.is_some())
    }

    /// Returns true if each write since `epoch` is either with the serving home or void, so that none can merge later.
    pub fn has_settled(&self, epoch: u32) -> bool {
        let is_remembered = (self.epoch.saturating_sub(epoch) as usize) < Self::ENDS_MAX;
        let may_merge = |end: &ReignEnd| end.epoch >= epoch && end.strands_acknowledged_writes();
        self.takeover.is_none() && is_remembered && !self.ends.iter().any(may_merge)
    }

    /// Returns true if the successor of `epoch` had the change `dot` when it began to serve.
    pub fn has_inherited(&self, epoch: u32, dot: Dot) -> bool {
        let end = self.ends.iter().find(|end| end.epoch == epoch);
        end.is_some_and(|end| {
            end.fenced_by.is_none() || end.replica == dot.replica && dot.seq <= end.accepted
        })
    }
}

/// A `semi_sync` table deposes lost followers when too few are left.
///
/// One agreed change deposes them and lowers the recorded copies. So a takeover that follows any write with
/// fewer copies asks more regions.
impl Reign {
    /// Returns true if writes cannot get their copies without the `lost` regions.
    pub fn needs_any(&self, lost: &BTreeSet<RegionId>, acks: Acks, members: &Membership) -> bool {
        let left = members.members().iter().filter(|member| !lost.contains(&member.region));
        left.count() < self.redundancy(acks, members).copies
    }

    /// Returns the step that deposes the `lost` followers, if writes wait for them. `sync` always waits.
    pub fn deposal(
        &self,
        lost: &BTreeSet<RegionId>,
        acks: Acks,
        members: &Membership,
    ) -> Option<Reconfiguration> {
        let is_due = matches!(acks, Acks::SemiSync(_)) && self.needs_any(lost, acks, members);
        is_due.then(|| {
            let after = Self { deposed: &self.deposed | lost, ..Self::default() };
            Reconfiguration::Depose(lost.clone(), after.redundancy(acks, members))
        })
    }

    /// Returns true if writes have fewer copies than `acks` asks for, because regions are deposed.
    pub fn is_degraded(&self, acks: Acks, members: &Membership) -> bool {
        self.redundancy(acks, members).copies < Self::default().redundancy(acks, members).copies
    }
}

#[cfg(test)]
mod tests;
