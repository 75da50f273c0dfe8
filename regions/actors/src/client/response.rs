//! The response to a write is built outside the leader, and shows values only to a principal that may read.

use tombolo_replication::access::Scope;
use tombolo_replication::request::{Returns, WrittenItem};

use super::ClientContext;
use crate::error::RequestError;
use crate::leader::AnsweredItems;
use crate::region::Region;

/// Builds the response for each item.
pub(super) fn respond(
    region: &Region,
    client: &mut ClientContext,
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
                add_current_values(region, client, item, returns)?;
            }
            items
        }
    };
    if !client.grant().scopes.allows(Scope::Read) {
        for written in &mut items {
            written.item.value = None;
        }
    }
    Ok(items)
}

fn add_current_values(
    region: &Region,
    client: &mut ClientContext,
    written: &mut WrittenItem,
    returns: Returns,
) -> Result<(), RequestError> {
    let view = region.view();
    let id = &written.item.id;
    if let (Some(table), Some(state)) = (view.catalog().by_id(&id.table), view.get(id)?) {
        client.session.record_read(state.context());
        let resolver = table.shape.resolver;
        if !resolver.resolver().is_expired(&state, region.expiry_ms_for(&state)) {
            written.add_current_values(&state, resolver, returns);
        }
    }
    written.has_current_values = returns == Returns::Value || written.item.value.is_some();
    Ok(())
}
