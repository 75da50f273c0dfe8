//! These are the messages of y-protocols. Their payloads stay opaque here.

use actix_web::web::Bytes;
use tombolo_text::InvalidUpdate;
use tombolo_text::lib0::{Reader, write_bytes};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    /// Sync step 1, which asks for a difference.
    StateVector(Bytes),
    /// Sync step 2.
    Difference(Bytes),
    Update(Bytes),
    Awareness(Bytes),
    /// Only a server sends it.
    Denial(&'static str),
    AwarenessQuery,
}

impl Message {
    /// Takes the first message off `bytes`.
    pub(crate) fn take(bytes: &mut Bytes) -> Result<Self, InvalidUpdate> {
        let mut reader = Reader(bytes);
        let payload = |reader: &mut Reader<'_>| reader.bytes().map(|it| bytes.slice_ref(it));
        let message = match reader.integer()? {
            0 => match reader.integer()? {
                0 => Self::StateVector(payload(&mut reader)?),
                1 => Self::Difference(payload(&mut reader)?),
                2 => Self::Update(payload(&mut reader)?),
                tag => return Err(InvalidUpdate::Unsupported { what: "sync step", tag }),
            },
            1 => Self::Awareness(payload(&mut reader)?),
            3 => Self::AwarenessQuery,
            tag => return Err(InvalidUpdate::Unsupported { what: "message type", tag }),
        };
        *bytes = bytes.slice_ref(reader.0);
        Ok(message)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let (mut out, payload): (_, &[u8]) = match self {
            Self::StateVector(vector) => (vec![0, 0], vector),
            Self::Difference(update) => (vec![0, 1], update),
            Self::Update(update) => (vec![0, 2], update),
            Self::Awareness(states) => (vec![1], states),
            Self::Denial(reason) => (vec![2, 0], reason.as_bytes()),
            Self::AwarenessQuery => return vec![3],
        };
        write_bytes(&mut out, payload);
        out
    }
}
