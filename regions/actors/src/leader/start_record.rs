//! The leader stages the [record of its start](tombolo_replication::StartRecords) as soon as it may write.
//!
//! A full disk, a state transfer or an older member delays the record. So each step that may author a change asks first.

use actix::Context;
use tombolo_protocol::seal;
use tombolo_storage::StorageError;

use super::LeaderActor;
use crate::error::SubmitError;

impl LeaderActor {
    /// Stages the record if it is due, and commits it soon.
    #[inline]
    pub(super) fn record_start(&mut self, ctx: &mut Context<Self>) {
        if !self.machine.owes_start_record() {
            return;
        }
        match self.stage_start_record() {
            Ok(()) => self.schedule_flush(ctx),
            Err(error) => self.fail(&error),
        }
    }

    /// Adds the record to the open group if it is due.
    pub(super) fn stage_start_record(&mut self) -> Result<(), StorageError> {
        if !self.machine.owes_start_record()
            || !matches!(self.record_error(), None | Some(SubmitError::Overloaded))
            || self.has_unstaged_change()
        {
            return Ok(());
        }
        // The state machine refuses the record only if it refuses every change, and tells those writers why.
        if let Ok(Some(change)) = self.machine.record_start(self.clock.now_ms()) {
            self.overlay.stage(&seal(change)?, [])?;
            self.overlay.record_catalog(self.machine.catalog());
            self.metrics.changes_local.inc();
        }
        Ok(())
    }

    /// Returns true if a change has its dot, but is not staged yet. No later one may be staged before it.
    pub(super) fn has_unstaged_change(&self) -> bool {
        let own = self.machine.replica();
        self.machine.applied().get(&own) > self.overlay.staged_seq(&own)
    }
}
