//! The journal's single writer appends and syncs frames.
//!
//! Each frame costs one write, with direct I/O if available, and each sync costs one fdatasync. `O_DSYNC` would save
//! no time, and a test can count separate calls to prove that every group was synced.
//!
//! Rolling over costs no more if the [`Recycler`] has run: the next file is already durable, and its head shares a
//! write with its first frame. The previous segment is synced first, so a started segment proves its predecessor
//! complete.

use std::{io, sync::Arc};

use super::cache::FrameCache;
use super::frame::{self, FrameRole, FrameTag};
use super::reader::SegmentFiles;
use super::recovery::{self, RecoveredJournal};
use super::recycler::{PreparedSegment, SegmentPool};
use super::segment::{FileKind, SegmentHead, fill_zeros};
use super::view::{JournalView, SharedView};
use super::{
    AppendError, JournalOptions, JournalPosition, JournalReader, OpenError, Recycler, SegmentInfo,
};
use crate::disk::exhausted::is_full;
use crate::disk::{Disk, DiskFile};

/// The buffer capacity retained after a large payload.
const BUFFER_BYTES_KEPT: usize = 4 << 20;

/// An open journal.
#[derive(Debug)]
pub struct Journal {
    disk: Arc<dyn Disk>,
    pool: Arc<SegmentPool>,
    view: Arc<SharedView>,
    cache: Arc<FrameCache>,
    nonce: u64,
    /// The segments in ascending order. The last one's `end` is stale: use `self.end`.
    segments: Arc<Vec<SegmentInfo>>,
    file: Arc<dyn DiskFile>,
    file_bytes: u64,
    /// The position of the next frame.
    end: JournalPosition,
    next_number: u64,
    /// Frames with a lower number are durable.
    durable_number: u64,
    buffer: Vec<u8>,
}

impl Journal {
    /// Returns true if `disk` has no trace of a journal. [`Self::open`] would then create one, hiding a loss.
    pub fn is_absent(disk: &dyn Disk) -> io::Result<bool> {
        recovery::is_absent(disk)
    }

    /// Opens the journal on `disk`, or creates one with `first_head`. All readable frames are durable at
    /// return.
    pub fn open(
        disk: Arc<dyn Disk>,
        options: &JournalOptions,
        first_head: impl FnOnce() -> Vec<u8>,
    ) -> Result<(Self, JournalReader), OpenError> {
        options.check()?;
        let RecoveredJournal { nonce, segments, file, next_number, spares } =
            recovery::recover(&*disk, options, first_head)?;
        let (end, file_bytes) = segments
            .last()
            .map(|segment| (segment.end, segment.file_bytes))
            .ok_or(OpenError::SegmentMissing { segment: 1 })?;
        let segments = Arc::new(segments);
        let view = JournalView { segments: Arc::clone(&segments), end };
        let journal = Self {
            pool: Arc::new(SegmentPool::new(
                Arc::clone(&disk),
                (options.segment_bytes, options.spares_max),
                end.segment + 1,
                spares,
            )),
            view: Arc::new(SharedView::new(view)),
            cache: Arc::new(FrameCache::new(options.newest_bytes_max)),
            disk,
            nonce,
            segments,
            file,
            file_bytes,
            end,
            next_number,
            durable_number: next_number,
            buffer: Vec::new(),
        };
        let reader = journal.reader();
        Ok((journal, reader))
    }

    /// Appends the concatenated `pieces` as one frame and returns its position. Durable only after
    /// [`Self::sync`].
    ///
    /// Calls `head` only if the frame starts a new segment. The result becomes the segment head and must
    /// describe the state before this frame.
    pub fn append(
        &mut self,
        pieces: &[&[u8]],
        head: impl FnOnce() -> Vec<u8>,
    ) -> Result<JournalPosition, AppendError> {
        self.pool.check()?;
        let payload_bytes = frame::measure(pieces)
            .map_err(|payload_bytes| AppendError::PayloadTooLarge { payload_bytes })?;
        if self.unsynced_frames().is_none() {
            self.sync()?;
        }
        if !self.has_room_for(payload_bytes) {
            return self.append_to_next(payload_bytes, pieces, &head());
        }
        self.buffer.clear();
        let position = self.end;
        self.encode((FrameRole::Payload, position.segment, 0), payload_bytes, pieces);
        self.write_buffer(&*self.file, position)?;
        self.end.offset += self.buffer.len() as u64;
        self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        self.next_number += 1;
        self.cache.push(position, self.end, pieces);
        Ok(position)
    }

    /// Makes the next frame start a segment, if a read of the current one has failed. A seek scans its segment from
    /// the start, so it would never reach a frame behind the damage.
    pub fn leave_damaged_segment(&mut self) {
        if self.view.damaged_segment() == self.end.segment {
            self.file_bytes = self.end.offset;
        }
    }

    /// Makes all appended frames durable and readable. Blocks on the disk unless they already are.
    pub fn sync(&mut self) -> Result<(), AppendError> {
        self.pool.check()?;
        if self.durable_number == self.next_number {
            return Ok(());
        }
        self.file.sync_data().map_err(|source| self.poison(source))?;
        self.durable_number = self.next_number;
        let started = self.view.load().end.segment < self.end.segment;
        self.publish(self.end);
        if started {
            self.pool.mark_started(self.end.segment);
        }
        Ok(())
    }

