//! Some items get their value only after they are read: from a custom resolver's function, or from the text engine.
//!
//! These calls build such values, and check no grant.

use std::sync::Arc;

use tombolo_actors::{Actors, RequestError, SubmitError};
use tombolo_datatypes::{ItemState, JsonText, WriteId};
use tombolo_memory::Account;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{Digest, ItemKey};
use tombolo_resolvers::SourceError;
use tombolo_storage::View;

use crate::folding::{
    Fold, FoldMetrics, Folded, Folding, FunctionQueue, ResolverFailure, with_memory,
};
use crate::rendering::{Rendering, rendering_bytes};
use crate::texts::Texts;

/// The source of the values that a view alone does not give.
#[derive(Debug)]
pub struct Resolvers {
    pub(crate) actors: Arc<Actors>,
    pub(crate) folding: Folding,
    pub(crate) texts: Arc<Texts>,
}

impl Resolvers {
    /// Checks that `source` defines a function that can be run. The outer error means that it was not checked.
    pub async fn check_function(
        &self,
        source: &str,
    ) -> Result<Result<(), SourceError>, SubmitError> {
        let lane = FunctionQueue { table: None, source: Digest::of_row(source.as_bytes()) };
        with_memory(&self.actors.memory().account(), |meter| {
            let source = source.to_owned();
            self.folding
                .pool
                .run(lane, meter, move |engine, watchdog| engine.check(&source, watchdog))
        })
        .await
    }

    /// Returns the result of `fold`, or `overloaded` if it takes too long to get one.
    pub async fn fold(&self, fold: &Fold, account: &Account) -> Result<Folded, SubmitError> {
        let bytes_max = self.actors.settings().http.value_bytes_max;
        with_memory(account, |meter| self.folding.fold(fold, bytes_max, meter)).await
    }

    /// Gives `item` its value. If a function has no result, the item keeps its siblings.
    pub async fn resolve(
        &self,
        item: &mut Item,
        rendering: &Rendering,
        account: &Account,
    ) -> Result<(), SubmitError> {
        // The futures are boxed, so that the reads that need neither do not carry them.
        match (rendering, &mut item.value) {
            (Rendering::Fold(fold), value) => {
                *value = fold.value(Box::pin(self.fold(fold, account)).await?).or(value.take());
            }
            (Rendering::Text(state), Some(ItemValue::Json(value, _))) => {
                let read = self.texts.read(&item.id, state, account);
                *value = Box::pin(read).await?;
            }
            (Rendering::Text(_), _) => {}
        }
        Ok(())
    }

    /// Gives an item of a scan or a feed its value. A text beyond the memory bound gets `null`, so that the reader can go on.
    pub async fn resolve_listed(
        &self,
        item: &mut Item,
        rendering: &Rendering,
        account: &Account,
    ) -> Result<(), SubmitError> {
        match (self.resolve(item, rendering, account).await, &mut item.value) {
            (Err(SubmitError::TextExceedsMemory { .. }), Some(ItemValue::Json(value, _))) => {
                *value = JsonText::from_checked("null");
                self.texts.metrics.failures.inc();
                Ok(())
            }
            (resolved, _) => resolved,
        }
    }

    /// Lists the items whose function has failed for a reader, and would fail again.
    pub fn failures(&self) -> Vec<ResolverFailure> {
        let view = self.actors.data().view();
        self.folding.failures.list(|id| {
            match self.feed_item(&view, id, view.get(id)?.as_deref(), None) {
                Some((_, Some(Rendering::Fold(fold)))) => Ok(Some(fold)),
                _ => Ok::<_, RequestError>(None),
            }
        })
    }

    /// The instruments of custom resolvers.
    pub fn metrics(&self) -> &FoldMetrics {
        &self.folding.metrics
    }

    /// Returns the item that an entry shows and the work that it still needs, or `None` if its table is dropped.
    /// It judges deadlines by `expiry_ms`, or else by the present.
    pub fn feed_item(
        &self,
        view: &View,
        id: &ItemKey,
        state: Option<&ItemState>,
        expiry_ms: Option<u64>,
    ) -> Option<(Item, Option<Rendering>)> {
        let table = view.catalog().by_id(&id.table)?;
        let Some(state) = state else { return Some((Item::absent(id.clone()), None)) };
        let now_ms = expiry_ms.unwrap_or_else(|| self.actors.data().expiry_ms_for(state));
        let resolver = table.shape.resolver;
        // Otherwise each push to a long queue would send the whole queue to every consumer.
        if let Some((summary, written)) = self.feed_summary(state)
            && !resolver.resolver().is_expired(state, now_ms)
        {
            let value = Some(ItemValue::Json(summary, written));
            return Some((
                Item { value, ..Item::without_value(id.clone(), state, resolver) },
                None,
            ));
        }
        let item = Item::at(id.clone(), state, resolver, now_ms);
        let fold = Rendering::of(view.catalog(), table, &item, state);
        Some((item, fold))
    }

    /// Returns the [`rendering_bytes`] of [`Self::feed_item`].
    pub fn feed_rendering_bytes(&self, state: Option<&ItemState>) -> usize {
        state.filter(|state| self.feed_summary(state).is_none()).map_or(0, rendering_bytes)
    }

    fn feed_summary(&self, state: &ItemState) -> Option<(JsonText, WriteId)> {
        let settings = self.actors.settings();
        state.summary_above(settings.items.item_bytes_max, settings.http.value_bytes_max)
    }
}
