//! A text stores opaque updates, and a `GET` needs its string. Loading all updates for each call would be slow.
//! So the text engine works on cached documents, and on another thread unless the text is small.
//!
//! A caller takes a document out of the cache, and puts it back only if all its edits are stored. So after a failure or
//! a cancellation the next caller loads it again, with a new client id, and no Yjs id is used twice.

mod cache;
mod compactor;
mod doubles;
mod memory;
mod status;

use std::sync::{Arc, OnceLock};

use tokio::sync::Semaphore;
use tombolo_actors::host::clock;
use tombolo_actors::host::reads::read_item;
use tombolo_actors::metrics::{IntCounter, metrics};
use tombolo_actors::{Actors, RequestError, SubmitError, host};
use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, ItemState, JsonText, Operation, TextOperation, UpdateKind};
use tombolo_memory::{Account, Purpose, Reservation, SMALL_BYTES};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::text_compaction::deleted_content;
use tombolo_resolvers::{TextDocument, TextEngine, TextError};

use self::cache::TextCache;
pub(crate) use self::cache::TextLock;
use self::compactor::TextCompactor;
pub use self::doubles::SurplusText;
use self::memory::check_bound;
pub(crate) use self::status::TextStatus;
pub use self::status::TextWatch;
use crate::folding::in_time;

/// The most calls of the engine that run on threads at once.
const TEXT_THREADS_MAX: usize = 4;

/// The size up to which a text takes less time than the way to another thread.
const INLINE_BYTES: usize = 4 << 10;

/// A region's texts. Its calls check no grant.
#[derive(Debug)]
pub struct Texts {
    actors: Arc<Actors>,
    status: Arc<TextStatus>,
    engine: OnceLock<Arc<dyn TextEngine>>,
    pub(crate) cache: TextCache,
    pub(crate) metrics: TextMetrics,
    threads: Arc<Semaphore>,
}

metrics! {
    /// The instruments of texts.
    pub struct TextMetrics {}

    section "Texts" {
        /// Compactions of texts that this region has written.
        IntCounter "tombolo_text_compactions_total" => compactions;
        /// Texts that a read or an edit had to build from all their updates.
        IntCounter "tombolo_text_loads_total" => loads;
        /// Reads, edits and compactions of a text that failed in the Yjs engine, and texts too large for a scan or feed. The updates are kept.
        IntCounter "tombolo_text_failures_total" => failures;
    }
}

/// A document in memory.
#[derive(Debug)]
pub(crate) struct Loaded {
    document: Box<dyn TextDocument>,
    /// The memory of a long document, as measured when it was loaded. It counts until the document is freed.
    memory: Reservation,
    /// The document has all updates of this state.
    state: Arc<ItemState>,
    /// The document has no update outside this version.
    version: VersionVector,
}

impl Texts {
    pub(crate) fn new(actors: Arc<Actors>, status: Arc<TextStatus>) -> Self {
        Self {
            cache: TextCache::new(actors.settings().memory_shares().cache_bytes),
            actors,
            status,
            engine: OnceLock::new(),
            metrics: TextMetrics::default(),
            threads: Arc::new(Semaphore::new(TEXT_THREADS_MAX)),
        }
    }

    /// Takes the engine, and starts the compactor. Only the first call has an effect.
    pub(crate) fn start(self: &Arc<Self>, engine: Arc<dyn TextEngine>) {
        if self.engine.set(engine).is_ok() {
            let texts = Arc::downgrade(self);
            let has_table = self.actors.cluster().await_table(DataType::is_text);
            self.actors.spawn_background(async move || {
                has_table.await;
                TextCompactor::default().run(texts).await;
            });
        }
    }

    /// Subscribes to the durable changes of a text, from any region.
    pub fn watch(&self, item: &ItemKey) -> TextWatch {
        self.status.watch(item)
    }

    /// Returns the value of a text in exactly `state`.
    pub(crate) async fn read(
        &self,
        item: &ItemKey,
        state: &Arc<ItemState>,
        account: &Account,
    ) -> Result<JsonText, SubmitError> {
        let meter = account.meter();
        let read = async || {
            let mut lock = self.cache.lock_text(item).await;
            let is_cached = lock.slot.as_ref().is_some_and(|cached| !cached.is_ahead_of(state));
            if !is_cached {
                self.reserve_load(state, &meter).await?;
            }
            if lock.slot.as_ref().is_some_and(|cached| cached.is_ahead_of(state)) {
                // An older state is loaded apart, and delays no edit.
                drop(lock);
                return self.value(&mut None, state).await;
            }
            self.value(&mut lock.slot, state).await
        };
        in_time(meter.retry(read)).await
    }

    /// Replaces a text's updates by their merger. Returns false if there is nothing to merge.
    ///
    /// It uses no cached document, so it delays no edit.
    pub async fn compact(&self, item: &ItemKey, account: &Account) -> Result<bool, RequestError> {
        let view = self.actors.data().complete_view()?;
        let Some(table) = view.catalog().by_id(&item.table) else { return Ok(false) };
        let deleted = deleted_content(&table.shape);
        let Some(state) = read_item(&view, item).await? else { return Ok(false) };
        drop(view);
        let text = state.text().filter(|text| text.exists() && text.updates.count() > 1);
        let Some(text) = text.cloned() else { return Ok(false) };
        let bytes = self.measure(&state).await?;
        let _memory = account.reserve(Purpose::Work, bytes).await.map_err(SubmitError::from)?;
        let merged = Box::new(text.updates.vector());
        let update =
            self.run(text.updates.bytes(), move |engine| engine.compact(&text, deleted)).await?;
        let operation = Operation::Text(TextOperation::Compact(update.into(), merged));
        self.actors.data().submit(ItemCommand::new(item.clone(), operation).into()).await?;
        self.metrics.compactions.inc();
        Ok(true)
    }

