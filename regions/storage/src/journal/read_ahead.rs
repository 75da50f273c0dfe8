//! Read-ahead fetches many small frames with one disk call.

use std::io;

use super::probe::ReadAt;
use crate::disk::DiskFile;

const READ_AHEAD_BYTES: u64 = 64 << 10;

/// The most recently read range of a file.
#[derive(Debug, Default)]
pub(super) struct ReadAheadBuffer {
    at: u64,
    bytes: Vec<u8>,
}

/// A buffered reader of a file that is immutable before `limit`.
pub(super) struct ReadAhead<'a> {
    pub(super) file: &'a dyn DiskFile,
    pub(super) limit: u64,
    pub(super) buffer: &'a mut ReadAheadBuffer,
}

impl ReadAt for &mut ReadAhead<'_> {
    fn read_exact_at(&mut self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let ahead_bytes = self.limit.saturating_sub(offset).min(READ_AHEAD_BYTES);
        if self.buffer.get(offset, bytes.len()).is_none() && bytes.len() as u64 <= ahead_bytes {
            self.buffer.fill(self.file, offset, ahead_bytes);
        }
        match self.buffer.get(offset, bytes.len()) {
            Some(held) => bytes.copy_from_slice(held),
            // The range is too large to buffer, or read-ahead failed, perhaps beyond this range.
            None => self.file.read_exact_at(bytes, offset)?,
        }
        Ok(())
    }
}

impl ReadAheadBuffer {
    fn get(&self, offset: u64, length: usize) -> Option<&[u8]> {
        let from = usize::try_from(offset.checked_sub(self.at)?).ok()?;
        self.bytes.get(from..from.checked_add(length)?)
    }

    fn fill(&mut self, file: &dyn DiskFile, offset: u64, length: u64) {
        self.at = offset;
        self.bytes.resize(usize::try_from(length).unwrap_or_default(), 0);
        if file.read_exact_at(&mut self.bytes, offset).is_err() {
            self.bytes.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, RealDisk};

    #[test]
    fn reads_match_the_file_in_any_order() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let file = disk.create("segment").unwrap();
        let content: Vec<u8> =
            (0..200_000_u32).map(|at| at.wrapping_mul(at).to_le_bytes()[1]).collect();
        file.write_all_at(&content, 0).unwrap();
        let mut buffer = ReadAheadBuffer::default();
        for (offset, length, limit) in [
            (0, 40, 200_000),
            (40, 70_000, 200_000),
            (70_040, 40, 70_080),
            (70_080, 40, 200_000),
            (10, 9, 19),
            (199_990, 10, 200_000),
            (65_530, 65_536, 200_000),
        ] {
            let mut bytes = vec![0; length];
            let mut ahead = ReadAhead { file: &*file, limit, buffer: &mut buffer };
            (&mut ahead).read_exact_at(&mut bytes, offset as u64).unwrap();
            assert_eq!(bytes, content[offset..offset + length], "{length} bytes at {offset}");
        }
    }

    #[test]
    fn read_ahead_stops_at_the_limit() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let file = disk.create("segment").unwrap();
        file.write_all_at(&[1; 100], 0).unwrap();
        let mut buffer = ReadAheadBuffer::default();
        let mut bytes = [0; 10];
        let mut read = |limit, offset| {
            let mut ahead = ReadAhead { file: &*file, limit, buffer: &mut buffer };
            (&mut ahead).read_exact_at(&mut bytes, offset).unwrap();
            bytes
        };
        assert_eq!(read(50, 0), [1; 10]);
        file.write_all_at(&[2; 50], 50).unwrap();
        assert_eq!(read(100, 50), [2; 10]);
    }
}
