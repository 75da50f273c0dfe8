//! A `DELETE` without a body builds a change that names every element of a set, and a short `PATCH` may return them all.
//!
//! So a write reserves its change and its answer before it goes to the leader, while it can still be refused.

use tombolo_actors::RequestError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_datatypes::Operation;
use tombolo_memory::Purpose;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::request::Returns;
use tombolo_storage::{Found, StorageError, View};

use super::call::ClientCall;
use super::pipeline::WriteMessage;
use crate::region::Region;

/// A change that adds up to this much to its request needs no reservation. The leader's layers count it at once.
const SMALL_CHANGE_BYTES: usize = 256 << 10;

/// The way in which the leader builds the changes of a message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Building {
    /// All items form one change, and the answer has this content.
    AtOnce(Returns),
    /// A slice is small, or has one entry.
    InSlices,
}

/// The estimated memory of a message's changes.
#[derive(Clone, Copy, Default)]
pub(super) struct ChangeSize {
    pub(super) bytes: usize,
    /// The part that the operations need, whatever their items hold.
    pub(super) operation_bytes: usize,
}

impl ClientCall<'_> {
    /// Reserves what `message` needs beyond the memory of its request.
    pub(super) async fn reserve_change(
        &mut self,
        message: &impl WriteMessage,
    ) -> Result<(), RequestError> {
        let bytes = match message.change_bytes() {
            Some(bytes) => bytes,
            None => Box::pin(self.estimate(message)).await?.bytes,
        };
        let request_bytes = self.context.memory.request_bytes();
        self.context.memory.release_result();
        if bytes > request_bytes + SMALL_CHANGE_BYTES {
            let account = self.context.account(self.region.memory());
            let reservation =
                Box::pin(account.reserve(Purpose::Work, bytes - request_bytes)).await?;
            self.context.memory.hold_result(reservation);
        }
        Ok(())
    }

    async fn estimate(&self, message: &impl WriteMessage) -> Result<ChangeSize, RequestError> {
        let building = message.building();
        let view = self.region.data().view();
        if !(self.context.memory.has_long_request() && self.writes_cells(message)) {
            return Ok(estimate(self.region, &view, message.items(), building)?);
        }
        let region = self.region.clone();
        let items: Vec<_> = message.items().cloned().collect();
        let estimate = move || estimate(&region, &view, items.iter(), building);
        Ok(run_blocking(self.context.request_memory(), estimate).await??)
    }

    fn writes_cells(&self, message: &impl WriteMessage) -> bool {
        let view = self.region.data().borrow_view();
        let mut tables = message.tables().into_iter().filter_map(|id| view.catalog().by_id(&id));
        tables.any(|table| table.shape.data_type.is_collection())
    }
}

pub(super) fn estimate<'a>(
    region: &Region,
    view: &View,
    items: impl Iterator<Item = &'a ItemCommand>,
    building: Building,
) -> Result<ChangeSize, StorageError> {
    let mut size = ChangeSize::default();
    for ItemCommand { item, operation, .. } in items {
        let shape = view.catalog().by_id(&item.table).map(|table| &table.shape);
        let Some(shape) = shape.filter(|shape| shape.data_type.is_collection()) else { continue };
        let limits = region.settings().item_limits();
        let mut bytes = operation.memory_bytes(shape.data_type, &shape.schema.fields, &limits);
        size.operation_bytes += bytes;
        let replaces =
            matches!(operation, Operation::Put(_) | Operation::Load(_) | Operation::Delete);
        if replaces || building == Building::AtOnce(Returns::Value) {
            bytes += match view.find_if_large(item)? {
                Some(Found::State(state)) if replaces => state.footprint().bytes,
                Some(Found::State(state)) => state.rendering_bytes(),
                Some(Found::Unloaded(unloaded)) => unloaded.bytes(),
                None => 0,
            };
        }
        size.bytes =
            if building == Building::InSlices { bytes.max(size.bytes) } else { size.bytes + bytes };
    }
    Ok(size)
}
