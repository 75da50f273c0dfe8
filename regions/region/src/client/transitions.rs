//! These calls let a protocol announce writes and expiry. They show keys and no values, and the protocol checks each
//! key against the grant of its receiver.

use core::ops::Range;
use std::sync::Arc;

use tombolo_actors::{RequestError, SubmitError};
use tombolo_storage::{DeadlineEntry, DeadlinePage, TransitionSlot};

use super::RestrictedRegion;

impl RestrictedRegion {
    /// Returns the place of the region's listener.
    pub fn transition_slot(&self) -> &Arc<TransitionSlot> {
        self.0.data().transition_slot()
    }

    /// Waits until the writes that the leader has taken so far are visible.
    pub async fn await_durable(&self) -> Result<(), SubmitError> {
        self.0.data().await_durable().await
    }

    /// Lists about `bytes_max` of the deadlines within `range`, in the tables that have events.
    pub async fn deadlines(
        &self,
        range: Range<DeadlineEntry>,
        bytes_max: usize,
    ) -> Result<DeadlinePage, RequestError> {
        let view = self.0.data().complete_view()?;
        let listed = self.0.feed().with_reader(move |_| {
            let tables = view.catalog().iter().filter(|table| table.shape.data_type.has_events());
            let tables: Vec<_> = tables.map(|table| table.id).collect();
            view.deadlines(&tables, range, bytes_max)
        });
        Ok(listed.await??)
    }
}
