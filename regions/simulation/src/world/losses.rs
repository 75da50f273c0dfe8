//! The world checks the record of losses once all regions have converged.

use tombolo_replication::{Loss, LossCause, LossRecord};

use super::World;
use crate::bug::Bug;
use crate::coverage::FaultKind;
use crate::invariant::Invariant;
use crate::region::SimulatedRegion;

impl World {
    /// Checks that no loss is invented, and that a region which has lost shipped writes of its own is listed.
    pub(super) fn check_losses(&mut self) {
        let oracle = &self.env.oracle;
        if self.env.plan.bug.is_some_and(Bug::is_outside_region)
            || self.duplicates.started > 0
            || oracle.forged() > 0
        {
            return;
        }
        let listed: Vec<_> = self.members().flat_map(SimulatedRegion::losses).collect();
        let is_excused = self.regions.iter().any(|region| region.disk_is_excused);
        let has_new_members = self.member_command_count > 0 || oracle.members().epoch() > 0;
        let fault = match (self.regions_with_lost_data.len(), is_excused || has_new_members) {
            (0, false) => {
                let invented = listed.iter().find(|record| !self.may_be_first_start(record));
                invented.map(|record| format!("{record:?} has no cause"))
            }
            (1, false) => self.unlisted_loss(&listed),
            // Several losses can erase each other's evidence, and a joining region records none.
            _ => None,
        };
        self.env.violations.extend(fault.map(|detail| Invariant::Recorded.violated(detail)));
    }

    /// A founder that stops before it has stored its place in the Raft group looks like one that has lost it.
    fn may_be_first_start(&self, record: &LossRecord) -> bool {
        let region = self.env.index_of(record.loss.region);
        record.loss.cause == LossCause::Empty
            && record.last.is_empty()
            && region.is_some_and(|index| self.regions[index].generation > 0)
    }

    fn unlisted_loss(&self, listed: &[LossRecord]) -> Option<String> {
        let gate = self.members().next()?.view()?.catalog().gate();
        if !gate.allows(Loss::PROTOCOL_MIN) || self.env.coverage.has_fault(FaultKind::HistoryForked)
        {
            return None;
        }
        let dot = self.env.oracle.noticeable_loss?;
        let region = dot.replica.region;
        let is_listed = listed.iter().any(|record| record.loss.region == region);
        (!is_listed)
            .then(|| format!("{region} has lost {dot}, which a peer held, but is not listed"))
    }
}
