//! One atomically replaced file stores a voter's id, term, vote and log.
//!
//! Backups omit it, so a restored directory never votes under its old id.

use tombolo_agreement::{PACKET_BYTES_MAX, VoterState};
use tombolo_protocol::{decode_voter_state, encode_voter_state};

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "agreement";

/// Reads the state. A missing file yields an empty one.
pub fn read(disk: &dyn Disk) -> Result<VoterState, StorageError> {
    let bytes = small_file::read_up_to(disk, FILE, PACKET_BYTES_MAX as u64);
    let Some(bytes) = bytes.map_err(StorageError::Disk)? else { return Ok(VoterState::default()) };
    decode_voter_state(&bytes)
        .map_err(|source| StorageError::Decode { what: "Raft state (file `agreement`)", source })
}

/// Writes the state; durable at return.
pub fn write(disk: &dyn Disk, stored: &VoterState) -> Result<(), StorageError> {
    small_file::replace(disk, FILE, &encode_voter_state(stored)?).map_err(StorageError::Disk)
}
