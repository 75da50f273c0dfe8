//! This module encodes a voter's durable record and the agreement's packets.
//!
//! ```text
//! record: version u8 │ postcard │ crc32c u32 le
//! ```

use tombolo_agreement::{Packet, VoterRecord};

use crate::envelope::{append, decode_exact, strip_version};
use crate::rules::require;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const RECORD: &str = "voter's record";
const PACKET: &str = "Raft packet";

/// Encodes a voter's record.
pub fn encode_voter_record(record: &VoterRecord) -> Result<Vec<u8>, EncodeError> {
    require(RECORD, record.is_valid())?;
    let mut out = append(RECORD, vec![VERSION], record)?;
    out.extend(crc32c::crc32c(&out).to_le_bytes());
    Ok(out)
}

/// Decodes a voter's record.
pub fn decode_voter_record(bytes: &[u8]) -> Result<VoterRecord, DecodeError> {
    let (content, checksum) = bytes.split_last_chunk().ok_or(DecodeError::EndsEarly)?;
    require(RECORD, crc32c::crc32c(content) == u32::from_le_bytes(*checksum))?;
    let record: VoterRecord = decode_exact(RECORD, strip_version(RECORD, VERSION, content)?)?;
    require(RECORD, record.is_valid())?;
    Ok(record)
}

pub(crate) fn encode_packet(out: Vec<u8>, packet: &Packet) -> Result<Vec<u8>, EncodeError> {
    require(PACKET, packet.is_valid())?;
    append(PACKET, out, packet)
}

pub(crate) fn decode_packet(bytes: &[u8]) -> Result<Box<Packet>, DecodeError> {
    let packet: Packet = decode_exact(PACKET, bytes)?;
    require(PACKET, packet.is_valid())?;
    Ok(Box::new(packet))
}