    /// Releases the segments before `segment`, except the current one and the last durable one. Reads fail at
    /// once; the [`Recycler`] retires the files later.
    pub fn release_before(&mut self, segment: u64) {
        let durable_end = self.view.load().end;
        let keep_from = segment.min(durable_end.segment);
        let count = self.segments.partition_point(|segment| segment.number < keep_from);
        if count > 0 {
            let released: Vec<_> = Arc::make_mut(&mut self.segments).drain(..count).collect();
            self.publish(durable_end);
            self.pool.release(released.iter().map(|old| (old.number, old.file_bytes)));
        }
    }

    /// Returns the position of the next frame. Unlike [`JournalReader::end`], it includes unsynced frames.
    pub fn end(&self) -> JournalPosition {
        self.end
    }

    /// Returns the total file size of the retained segments; see [`JournalReader::retained_bytes`].
    pub fn retained_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.file_bytes).sum()
    }

    /// Creates another reader.
    pub fn reader(&self) -> JournalReader {
        let files = Box::new(SegmentFiles::new(&self.disk, self.nonce));
        JournalReader::new(files, Arc::clone(&self.view), Arc::clone(&self.cache))
    }

    /// Returns a recycler for a background thread. Without one, appends prepare segments themselves.
    pub fn recycler(&self) -> Recycler {
        Recycler::new(self.pool.clone())
    }

    /// Returns true if the current segment takes another frame with this payload.
    pub(super) fn has_room_for(&self, payload_bytes: u32) -> bool {
        self.end.offset.saturating_add(frame::frame_bytes(payload_bytes)) <= self.file_bytes
    }

    fn append_to_next(
        &mut self,
        payload_bytes: u32,
        pieces: &[&[u8]],
        head: &[u8],
    ) -> Result<JournalPosition, AppendError> {
        let prefix = SegmentHead::prefix(self.end.offset);
        let head_pieces: [&[u8]; 2] = [&prefix, head];
        let head_bytes = frame::measure(&head_pieces)
            .map_err(|payload_bytes| AppendError::PayloadTooLarge { payload_bytes })?;
        self.sync()?;
        let next = self.pool.next()?;
        let start =
            JournalPosition { segment: next.number, offset: frame::frame_bytes(head_bytes) };
        let needed = start.offset + frame::frame_bytes(payload_bytes);
        extend(&next, needed)?;

        self.buffer.clear();
        self.encode((FrameRole::Head, next.number, 0), head_bytes, &head_pieces);
        self.encode((FrameRole::Payload, next.number, 1), payload_bytes, pieces);
        assert_eq!(self.buffer.len() as u64, needed, "a segment has room for its first frames");
        self.write_buffer(&*next.file, JournalPosition { segment: next.number, offset: 0 })?;

        let file_bytes = next.file_bytes.max(needed);
        let segments = Arc::make_mut(&mut self.segments);
        if let Some(last) = segments.last_mut() {
            last.end = self.end;
        }
        segments.push(SegmentInfo {
            number: next.number,
            start,
            end: start,
            file_bytes,
            head: head.into(),
        });
        self.file = next.file;
        self.file_bytes = file_bytes;
        self.end = JournalPosition { segment: next.number, offset: self.buffer.len() as u64 };
        self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        self.next_number += 2;
        self.cache.push(start, self.end, pieces);
        Ok(start)
    }

    /// Returns the number of unsynced frames, or `None` if it overflows the header field.
    pub(super) fn unsynced_frames(&self) -> Option<u16> {
        u16::try_from(self.next_number - self.durable_number).ok()
    }

    /// Encodes a frame of `segment` into the buffer, numbered `ahead` after the next frame.
    fn encode(
        &mut self,
        (role, segment, ahead): (FrameRole, u64, u16),
        payload_bytes: u32,
        pieces: &[&[u8]],
    ) {
        let tag = FrameTag {
            role,
            behind: self.unsynced_frames().unwrap_or(u16::MAX) + ahead,
            segment,
            number: self.next_number + u64::from(ahead),
            nonce: self.nonce,
        };
        frame::encode(&mut self.buffer, tag, payload_bytes, pieces);
    }

    /// Writes the buffer. A full disk appends nothing: readers stop at the end, and the next write reuses the
    /// offset.
    fn write_buffer(&self, file: &dyn DiskFile, at: JournalPosition) -> Result<(), AppendError> {
        while let Err(source) = file.write_all_at(&self.buffer, at.offset) {
            if !is_full(&source) {
                return Err(self.pool.poison(FileKind::Log(at.segment).name(), source));
            }
            if !self.pool.free_space(at.segment)? {
                return Err(AppendError::DiskFull { segment: at.segment });
            }
        }
        Ok(())
    }

    fn publish(&self, end: JournalPosition) {
        self.view.store(JournalView { segments: Arc::clone(&self.segments), end });
    }

    fn poison(&self, source: io::Error) -> AppendError {
        self.pool.poison(FileKind::Log(self.end.segment).name(), source)
    }
}

/// Extends a segment for an oversized frame. Writing zeros makes a full disk fail here, not inside the frame.
fn extend(next: &PreparedSegment, needed: u64) -> Result<(), AppendError> {
    let Err(source) = fill_zeros(&*next.file, next.file_bytes, needed) else { return Ok(()) };
    let name = FileKind::Log(next.number).name();
    if let Err(source) = next.file.set_len(next.file_bytes) {
        return Err(AppendError::Prepare { name, source });
    }
    Err(AppendError::recoverable(&name, next.number, source))
}
