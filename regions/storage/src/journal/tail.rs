//! This module finds the end of the last segment and distinguishes a torn tail from damage.
//!
//! The segment ends before the first frame that is not intact. If that frame was never synced, the tail is
//! merely torn. A later frame that was written after it became durable proves damage.
//!
//! The damaged frame's length is unknown, so the search tries every aligned offset. It compares the nonce
//! before computing a checksum, so it stays linear even if payloads imitate headers.

use std::io;

use super::{
    frame::{ALIGN_BYTES, FrameRole, FrameTag, HEADER_BYTES, MAGIC},
    probe,
};
use crate::disk::DiskFile;

const WINDOW_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct JournalTail {
    /// The offset of the next frame.
    pub(super) end: u64,
    pub(super) next_number: u64,
}

/// Follows the segment's intact, consecutive frames from `start` to their end.
pub(super) fn find(
    file: &dyn DiskFile,
    head: FrameTag,
    start: u64,
    file_bytes: u64,
) -> io::Result<JournalTail> {
    let mut tail = JournalTail { end: start, next_number: head.number + 1 };
    while let Some(header) = probe::header(file, tail.end, file_bytes)? {
        let tag = header.tag;
        let expected = tag.role == FrameRole::Payload
            && tag.segment == head.segment
            && tag.nonce == head.nonce
            && tag.number == tail.next_number;
        if !expected || !probe::is_intact(file, tail.end, &header)? {
            break;
        }
        tail.end += header.frame_bytes();
        tail.next_number += 1;
    }
    Ok(tail)
}

/// Searches `segment` from `from` for an intact frame written after frame `number` became durable, and
/// returns its number.
pub(super) fn find_durability_proof(
    file: &dyn DiskFile,
    (segment, nonce): (u64, u64),
    from: u64,
    file_bytes: u64,
    number: u64,
) -> io::Result<Option<u64>> {
    let mut window = vec![0; WINDOW_BYTES];
    let mut at = from;
    while at + HEADER_BYTES as u64 <= file_bytes {
        let part = usize::try_from(file_bytes - at).unwrap_or(WINDOW_BYTES).min(WINDOW_BYTES);
        file.read_exact_at(&mut window[..part], at)?;
        for (index, candidate) in window[..part].chunks(ALIGN_BYTES).enumerate() {
            if !candidate.starts_with(&MAGIC) {
                continue;
            }
            let offset = at + (index * ALIGN_BYTES) as u64;
            let Some(header) = probe::header(file, offset, file_bytes)? else { continue };
            let tag = header.tag;
            if (tag.segment, tag.nonce) == (segment, nonce)
                && tag.durable_before() > number
                && probe::is_intact(file, offset, &header)?
            {
                return Ok(Some(tag.number));
            }
        }
        at += part as u64;
    }
    Ok(None)
}
