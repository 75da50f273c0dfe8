//! The holder appends to the journal in a database with one fenced statement per frame. A follower tracks its end.
//!
//! The leader sends that statement itself, and waits for it. On two cores, a thread in between costs a tenth of the
//! write rate, and deciding the next group meanwhile wins back less. Waiting for larger groups gains little, and
//! delays writes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

use super::cache::FrameCache;
use super::recycler::Recycling;
use super::rows::{self, FrameRows, frame_key, head_key, start_of};
use super::view::{JournalView, SharedView};
use super::{AppendError, JournalOptions, JournalPosition, JournalReader, JournalStore, Recycler};
use crate::database::{Area, DatabaseError, DatabaseReader, WriteSet};
use crate::{Lease, StorageError};

/// The journal of the holder.
#[derive(Debug)]
pub(crate) struct RemoteJournal {
    lease: Arc<Lease>,
    view: Arc<SharedView>,
    cache: Arc<FrameCache>,
    segment_bytes: u64,
    /// The last segment that takes no more frames because it is damaged, or 0.
    damaged_segment: u64,
    deletion: Arc<SegmentDeletion>,
}

/// The deletion of released segments, one per commit.
#[derive(Debug)]
struct SegmentDeletion {
    lease: Arc<Lease>,
    view: Arc<SharedView>,
    first_stored: AtomicU64,
    revision: Mutex<u64>,
}

fn reader(
    reader: Arc<dyn DatabaseReader>,
    view: &Arc<SharedView>,
    cache: Arc<FrameCache>,
) -> JournalReader {
    JournalReader::new(
        Box::new(FrameRows { reader, ahead: VecDeque::new() }),
        Arc::clone(view),
        cache,
    )
    .expanding()
}

impl RemoteJournal {
    /// Writes the first segment's head. Refuses a journal that has frames.
    pub(crate) fn create(lease: &Lease, head: &[u8]) -> Result<(), StorageError> {
        let (None, mut revision) = rows::last_frame(lease, start_of(1))? else {
            return Err(StorageError::Lost { what: "identity" });
        };
        let writes =
            WriteSet { written: vec![rows::encode_head(1, 0, head)], ..WriteSet::default() };
        Ok(lease.commit(Area::Journal, &mut revision, &writes)?)
    }

    pub(crate) fn open(
        lease: &Arc<Lease>,
        options: &JournalOptions,
    ) -> Result<(Self, JournalReader), StorageError> {
        let (last, revision) = rows::last_frame(&**lease, start_of(1))?;
        let view = rows::view(&**lease, last.as_ref().map_or(start_of(1), |frame| frame.next))?;
        // The takeover was a later commit than this frame, so the frame is durable too.
        lease.set_journal_key(last.map(|frame| frame_key(frame.position)).unwrap_or_default());
        let first_stored = view.first().segment.into();
        let view = Arc::new(SharedView::new(view));
        let lease = Arc::clone(lease);
        let cache = Arc::new(FrameCache::new(options.newest_bytes_max));
        let reader = reader(lease.clone(), &view, Arc::clone(&cache));
        let deletion = SegmentDeletion {
            lease: Arc::clone(&lease),
            view: Arc::clone(&view),
            first_stored,
            revision: revision.into(),
        };
        let segment_bytes = options.segment_bytes;
        let deletion = Arc::new(deletion);
        Ok((Self { lease, view, cache, segment_bytes, damaged_segment: 0, deletion }, reader))
    }
}

impl JournalStore for RemoteJournal {
    fn append(&mut self, pieces: &[&[u8]], head: &[u8]) -> Result<JournalPosition, AppendError> {
        let JournalView { mut segments, end: mut at } = self.view.load();
        let mut new_head = None;
        if !self.fits(pieces.iter().map(|piece| piece.len()).sum()) {
            new_head = Some(rows::encode_head(at.segment + 1, at.offset, head));
            rows::add_segment(Arc::make_mut(&mut segments), at.segment + 1, at.offset, head);
            at = start_of(at.segment + 1);
        }
        let frame = rows::encode_frame(at, pieces);
        let end = JournalPosition { offset: at.offset + frame.1.len() as u64, ..at };
        let appended = match new_head {
            None => self.lease.append(&[frame]),
            // With a revision, no late attempt can bring back the head of a deleted segment.
            Some(head) => {
                let writes = WriteSet { written: vec![head, frame], ..WriteSet::default() };
                self.lease.commit(Area::Journal, &mut self.deletion.revision(), &writes)
            }
        };
        appended.map_err(|error| failure(error, at.segment))?;
        self.lease.set_journal_key(frame_key(at));
        self.cache.push(at, end, pieces);
        self.view.store(JournalView { segments, end });
        Ok(at)
    }

