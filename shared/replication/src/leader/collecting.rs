//! The sequencer's leader decides the collection horizon that [`crate::collection`] proposes.

use tombolo_causality::VersionVector;

use super::{Leader, Refusal};
use crate::{Body, Change, Collected};

impl Leader {
    /// Advances the collection horizon to `cut`.
    ///
    /// Returns `Ok(None)` if `cut` is empty or adds only the announcement of the previous horizon.
    pub fn decide_cut(
        &mut self,
        now_ms: u64,
        cut: VersionVector,
    ) -> Result<Option<Change>, Refusal> {
        if !self.is_member() {
            return Err(Refusal::NotAMember);
        }
        if self.catalog().collected().is_some_and(|before| before.covers(&cut)) || cut.is_empty() {
            return Ok(None);
        }
        let written = self.next_name(now_ms, None)?;
        self.applier.collect(Collected { cut: cut.clone(), by: written.dot });
        Ok(Some(self.change(written, Body::Collect(cut))))
    }
}
