//! This module encodes a voter's durable state and the agreement's packets.
//!
//! ```text
//! state: version u8 │ postcard │ crc32c u32 le
//! ```

use tombolo_agreement::{Packet, VoterState};

use crate::envelope::{append, decode_exact, strip_version};
use crate::rules::require;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const VOTER_STATE: &str = "voter's state";
const PACKET: &str = "Raft packet";

/// Encodes a voter's state.
pub fn encode_voter_state(durable: &VoterState) -> Result<Vec<u8>, EncodeError> {
    require(VOTER_STATE, durable.is_valid())?;
    let mut out = append(VOTER_STATE, vec![VERSION], durable)?;
    out.extend(crc32c::crc32c(&out).to_le_bytes());
    Ok(out)
}

/// Decodes a voter's state.
pub fn decode_voter_state(bytes: &[u8]) -> Result<VoterState, DecodeError> {
    let (content, checksum) = bytes.split_last_chunk().ok_or(DecodeError::EndsEarly)?;
    require(VOTER_STATE, crc32c::crc32c(content) == u32::from_le_bytes(*checksum))?;
    let durable: VoterState =
        decode_exact(VOTER_STATE, strip_version(VOTER_STATE, VERSION, content)?)?;
    require(VOTER_STATE, durable.is_valid())?;
    Ok(durable)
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
