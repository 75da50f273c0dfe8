//! A log file uses direct I/O for small sequential writes.
//!
//! A log syncs after each write, so the page cache only adds a copy. Bypassing it saves an eighth of the time
//! to write and sync 300 bytes.
//!
//! Direct I/O needs whole blocks in aligned memory, so the last partial block stays buffered and is rewritten
//! with the next append. Large or non-sequential writes use the page cache, as do all writes on a file system
//! without direct I/O.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use parking_lot::{Mutex, MutexGuard};

use super::real::RealFile;
use super::{AtPath as _, DiskFile};
use crate::disk::exhausted::is_full;

/// The alignment for direct I/O. Disk blocks are 512 bytes or 4 KiB.
const BLOCK_BYTES: usize = 4 << 10;
/// The size of the aligned buffer. Larger writes use the page cache.
const BUFFER_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct LogFile {
    file: RealFile,
    /// `None` if direct I/O is unavailable.
    direct: Mutex<Option<DirectWriter>>,
}

struct DirectWriter {
    file: File,
    /// The allocation. The buffer is the `BUFFER_BYTES` that start at the aligned index `first`.
    memory: Vec<u8>,
    first: usize,
    /// The block-aligned file offset of the buffer.
    at: u64,
    /// The number of buffered bytes. The rest of the buffer is zero.
    length: usize,
    /// The file length. Block padding must never extend the file.
    file_bytes: u64,
}

impl LogFile {
    /// Wraps `file`, which must be the file at `path`.
    pub(super) fn open(path: &Path, file: RealFile) -> io::Result<Self> {
        let file_bytes = file.len_bytes()?;
        let direct = open_direct(path).map(|file| DirectWriter::new(file, file_bytes));
        Ok(Self { file, direct: Mutex::new(direct) })
    }

    fn lock(&self) -> MutexGuard<'_, Option<DirectWriter>> {
        self.direct.lock()
    }
}

#[cfg(target_os = "linux")]
fn open_direct(path: &Path) -> Option<File> {
    let flag = rustix::fs::OFlags::DIRECT.bits().cast_signed();
    OpenOptions::new().read(true).write(true).custom_flags(flag).open(path).ok()
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_: &Path) -> Option<File> {
    None
}

impl DiskFile for LogFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut direct = self.lock();
        let Some(writer) = &mut *direct else { return self.file.write_all_at(bytes, offset) };
        if !writer.accepts(bytes, offset) {
            self.file.write_all_at(bytes, offset)?;
            return writer.reposition(offset + bytes.len() as u64, &self.file);
        }
        writer.add(bytes);
        match writer.file.write_all_at(writer.blocks(), writer.at).at(&self.file.path) {
            Ok(()) => {
                writer.keep_partial_block();
                return Ok(());
            }
            Err(error) if is_full(&error) => {
                writer.roll_back(bytes.len());
                return Err(error);
            }
            Err(_) => {}
        }
        // Either the file system refuses direct I/O or the disk has failed; the next sync will show which.
        // Write whole blocks, so that their earlier bytes reach the page cache too.
        self.file.write_all_at(writer.blocks(), writer.at)?;
        *direct = None;
        Ok(())
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        let mut direct = self.lock();
        self.file.set_len(len_bytes)?;
        direct.as_mut().map_or(Ok(()), |writer| writer.reposition(len_bytes, &self.file))
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

impl DirectWriter {
    fn new(file: File, file_bytes: u64) -> Self {
        let memory = vec![0; BUFFER_BYTES + BLOCK_BYTES];
        let first = memory.as_ptr().align_offset(BLOCK_BYTES).min(BLOCK_BYTES);
        Self { file, memory, first, at: 0, length: 0, file_bytes }
    }

    /// Returns true if `bytes` continue the last write and fit both the buffer and the file.
    fn accepts(&self, bytes: &[u8], offset: u64) -> bool {
        let blocks_bytes = (self.length + bytes.len()).next_multiple_of(BLOCK_BYTES);
        offset == self.at + self.length as u64
            && blocks_bytes <= BUFFER_BYTES
            && self.at + blocks_bytes as u64 <= self.file_bytes
    }

    /// Buffers bytes that passed [`Self::accepts`].
    fn add(&mut self, bytes: &[u8]) {
        self.memory[self.first + self.length..][..bytes.len()].copy_from_slice(bytes);
        self.length += bytes.len();
    }

