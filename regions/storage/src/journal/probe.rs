//! These functions look for a frame at a given file offset.
//!
//! The file's known length bounds every read and allocation, whatever a header claims.

use std::io;

use super::frame::{HEADER_BYTES, Header};
use crate::disk::DiskFile;

const CHUNK_BYTES: usize = 256 << 10;

pub(super) trait ReadAt {
    /// Fills `bytes` from `offset`. Fails with `UnexpectedEof` if the source is too short.
    fn read_exact_at(&mut self, bytes: &mut [u8], offset: u64) -> io::Result<()>;
}

impl ReadAt for &dyn DiskFile {
    fn read_exact_at(&mut self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        DiskFile::read_exact_at(*self, bytes, offset)
    }
}

/// Reads the header bytes at `offset`, or returns `None` if they would cross `limit`.
pub(super) fn header_bytes(
    mut file: impl ReadAt,
    offset: u64,
    limit: u64,
) -> io::Result<Option<[u8; HEADER_BYTES]>> {
    if offset.checked_add(HEADER_BYTES as u64).is_none_or(|end| end > limit) {
        return Ok(None);
    }
    let mut bytes = [0; HEADER_BYTES];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(Some(bytes))
}

/// Returns the header at `offset` if its frame ends by `limit`. Does not verify the checksum.
pub(super) fn header(file: impl ReadAt, offset: u64, limit: u64) -> io::Result<Option<Header>> {
    let header = header_bytes(file, offset, limit)?.and_then(|bytes| Header::decode(&bytes));
    Ok(header.filter(|header| header.frame_bytes() <= limit - offset))
}

/// Returns the payload of the frame at `offset` if its checksum matches.
pub(super) fn payload(
    mut file: impl ReadAt,
    offset: u64,
    header: &Header,
) -> io::Result<Option<Vec<u8>>> {
    let mut payload = vec![0; header.payload_bytes as usize];
    file.read_exact_at(&mut payload, offset + HEADER_BYTES as u64)?;
    let crc = crc32c::crc32c_append(header.header_crc(), &payload);
    Ok((crc == header.crc).then_some(payload))
}

/// Verifies the checksum of the frame at `offset` in bounded memory.
pub(super) fn is_intact(file: &dyn DiskFile, offset: u64, header: &Header) -> io::Result<bool> {
    let mut chunk = vec![0; CHUNK_BYTES.min(header.payload_bytes as usize)];
    let mut crc = header.header_crc();
    let mut at = offset + HEADER_BYTES as u64;
    let mut left = header.payload_bytes as usize;
    while left > 0 {
        let part = left.min(CHUNK_BYTES);
        file.read_exact_at(&mut chunk[..part], at)?;
        crc = crc32c::crc32c_append(crc, &chunk[..part]);
        at += part as u64;
        left -= part;
    }
    Ok(crc == header.crc)
}
