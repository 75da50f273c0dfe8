//! The rows of a state file share one replica table. Inline replica ids would take a tenth of a small item.

use tombolo_causality::ReplicaId;
use tombolo_datatypes::ItemState;

use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::row::{COMPACT, decode_compact_row, encode_compact_row};
use crate::{DecodeError, EncodeError, decode_row, encode_row};

const VERSION: u8 = 1;
const WHAT: &str = "replicas of rows";

/// A state file's replica table. It only grows, so old rows stay decodable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowReplicas(ReplicaTable);

impl RowReplicas {
    /// Returns the number of replicas.
    pub fn count(&self) -> usize {
        self.0.replicas().len()
    }

    /// Encodes a row and adds its new replicas. If the table is full, or the item has an undo log, the row
    /// lists its own.
    pub fn encode_row(&mut self, state: &ItemState) -> Result<Vec<u8>, EncodeError> {
        let count = self.count();
        if state.undo_log().is_none()
            && let Ok(row) = encode_compact_row(state, &mut self.0)
        {
            return Ok(row);
        }
        self.0.truncate(count);
        encode_row(state)
    }

    /// Decodes a row encoded with this table, with a prefix of it, or by [`encode_row`].
    pub fn decode_row(&self, bytes: &[u8]) -> Result<ItemState, DecodeError> {
        match bytes {
            [COMPACT, ..] => decode_compact_row(bytes, ReplicaLookup::new(self.0.replicas())?),
            _ => decode_row(bytes),
        }
    }

    /// Encodes the table itself.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        append(WHAT, vec![VERSION], self.0.replicas())
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let replicas: Vec<ReplicaId> = decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        ReplicaLookup::new(&replicas)?;
        Ok(Self(replicas.into()))
    }
}
