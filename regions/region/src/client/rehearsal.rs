//! A new function changes what readers see of every contested item at once, so an operator wants to try it first.
//!
//! A rehearsal lists each such item's value now, and under the function. It changes nothing.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::host::permits::run_blocking;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_memory::{Account, Purpose};
use tombolo_replication::access::Scope;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{Digest, ItemKey, Key, TableDefinition};
use tombolo_resolvers::{FoldError, Input, ResolverKind};
use tombolo_storage::{ContestedItem, View};

use super::folds::{FOLDED_BYTES_MAX, FOLDING_TIME_MAX};
use super::{Client, find_table};
use crate::folding::{FunctionQueue, with_memory};
use crate::region::Region;
use crate::rendering::Rendering;

const NO_FUNCTION: &str =
    "only a `last_write_wins`, `siblings` or `custom` table can take a function";

/// One page of a rehearsal.
#[derive(Debug)]
pub struct Rehearsal {
    /// The items with concurrent writes, in key order. A page may have none.
    pub items: Vec<Rehearsed>,
    /// The key after which the next page begins, or `None` at the end.
    pub next: Option<Key>,
}

/// An item before and after a function is installed. A deleted or expired one has no value.
#[derive(Debug)]
pub struct Rehearsed {
    /// The item's key.
    pub key: Key,
    /// What readers see now.
    pub now: Option<ItemValue>,
    /// The value that readers would see with the function installed, or the function's failure.
    pub would_be: Result<Option<ItemValue>, FoldError>,
}

/// An item whose functions have not run yet.
struct Contested {
    now: Item,
    rendering: Option<Rendering>,
    /// The value in a `custom` table whose function has no result.
    unresolved: Option<ItemValue>,
    writes: Vec<Input>,
}

impl Client<'_> {
    /// Runs `source`, which has passed [its check](crate::Resolvers::check_function), on this region's items after the key `after`.
    pub async fn rehearse(
        &mut self,
        table: &str,
        source: &Arc<str>,
        after: Option<Key>,
        limit: usize,
    ) -> Result<Rehearsal, RequestError> {
        self.grants()?.check(Scope::Administer, table, "")?;
        let region = self.region;
        let account = self.account();
        // A page holds the writes, and the values before and after.
        self.context
            .memory
            .hold_result(account.reserve(Purpose::Work, 3 * FOLDED_BYTES_MAX).await?);
        let permit = self.region.0.scan_permits.acquire().await?;
        let view = region.data().view();
        let now_ms = region.data().expiry_ms();
        self.check_caught_up()?;
        let table = Arc::clone(find_table(&view, table)?);
        if !table.shape.resolver.takes_function() {
            return Err(RequestError::Unsupported(NO_FUNCTION));
        }
        let after = after.map(|key| ItemKey { table: table.id, key });
        let (contested, next) = run_blocking(permit, move || {
            find_contested(&view, &table, after.as_ref(), limit, now_ms)
        })
        .await??;
        let until = Instant::now() + FOLDING_TIME_MAX;
        let mut bytes = 0;
        let mut items: Vec<Rehearsed> = Vec::new();
        for item in contested {
            if let Some(last) = items.last()
                && (bytes > FOLDED_BYTES_MAX || Instant::now() >= until)
            {
                return Ok(Rehearsal { next: Some(last.key.clone()), items });
            }
            let item = item.rehearse(region, source, &account).await?;
            let values = item.now.iter().chain(item.would_be.iter().flatten());
            bytes += values.map(ItemValue::bytes).sum::<usize>();
            items.push(item);
        }
        Ok(Rehearsal { items, next })
    }
}

/// Finds a page of contested items. Returns the last key that it has examined too, unless no key is left.
fn find_contested(
    view: &View,
    table: &Arc<TableDefinition>,
    after: Option<&ItemKey>,
    limit: usize,
    now_ms: u64,
) -> Result<(Vec<Contested>, Option<Key>), RequestError> {
    let until = Instant::now() + FOLDING_TIME_MAX;
    let mut bytes = 0;
    let mut found = Vec::new();
    let mut last = None;
    for row in view.contested(Some(table), after)? {
        let ContestedItem { item: id, state, .. } = row?;
        if Some(&id) == after {
            continue;
        }
        let writes = state.as_ref().and_then(|state| Input::contested(state));
        let is_full = writes.is_some() && (found.len() >= limit || bytes > FOLDED_BYTES_MAX);
        if last.is_some() && (is_full || Instant::now() >= until) {
            return Ok((found, last));
        }
        last = Some(id.key.clone());
        let Some((state, writes)) = state.zip(writes) else { continue };
        let unresolved = Item::at(id.clone(), &state, ResolverKind::Custom, now_ms).value;
        let now = Item::at(id, &state, table.shape.resolver, now_ms);
        if now.value.is_some() || unresolved.is_some() {
            let values = writes.iter().flat_map(|write| &write.value);
            bytes += values.map(|value| value.as_str().len()).sum::<usize>();
            let rendering = Rendering::of(view.catalog(), table, &now, &state);
            found.push(Contested { now, rendering, unresolved, writes });
        }
    }
    Ok((found, None))
}

impl Contested {
    async fn rehearse(
        self,
        region: &Region,
        source: &Arc<str>,
        account: &Account,
    ) -> Result<Rehearsed, SubmitError> {
        let Self { mut now, rendering, unresolved, writes } = self;
        if let Some(rendering) = rendering {
            region.resolvers().resolve(&mut now, &rendering, account).await?;
        }
        let lane = FunctionQueue { table: None, source: Digest::of_row(source.as_bytes()) };
        let latest = writes.last().map(|write| write.written);
        let bytes_max = region.settings().http.value_bytes_max;
        let folded = with_memory(account, |meter| {
            let source = Arc::clone(source);
            let writes = writes.clone();
            region.resolvers().folding.pool.run(lane, meter, move |engine, watchdog| {
                engine.fold(&source, &writes, bytes_max, watchdog)
            })
        });
        let would_be = match unresolved {
            None => Ok(None),
            Some(siblings) => folded.await?.map(|value| match (value, latest) {
                (Some(value), Some(written)) => Some(ItemValue::Json(value, written)),
                _ => Some(siblings),
            }),
        };
        Ok(Rehearsed { key: now.id.key, now: now.value, would_be })
    }
}
