//! A probe asks a peer how far it has come. Quorum reads, takeovers and failure detection use it.
//!
//! It travels as the body of a forwarded request, so it shares that connection's limits and breaker.

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_replication::{ItemKey, Key, TableId};

use crate::envelope::{append, versioned, whole};
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "probe";

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Probe {
    /// Asks for the context of this item. Without it the peer tells its whole vector.
    pub item: Option<ItemKey>,
    /// Asks for how long the peer has not heard this region.
    pub suspect: Option<RegionId>,
}

/// The answer to a [`Probe`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeReply {
    /// The replica that answers.
    pub replica: ReplicaId,
    /// The changes that it shows.
    pub vector: VersionVector,
    /// The silence of the suspect; 0 without one.
    pub silence_ms: u64,
}

impl Probe {
    /// The method of the forwarded request that carries a probe.
    pub const METHOD: &str = "PROBE";

    /// Encodes it.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let item = self.item.as_ref().map(|item| (item.table.0, item.key.as_str()));
        append(WHAT, vec![VERSION], &(item, self.suspect))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (item, suspect): (Option<(Dot, &str)>, _) =
            whole(WHAT, versioned(WHAT, VERSION, bytes)?)?;
        let item =
            item.map(|(id, key)| Key::new(key).map(|key| ItemKey { table: TableId(id), key }));
        let item = item.transpose().map_err(|_| DecodeError::Malformed { what: "key" })?;
        Ok(Self { item, suspect })
    }
}

impl ProbeReply {
    /// Encodes it.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        append(WHAT, vec![VERSION], &(self.replica, encode_vector(&self.vector)?, self.silence_ms))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (replica, vector, silence_ms) = whole(WHAT, versioned(WHAT, VERSION, bytes)?)?;
        Ok(Self { replica, vector: decode_vector(vector)?, silence_ms })
    }
}
