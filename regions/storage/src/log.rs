//! The log reader finds changes in the journal by stream and sequence.
//!
//! Segment heads record every stream's position, so a seek reads heads and at most one segment. A cursor per
//! stream then makes sequential reads cheap.

mod feed;
mod marks;
mod retained;
mod unreadable;
mod writer;

use std::collections::BTreeMap;

use tombolo_causality::ReplicaId;
use tombolo_protocol::{JournalFrame, JournalRecord, change_dot, decode_position};
use tombolo_replication::{RunningHash, StreamPosition, Streams};

pub use self::feed::{FeedRead, FeedReader};
pub use self::retained::RetainedChange;
use self::unreadable::OnUnreadable;
pub use self::writer::LogWriter;
use crate::StorageError;
use crate::journal::{JournalPosition, JournalReader, ReadError, StoredFrame};

/// Consecutive changes of one stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsecutiveChanges {
    /// The running hash before the first change.
    pub hash_before: RunningHash,
    /// The encoded changes.
    pub changes: Vec<Vec<u8>>,
    /// The total size of the changes.
    pub bytes: usize,
    /// The sequence of the last change.
    pub last: u64,
}

/// The result of a log read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogRead {
    /// The requested changes, or a prefix of them.
    Changes(ConsecutiveChanges),
    /// The journal no longer holds the first requested change.
    Released,
    /// The journal does not reach that far.
    Nothing,
}

/// The place in the journal at which a reader goes on with one stream.
#[derive(Clone, Copy, Debug)]
pub struct LogCursor {
    /// The next change lies in this frame or a later one.
    position: JournalPosition,
    /// The stream position before that change.
    at: StreamPosition,
}

/// A blocking reader of changes. Each consumer needs its own.
#[derive(Debug)]
pub struct LogReader {
    journal: JournalReader,
    cursors: BTreeMap<ReplicaId, LogCursor>,
    /// The last frame read, cached because batches often end inside a frame.
    last: Option<StoredFrame>,
    on_unreadable: OnUnreadable,
}

impl LogReader {
    pub(crate) fn new(journal: JournalReader) -> Self {
        Self { journal, cursors: BTreeMap::new(), last: None, on_unreadable: OnUnreadable::Fail }
    }

    /// Returns true if the next read of `origin` may pass many bytes, such as those of a huge joined item.
    pub fn is_far_behind(&self, origin: ReplicaId) -> bool {
        const NEAR_BYTES: u64 = 4 << 20;
        let end = self.journal.end();
        self.cursors.get(&origin).is_none_or(|LogCursor { position, .. }| {
            position.segment != end.segment || position.offset + NEAR_BYTES < end.offset
        })
    }

    /// Returns the place after the last changes that were read of `origin`.
    pub fn cursor(&self, origin: ReplicaId) -> Option<LogCursor> {
        self.cursors.get(&origin).copied()
    }

    /// Skips the changes of `origin` that another reader of this journal has read, up to its `cursor`.
    pub fn resume_at(&mut self, origin: ReplicaId, cursor: LogCursor) {
        self.cursors.insert(origin, cursor);
    }

    /// Reads the changes of `origin` after `after` and through `up_to` that fit in `bytes_max`. An oversized
    /// first change is returned alone.
    pub fn read(
        &mut self,
        origin: ReplicaId,
        after: u64,
        up_to: u64,
        bytes_max: usize,
    ) -> Result<LogRead, StorageError> {
        loop {
            match self.try_read(origin, after, up_to, bytes_max) {
                // An idle stream may have had no changes in the released segments, so seek again. The loop
                // repeats only after another release.
                Err(StorageError::JournalRead(ReadError::Released { .. })) => {
                    self.cursors.remove(&origin);
                }
                Err(error) if self.releases_on(&error) => {
                    self.record_unreadable(&error);
                    // A new seek may start in a later segment than the cursor.
                    if self.cursors.remove(&origin).is_none() {
                        return Ok(LogRead::Released);
                    }
                }
                found => return found,
            }
        }
    }

