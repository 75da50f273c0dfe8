//! Editors speak y-protocols. A message is its type, for some types a subtype, and a payload with its length.
//!
//! For example, `00 02 03 a b c` is a sync message with an update of three bytes. Payloads stay opaque here.

use actix_web::web::Bytes;
use tombolo_text::InvalidUpdate;
use tombolo_text::lib0::{Reader, write_bytes};

// The types of messages. Each takes one byte as a variable-length integer.
const SYNC: u8 = 0;
const AWARENESS: u8 = 1;
pub(crate) const AUTH: u8 = 2;
const AWARENESS_QUERY: u8 = 3;
/// Only Hocuspocus has this type.
const SYNC_STATUS: u8 = 8;

// The subtypes of `SYNC`.
const STEP_1: u8 = 0;
const STEP_2: u8 = 1;
const UPDATE: u8 = 2;

/// The only subtype of `AUTH`.
const PERMISSION_DENIED: u8 = 0;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum YjsMessage {
    /// Sync step 1, which asks for a difference.
    StateVector(Bytes),
    /// Sync step 2, which holds what the asking side lacks.
    Difference(Bytes),
    Update(Bytes),
    Awareness(Bytes),
    /// A refusal of an update. Only a server sends it.
    Denial(&'static str),
    AwarenessQuery,
    /// The answer to one update of Hocuspocus's provider.
    SyncStatus {
        is_stored: bool,
    },
}

impl YjsMessage {
    /// Takes the first message off `bytes`.
    pub(crate) fn take(bytes: &mut Bytes) -> Result<Self, InvalidUpdate> {
        let mut reader = Reader(bytes);
        let tag = reader.integer()?;
        let message = match u8::try_from(tag) {
            Ok(SYNC) => Self::read_sync(&mut reader, bytes)?,
            Ok(AWARENESS) => Self::Awareness(bytes.slice_ref(reader.bytes()?)),
            Ok(AWARENESS_QUERY) => Self::AwarenessQuery,
            _ => return Err(InvalidUpdate::Unsupported { what: "message type", tag }),
        };
        *bytes = bytes.slice_ref(reader.0);
        Ok(message)
    }

    /// Reads the rest of a sync message. Its payload shares the memory of `bytes`, which `reader` reads.
    fn read_sync(reader: &mut Reader<'_>, bytes: &Bytes) -> Result<Self, InvalidUpdate> {
        let tag = reader.integer()?;
        let variant = match u8::try_from(tag) {
            Ok(STEP_1) => Self::StateVector,
            Ok(STEP_2) => Self::Difference,
            Ok(UPDATE) => Self::Update,
            _ => return Err(InvalidUpdate::Unsupported { what: "sync step", tag }),
        };
        Ok(variant(bytes.slice_ref(reader.bytes()?)))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            Self::StateVector(vector) => with_payload(&[SYNC, STEP_1], vector),
            Self::Difference(update) => with_payload(&[SYNC, STEP_2], update),
            Self::Update(update) => with_payload(&[SYNC, UPDATE], update),
            Self::Awareness(states) => with_payload(&[AWARENESS], states),
            Self::Denial(reason) => with_payload(&[AUTH, PERMISSION_DENIED], reason.as_bytes()),
            Self::AwarenessQuery => vec![AWARENESS_QUERY],
            Self::SyncStatus { is_stored } => vec![SYNC_STATUS, u8::from(*is_stored)],
        }
    }
}

pub(crate) fn with_payload(tags: &[u8], payload: &[u8]) -> Vec<u8> {
    let mut out = tags.to_vec();
    write_bytes(&mut out, payload);
    out
}
