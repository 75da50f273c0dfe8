//! The floor's journal commits in groups, each with one write and one fdatasync, on one thread.
//!
//! The file is never read. Writing wraps around at its end.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use actix_web::web::Bytes;
use anyhow::Context as _;
use tokio::sync::oneshot;

use crate::disk;

/// The queue's capacity, which exceeds the connections of any load.
const WAITING_MAX: usize = 4 << 10;
const GROUP_BYTES_MAX: usize = 4 << 20;
const FILE_BYTES: u64 = 64 << 20;

/// A shared handle to the journal thread.
#[derive(Debug, Clone)]
pub(super) struct FloorJournal {
    records: SyncSender<PendingAppend>,
}

#[derive(Debug)]
struct PendingAppend {
    bytes: Bytes,
    durable: oneshot::Sender<()>,
}

impl FloorJournal {
    /// Fills the file at `path` with zeros and starts the thread.
    pub(super) fn start(path: &Path) -> anyhow::Result<Self> {
        let file = disk::zero_filled(path, FILE_BYTES);
        let file = file.with_context(|| format!("cannot preallocate {}", path.display()))?;
        let (records, waiting) = sync_channel(WAITING_MAX);
        let thread = thread::Builder::new().name("journal".to_owned());
        // The thread ends with the last sender or on a disk error. Later appends then fail.
        thread.spawn(move || drop(write(&file, &waiting)))?;
        Ok(Self { records })
    }

    /// Returns true once `bytes` are durable, or false if the queue is full or the disk has failed.
    pub(super) async fn append(&self, bytes: Bytes) -> bool {
        let (durable, is_durable) = oneshot::channel();
        self.records.try_send(PendingAppend { bytes, durable }).is_ok() && is_durable.await.is_ok()
    }
}

fn write(file: &File, waiting: &Receiver<PendingAppend>) -> io::Result<()> {
    let mut group = Vec::new();
    let mut clients = Vec::new();
    let mut at = 0;
    while let Ok(first) = waiting.recv() {
        for record in std::iter::once(first).chain(waiting.try_iter()) {
            let length = u32::try_from(record.bytes.len()).map_err(io::Error::other)?;
            group.extend_from_slice(&length.to_le_bytes());
            group.extend_from_slice(&record.bytes);
            clients.push(record.durable);
            if group.len() >= GROUP_BYTES_MAX {
                break;
            }
        }
        if at + group.len() as u64 > FILE_BYTES {
            at = 0;
        }
        file.write_all_at(&group, at)?;
        file.sync_data()?;
        at += group.len() as u64;
        group.clear();
        for client in clients.drain(..) {
            // A client that has left does not need to know.
            client.send(()).ok();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn records_are_in_the_file_in_order_once_they_are_acknowledged() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("journal");
        let journal = FloorJournal::start(&path).unwrap();
        for record in ["first", "second"] {
            assert!(journal.append(Bytes::from(record)).await);
        }
        let mut bytes = [0; 20];
        File::open(&path).unwrap().read_exact_at(&mut bytes, 0).unwrap();
        assert_eq!(&bytes, b"\x05\0\0\0first\x06\0\0\0second\0");
    }
}
