//! Listing a million documents takes long. It must neither block an HTTP worker, nor keep an old view alive for a
//! slow client.
//!
//! So a *selection*, the part of a database that one request lists, is read in short *slices* on other threads. Each
//! slice takes the latest view. No slice lists a local document.

use core::iter::from_fn;
use core::ops::Bound::{Excluded, Unbounded};
use std::collections::BTreeSet;
use std::sync::Arc;

use actix_web::HttpResponse;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_region::memory::Purpose;
use tombolo_region::{CheckedView, FeedAccess, FeedRange, KeyRange};
use tombolo_replication::Key;
use tombolo_replication::access::Scope;

use crate::checkpoints;
use crate::chunk::AnswerChunk;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::reply::{self, JSON, Remaining};
use crate::sequence::{DocumentHead, DocumentSource, JournalPart, STEP_ENTRIES};

/// The most documents of a small selection. Scanning them costs about as much as one read of the journal.
pub(crate) const SMALL_DOCUMENTS: u64 = 8_192;
/// The bytes of the journal that cost as much to read as one document does to scan.
const JOURNAL_BYTES_PER_DOCUMENT: u64 = 512;
/// The local documents in a row after which a scan jumps over the rest. Passing a few is cheaper.
const LOCALS_BEFORE_JUMP: usize = 16;

#[derive(Clone, Debug)]
pub(crate) struct DocumentSelection {
    db: Arc<CouchDatabase>,
    /// The start of every id. Of those, the selection has only the ones that the caller may read.
    prefix: String,
    /// The only ids, if the request names some.
    ids: Option<Arc<BTreeSet<Key>>>,
    /// An estimate of the number of documents.
    size: Option<u64>,
    /// The memory of the ids that the request names.
    memory: Option<Arc<RequestMemory>>,
}

/// A selection in one view. Its calls block.
pub(crate) struct SelectionSlice<'a> {
    selection: &'a DocumentSelection,
    view: &'a CheckedView,
    feed: FeedAccess<'a>,
}

/// An answer that is written in slices.
pub(crate) trait SlicedAnswer: Send + 'static {
    /// Appends the next rows, if a short search finds some. It stops before a row for which `memory` has no room.
    fn fill(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError>;
}

type FillChunk<L> = fn(
    &mut L,
    &SelectionSlice<'_>,
    &mut AnswerChunk,
    &mut RequestMemory,
) -> Result<Remaining, CouchError>;

/// The result of one slice.
pub(crate) struct FilledChunk<L: ?Sized> {
    pub(crate) listing: Box<L>,
    pub(crate) chunk: AnswerChunk,
    pub(crate) memory: RequestMemory,
    pub(crate) remaining: Remaining,
}

impl DocumentSelection {
    /// Selects all documents that the caller may read. `size` estimates their number.
    pub(crate) fn of(db: &CouchDatabase, size: Option<u64>) -> Self {
        Self { db: Arc::new(db.clone()), prefix: String::new(), ids: None, size, memory: None }
    }

    pub(crate) fn with_ids(self, ids: &[String]) -> Self {
        let ids: BTreeSet<_> = ids.iter().filter_map(|id| Key::new(id).ok()).collect();
        Self { size: Some(ids.len() as u64), ids: Some(Arc::new(ids)), ..self }
    }

    /// Keeps `memory` for as long as the selection is read.
    pub(crate) fn with_memory(mut self, memory: RequestMemory) -> Self {
        self.memory = Some(Arc::new(memory));
        self
    }

    /// Replaces the estimate of the number of documents. The count of named ids is exact, and stays.
    pub(crate) fn estimate(&mut self, size: Option<u64>) {
        if !self.has_ids() {
            self.size = size;
        }
    }

    pub(crate) fn has_ids(&self) -> bool {
        self.ids.is_some()
    }

    /// Keeps the ids that begin with `prefix`.
    pub(crate) fn with_prefix(self, prefix: &str) -> Self {
        if self.db.prefixes.readable.within(prefix).is_empty() {
            return self.with_ids(&[]);
        }
        Self { prefix: prefix.to_owned(), ..self }
    }

    /// Runs `work` on a blocking thread. It fails if the database was dropped.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&SelectionSlice<'_>) -> Result<T, CouchError> + Send + 'static,
    ) -> Result<T, CouchError> {
        let selection = self.clone();
        let read = self.db.caller.region().with_feed(move |feed| {
            let view = selection.db.latest_view(Scope::Read)?;
            work(&SelectionSlice { selection: &selection, view: &view, feed })
        });
        read.await?
    }

    /// Answers with `listing`, as fast as the client reads. An error after the first chunk breaks the answer off,
    /// because a short list would pass for a whole one.
    pub(crate) async fn answer(
        self,
        listing: Box<dyn SlicedAnswer>,
    ) -> Result<HttpResponse, CouchError> {
        let memory = self.db.memory(Purpose::Unsent);
        reply::streamed(
            JSON,
            (self, listing, memory),
            async |(selection, mut listing, mut memory)| loop {
                let filled = selection.fill(listing, memory, SlicedAnswer::fill).await?;
                listing = filled.listing;
                memory = filled.memory;
                if filled.remaining == Remaining::Nothing || filled.chunk.length() > 0 {
                    return Ok(((selection, listing, memory), filled.chunk, filled.remaining));
                }
            },
        )
        .await
    }

    /// Lets `fill` make a chunk of one slice. The chunk before it must be sent.
    pub(crate) async fn fill<L: Send + ?Sized + 'static>(
        &self,
        mut listing: Box<L>,
        mut memory: RequestMemory,
        fill: FillChunk<L>,
    ) -> Result<FilledChunk<L>, CouchError> {
        memory.shrink_to(0);
        memory.make_room().await?;
        let read = self.read(move |slice| {
            let mut chunk = AnswerChunk::default();
            let remaining = fill(&mut listing, slice, &mut chunk, &mut memory)?;
            memory.shrink_to(chunk.length());
            Ok(FilledChunk { listing, chunk, memory, remaining })
        });
        let filled = read.await?;
        self.db.caller.check_running()?;
        Ok(filled)
    }

    /// Returns the bytes of the journal that cost as much as a scan, if the selection is known to be small.
    fn scan_cost_bytes(&self) -> Option<u64> {
        let size = self.size?;
        if size > SMALL_DOCUMENTS {
            return None;
        }
        Some(size.max(STEP_ENTRIES as u64) * JOURNAL_BYTES_PER_DOCUMENT)
    }

    fn contains(&self, key: &Key) -> bool {
        key.as_str().starts_with(&self.prefix)
            && self.db.prefixes.readable.contains(key.as_str())
            && self.ids.as_ref().is_none_or(|ids| ids.contains(key))
    }
}

