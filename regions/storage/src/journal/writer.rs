//! The journal's single writer appends and syncs frames.
//!
//! Each frame costs one write, with direct I/O if available, and each sync costs one fdatasync. Rolling over
//! costs no more if the [`Preparer`] has run: the next file is already durable, and its head shares a write
//! with its first frame. The previous segment is synced first, so a started segment proves its predecessor
//! complete.

use std::{io, sync::Arc};

use arc_swap::ArcSwap;

use super::{
    AppendError, JournalOptions, JournalReader, OpenError, Position, Preparer, SegmentInfo,
    frame::{self, Kind, Stamp},
    newest::Newest,
    preparer::{Ready, Yard},
    recovery::{self, Recovered},
    segment::{FileKind, Head, fill_zeros},
    view::View,
};
use crate::disk::{Disk, DiskFile};
use crate::exhausted::is_full;

/// The buffer capacity retained after a large payload.
const BUFFER_BYTES_KEPT: usize = 4 << 20;

/// An open journal.
#[derive(Debug)]
pub struct Journal {
    disk: Arc<dyn Disk>,
    yard: Arc<Yard>,
    view: Arc<ArcSwap<View>>,
    newest: Arc<Newest>,
    nonce: u64,
    /// The segments in ascending order. The last one's `end` is stale: use `self.end`.
    segments: Arc<Vec<SegmentInfo>>,
    /// The file being written.
    file: Arc<dyn DiskFile>,
    file_bytes: u64,
    /// The position of the next frame.
    end: Position,
    /// The number of the next frame.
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
        let Recovered { nonce, segments, file, next_number, spares } =
            recovery::recover(&*disk, options, first_head)?;
        let (end, file_bytes) = segments
            .last()
            .map(|segment| (segment.end, segment.file_bytes))
            .ok_or(OpenError::SegmentMissing { segment: 1 })?;
        let segments = Arc::new(segments);
        let view = View { segments: Arc::clone(&segments), end };
        let journal = Self {
            yard: Arc::new(Yard::new(
                Arc::clone(&disk),
                (options.segment_bytes, options.spares_max),
                end.segment + 1,
                spares,
            )),
            view: Arc::new(ArcSwap::from_pointee(view)),
            newest: Arc::new(Newest::new(options.newest_bytes_max)),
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
    ) -> Result<Position, AppendError> {
        self.yard.check()?;
        let payload_bytes = frame::measure(pieces)
            .map_err(|payload_bytes| AppendError::PayloadTooLarge { payload_bytes })?;
        if self.behind().is_none() {
            self.sync()?;
        }
        let fits = self.end.offset.saturating_add(frame::frame_bytes(payload_bytes));
        if fits > self.file_bytes {
            return self.append_to_next(payload_bytes, pieces, &head());
        }
        self.buffer.clear();
        let position = self.end;
        self.encode((Kind::Payload, position.segment, 0), payload_bytes, pieces);
        self.write_buffer(&*self.file, position)?;
        self.end.offset += self.buffer.len() as u64;
        self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        self.next_number += 1;
        self.newest.push(position, self.end, pieces);
        Ok(position)
    }

    /// Makes all appended frames durable and readable. Blocks on the disk unless they already are.
    pub fn sync(&mut self) -> Result<(), AppendError> {
        self.yard.check()?;
        if self.durable_number == self.next_number {
            return Ok(());
        }
        self.file.sync_data().map_err(|source| self.poison(source))?;
        self.durable_number = self.next_number;
        let begun = self.view.load().end.segment < self.end.segment;
        self.publish(self.end);
        if begun {
            self.yard.begun(self.end.segment);
        }
        Ok(())
    }

    /// Releases the segments before `segment`, except the current one and the last durable one. Reads fail at
    /// once; the [`Preparer`] retires the files later.
    pub fn release_before(&mut self, segment: u64) {
        let durable_end = self.view.load().end;
        let keep_from = segment.min(durable_end.segment);
        let count = self.segments.partition_point(|segment| segment.number < keep_from);
        if count > 0 {
            let released: Vec<_> = Arc::make_mut(&mut self.segments).drain(..count).collect();
            self.publish(durable_end);
            self.yard.release(released.iter().map(|old| (old.number, old.file_bytes)));
        }
    }

