//! A probe requests a peer's progress, for quorum reads, takeovers and failure detection.
//!
//! It travels as the body of a forwarded request, so it shares that connection's limits and breaker.

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_replication::{ItemKey, Key, TableId};

use crate::envelope::{append, decode_exact, strip_version};
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "probe";

/// A request for a peer's progress.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Probe {
    /// The item whose context to report. With `None`, the peer reports its whole vector.
    pub item: Option<ItemKey>,
    /// The region whose fitness to report.
    pub suspect: Option<RegionId>,
}

/// The response to a [`Probe`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeReply {
    /// The responding replica.
    pub replica: ReplicaId,
    /// The applied changes.
    pub vector: VersionVector,
    /// The time for which the peer has found the suspect silent or unfit; 0 without a suspect.
    pub silence_ms: u64,
}

impl Probe {
    /// The method of the forwarded request that carries a probe.
    pub const METHOD: &str = "PROBE";

    /// Encodes the probe.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let item = self.item.as_ref().map(|item| (item.table.0, item.key.as_str()));
        append(WHAT, vec![VERSION], &(item, self.suspect))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (item, suspect): (Option<(Dot, &str)>, _) =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let item =
            item.map(|(id, key)| Key::stored(key).map(|key| ItemKey { table: TableId(id), key }));
        let item = item.transpose().map_err(|_| DecodeError::Malformed { what: "key" })?;
        Ok(Self { item, suspect })
    }
}

impl ProbeReply {
    /// Encodes the reply.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        append(WHAT, vec![VERSION], &(self.replica, encode_vector(&self.vector)?, self.silence_ms))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (replica, vector, silence_ms) =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        Ok(Self { replica, vector: decode_vector(vector)?, silence_ms })
    }
}
