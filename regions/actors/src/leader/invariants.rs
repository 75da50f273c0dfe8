//! A simulated leader checks the invariants that span its state machines and the overlay.
//!
//! They need scans, so on a real host each method returns at once. A leader that has failed may hold half a step, and
//! checks nothing either.

use tombolo_replication::{Body, Change};

use super::LeaderActor;
use crate::host;

impl LeaderActor {
    fn checks_invariants(&self) -> bool {
        host::is_simulated() && !self.is_failed
    }

    /// Checks the state between two messages.
    pub(super) fn check_invariants(&self) {
        if !self.checks_invariants() {
            return;
        }
        self.machine.check_invariants();
        self.scheduler.check_invariants();
        let streams = self.overlay.position().streams.iter();
        let staged = streams.map(|(replica, at)| (replica, at.seq)).filter(|(_, seq)| *seq > 0);
        assert!(staged.eq(self.machine.applied().iter()), "exactly the applied changes are staged");
    }

    /// Checks the overlay. That scans the write cache, so it runs only once for each layer.
    pub(super) fn check_overlay(&self) {
        if self.checks_invariants() {
            self.overlay.check_invariants();
        }
    }

    /// Checks a change of any region before it is staged.
    pub(super) fn check_causal_order(&self, change: &Change) {
        if !self.checks_invariants() {
            return;
        }
        let last = self.overlay.staged_seq(&change.dot.replica);
        assert_eq!(change.dot.seq, last + 1, "a stream is staged without gaps");
        assert!(
            change.deps.dots().all(|dot| dot.seq <= self.overlay.staged_seq(&dot.replica)),
            "no change is staged before its dependencies"
        );
    }

    /// Checks a change of this region before it is staged.
    pub(super) fn check_local_change(&self, change: &Change) {
        if !self.checks_invariants() {
            return;
        }
        self.check_causal_order(change);
        let catalog = self.machine.catalog();
        for table in change.deltas().iter().filter_map(|item| catalog.by_id(&item.table)) {
            assert!(table.is_writable_by(change.dot.replica), "only its home writes a table");
        }
        if let Body::Collect(horizon, _) = &change.body {
            assert!(change.has_seen_all(horizon), "a horizon covers only applied changes");
        }
    }
}
