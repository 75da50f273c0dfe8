//! A `semi_sync` table deposes lost followers when too few are left.
//!
//! One agreed change deposes them and lowers the recorded copies. So a takeover that follows any write with
//! fewer copies asks more regions.

use std::collections::BTreeSet;

use tombolo_causality::RegionId;

use super::{Reconfiguration, Reign};
use crate::{Acks, Membership};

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
