//! The sequencer's leader decides the collection horizon that [`crate::collection`] proposes.

use tombolo_causality::VersionVector;

use super::{Leader, WriteRefusal};
use crate::{AgreedHorizon, Body, Change};

impl Leader {
    /// Advances the collection horizon to `horizon`.
    ///
    /// Returns `Ok(None)` if `horizon` is empty or adds only the announcement of the previous horizon.
    pub fn decide_horizon(
        &mut self,
        now_ms: u64,
        horizon: VersionVector,
    ) -> Result<Option<Change>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        if self.catalog().collected().is_some_and(|before| before.covers(&horizon))
            || horizon.is_empty()
        {
            return Ok(None);
        }
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.collect(AgreedHorizon { horizon: horizon.clone(), by: written.dot });
        Ok(Some(self.change(written, Body::Collect(horizon))))
    }
}
