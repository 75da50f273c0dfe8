//! The feed reader walks the journal from a consumer's position.
//!
//! It begins at the last segment head or mark that the position has passed. The next change outside the
//! position then lies in that segment, so every read advances after a bounded search.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tombolo_causality::VersionVector;
use tombolo_protocol::{ChangeDecoder, DecodeError, JournalRecord, change_dot, decode_position};
use tombolo_replication::feed::{FeedBatch, FeedCursor, FeedFilter, Gap};
use tombolo_replication::{Catalog, TableName};

use super::marks::{Mark, Marks, SPACING_BYTES};
use super::{decode, malformed};
use crate::StorageError;
use crate::journal::{JournalReader, ReadError, SegmentInfo, StoredFrame};

/// A read ends once it has advanced by this much of the journal.
const FEED_READ_BYTES_MAX: u64 = 4 << 20;

/// The part of the journal that a consumer asks for.
#[derive(Clone, Copy, Debug)]
pub struct FeedRead<'a> {
    /// The consumer's position, or `None` for the oldest that the journal serves.
    pub since: Option<&'a VersionVector>,
    /// The vector of a view. The read ends there at the latest.
    pub until: &'a VersionVector,
    /// Changes that every region has. An entry that covers several changes may move to one of them.
    pub everywhere: &'a VersionVector,
    /// The catalog of that view.
    pub catalog: &'a Catalog,
    /// The entries that the consumer gets.
    pub filter: &'a FeedFilter,
    /// The most entries, unless the first change alone has more.
    pub limit: usize,
    /// The read ends once it has advanced by this much of the journal. It has a limit of its own too.
    pub bytes_max: u64,
}

/// A blocking reader of the change feed. All consumers share one.
#[derive(Debug)]
pub struct FeedReader {
    journal: JournalReader,
    marks: Mutex<Marks>,
    read_bytes: AtomicU64,
}

/// The reason why a walk ends.
enum WalkEnd {
    /// The batch is large enough.
    Full,
    /// The view has no later change.
    End,
    Gap,
}

impl FeedReader {
    /// Creates the reader of `journal`.
    pub fn new(journal: JournalReader) -> Self {
        Self { journal, marks: Mutex::default(), read_bytes: AtomicU64::new(0) }
    }

    /// Returns the bytes of the journal that all reads have walked.
    pub fn read_bytes(&self) -> u64 {
        self.read_bytes.load(Ordering::Relaxed)
    }

    /// Reads the next changes, or finds that the journal lacks one of them.
    pub fn read(&self, read: FeedRead<'_>) -> Result<Result<FeedBatch, Gap>, StorageError> {
        loop {
            match self.try_read(read) {
                // The position may have passed the released segment. This repeats only after another release.
                Err(StorageError::JournalRead(ReadError::Released { .. })) => {}
                found => return found,
            }
        }
    }

    fn try_read(&self, read: FeedRead<'_>) -> Result<Result<FeedBatch, Gap>, StorageError> {
        let Some(mut at) = self.seek(read.since)? else { return Ok(Err(Gap)) };
        let start = read.since.unwrap_or(&at.applied).clone();
        let mut cursor =
            FeedCursor::new(start, read.filter, read.catalog, read.limit, read.everywhere.clone());
        let journal = self.journal.clone();
        let mut bytes = 0;
        let mut marked_bytes = 0;
        let mut advanced_bytes = 0;
        let stop = loop {
            if cursor.position().descends(read.until) {
                break WalkEnd::End;
            }
            if advanced_bytes >= read.bytes_max.min(FEED_READ_BYTES_MAX) && cursor.has_advanced() {
                break WalkEnd::Full;
            }
            let Some(frame) = journal.read_at(at.position)? else { break WalkEnd::End };
            let frame_bytes = frame.payload.len() as u64;
            self.read_bytes.fetch_add(frame_bytes, Ordering::Relaxed);
            let mut applied = at.applied.clone();
            if let Some(stop) = walk_frame(&frame, read, &mut cursor, &mut applied)? {
                break stop;
            }
            at = Mark { position: frame.next, applied };
            bytes += frame_bytes;
            if cursor.has_advanced() {
                advanced_bytes += frame_bytes;
            }
            if bytes - marked_bytes >= SPACING_BYTES {
                self.marks.lock().add(&at, journal.first());
                marked_bytes = bytes;
            }
        };
        self.marks.lock().add(&at, journal.first());
        Ok(match stop {
            WalkEnd::Full => Ok(cursor.finish()),
            WalkEnd::End if cursor.position().descends(read.until) => Ok(cursor.finish()),
            // A state transfer has brought the rest.
            WalkEnd::End | WalkEnd::Gap => Err(Gap),
        })
    }

    /// Finds the latest known boundary that `since` has passed. Returns `None` if it was released.
    fn seek(&self, since: Option<&VersionVector>) -> Result<Option<Mark>, StorageError> {
        let mark = since.and_then(|since| self.marks.lock().find(since));
        // Most readers are in the last segment. They need no list of segments, which grows with the feed.
        if mark.as_ref().is_some_and(|mark| mark.position.segment == self.journal.end().segment) {
            return Ok(mark);
        }
        let segments = self.journal.segments();
        let Some(since) = since else { return segments.first().map(head).transpose() };
        let mut early = 0;
        let mut late = segments.len();
        let mut found = None;
        while early < late {
            let middle = early.midpoint(late);
            let head = head(&segments[middle])?;
            if since.descends(&head.applied) {
                (early, found) = (middle + 1, Some(head));
            } else {
                late = middle;
            }
        }
        Ok(found.map(|head| mark.filter(|mark| mark.position > head.position).unwrap_or(head)))
    }
}

fn head(segment: &SegmentInfo) -> Result<Mark, StorageError> {
    let applied = decode_position(&segment.head).map_err(malformed)?.streams.vector();
    Ok(Mark { position: segment.start, applied })
}

/// Offers the changes of `frame` to `cursor`, and adds them to `applied`. Returns `None` if all have passed.
fn walk_frame(
    frame: &StoredFrame,
    read: FeedRead<'_>,
    cursor: &mut FeedCursor<'_>,
    applied: &mut VersionVector,
) -> Result<Option<WalkEnd>, StorageError> {
    let mut dropped = None;
    let mut decoder = ChangeDecoder::default();
    for record in decode(frame)?.records() {
        match record.map_err(malformed)? {
            JournalRecord::Dropped(name) => dropped = Some(table_name(name)?),
            JournalRecord::Change(bytes) => {
                let dot = change_dot(bytes).map_err(malformed)?;
                let dropped = dropped.take();
                applied.learn(dot);
                if cursor.position().contains(&dot) {
                    continue;
                }
                if !read.until.contains(&dot) {
                    return Ok(Some(WalkEnd::End));
                }
                match cursor.pass(&decoder.decode(bytes).map_err(malformed)?, dropped) {
                    Ok(true) => {}
                    Ok(false) => return Ok(Some(WalkEnd::Full)),
                    Err(Gap) => return Ok(Some(WalkEnd::Gap)),
                }
            }
            JournalRecord::Position(bytes) => {
                applied.join(&decode_position(bytes).map_err(malformed)?.streams.vector());
                if read.since.is_none() && !cursor.position().descends(applied) {
                    cursor.restart(applied.clone());
                }
            }
            _ => {}
        }
    }
    Ok(None)
}

fn table_name(bytes: &[u8]) -> Result<TableName, StorageError> {
    let name = str::from_utf8(bytes).ok().and_then(|name| TableName::new(name).ok());
    name.ok_or_else(|| malformed(DecodeError::Malformed { what: "table name" }))
}
