//! The leader is a region's only writer, so it spends no time on responses, and answers with the items' states.
//!
//! The client turns those into versions and values. It shows values only to a principal that may read.

use tombolo_replication::access::Scope;
use tombolo_replication::request::{Returns, Written, WrittenItem};

use super::call::{ClientCall, ConfirmedWrite};
use crate::error::RequestError;
use crate::leader::AnsweredItems;

impl ClientCall<'_> {
    /// Builds the response to one change.
    pub(super) fn written(
        &mut self,
        confirmed: ConfirmedWrite,
        returns: Returns,
    ) -> Result<Written, RequestError> {
        let ConfirmedWrite { answer, mut holders } = confirmed;
        self.context.times = answer.times;
        let is_repeated = answer.repetition().is_some();
        if is_repeated && holders.is_none() {
            holders = Some(self.region.holders(&answer.dot));
        }
        let items = self.respond(answer.items, returns)?;
        Ok(Written { dot: Some(answer.dot), items, holders, is_repeated })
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
        if !self.context.grant().scopes.allows(Scope::Read) {
            for written in &mut items {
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
        let view = self.region.view();
        let id = &written.item.id;
        if let (Some(table), Some(state)) = (view.catalog().by_id(&id.table), view.get(id)?) {
            self.context.session.record_read(state.context());
            let resolver = table.shape.resolver;
            if !resolver.resolver().is_expired(&state, self.region.expiry_ms_for(&state)) {
                written.add_current_values(&state, resolver, returns);
            }
        }
        written.has_current_values = returns == Returns::Value || written.item.value.is_some();
        Ok(())
    }
}
