//! Tests and simulated regions check the intake after each event, because that scans all held-back changes.

use super::{Intake, missing};

impl Intake {
    /// Checks the invariants that need a scan.
    ///
    /// # Panics
    /// Panics if one is broken.
    pub fn check_invariants(&self) {
        assert!(
            self.held_bytes() <= self.limits.held_back_bytes_max,
            "held-back changes stay within their limit"
        );
        for (origin, stream) in &self.streams {
            stream.check_invariants(self.delivered.get(origin));
            if let Some(deps) = stream.held_deps().next() {
                assert_ne!(*origin, self.own, "no peer adds to this replica's stream");
                assert!(
                    missing(self.own, &self.delivered, deps).next().is_some(),
                    "a change is held back only for a missing dependency"
                );
            }
        }
    }
}
