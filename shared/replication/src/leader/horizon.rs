//! The sequencer's leader decides the collection horizon that [`crate::collection`] proposes.

use tombolo_causality::VersionVector;

use super::{Leader, WriteRefusal};
use crate::{AgreedHorizon, Body, Change};

impl Leader {
    /// Advances the collection horizon to `horizon`. `due_ms` is the confirmed time, if items have expired
    /// that the horizon does not cover.
    ///
    /// Returns `Ok(None)` if `horizon` is empty or adds only the announcement of the previous horizon,
    /// and no time changes.
    pub fn decide_horizon(
        &mut self,
        now_ms: u64,
        horizon: VersionVector,
        due_ms: Option<u64>,
    ) -> Result<Option<Change>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let before = self.catalog().collected();
        let mut times = self.catalog().expiry_times();
        times.expired_ms = before.map_or(0, |before| before.expired_ms_within(&horizon));
        if times.expired_ms == times.announced_ms {
            times.announced_ms = times.announced_ms.max(due_ms.unwrap_or(0));
        }
        if before.is_some_and(|before| before.covers(&horizon) && before.times == times)
            || horizon.is_empty()
        {
            return Ok(None);
        }
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.collect(AgreedHorizon { horizon: horizon.clone(), by: written.dot, times });
        Ok(Some(self.change(written, Body::Collect(horizon, times))))
    }
}
