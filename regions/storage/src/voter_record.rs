//! A voter's record: its id, term, vote and log, in one file that is replaced whole.
//!
//! Backups leave it out, so a restored directory never votes under its old id.

use tombolo_agreement::{PACKET_BYTES_MAX, Stored};
use tombolo_protocol::{decode_voter_record, encode_voter_record};

use crate::disk::Disk;
use crate::{StorageError, small_file};

const FILE: &str = "agreement";

/// Reads the record; an empty one if the directory has never taken part.
pub fn read(disk: &dyn Disk) -> Result<Stored, StorageError> {
    let bytes = small_file::read_up_to(disk, FILE, PACKET_BYTES_MAX as u64);
    let Some(bytes) = bytes.map_err(StorageError::Disk)? else { return Ok(Stored::default()) };
    decode_voter_record(&bytes)
        .map_err(|source| StorageError::Decode { what: "the file `agreement`", source })
}

/// Writes the record; durable at return.
pub fn write(disk: &dyn Disk, stored: &Stored) -> Result<(), StorageError> {
    small_file::replace(disk, FILE, &encode_voter_record(stored)?).map_err(StorageError::Disk)
}
