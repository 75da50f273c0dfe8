//! These calls run the functions of custom resolvers. They check no grant.

use tombolo_datatypes::JsonText;
use tombolo_memory::Account;
use tombolo_replication::Digest;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_resolvers::SourceError;

use super::Region;
use crate::error::{RequestError, SubmitError};
use crate::folding::{Fold, FoldMetrics, Folded, FunctionQueue, ResolverFailure, with_memory};
use crate::rendering::Rendering;

impl Region {
    /// Checks that `source` defines a function that can be run. The outer error means that it was not checked.
    pub async fn check_function(
        &self,
        source: &str,
    ) -> Result<Result<(), SourceError>, SubmitError> {
        let lane = FunctionQueue { table: None, source: Digest::of_row(source.as_bytes()) };
        with_memory(&self.memory().account(), |meter| {
            let source = source.to_owned();
            self.0
                .folding
                .pool
                .run(lane, meter, move |engine, watchdog| engine.check(&source, watchdog))
        })
        .await
    }

    /// Returns the result of `fold`, or `overloaded` if it takes too long to get one.
    pub async fn fold(&self, fold: &Fold, account: &Account) -> Result<Folded, SubmitError> {
        let bytes_max = self.settings().http.value_bytes_max;
        with_memory(account, |meter| self.0.folding.fold(fold, bytes_max, meter)).await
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
                let read = self.read_text(&item.id, state, account);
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
                self.0.texts.metrics.failures.inc();
                Ok(())
            }
            (resolved, _) => resolved,
        }
    }

    /// Lists the items whose function has failed for a reader, and would fail again.
    pub fn resolver_failures(&self) -> Vec<ResolverFailure> {
        let view = self.view();
        self.0.folding.failures.list(|id| {
            match self.feed_item(&view, id, view.get(id)?.as_deref(), None) {
                Some((_, Some(Rendering::Fold(fold)))) => Ok(Some(fold)),
                _ => Ok::<_, RequestError>(None),
            }
        })
    }

    /// The instruments of custom resolvers.
    pub fn fold_metrics(&self) -> &FoldMetrics {
        &self.0.folding.metrics
    }
}
