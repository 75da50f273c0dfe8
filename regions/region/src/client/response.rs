//! The leader is a region's only writer, so it spends no time on responses, and answers with the items' states.
//!
//! The client turns those into versions and values. It shows only the values that the principal may read now. That
//! holds for a repeated answer too, because the subject of a JWT keeps its idempotency keys when its grants change.

use tombolo_actors::host::reads::read_item;
use tombolo_actors::{AnsweredItems, RequestError, SubmitError, host};
use tombolo_memory::Purpose;
use tombolo_replication::ItemKey;
use tombolo_replication::request::{Returns, Written, WrittenItem};

use super::call::{ClientCall, ConfirmedWrite};
use crate::rendering::rendering_bytes;

impl ClientCall<'_> {
    /// Builds the response to one change.
    pub(super) async fn written(
        &mut self,
        confirmed: ConfirmedWrite,
        returns: Returns,
    ) -> Result<Written, RequestError> {
        let ConfirmedWrite { answer, mut holders } = confirmed;
        self.context.times = answer.times;
        let is_repeated = answer.repetition().is_some();
        if is_repeated && holders.is_none() {
            holders = Some(self.region.peers().holders(&answer.dot));
        }
        let bytes = match &answer.items {
            _ if returns == Returns::Version => 0,
            AnsweredItems::Decided(items) => {
                let returned = items.iter().filter(|item| item.returns_value);
                returned.map(|item| rendering_bytes(&item.state)).sum()
            }
            AnsweredItems::Repeated(ids, _) => Box::pin(self.current_bytes(ids)).await?,
        };
        let items = match bytes {
            0 => self.respond(answer.items, returns)?,
            _ => Box::pin(self.respond_in_background(answer.items, bytes)).await?,
        };
        Ok(Written { dot: Some(answer.dot), items, holders, is_repeated })
    }

    /// Returns the memory that the present values of `ids` need.
    async fn current_bytes(&self, ids: &[ItemKey]) -> Result<usize, RequestError> {
        let mut bytes = 0;
        for id in ids {
            bytes += read_item(&self.region.data().view(), id)
                .await?
                .as_deref()
                .map_or(0, rendering_bytes);
        }
        Ok(bytes)
    }

    /// Builds large values, which need `bytes`, on a blocking thread.
    async fn respond_in_background(
        &mut self,
        items: AnsweredItems,
        bytes: usize,
    ) -> Result<Vec<WrittenItem>, RequestError> {
        // The write has reserved for the items as they were. Only a much larger value waits again.
        if self.context.memory.bytes() < bytes - bytes / 4 {
            self.context.memory.release_result();
            let account = self.context.account(self.region.memory());
            let reserved = account.reserve(Purpose::Work, bytes).await;
            // The write is made, so it is answered even if the wait fails.
            self.context.memory.hold_result(reserved.unwrap_or_else(|_| account.charge(bytes)));
        }
        let region = self.region.clone();
        let guarantees = self.guarantees;
        let mut context = self.context.clone();
        let built = host::blocking(move || {
            let mut call = ClientCall {
                region: &region,
                context: &mut context,
                guarantees,
                typed: None,
                http: None,
                attempt: None,
            };
            (call.respond(items, Returns::Value), context.session)
        });
        let (items, session) = built.await.map_err(|_| SubmitError::Unknown)?;
        self.context.session = session;
        items
    }

    /// Builds the response for each item.
    pub(super) fn respond(
        &mut self,
        items: AnsweredItems,
        returns: Returns,
    ) -> Result<Vec<WrittenItem>, RequestError> {
        let mut items: Vec<_> = match items {
            AnsweredItems::Decided(items) => {
                items.into_iter().map(|item| item.into_response(returns)).collect()
            }
            AnsweredItems::Repeated(items, record) => {
                let mut items = record.repeat(items, returns);
                for item in items.iter_mut().filter(|item| item.has_current_values) {
                    self.add_current_values(item, returns)?;
                }
                items
            }
        };
        for written in &mut items {
            if written.item.value.is_some() && !self.context.may_read(self.region, &written.item.id)
            {
                written.item.value = None;
            }
        }
        Ok(items)
    }

    /// Gives a repeated response the present values, where the idempotency record has not kept the original ones.
    fn add_current_values(
        &mut self,
        written: &mut WrittenItem,
        returns: Returns,
    ) -> Result<(), RequestError> {
        let view = self.region.data().view();
        let id = &written.item.id;
        if let (Some(table), Some(state)) = (view.catalog().by_id(&id.table), view.get(id)?) {
            self.context.session.record_read(state.context());
            let resolver = table.shape.resolver;
            if !resolver.resolver().is_expired(&state, self.region.data().expiry_ms_for(&state)) {
                written.add_current_values(&state, resolver, returns);
            }
        }
        written.has_current_values = returns == Returns::Value || written.item.value.is_some();
        Ok(())
    }
}