    /// Returns the running hash of `origin` at `seq` if the journal covers it.
    pub fn hash_at(
        &mut self,
        origin: ReplicaId,
        seq: u64,
    ) -> Result<Option<RunningHash>, StorageError> {
        match self.read(origin, seq, u64::MAX, 0)? {
            LogRead::Changes(run) => Ok(Some(run.hash_before)),
            LogRead::Released => Ok(None),
            // The search reached the end of the stream and left the cursor there.
            LogRead::Nothing => {
                let end = self.cursors.get(&origin).map(|cursor| cursor.at);
                Ok(end.filter(|end| end.seq == seq).map(|end| end.hash))
            }
        }
    }

    fn try_read(
        &mut self,
        origin: ReplicaId,
        after: u64,
        up_to: u64,
        bytes_max: usize,
    ) -> Result<LogRead, StorageError> {
        let Some(mut cursor) = self.locate(origin, after)? else { return Ok(LogRead::Released) };
        let mut search = Search { origin, after, up_to, bytes_max, run: None };
        while let Some(frame) = self.frame(cursor.position)? {
            let step = search.scan_frame(&frame, &mut cursor.at)?;
            if step == ScanStep::Continue {
                cursor.position = frame.next;
            }
            self.last = Some(frame);
            match step {
                ScanStep::Continue => {}
                ScanStep::Stop => break,
                ScanStep::Missing => {
                    self.cursors.remove(&origin);
                    return Ok(LogRead::Released);
                }
            }
        }
        cursor.at = search.end(cursor.at);
        self.cursors.insert(origin, cursor);
        Ok(search.run.map_or(LogRead::Nothing, LogRead::Changes))
    }

    /// Finds a cursor for reading `origin` after `after`, or returns `None` if that part was released.
    fn locate(&self, origin: ReplicaId, after: u64) -> Result<Option<LogCursor>, StorageError> {
        let cached = self.cursors.get(&origin).filter(|cursor| cursor.at.seq <= after).copied();
        if cached.is_some_and(|cursor| cursor.at.seq == after) {
            return Ok(cached);
        }
        // Sequences only grow, so binary-search for the last segment that starts early enough.
        let segments = self.journal.segments();
        let mut early = 0;
        let mut late = segments.len();
        let mut found = None;
        while early < late {
            let middle = early.midpoint(late);
            let segment = &segments[middle];
            let at = decode_position(&segment.head).map_err(malformed)?.streams.get(&origin);
            if at.seq <= after {
                found = Some(LogCursor { position: segment.start, at });
                early = middle + 1;
            } else {
                late = middle;
            }
        }
        Ok(match (cached, found) {
            (Some(cached), Some(found)) if found.position > cached.position => Some(found),
            (cached, found) => cached.or(found),
        })
    }

    fn frame(&mut self, position: JournalPosition) -> Result<Option<StoredFrame>, StorageError> {
        match self.last.take() {
            Some(frame) if frame.position == position => Ok(Some(frame)),
            _ => Ok(self.journal.read_at(position)?),
        }
    }
}

