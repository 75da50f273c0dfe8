//! A large item is stored in pages, so its row cannot tell a reader about it. A head takes the place of that row.
//!
//! It holds the facts that listings and sweeps need, and a checksum of all pages. Equal heads therefore mean equal
//! items. Heads never leave their store.

use serde::{Deserialize, Serialize};
use tombolo_causality::ReplicaId;
use tombolo_datatypes::{ItemHead, redis};

use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::row::{CONTESTED, EXPIRES};
use crate::rules::require;
use crate::{DecodeError, EncodeError, types};

/// The version of a row that is a head.
pub(crate) const HEAD: u8 = 5;
/// The flags that only a head has.
pub(crate) const HAS_UNDO_LOG: u8 = 4;
const EXISTS: u8 = 8;
const MAY_HAVE_TOMBSTONES: u8 = 16;
const WHAT: &str = "head of an item";

/// The row of an item that is stored in pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredHead {
    /// The facts about the item.
    pub item: ItemHead,
    /// The length of its pages.
    pub pages_bytes: usize,
    /// The exclusive or of the hashes of its pages.
    pub checksum: u128,
}

#[derive(Serialize, Deserialize)]
struct HeadV5 {
    flags: u8,
    kind: u8,
    redis_kind: Option<u8>,
    replicas: Vec<ReplicaId>,
    context: Vec<WireDot>,
    collectable_at: Option<u64>,
    deadline: Option<u64>,
    size_bytes: usize,
    memory_bytes: usize,
    pages_bytes: usize,
    checksum: [u8; 16],
}

impl StoredHead {
    /// Encodes the head as a row.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let mut replicas = ReplicaTable::default();
        let wire = HeadV5 {
            flags: flags(&self.item),
            kind: types::kind_of(self.item.data_type),
            redis_kind: self.item.redis_kind.map(|kind| kind as u8),
            context: replicas.vector(&self.item.context)?,
            replicas: replicas.into_replicas(),
            collectable_at: self.item.collectable_at,
            deadline: self.item.deadline,
            size_bytes: self.item.size_bytes,
            memory_bytes: self.item.memory_bytes,
            pages_bytes: self.pages_bytes,
            checksum: self.checksum.to_le_bytes(),
        };
        append(WHAT, vec![HEAD], &wire)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(row: &[u8]) -> Result<Self, DecodeError> {
        let wire: HeadV5 = decode_exact(WHAT, strip_version(WHAT, HEAD, row)?)?;
        let redis_kind = wire.redis_kind.map(|kind| {
            let known = redis::Kind::ALL.get(usize::from(kind));
            known.copied().ok_or(DecodeError::UnknownKind { what: WHAT, kind })
        });
        let item = ItemHead {
            data_type: types::data_type("rows", wire.kind)?,
            context: ReplicaLookup::new(&wire.replicas)?.vector(&wire.context)?,
            exists: wire.flags & EXISTS > 0,
            redis_kind: redis_kind.transpose()?,
            collectable_at: wire.collectable_at,
            deadline: wire.deadline,
            is_contested: wire.flags & CONTESTED > 0,
            is_tentative: wire.flags & HAS_UNDO_LOG > 0,
            may_have_tombstones: wire.flags & MAY_HAVE_TOMBSTONES > 0,
            size_bytes: wire.size_bytes,
            memory_bytes: wire.memory_bytes,
        };
        require(WHAT, wire.flags == flags(&item))?;
        Ok(Self {
            item,
            pages_bytes: wire.pages_bytes,
            checksum: u128::from_le_bytes(wire.checksum),
        })
    }
}

/// True if a stored row is a [`StoredHead`].
pub fn row_is_head(bytes: &[u8]) -> bool {
    matches!(bytes, [HEAD, ..])
}

fn flags(item: &ItemHead) -> u8 {
    CONTESTED * u8::from(item.is_contested)
        + EXPIRES * u8::from(item.collectable_at.is_some())
        + HAS_UNDO_LOG * u8::from(item.is_tentative)
        + EXISTS * u8::from(item.exists)
        + MAY_HAVE_TOMBSTONES * u8::from(item.may_have_tombstones)
}