    /// Discards the last `length` buffered bytes, so that their write can be retried.
    fn roll_back(&mut self, length: usize) {
        let end = self.length;
        self.length -= length;
        self.memory[self.first..][self.length..end].fill(0);
    }

    /// Returns the blocks that may hold unwritten data.
    fn blocks(&self) -> &[u8] {
        &self.memory[self.first..][..self.length.next_multiple_of(BLOCK_BYTES)]
    }

    /// Drops the full blocks after a successful write.
    fn keep_partial_block(&mut self) {
        let buffer = &mut self.memory[self.first..];
        let written = self.length;
        let full = self.length - self.length % BLOCK_BYTES;
        buffer.copy_within(full..written, 0);
        self.length -= full;
        buffer[self.length..written].fill(0);
        self.at += full as u64;
    }

    /// Positions the buffer at `end`, after the file was changed through the page cache.
    fn reposition(&mut self, end: u64, file: &RealFile) -> io::Result<()> {
        let buffer = &mut self.memory[self.first..];
        buffer[..self.length].fill(0);
        self.length = usize::try_from(end % BLOCK_BYTES as u64).map_err(io::Error::other)?;
        self.at = end - self.length as u64;
        self.file_bytes = file.len_bytes()?;
        file.read_exact_at(&mut buffer[..self.length], self.at)
    }
}

impl core::fmt::Debug for DirectWriter {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Direct").field("at", &self.at).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::disk::{Disk, RealDisk};

    const FILE_BYTES: usize = (2 << 20) + 100;

    fn log(directory: &Path) -> Arc<dyn DiskFile> {
        let disk = RealDisk::open(directory).unwrap();
        disk.create("log").unwrap().write_all_at(&vec![7; FILE_BYTES], 0).unwrap();
        disk.open_log("log").unwrap()
    }

    /// Covers small, large and non-sequential writes, up to the end of a file with a partial last block.
    #[test]
    fn direct_and_cached_writes_read_back() {
        let directory = tempfile::tempdir().unwrap();
        let file = log(directory.path());
        let mut expected = vec![7; FILE_BYTES];
        let mut end = 0;
        for (number, (offset, length)) in [
            (0, 300),
            (300, 3_796),
            (4_096, 5_000),
            (9_096, 1 << 20),
            (9_096 + (1 << 20), 10),
            (50, 20),
            (70, 100_000),
            (FILE_BYTES - 200, 100),
            (FILE_BYTES - 100, 100),
        ]
        .into_iter()
        .enumerate()
        {
            let bytes = vec![u8::try_from(number).unwrap() + 10; length];
            file.write_all_at(&bytes, offset as u64).unwrap();
            file.sync_data().unwrap();
            expected[offset..offset + length].copy_from_slice(&bytes);
            end = offset + length;
            // The rest of the last block may have been zeroed.
            let block_end = end.next_multiple_of(BLOCK_BYTES).min(FILE_BYTES);
            let mut read = vec![0; FILE_BYTES];
            file.read_exact_at(&mut read, 0).unwrap();
            assert_eq!(read[..end], expected[..end], "{length} bytes at {offset}");
            assert_eq!(read[block_end..], expected[block_end..], "{length} bytes at {offset}");
            expected = read;
        }
        assert_eq!((end, file.len_bytes().unwrap()), (FILE_BYTES, FILE_BYTES as u64));
    }

    #[test]
    fn refused_direct_writes_fall_back_to_the_page_cache() {
        let directory = tempfile::tempdir().unwrap();
        drop(log(directory.path()));
        let path = directory.path().join("log");
        let file = File::options().read(true).write(true).open(&path).unwrap();
        let file = LogFile::open(&path, RealFile::unlocked(file)).unwrap();
        let mut direct = file.lock();
        let writer = direct.as_mut().expect("this test needs direct I/O in the temporary folder");
        writer.first = (writer.first + 1) % BLOCK_BYTES;
        drop(direct);
        for offset in [0, 3, 6] {
            file.write_all_at(b"abc", offset).unwrap();
        }
        let mut read = [0; 9];
        file.read_exact_at(&mut read, 0).unwrap();
        assert_eq!(&read, b"abcabcabc");
    }
}