    /// Returns the position of the next frame. Unlike [`JournalReader::end`], it includes unsynced frames.
    pub fn end(&self) -> Position {
        self.end
    }

    /// Returns the total file size of the retained segments; see [`JournalReader::retained_bytes`].
    pub fn retained_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.file_bytes).sum()
    }

    /// Creates another reader.
    pub fn reader(&self) -> JournalReader {
        let (disk, view) = (Arc::clone(&self.disk), Arc::clone(&self.view));
        JournalReader::new(disk, view, Arc::clone(&self.newest), self.nonce)
    }

    /// Returns a preparer for a background thread. Without one, appends prepare segments themselves.
    pub fn preparer(&self) -> Preparer {
        Preparer::new(Arc::clone(&self.yard))
    }

    fn append_to_next(
        &mut self,
        payload_bytes: u32,
        pieces: &[&[u8]],
        head: &[u8],
    ) -> Result<Position, AppendError> {
        let prefix = Head::prefix(self.end.offset);
        let head_pieces: [&[u8]; 2] = [&prefix, head];
        let head_bytes = frame::measure(&head_pieces)
            .map_err(|payload_bytes| AppendError::PayloadTooLarge { payload_bytes })?;
        self.sync()?;
        let next = self.yard.next()?;
        let start = Position { segment: next.number, offset: frame::frame_bytes(head_bytes) };
        let needed = start.offset + frame::frame_bytes(payload_bytes);
        extend(&next, needed)?;

        self.buffer.clear();
        self.encode((Kind::Head, next.number, 0), head_bytes, &head_pieces);
        self.encode((Kind::Payload, next.number, 1), payload_bytes, pieces);
        self.write_buffer(&*next.file, Position { segment: next.number, offset: 0 })?;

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
        self.end = Position { segment: next.number, offset: self.buffer.len() as u64 };
        self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        self.next_number += 2;
        self.newest.push(start, self.end, pieces);
        Ok(start)
    }

    /// Returns the number of unsynced frames, or `None` if it overflows the header field.
    fn behind(&self) -> Option<u16> {
        u16::try_from(self.next_number - self.durable_number).ok()
    }

    /// Encodes a frame of `segment` into the buffer, numbered `ahead` after the next frame.
    fn encode(
        &mut self,
        (kind, segment, ahead): (Kind, u64, u16),
        payload_bytes: u32,
        pieces: &[&[u8]],
    ) {
        let stamp = Stamp {
            kind,
            behind: self.behind().unwrap_or(u16::MAX) + ahead,
            segment,
            number: self.next_number + u64::from(ahead),
            nonce: self.nonce,
        };
        frame::encode(&mut self.buffer, stamp, payload_bytes, pieces);
    }

    /// Writes the buffer. A full disk appends nothing: readers stop at the end, and the next write reuses the
    /// offset.
    fn write_buffer(&self, file: &dyn DiskFile, at: Position) -> Result<(), AppendError> {
        while let Err(source) = file.write_all_at(&self.buffer, at.offset) {
            if !is_full(&source) {
                return Err(self.yard.poison(FileKind::Log(at.segment).name(), source));
            }
            if !self.yard.make_room(at.segment)? {
                return Err(AppendError::DiskFull { segment: at.segment });
            }
        }
        Ok(())
    }

    fn publish(&self, end: Position) {
        self.view.store(Arc::new(View { segments: Arc::clone(&self.segments), end }));
    }

    fn poison(&self, source: io::Error) -> AppendError {
        self.yard.poison(FileKind::Log(self.end.segment).name(), source)
    }
}

/// Extends a segment for an oversized frame. Writing zeros makes a full disk fail here, not inside the frame.
fn extend(next: &Ready, needed: u64) -> Result<(), AppendError> {
    let Err(source) = fill_zeros(&*next.file, next.file_bytes, needed) else { return Ok(()) };
    let name = FileKind::Log(next.number).name();
    if let Err(source) = next.file.set_len(next.file_bytes) {
        return Err(AppendError::Prepare { name, source });
    }
    Err(AppendError::harmless(&name, next.number, source))
}