    /// The instruments of texts.
    pub fn metrics(&self) -> &TextMetrics {
        &self.metrics
    }

    /// The estimated memory of the cached documents.
    pub fn cache_bytes(&self) -> usize {
        self.cache.bytes()
    }

    /// Frees the idle documents that exceed their cache.
    pub fn evict_excess(&self) {
        self.cache.evict_excess();
    }

    /// Runs `work` on the document of `state`, which is empty if the text is deleted. `input_bytes` is the size
    /// of what it adds. It does not return a document that is too large to keep.
    pub(crate) async fn with_document<T: Send + 'static>(
        &self,
        cached: Option<Loaded>,
        state: &Arc<ItemState>,
        input_bytes: usize,
        work: impl FnOnce(&mut dyn TextDocument) -> Result<T, TextError> + Send + 'static,
    ) -> Result<(Option<Loaded>, T), SubmitError> {
        if cached.as_ref().is_some_and(|cached| cached.is_far_behind(state)) {
            self.measure(state).await?;
        }
        let state = Arc::clone(state);
        let bound = self.actors.settings().memory_bytes_max();
        let budget = self.actors.memory().clone();
        let loads = self.metrics.loads.clone();
        let random = clock::random()
            .map_err(|error| SubmitError::Unreadable { detail: error.to_string() })?;
        let text = state.text().filter(|text| text.exists()).cloned().unwrap_or_default();
        self.run(text.updates.bytes() + input_bytes, move |engine| {
            let (mut document, memory) =
                if let Some(advanced) = cached.and_then(|cached| cached.advance(&state)) {
                    advanced
                } else {
                    let is_long = text.updates.bytes() > SMALL_BYTES;
                    let bytes = if is_long { engine.memory_bytes(&text) } else { 0 };
                    if let Err(refusal) = check_bound(bytes, bound) {
                        return Ok(Err(refusal));
                    }
                    let memory = budget.charge(bytes);
                    (engine.load(&text, random).inspect(|_| loads.inc())?, memory)
                };
            let result = work(&mut *document)?;
            let is_kept = memory.bytes() == 0 || memory.bytes() <= budget.total().bytes_max / 2;
            let loaded = Loaded { document, memory, version: state.context().clone(), state };
            Ok(Ok((is_kept.then_some(loaded), result)))
        })
        .await?
    }

    /// Returns the value of `state`, and leaves its document in `slot`.
    pub(crate) async fn value(
        &self,
        slot: &mut Option<Loaded>,
        state: &Arc<ItemState>,
    ) -> Result<JsonText, SubmitError> {
        let read = self.with_document(slot.take(), state, 0, |document| {
            Ok(JsonText::string(&document.string()?))
        });
        let (loaded, value) = read.await?;
        *slot = loaded;
        Ok(value)
    }

    /// Runs `work` on this many bytes of updates. Once it has begun, it runs on even if the caller leaves.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce(&dyn TextEngine) -> Result<T, TextError> + Send + 'static,
    ) -> Result<T, SubmitError> {
        let failed = |error: TextError| {
            self.metrics.failures.inc();
            SubmitError::Unreadable { detail: error.to_string() }
        };
        let engine = Arc::clone(self.engine.get().ok_or(TextError::NoEngine).map_err(failed)?);
        if bytes <= INLINE_BYTES || host::is_simulated() {
            return work(&*engine).map_err(failed);
        }
        let permit = Arc::clone(&self.threads).acquire_owned().await;
        let result = host::blocking(move || {
            let _permit = permit;
            work(&*engine)
        });
        result.await.map_err(|_| SubmitError::Stopping)?.map_err(failed)
    }
}

impl Loaded {
    /// Returns true if the document has updates that `state` has yet to see.
    pub(crate) fn is_ahead_of(&self, state: &ItemState) -> bool {
        self.version.strictly_descends(state.context())
    }

    /// Returns true if `state` has grown so much that the document may no longer fit the memory.
    fn is_far_behind(&self, state: &ItemState) -> bool {
        let stored_bytes = |state: &ItemState| state.text().map_or(0, |text| text.updates.bytes());
        stored_bytes(state) > stored_bytes(&self.state) + SMALL_BYTES
    }

    /// Notes that `state` stores the document's latest edits.
    pub(crate) fn stored_in(mut self, state: &Arc<ItemState>) -> Self {
        self.version = state.context().clone();
        let new = state.text().map(|text| text.updates_after(self.state.context()));
        if matches!(new.as_deref(), Some([own]) if own.kind == UpdateKind::Edit) {
            self.state = Arc::clone(state);
        }
        self
    }

    /// Applies the edits that lead to `state`. Returns `None` if more than edits has happened.
    fn advance(mut self, state: &Arc<ItemState>) -> Option<(Box<dyn TextDocument>, Reservation)> {
        let text = state.text()?;
        if !text.exists() || !self.state.text()?.exists() {
            return None;
        }
        let is_repaired = state.context() == self.state.context() && *state != self.state;
        if is_repaired || !state.context().descends(&self.version) {
            return None;
        }
        let mut edits = Vec::new();
        for update in text.updates_after(self.state.context()) {
            if update.kind != UpdateKind::Edit {
                return None;
            }
            edits.push(&*update.bytes);
        }
        // After a failure the caller loads the document again, and that load reports the error.
        self.document.apply(&edits).is_ok().then_some((self.document, self.memory))
    }
}
