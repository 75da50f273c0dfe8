//! A region asks a peer for a part of its share of a bounded counter.
//!
//! The request travels as the body of a forwarded request. The answer is a [`ProbeReply`](crate::ProbeReply)
//! with the item's version, and the log delivers the transfer.

use tombolo_causality::{Dot, ReplicaId};
use tombolo_replication::{ItemKey, Key, TableId};

use crate::envelope::{append, decode_exact, strip_version};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "borrow request";

/// A request for a part of a peer's share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BorrowRequest {
    /// The counter.
    pub item: ItemKey,
    /// The replica that gets the transfer.
    pub borrower: ReplicaId,
    /// The amount that it lacks. With 0, the peer only reports its version.
    pub amount: u64,
}

impl BorrowRequest {
    /// The method of the forwarded request that carries it.
    pub const METHOD: &str = "BORROW";

    /// Encodes the request.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let Self { item, borrower, amount } = self;
        append(WHAT, vec![VERSION], &(item.table.0, item.key.as_str(), borrower, amount))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (table, key, borrower, amount): (Dot, &str, _, _) =
            decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
        let key = Key::new(key).map_err(|_| DecodeError::Malformed { what: "key" })?;
        Ok(Self { item: ItemKey { table: TableId(table), key }, borrower, amount })
    }
}
