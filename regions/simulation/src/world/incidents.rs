//! The world notes what withdraws a promise. A check is excused by that, never by the faults that a plan allows.

use super::World;
use crate::coverage::PathKind;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::SimulatedRegion;
use crate::survey::Incidents;

impl World {
    /// Notes that `region` starts on a disk that may have lost data.
    pub(super) fn note_data_loss(&mut self, region: RegionIndex) {
        self.regions_with_lost_data.insert(region);
        // A home without followers acknowledges writes with one copy.
        let name = self.regions[region].name;
        self.incidents.has_undone_confirmed_write |= self.env.oracle.has_only_copy(name);
    }

    pub(super) fn incidents(&self) -> Incidents {
        let mut incidents = self.incidents;
        let members = self.env.oracle.members();
        let has_lost_data = |region: &&SimulatedRegion| {
            let is_removed = members.removed().iter().any(|it| it.region == region.name);
            is_removed || self.regions_with_lost_data.contains(&region.index)
        };
        incidents.has_lost_copies |= self.regions.iter().filter(has_lost_data).count() > 1;
        incidents.has_undone_confirmed_write |=
            incidents.has_lost_copies && self.env.oracle.has_undone_copied_write();
        incidents
    }

    /// Withdraws the world's violation if lost or doubled copies have led beyond the fault model. Returns true if they have.
    pub(super) fn excuse_violation(&mut self) -> bool {
        let Some(violation) = self.env.violations.first().cloned() else { return false };
        let Incidents { has_lost_copies, has_admitted_duplicate, .. } = self.incidents();
        let oracle = &self.env.oracle;
        let is_outage =
            matches!(violation.invariant, Invariant::Available | Invariant::I2 | Invariant::I11);
        let cause = if oracle.has_split_agreement && (has_lost_copies || has_admitted_duplicate) {
            PathKind::AgreementForked
        } else if has_lost_copies && oracle.has_unguarded_cut() {
            PathKind::CutUnguarded
        } else if has_lost_copies && is_outage && self.has_only_voided_data() {
            PathKind::AllVoided
        } else {
            return false;
        };
        self.env.log(|| format!("{cause}, which excuses this: {violation}"));
        self.env.record_path(cause);
        self.env.violations.clear();
        true
    }

    /// Returns true if some members are voided, and all others wait for a copy of their data.
    fn has_only_voided_data(&self) -> bool {
        let is_voided =
            |member: &SimulatedRegion| member.open().is_some_and(|it| it.health().is_voided());
        self.members().any(is_voided)
            && self.members().all(|member| member.open().is_some() && !member.is_serving())
    }
}
