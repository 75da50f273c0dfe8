//! The spool keeps the changes that a region receives during a state transfer, until it can apply them.
//!
//! Each stream is a queue of files `spool-N` in the data directory. They hold batch frames as the donor sent them,
//! and each file is deleted once it is read. Nothing is synced, because no later process reads the files: a start
//! deletes them.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;

use tombolo_causality::ReplicaId;
use tombolo_protocol::{
    BatchFrame, EncodeError, FRAME_HEADER_BYTES, Frame, FrameHeader, decode_frame, encode_frame,
};

use crate::disk::{Disk, DiskFile};

const PREFIX: &str = "spool-";

/// A file takes no further batch at this size.
const FILE_BYTES: u64 = 16 << 20;

/// A failure of the spool.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SpoolError {
    /// The batch would exceed the limit. The earlier ones can still be read.
    #[error(
        "the spool has reached its limit of {bytes_max} bytes; raise replication.spool_bytes_max"
    )]
    Full {
        /// The limit.
        bytes_max: u64,
    },
    /// The spool was discarded.
    #[error("the spool was deleted")]
    Discarded,
    /// A file cannot be written or read, or is damaged.
    #[error("cannot use a file of the spool: {0}")]
    Disk(#[from] io::Error),
    /// The batch cannot be encoded.
    #[error("cannot encode a batch: {0}")]
    Encode(#[from] EncodeError),
}

#[derive(Debug)]
struct SpoolFile {
    name: String,
    bytes: u64,
    read_bytes: u64,
}

/// A queue of batches for each stream, on disk. All calls block. Dropping it deletes its files.
#[derive(Debug)]
pub struct Spool {
    disk: Arc<dyn Disk>,
    bytes_max: u64,
    bytes: u64,
    /// The files of each stream that has unread batches, oldest first.
    queues: BTreeMap<ReplicaId, VecDeque<SpoolFile>>,
    files_created: u64,
    is_discarded: bool,
}

impl Spool {
    /// Creates an empty spool. A directory has one at a time.
    pub fn new(disk: Arc<dyn Disk>, bytes_max: u64) -> Self {
        let queues = BTreeMap::new();
        Self { disk, bytes_max, bytes: 0, queues, files_created: 0, is_discarded: false }
    }

    /// Deletes the files of any spool in the directory. It logs a failure, which only wastes space.
    pub fn remove_files(disk: &dyn Disk) {
        let removed = disk.list("").and_then(|names| {
            names.iter().filter(|name| is_spool_file(name)).try_for_each(|name| disk.remove(name))
        });
        if let Err(error) = removed {
            tracing::warn!(%error, "cannot delete the spool of a state transfer; the next start tries again");
        }
    }

    /// Returns the size of its files.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the streams that have unread batches.
    pub fn streams(&self) -> Vec<ReplicaId> {
        self.queues.keys().copied().collect()
    }

    /// Adds `batch` to the end of its stream. Any failure but [`SpoolError::Full`] discards the spool, because the
    /// state may need the space.
    pub fn append(&mut self, batch: BatchFrame) -> Result<(), SpoolError> {
        if self.is_discarded {
            return Err(SpoolError::Discarded);
        }
        let origin = batch.origin;
        let frame = encode_frame(&Frame::Batch(batch))?;
        if self.bytes + frame.len() as u64 > self.bytes_max {
            return Err(SpoolError::Full { bytes_max: self.bytes_max });
        }
        Ok(self.write(origin, &frame).inspect_err(|_| self.discard())?)
    }

    /// Removes the first batch of `origin`. A failure discards the spool.
    pub fn take(&mut self, origin: ReplicaId) -> Result<Option<BatchFrame>, SpoolError> {
        Ok(self.read(origin).inspect_err(|_| self.discard())?)
    }

    /// Deletes all batches, and refuses further ones.
    pub fn discard(&mut self) {
        if !self.is_discarded && self.files_created > 0 {
            Self::remove_files(&*self.disk);
        }
        self.is_discarded = true;
        self.queues.clear();
        self.bytes = 0;
    }

    fn write(&mut self, origin: ReplicaId, frame: &[u8]) -> io::Result<()> {
        let queue = self.queues.entry(origin).or_default();
        let frame_bytes = frame.len() as u64;
        if let Some(last) = queue.back_mut().filter(|last| last.bytes < FILE_BYTES) {
            self.disk.open(&last.name)?.write_all_at(frame, last.bytes)?;
            last.bytes += frame_bytes;
        } else {
            self.files_created += 1;
            let name = format!("{PREFIX}{}", self.files_created);
            self.disk.create(&name)?.write_all_at(frame, 0)?;
            queue.push_back(SpoolFile { name, bytes: frame_bytes, read_bytes: 0 });
        }
        self.bytes += frame_bytes;
        Ok(())
    }

    fn read(&mut self, origin: ReplicaId) -> io::Result<Option<BatchFrame>> {
        let Some(queue) = self.queues.get_mut(&origin) else { return Ok(None) };
        let Some(first) = queue.front_mut() else { return Ok(None) };
        let batch = first.read_batch(&*self.disk.open(&first.name)?)?;
        if first.read_bytes == first.bytes {
            self.disk.remove(&first.name)?;
            self.bytes -= first.bytes;
            queue.pop_front();
        }
        if queue.is_empty() {
            self.queues.remove(&origin);
        }
        Ok(Some(batch))
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        self.discard();
    }
}

impl SpoolFile {
    fn read_batch(&mut self, file: &dyn DiskFile) -> io::Result<BatchFrame> {
        let mut header = [0; FRAME_HEADER_BYTES];
        file.read_exact_at(&mut header, self.read_bytes)?;
        let start = self.read_bytes + FRAME_HEADER_BYTES as u64;
        let rest_bytes = usize::try_from(self.bytes - start).unwrap_or(usize::MAX);
        let header = FrameHeader::decode(header, rest_bytes).map_err(io::Error::other)?;
        let mut payload = vec![0; header.payload_bytes];
        file.read_exact_at(&mut payload, start)?;
        self.read_bytes = start + payload.len() as u64;
        match decode_frame(header, &payload).map_err(io::Error::other)? {
            Frame::Batch(batch) => Ok(batch),
            _ => Err(io::Error::other("a frame is not a batch")),
        }
    }
}

/// Returns true for a name that a spool gives. The directory may also hold the user's files.
fn is_spool_file(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|number| number.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use tombolo_replication::RunningHash;

    use super::*;
    use crate::disk::RealDisk;
    use crate::disk::failing::FailingDisk;
    use crate::test_store::replica;

    fn disk() -> (tempfile::TempDir, Arc<dyn Disk>) {
        let directory = tempfile::tempdir().unwrap();
        let disk = Arc::new(RealDisk::open(directory.path()).unwrap());
        (directory, disk)
    }

    fn batch(origin: &str, mark: u8, bytes: usize) -> BatchFrame {
        BatchFrame {
            origin: replica(origin),
            hash_before: RunningHash([mark; 16]),
            unpacked_bytes: 1,
            packed: vec![mark; bytes],
        }
    }

    #[test]
    fn each_stream_is_read_in_order_and_read_files_are_deleted() {
        let (_directory, disk) = disk();
        let mut spool = Spool::new(Arc::clone(&disk), u64::MAX);
        let large = batch("a", 2, 16 << 20);
        for next in [batch("a", 1, 9), batch("b", 7, 9), large.clone(), batch("a", 3, 9)] {
            spool.append(next).unwrap();
        }
        assert_eq!(disk.list("").unwrap(), ["spool-1", "spool-2", "spool-3"]);
        assert_eq!(spool.take(replica("a")).unwrap(), Some(batch("a", 1, 9)));
        assert!(spool.take(replica("a")).unwrap() == Some(large));
        assert_eq!(disk.list("").unwrap(), ["spool-2", "spool-3"]);
        assert_eq!(spool.take(replica("b")).unwrap(), Some(batch("b", 7, 9)));
        assert_eq!(spool.streams(), [replica("a")]);

        // A stream may grow while it is read.
        spool.append(batch("a", 4, 9)).unwrap();
        for mark in [3, 4] {
            assert_eq!(spool.take(replica("a")).unwrap(), Some(batch("a", mark, 9)));
        }
        assert_eq!(spool.take(replica("a")).unwrap(), None);
        assert_eq!(spool.bytes(), 0);
        assert!(disk.list("").unwrap().is_empty());
    }

    #[test]
    fn a_full_spool_refuses_a_batch_and_keeps_the_earlier_ones() {
        let (_directory, disk) = disk();
        let mut spool = Spool::new(disk, 1_000);
        spool.append(batch("a", 1, 500)).unwrap();
        let refused = spool.append(batch("a", 2, 500));
        assert!(matches!(refused, Err(SpoolError::Full { bytes_max: 1_000 })), "{refused:?}");
        assert_eq!(spool.take(replica("a")).unwrap(), Some(batch("a", 1, 500)));
    }

    #[test]
    fn a_full_disk_gets_the_space_of_the_spool_back() {
        let (_directory, disk) = disk();
        let mut spool = Spool::new(Arc::new(FailingDisk::once_after(Arc::clone(&disk), 2)), 1_000);
        spool.append(batch("a", 1, 9)).unwrap();
        assert!(matches!(spool.append(batch("a", 2, 9)), Err(SpoolError::Disk(_))));
        assert!(disk.list("").unwrap().is_empty());
        assert!(matches!(spool.append(batch("a", 2, 9)), Err(SpoolError::Discarded)));
    }

    #[test]
    fn a_damaged_batch_is_not_returned() {
        let (_directory, disk) = disk();
        let mut spool = Spool::new(Arc::clone(&disk), 1_000);
        spool.append(batch("a", 1, 90)).unwrap();
        disk.open("spool-1").unwrap().write_all_at(&[0], 80).unwrap();
        assert!(matches!(spool.take(replica("a")), Err(SpoolError::Disk(_))));
        assert_eq!(spool.streams(), []);
    }

    #[test]
    fn only_the_files_of_a_spool_are_deleted() {
        let (_directory, disk) = disk();
        for name in ["spool-12", "spool-notes", "identity"] {
            disk.create(name).unwrap();
        }
        Spool::remove_files(&*disk);
        let mut spool = Spool::new(Arc::clone(&disk), 1_000);
        spool.append(batch("a", 1, 9)).unwrap();
        drop(spool);
        assert_eq!(disk.list("").unwrap(), ["identity", "spool-notes"]);
    }
}
