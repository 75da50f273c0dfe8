//! These calls read, watch and compact texts. They check no grant.

mod compactor;

use std::sync::Arc;

use tombolo_datatypes::{ItemState, JsonText, Operation, TextOperation};
use tombolo_memory::{Account, Purpose};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::ItemCommand;
use tombolo_resolvers::TextEngine;

use self::compactor::TextCompactor;
use super::Region;
use crate::error::{RequestError, SubmitError};
use crate::folding::in_time;
use crate::host::reads::read_item;
use crate::status::text_status::TextWatch;
use crate::texts::{LoadMemory, TextMetrics};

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
        let read = async {
            let mut memory = LoadMemory::new(account);
            let mut turn = texts.cache.turn(item).await;
            let is_cached = turn.slot.as_ref().is_some_and(|cached| !cached.is_ahead_of(state));
            if !is_cached && !memory.try_cover(texts, state).await? {
                drop(turn);
                memory.wait().await?;
                turn = texts.cache.turn(item).await;
            }
            if turn.slot.as_ref().is_some_and(|cached| cached.is_ahead_of(state)) {
                // An older state is loaded apart, and delays no edit.
                drop(turn);
                return texts.value(&mut None, state).await;
            }
            texts.value(&mut turn.slot, state).await
        };
        in_time(read).await
    }

    /// Replaces a text's updates by their merger. Returns false if there is nothing to merge.
    ///
    /// It loads them anew, so it delays no edit, and no fault of the cache can reach stored data.
    pub async fn compact_text(
        &self,
        item: &ItemKey,
        account: &Account,
    ) -> Result<bool, RequestError> {
        let Some(state) = read_item(&self.feed_view()?, item).await? else { return Ok(false) };
        let text = state.text().filter(|text| text.exists() && text.updates.count() > 1);
        let Some(text) = text.cloned() else { return Ok(false) };
        let bytes = 2 * self.0.texts.measure(&state).await?;
        if self.settings().memory_bytes_max().is_some_and(|bound| bytes as u64 > bound) {
            let detail =
                format!("compacting the text takes {bytes} bytes; raise region.memory_bytes_max");
            return Err(SubmitError::Unreadable { detail }.into());
        }
        let _memory = account.reserve(Purpose::Work, bytes).await.map_err(SubmitError::from)?;
        let merged = Box::new(text.updates.vector());
        let update = self.0.texts.run(text.updates.bytes(), move |it| it.compact(&text)).await?;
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
