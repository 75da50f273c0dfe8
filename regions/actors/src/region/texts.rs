//! These calls read, watch and compact texts. They check no grant.

mod compactor;

use std::sync::Arc;

use tombolo_datatypes::{ItemState, JsonText, Operation, TextOperation};
use tombolo_memory::{Account, Purpose};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::text_compaction::deleted_content;
use tombolo_resolvers::TextEngine;

use self::compactor::TextCompactor;
use super::Region;
use crate::error::{RequestError, SubmitError};
use crate::folding::in_time;
use crate::host::reads::read_item;
use crate::status::text_status::TextWatch;
use crate::texts::TextMetrics;

impl Region {
    /// Hands the region its text engine, and starts compaction. Without one it only stores and ships updates.
    #[must_use]
    pub fn with_text(self, engine: Arc<dyn TextEngine>) -> Self {
        if self.0.texts.engine.set(engine).is_ok() {
            let region = Arc::downgrade(&self.0);
            self.0.threads.background.run(move || TextCompactor::default().run(region));
        }
        self
    }

    /// Subscribes to the durable changes of a text, from any region.
    pub fn watch_text(&self, item: &ItemKey) -> TextWatch {
        self.0.text_status.watch(item)
    }

    /// Returns the value of a text in exactly `state`.
    pub(crate) async fn read_text(
        &self,
        item: &ItemKey,
        state: &Arc<ItemState>,
        account: &Account,
    ) -> Result<JsonText, SubmitError> {
        let texts = &self.0.texts;
        let meter = account.meter();
        let read = async || {
            let mut turn = texts.cache.turn(item).await;
            let is_cached = turn.slot.as_ref().is_some_and(|cached| !cached.is_ahead_of(state));
            if !is_cached {
                texts.reserve_load(state, &meter).await?;
            }
            if turn.slot.as_ref().is_some_and(|cached| cached.is_ahead_of(state)) {
                // An older state is loaded apart, and delays no edit.
                drop(turn);
                return texts.value(&mut None, state).await;
            }
            texts.value(&mut turn.slot, state).await
        };
        in_time(meter.retry(read)).await
    }

    /// Replaces a text's updates by their merger. Returns false if there is nothing to merge.
    ///
    /// It uses no cached document, so it delays no edit.
    pub async fn compact_text(
        &self,
        item: &ItemKey,
        account: &Account,
    ) -> Result<bool, RequestError> {
        let view = self.feed_view()?;
        let Some(table) = view.catalog().by_id(&item.table) else { return Ok(false) };
        let deleted = deleted_content(&table.shape);
        let Some(state) = read_item(&view, item).await? else { return Ok(false) };
        drop(view);
        let text = state.text().filter(|text| text.exists() && text.updates.count() > 1);
        let Some(text) = text.cloned() else { return Ok(false) };
        let bytes = self.0.texts.measure(&state).await?;
        let _memory = account.reserve(Purpose::Work, bytes).await.map_err(SubmitError::from)?;
        let merged = Box::new(text.updates.vector());
        let update = self
            .0
            .texts
            .run(text.updates.bytes(), move |engine| engine.compact(&text, deleted))
            .await?;
        let operation = Operation::Text(TextOperation::Compact(update.into(), merged));
        self.submit(ItemCommand::new(item.clone(), operation).into()).await?;
        self.0.texts.metrics.compactions.inc();
        Ok(true)
    }

    /// The instruments of texts.
    pub fn text_metrics(&self) -> &TextMetrics {
        &self.0.texts.metrics
    }

    /// The estimated memory of the cached documents.
    pub fn text_cache_bytes(&self) -> usize {
        self.0.texts.cache.bytes()
    }
}
