//! The leader repairs differing items by joining a peer's states.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::{Key, TableId};
use tombolo_storage::StateImporter;

use super::LeaderActor;
use super::fetching::{Items, ReadsItems};
use crate::error::SubmitError;

/// Joins a peer's states of distinct items. `reply` fires once the result is durable, and `capacity` once the
/// leader can take more.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct RepairItems {
    pub(crate) table: TableId,
    pub(crate) items: Vec<(Key, Arc<ItemState>)>,
    pub(crate) authority: MergeAuthority,
    pub(crate) reply: oneshot::Sender<Result<RepairCounts, ItemRepairError>>,
    pub(crate) capacity: oneshot::Sender<()>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct RepairCounts {
    pub(crate) changed: u64,
    /// The number of items that could not be joined.
    pub(crate) left_over: u64,
}

#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ItemRepairError {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error("refused the peer's copy of an item: {detail}")]
    Refused { detail: String },
    #[error("cannot read stored data: {detail}")]
    Unreadable { detail: String },
}

impl Handler<RepairItems> for LeaderActor {
    type Result = ();

    fn handle(&mut self, repair: RepairItems, ctx: &mut Self::Context) {
        if let Some(repair) = self.unless_fetching(repair, ctx) {
            self.repair_items(repair, ctx);
        }
    }
}

impl ReadsItems for RepairItems {
    fn items(&self) -> Items<'_> {
        Box::new(self.items.iter().map(|(key, _)| (&self.table, key)))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.repair_items(*self, ctx);
    }
}

impl LeaderActor {
    fn repair_items(&mut self, repair: RepairItems, ctx: &mut Context<Self>) {
        if self.disk_space.is_short() {
            // The region may not write now, and a repair must be durable together with its announcement.
            let (wake, has_space) = oneshot::channel();
            self.when_capacity_available(move || super::send_reply(wake, ()), ctx);
            return Self::spawn_then(ctx, has_space, |leader, _, ctx| leader.handle(repair, ctx));
        }
        let RepairItems { table, items, authority, reply, capacity } = repair;
        match self.repair(table, items, &authority) {
            Ok(joined) => {
                self.schedule_flush(ctx);
                self.when_durable(move |result| {
                    super::send_reply(
                        reply,
                        result.map(|()| joined).map_err(ItemRepairError::from),
                    );
                });
            }
            Err(error) => super::send_reply(reply, Err(error)),
        }
        self.when_capacity_available(move || super::send_reply(capacity, ()), ctx);
    }

    /// Joins and stages `items`. Stages none if one is refused.
    fn repair(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        authority: &MergeAuthority,
    ) -> Result<RepairCounts, ItemRepairError> {
        // A full disk or overlay delays the sender instead of failing, as for shipped changes.
        let is_full = |error: &SubmitError| {
            matches!(error, SubmitError::StorageFull | SubmitError::Overloaded)
        };
        if let Some(error) = self.admission_error().filter(|error| !is_full(error)) {
            return Err(error.into());
        }
        let repaired = self.states().repair(table, items, authority).map_err(|error| {
            if !error.is_refused() {
                return ItemRepairError::Unreadable { detail: error.to_string() };
            }
            self.metrics.states_refused.inc();
            tracing::warn!(%table, %error, "refused a peer's copy of an item");
            ItemRepairError::Refused { detail: error.to_string() }
        })?;
        for error in &repaired.skipped {
            tracing::info!(%table, %error, "skipped a peer's copy of an item");
        }
        self.metrics.states_joined.inc_by(repaired.changed);
        Ok(RepairCounts { changed: repaired.changed, left_over: repaired.skipped.len() as u64 })
    }

    /// Returns the interface that joins peers' states into the overlay.
    pub(super) fn states(&mut self) -> StateImporter<'_> {
        StateImporter { leader: &mut self.machine, overlay: &mut self.overlay }
    }
}