impl SelectionSlice<'_> {
    pub(crate) fn item(&self, key: &Key) -> Result<Option<Arc<ItemState>>, CouchError> {
        if !self.selection.contains(key) {
            return Ok(None);
        }
        Ok(self.view.get(&self.selection.db.table, key)?)
    }

    /// Iterates over the documents in `range` that have the selection's prefix, deleted ones too.
    pub(crate) fn documents(
        &self,
        range: KeyRange,
    ) -> Result<impl Iterator<Item = Result<(DocumentHead, Arc<ItemState>), CouchError>>, CouchError>
    {
        let DocumentSelection { db, prefix, .. } = self.selection;
        let range = range.with_prefix(prefix);
        let mut rows = self.view.scan(&db.table, &range)?;
        let mut next = move || -> Result<Option<(DocumentHead, Arc<ItemState>)>, CouchError> {
            let mut locals = 0;
            while let Some((key, state)) = rows.next().transpose()? {
                db.metrics.scanned.inc();
                if let Some(prefix) = checkpoints::local_prefix(key.as_str()) {
                    locals += 1;
                    if locals % LOCALS_BEFORE_JUMP == 0 {
                        rows = self.view.scan(&db.table, &range.clone().after_prefix(prefix))?;
                    }
                } else if let Some(head) = head_of(key, &state) {
                    return Ok(Some((head, state)));
                }
            }
            Ok(None)
        };
        Ok(from_fn(move || next().transpose()))
    }
}

impl DocumentSource for SelectionSlice<'_> {
    type Error = CouchError;

    fn vector(&self) -> &VersionVector {
        self.view.vector()
    }

    fn has_quarantine(&self) -> bool {
        self.view.has_quarantine()
    }

    fn size(&self) -> Option<u64> {
        self.selection.size
    }

    fn journal(
        &self,
        since: &VersionVector,
        goal: &VersionVector,
    ) -> Result<Option<JournalPart>, CouchError> {
        let DocumentSelection { db, prefix, .. } = self.selection;
        let scan_bytes = self.selection.scan_cost_bytes();
        let range = FeedRange {
            prefix,
            since,
            until: goal,
            limit: STEP_ENTRIES,
            bytes_max: scan_bytes.unwrap_or(u64::MAX),
        };
        let Ok(batch) = self.view.changes(self.feed, &db.table, range)? else { return Ok(None) };
        let mut touched = Vec::new();
        for change in batch.changes {
            for item in change.changed.into_iter().filter_map(|changed| changed.item) {
                if self.selection.contains(&item.key) {
                    touched.push((change.written.dot, item.key));
                }
            }
        }
        // Other users' changes may be few but large. If they alone have cost as much as a scan, the scan wins.
        if scan_bytes.is_some() && touched.is_empty() && !batch.next.descends(goal) {
            return Ok(None);
        }
        self.view.fetch_blocking(&db.table, touched.iter().map(|(_, key)| key))?;
        Ok(Some(JournalPart { touched, next: batch.next }))
    }

    fn scan(&self, after: Option<&Key>, count: usize) -> Result<Vec<DocumentHead>, CouchError> {
        if let Some(ids) = &self.selection.ids {
            let ids = ids.range::<Key, _>((after.map_or(Unbounded, Excluded), Unbounded));
            return ids.filter_map(|key| self.get(key).transpose()).take(count).collect();
        }
        let range = KeyRange::all().after(after.cloned());
        self.documents(range)?.take(count).map(|row| row.map(|(head, _)| head)).collect()
    }

    fn get(&self, key: &Key) -> Result<Option<DocumentHead>, CouchError> {
        Ok(self.item(key)?.and_then(|state| head_of(key.clone(), &state)))
    }
}

/// Returns `None` for a local document, which has no revisions.
fn head_of(key: Key, state: &ItemState) -> Option<DocumentHead> {
    let tree = state.revisions()?;
    let stamp = tree.leaves().map(|leaf| leaf.written.stamp.to_bits()).max()?;
    Some(DocumentHead {
        key,
        context: state.context().clone(),
        stamp,
        is_deleted: tree.winner()?.body.is_deleted,
    })
}
