//! In a database, each frame and each segment's head is one entry. All numbers are big-endian.
//!
//! ```text
//!  key                      value
//!  0, segment               the end offset of the segment before, the owner's bytes
//!  1, segment, offset       the payload, its crc32c
//! ```
//!
//! A segment starts at offset 0, and a frame's size is that of its value.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use tombolo_replication::index::Direction;

use super::reader::FrameSource;
use super::view::{FrameLocation, JournalView};
use super::{JournalPosition, ReadError, SegmentInfo, StoredFrame};
use crate::StorageError;
use crate::database::{Area, DatabaseReader, KeyValue, pages};
use crate::keys::byte_range::ByteRange;

const HEAD: u8 = 0;
const FRAME: u8 = 1;
/// The frames that a reader fetches at once.
const READ_AHEAD_FRAMES: usize = 512;

pub(super) fn head_key(segment: u64) -> Vec<u8> {
    [&[HEAD][..], &segment.to_be_bytes()].concat()
}

pub(super) fn frame_key(at: JournalPosition) -> Vec<u8> {
    [&[FRAME][..], &at.segment.to_be_bytes(), &at.offset.to_be_bytes()].concat()
}

pub(super) fn encode_head(segment: u64, previous_end: u64, head: &[u8]) -> KeyValue {
    (head_key(segment), [&previous_end.to_be_bytes(), head].concat())
}

pub(super) fn encode_frame(at: JournalPosition, pieces: &[&[u8]]) -> KeyValue {
    let crc = pieces.iter().fold(0, |crc, piece| crc32c::crc32c_append(crc, piece)).to_be_bytes();
    (frame_key(at), [pieces, &[&crc]].concat().concat())
}

fn number(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

fn decode_frame((key, mut value): KeyValue) -> Option<StoredFrame> {
    let position = JournalPosition { segment: number(&key, 1)?, offset: number(&key, 9)? };
    let next = JournalPosition { offset: position.offset + value.len() as u64, ..position };
    let (payload, crc) = value.split_last_chunk()?;
    let is_intact = crc32c::crc32c(payload) == u32::from_be_bytes(*crc);
    value.truncate(payload.len());
    is_intact.then_some(StoredFrame { position, next, payload: value })
}

pub(super) fn start_of(segment: u64) -> JournalPosition {
    JournalPosition { segment, offset: 0 }
}

/// Closes the last of `segments` at `previous_end`, and adds the next.
pub(super) fn add_segment(
    segments: &mut Vec<SegmentInfo>,
    number: u64,
    previous_end: u64,
    head: &[u8],
) {
    if let Some(last) = segments.last_mut() {
        last.end.offset = previous_end;
        last.file_bytes = previous_end;
    }
    let start = start_of(number);
    segments.push(SegmentInfo { number, start, end: start, file_bytes: 0, head: head.into() });
}

/// Returns the last frame from `position` on, and the journal's revision.
pub(super) fn last_frame(
    reader: &dyn DatabaseReader,
    position: JournalPosition,
) -> Result<(Option<StoredFrame>, u64), StorageError> {
    let frames = ByteRange::new(frame_key(position)..vec![FRAME + 1], Direction::Descending);
    let mut page = pages::first_page(reader, Area::Journal, &frames, 1)?;
    let Some(row) = page.entries.pop() else { return Ok((None, page.revision)) };
    let frame = decode_frame(row).ok_or(ReadError::FrameDamaged { position })?;
    Ok((Some(frame), page.revision))
}

/// Reads the heads of the segments up to `end`.
pub(super) fn view(
    reader: &dyn DatabaseReader,
    end: JournalPosition,
) -> Result<JournalView, StorageError> {
    let heads = ByteRange::new(head_key(0)..head_key(end.segment + 1), Direction::Ascending);
    let mut segments = Vec::<SegmentInfo>::new();
    let lost = || StorageError::Lost { what: "journal" };
    for entry in pages::scan(reader, Area::Journal, heads) {
        let (key, value) = entry?;
        let segment = number(&key, 1).ok_or_else(lost)?;
        let previous_end = number(&value, 0).ok_or_else(lost)?;
        // A head before a gap was deleted during this scan.
        if segments.last().is_some_and(|last| last.number + 1 != segment) {
            segments.clear();
        }
        add_segment(&mut segments, segment, previous_end, &value[8..]);
    }
    if segments.last().is_none_or(|last| last.number != end.segment) {
        return Err(lost());
    }
    Ok(JournalView { segments: Arc::new(segments), end })
}

/// The frames of a database, with those that were read ahead.
#[derive(Debug)]
pub(super) struct FrameRows {
    pub(super) reader: Arc<dyn DatabaseReader>,
    pub(super) ahead: VecDeque<StoredFrame>,
}

impl FrameSource for FrameRows {
    fn read(
        &mut self,
        FrameLocation { position, limit }: FrameLocation,
    ) -> io::Result<Option<StoredFrame>> {
        if self.ahead.front().is_none_or(|frame| frame.position != position) {
            let end = frame_key(JournalPosition { offset: limit, ..position });
            let frames = ByteRange::new(frame_key(position)..end, Direction::Ascending);
            let page = pages::first_page(&*self.reader, Area::Journal, &frames, READ_AHEAD_FRAMES)?;
            self.ahead = page.entries.into_iter().map_while(decode_frame).collect();
        }
        Ok(self.ahead.pop_front().filter(|frame| frame.position == position))
    }

    fn reopen(&self) -> Box<dyn FrameSource> {
        Box::new(Self { reader: Arc::clone(&self.reader), ahead: VecDeque::new() })
    }
}
