//! This file keeps the [notes](StoredNote) of the peers to which keyed writes were passed on.
//!
//! Notes are appended, and a later one replaces an earlier one of its key. The file is written anew when it has grown
//! too long, and after a start or an error, because its end may then be torn. It exists only while there are notes.

use std::io;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::idempotency::deciders::StoredNote;

use crate::database::Database;
use crate::disk::{Disk, DiskFile};
use crate::metadata::small_file;
use crate::{MetadataDisk, StorageError};

pub(crate) const FILE: &str = "deciders";
const VERSION: u8 = 1;
/// The key, the peer, the life and the checksum.
const NOTE_BYTES: usize = 16 + RegionId::BYTES_MAX + 4 + 4;
/// The replaced notes that never cause a rewrite.
const SPARE_NOTES: usize = 1_024;

/// The writer of the file.
#[derive(Debug)]
pub struct DeciderFile {
    disk: Arc<dyn Disk>,
    /// The file, if its end is known to be whole.
    open: Option<Arc<dyn DiskFile>>,
    /// The number of notes in it.
    written: usize,
}

impl DeciderFile {
    /// Returns the writer, and the stored notes in their order.
    pub fn open(disk: &Arc<dyn Disk>) -> Result<(Self, Vec<StoredNote>), StorageError> {
        let notes = read(&**disk)?;
        Ok((Self { disk: Arc::clone(disk), open: None, written: notes.len() }, notes))
    }

    /// Reads the notes that the holder of the lease has stored in `database`.
    pub fn follow(database: &dyn Database) -> Result<Vec<StoredNote>, StorageError> {
        read(&MetadataDisk::with_only(database, FILE)?)
    }

    /// Returns true if the file has no notes.
    pub fn is_empty(&self) -> bool {
        self.written == 0
    }

    /// Appends `notes` if that is worthwhile beside the `live` ones; durable at return. Returns false if the caller
    /// must [replace](Self::replace) the file instead.
    pub fn append(&mut self, notes: &[StoredNote], live: usize) -> io::Result<bool> {
        let Some(file) = self.open.take().filter(|_| self.written < 2 * live + SPARE_NOTES) else {
            return Ok(false);
        };
        let bytes: Vec<u8> = notes.iter().flat_map(encode).collect();
        file.write_all_at(&bytes, (1 + self.written * NOTE_BYTES) as u64)?;
        file.sync_data()?;
        self.written += notes.len();
        self.open = Some(file);
        Ok(true)
    }

    /// Replaces all notes; durable at return.
    pub fn replace(&mut self, notes: &[StoredNote]) -> io::Result<()> {
        self.open = None;
        if notes.is_empty() {
            small_file::remove(&*self.disk, FILE)?;
        } else {
            let bytes: Vec<u8> =
                [VERSION].into_iter().chain(notes.iter().flat_map(encode)).collect();
            small_file::replace(&*self.disk, FILE, &bytes)?;
            self.open = Some(self.disk.open(FILE)?);
        }
        self.written = notes.len();
        Ok(())
    }
}

fn read(disk: &dyn Disk) -> Result<Vec<StoredNote>, StorageError> {
    let bytes = small_file::read_up_to(disk, FILE, u64::MAX).map_err(StorageError::Disk)?;
    match bytes.as_deref() {
        None => Ok(Vec::new()),
        // No write was passed on before its note was durable, so a torn end is of no use.
        Some([VERSION, notes @ ..]) => Ok(notes.as_chunks().0.iter().map_while(decode).collect()),
        Some(_) => Err(StorageError::Mismatched {
            detail: format!("the file `{FILE}` has an unknown version"),
        }),
    }
}

fn encode(note: &StoredNote) -> [u8; NOTE_BYTES] {
    let peer = note.peer.as_ref().map_or("", RegionId::as_str);
    let mut bytes = [0; NOTE_BYTES];
    bytes[..16].copy_from_slice(&note.key.0);
    bytes[16..20].copy_from_slice(&note.life_s.to_le_bytes());
    bytes[20..20 + peer.len()].copy_from_slice(peer.as_bytes());
    let (content, checksum) = bytes.split_at_mut(NOTE_BYTES - 4);
    checksum.copy_from_slice(&crc32c::crc32c(content).to_le_bytes());
    bytes
}

fn decode(bytes: &[u8; NOTE_BYTES]) -> Option<StoredNote> {
    let (content, checksum) = bytes.split_last_chunk()?;
    if u32::from_le_bytes(*checksum) != crc32c::crc32c(content) {
        return None;
    }
    let (key, rest) = content.split_first_chunk()?;
    let (life_s, peer) = rest.split_first_chunk()?;
    let peer = match core::str::from_utf8(peer).ok()?.trim_end_matches('\0') {
        "" => None,
        name => Some(RegionId::new(name).ok()?),
    };
    Some(StoredNote { key: IdempotencyKeyHash(*key), peer, life_s: u32::from_le_bytes(*life_s) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    fn note(nth: u8, peer: &str) -> StoredNote {
        let peer = RegionId::new(peer).ok();
        StoredNote { key: IdempotencyKeyHash([nth; 16]), peer, life_s: 258 }
    }

    #[test]
    fn a_note_keeps_its_bytes() {
        let expected = [&[7; 16][..], &[2, 1, 0, 0], b"eu", &[0; 22]].concat();
        let bytes = encode(&note(7, "eu"));
        assert_eq!(bytes[..44], expected);
        assert_eq!(bytes[44..], crc32c::crc32c(&expected).to_le_bytes());
    }

    #[test]
    fn notes_survive_a_torn_end_and_none_leave_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(folder.path()).unwrap());
        let notes = [note(1, "b"), note(1, ""), note(2, "c")];
        let (mut file, _) = DeciderFile::open(&disk).unwrap();
        file.replace(&notes[..1]).unwrap();
        assert!(file.append(&notes[1..], 1).unwrap());
        let end = (1 + 3 * NOTE_BYTES) as u64;
        disk.open(FILE).unwrap().write_all_at(&[0; NOTE_BYTES + 5], end).unwrap();

        let (mut file, stored) = DeciderFile::open(&disk).unwrap();
        assert_eq!(stored, notes);
        assert!(!file.append(&notes, 1).unwrap());
        file.replace(&[]).unwrap();
        assert!(file.is_empty() && !disk.exists(FILE).unwrap());
    }

    #[test]
    fn a_file_of_mostly_replaced_notes_must_be_written_anew() {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(folder.path()).unwrap());
        let (mut file, _) = DeciderFile::open(&disk).unwrap();
        file.replace(&vec![note(1, "b"); SPARE_NOTES + 1]).unwrap();
        assert_eq!([(); 2].map(|()| file.append(&[note(1, "c")], 1).unwrap()), [true, false]);
    }
}
