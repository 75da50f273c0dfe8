//! A message of a Redis client names the writes that a region must show before it delivers the message.

use tombolo_causality::VersionVector;

use crate::envelope::{append, strip_version, take};
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "Redis message";

/// A published message. It travels in the fragments of [publications](crate::Publication), which name its channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisMessage<'a> {
    /// The publisher, among the connections of its region.
    pub connection: u64,
    /// The publisher's earlier writes.
    pub after: VersionVector,
    /// The bytes that subscribers get.
    pub content: &'a [u8],
}

impl<'a> RedisMessage<'a> {
    /// Encodes the message.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut bytes =
            append(WHAT, vec![VERSION], &(self.connection, encode_vector(&self.after)?))?;
        bytes.extend_from_slice(self.content);
        Ok(bytes)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        let ((connection, after), content) = take(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        Ok(Self { connection, after: decode_vector(after)?, content })
    }
}