struct Search {
    origin: ReplicaId,
    after: u64,
    up_to: u64,
    bytes_max: usize,
    run: Option<ConsecutiveChanges>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanStep {
    Continue,
    /// Stop, and resume in this frame next time.
    Stop,
    /// Stop: this journal never held the requested changes.
    Missing,
}

impl Search {
    /// Collects the requested changes from `frame` and advances the stream position `at`.
    ///
    /// Collected changes are not hashed, because the next frame states the result. So `at` may lag behind the run.
    fn scan_frame(
        &mut self,
        frame: &StoredFrame,
        at: &mut StreamPosition,
    ) -> Result<ScanStep, StorageError> {
        let decoded = decode(frame)?;
        let Some(start) = decoded.starts.iter().find(|start| start.replica == self.origin) else {
            return Ok(ScanStep::Continue);
        };
        if self.run.as_ref().is_some_and(|run| run.last == start.before.seq) {
            *at = start.before;
        }
        for record in decoded.records() {
            let reached = self.run.as_ref().map_or(at.seq, |run| run.last);
            let bytes = match record.map_err(malformed)? {
                JournalRecord::Change(bytes) => bytes,
                JournalRecord::Position(bytes) => {
                    let adopted = decode_position(bytes).map_err(malformed)?;
                    let adopted = adopted.streams.get(&self.origin);
                    if adopted.seq <= reached {
                        continue;
                    }
                    if self.after < adopted.seq {
                        // A state transfer covered this range, so its changes were never journaled.
                        let has_some = self.run.is_some();
                        return Ok(if has_some { ScanStep::Stop } else { ScanStep::Missing });
                    }
                    *at = adopted;
                    continue;
                }
                _ => continue,
            };
            let dot = change_dot(bytes).map_err(malformed)?;
            if dot.replica != self.origin || dot.seq <= reached {
                continue;
            }
            if dot.seq != reached + 1 {
                let detail = format!("the journal has a gap before change {dot}");
                return Err(StorageError::Mismatched { detail });
            }
            if reached < self.after {
                *at = at.after(bytes);
            } else if !self.try_push(dot.seq, *at, bytes) {
                return Ok(ScanStep::Stop);
            }
        }
        Ok(ScanStep::Continue)
    }

    /// Advances `at` to the end of the run.
    fn end(&self, at: StreamPosition) -> StreamPosition {
        let Some(run) = &self.run else { return at };
        let changes = (self.after + 1..).zip(&run.changes);
        changes.filter(|(seq, _)| *seq > at.seq).fold(at, |at, (_, bytes)| at.after(bytes))
    }

    /// Adds a change to the run. Returns false if it exceeds the size or sequence limit.
    fn try_push(&mut self, seq: u64, at: StreamPosition, bytes: &[u8]) -> bool {
        let full = self.run.as_ref().is_some_and(|run| run.bytes + bytes.len() > self.bytes_max);
        if full || seq > self.up_to {
            return false;
        }
        let run = self.run.get_or_insert_with(|| ConsecutiveChanges {
            hash_before: at.hash,
            changes: Vec::new(),
            bytes: 0,
            last: at.seq,
        });
        run.bytes += bytes.len();
        run.changes.push(bytes.to_vec());
        run.last = seq;
        true
    }
}

fn decode(frame: &StoredFrame) -> Result<JournalFrame<'_>, StorageError> {
    JournalFrame::decode(&frame.payload).map_err(malformed)
}

pub(crate) fn malformed(source: tombolo_protocol::DecodeError) -> StorageError {
    StorageError::Decode { what: "journal frame", source }
}

impl JournalReader {
    /// Estimates the size of `origin`'s changes after `after`, given the current stream positions `now`.
    ///
    /// Divides each segment's bytes evenly among its changes. It reads only their heads. Released segments do not count.
    pub fn bytes_after(
        &self,
        origin: &ReplicaId,
        after: u64,
        now: &Streams,
    ) -> Result<u64, StorageError> {
        let changes = |streams: &Streams| streams.iter().map(|(_, at)| at.seq).sum::<u64>();
        let mut end = now.clone();
        let mut bytes = 0;
        for segment in self.segments().iter().rev() {
            let begin = decode_position(&segment.head).map_err(malformed)?.streams;
            let first = begin.get(origin).seq;
            let wanted = end.get(origin).seq.saturating_sub(first.max(after));
            let all = changes(&end).saturating_sub(changes(&begin)).max(1);
            let length = segment.end.offset.saturating_sub(segment.start.offset);
            bytes += length.saturating_mul(wanted.min(all)) / all;
            if first <= after {
                break;
            }
            end = begin;
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests;
