//! A region stops serving if a failover has voided writes that it had committed. Its operator replaces the directory.
//!
//! The operator acts only on the record of that loss in a serving region. A world whose record is missing therefore
//! never converges. The exception is a record that cannot arrive, because the journal has dropped its causes.

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::PathKind;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::SimulatedRegion;
use crate::scheduled_event::ScheduledEvent;

/// The interval at which the operator looks, in µs.
const POLL_US: u64 = 1_000_000;

impl World {
    /// Replaces the directory of each voided region whose loss is on record, and looks again later.
    pub(super) fn replace_voided_regions(&mut self) {
        self.env.queue.schedule(self.env.now_us + POLL_US, ScheduledEvent::Inspection);
        for region in 0..self.regions.len() {
            let voided = self.regions[region].open().filter(|open| open.health().is_voided());
            let view = voided.map(|open| open.data().view());
            let Some(after_ms) = view.and_then(|view| view.voided_after_ms()) else { continue };
            if !self.incidents().has_lost_copies {
                let name = self.regions[region].name;
                let detail = format!("a cut has voided committed writes of {name} without a cause");
                return self.env.violations.push(Invariant::I1.violated(detail));
            }
            if self.is_on_record(region, after_ms) && self.promotion.is_none() {
                self.env.record_path(PathKind::VoidedReplaced);
                self.erase_directory(region, true);
            }
        }
    }

    fn is_on_record(&self, region: RegionIndex, after_ms: u64) -> bool {
        let name = self.regions[region].name;
        let readers = self.members().filter(|it| it.is_serving());
        let own = Some(&self.regions[region]).filter(|_| self.has_unshippable_changes(region));
        let mut views = readers.chain(own).filter_map(SimulatedRegion::view);
        views.any(|view| view.catalog().losses().has_voided(name, after_ms))
    }

    /// Returns true if `region` alone has changes that are older than its journal. The doctor then advises a backup.
    fn has_unshippable_changes(&self, region: RegionIndex) -> bool {
        let mut elsewhere = VersionVector::new();
        for other in self.members().filter(|other| other.index != region) {
            elsewhere.join(self.env.oracle.promised(other.index));
        }
        !elsewhere.descends(&self.regions[region].changes_before_log())
    }
}