    /// A segment takes frames of any size until it is full.
    fn fits(&self, _payload_bytes: usize) -> bool {
        let end = self.end();
        end.offset < self.segment_bytes && end.segment != self.damaged_segment
    }

    fn leave_damaged_segment(&mut self) {
        self.damaged_segment = self.view.damaged_segment();
    }

    /// Every append is durable at once.
    fn sync(&mut self) -> Result<(), AppendError> {
        Ok(())
    }

    fn is_synced(&self) -> bool {
        true
    }

    fn end(&self) -> JournalPosition {
        self.view.load().end
    }

    fn release_before(&mut self, segment: u64) {
        let mut view = self.view.load();
        let first_kept = segment.min(view.end.segment);
        Arc::make_mut(&mut view.segments).retain(|stored| stored.number >= first_kept);
        self.view.store(view);
    }

    fn recycler(&self) -> Recycler {
        Recycler::new(self.deletion.clone())
    }
}

fn failure(error: DatabaseError, segment: u64) -> AppendError {
    match error {
        DatabaseError::Full(_) => AppendError::DiskFull { segment },
        error => AppendError::Database(error),
    }
}

impl SegmentDeletion {
    fn revision(&self) -> MutexGuard<'_, u64> {
        self.revision.lock()
    }
}

impl Recycling for SegmentDeletion {
    fn has_work(&self) -> bool {
        self.first_stored.load(Ordering::Relaxed) < self.view.load().first().segment
    }

    fn step(&self) -> Result<bool, AppendError> {
        let mut revision = self.revision();
        if !self.has_work() {
            return Ok(false);
        }
        // The ranges start at 0, since a late attempt of an append may have brought a frame back.
        let end = self.first_stored.load(Ordering::Relaxed) + 1;
        let frames = frame_key(start_of(0))..frame_key(start_of(end));
        let writes =
            WriteSet { cleared: vec![head_key(0)..head_key(end), frames], ..WriteSet::default() };
        self.lease
            .commit(Area::Journal, &mut revision, &writes)
            .map_err(|error| failure(error, end))?;
        self.first_stored.store(end, Ordering::Relaxed);
        Ok(true)
    }
}

/// The journal as a node without the lease sees it.
#[derive(Debug)]
pub(crate) struct FollowedJournal {
    database: Arc<dyn DatabaseReader>,
    view: Arc<SharedView>,
    revision: u64,
}

impl FollowedJournal {
    /// Opens the journal up to `durable`, or up to its start.
    pub(crate) fn open(
        database: Arc<dyn DatabaseReader>,
        durable: Option<JournalPosition>,
    ) -> Result<(Self, JournalReader), StorageError> {
        let view = rows::view(&*database, durable.unwrap_or(start_of(1)))?;
        let view = Arc::new(SharedView::new(view));
        let reader = reader(Arc::clone(&database), &view, Arc::new(FrameCache::new(0)));
        Ok((Self { database, view, revision: 0 }, reader))
    }

    /// Moves the end past each frame that has a successor or is `confirmed`. A failover of the database may still
    /// lose any other frame.
    pub(crate) fn advance(&mut self, confirmed: &[u8]) -> Result<(), StorageError> {
        let view = self.view.load();
        let (last, revision) = rows::last_frame(&*self.database, view.end)?;
        let end = match last {
            Some(last) if *frame_key(last.position) <= *confirmed => last.next,
            Some(last) => last.position,
            None => view.end,
        };
        let has_same_segments = revision == self.revision && end.segment == view.end.segment;
        let advanced = if has_same_segments {
            JournalView { segments: Arc::clone(&view.segments), end }
        } else {
            rows::view(&*self.database, end)?
        };
        self.view.store(advanced);
        self.revision = revision;
        Ok(())
    }
}
