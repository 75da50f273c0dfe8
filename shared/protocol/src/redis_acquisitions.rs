//! Regions tell each other from which Redis keys their clients pop, and which locks they take.

use tombolo_replication::ItemKey;

use crate::DecodeError;
use crate::envelope::strip_version;

const VERSION: u8 = 1;
const WHAT: &str = "Redis acquisitions";

/// Names a key in few bytes. Only a region that knows the key can recognize it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct KeyDigest([u8; 8]);

/// The payload of a [publication](crate::Publication). A region that does not know its channel ignores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisAcquisitions(pub Vec<KeyDigest>);

impl KeyDigest {
    /// Returns the digest of a key.
    pub fn of(ItemKey { table, key }: &ItemKey) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&table.0.replica.incarnation.0.to_le_bytes());
        hasher.update(&table.0.seq.to_le_bytes());
        hasher.update(key.as_str().as_bytes());
        let mut digest = [0; 8];
        hasher.finalize_xof().fill(&mut digest);
        Self(digest)
    }
}

impl RedisAcquisitions {
    /// The channel of the publication.
    pub const CHANNEL: &[u8] = b"acquisitions/redis";

    /// Encodes the payload.
    pub fn encode(&self) -> Vec<u8> {
        [VERSION].into_iter().chain(self.0.iter().flat_map(|digest| digest.0)).collect()
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        match strip_version(WHAT, VERSION, bytes)?.as_chunks() {
            (digests, []) => Ok(Self(digests.iter().copied().map(KeyDigest).collect())),
            _ => Err(DecodeError::EndsEarly),
        }
    }
}
