//! Encoding 100,000 cells takes too long for the leader, but a change's items do not depend on its dot.
//!
//! They depend only on the replicas that the change lists before them. So another thread can encode them ahead.

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::Delta;
use tombolo_replication::ItemKey;

use super::check_delta;
use super::items::encode_items;
use crate::EncodeError;
use crate::replica_table::ReplicaTable;

/// The checked and encoded items of a change that has no dot yet.
#[derive(Debug)]
pub struct EncodedItems {
    pub(super) replicas_before: ReplicaTable,
    pub(super) replicas_after: ReplicaTable,
    pub(super) bytes: Vec<u8>,
}

impl EncodedItems {
    /// Encodes `deltas` for a change of `author` that depends on the replicas of `deps`.
    pub fn new(
        author: ReplicaId,
        deps: &VersionVector,
        deltas: &[(&ItemKey, &Delta)],
    ) -> Result<Self, EncodeError> {
        let items = deltas.iter().map(|(item, delta)| (item.table, &item.key, *delta));
        deltas.iter().try_for_each(|(_, delta)| check_delta(delta))?;
        let mut replicas = ReplicaTable::default();
        replicas.index(author)?;
        replicas.vector(deps)?;
        let replicas_before = replicas.clone();
        let bytes = encode_items(items, &mut replicas)?;
        Ok(Self { replicas_before, replicas_after: replicas, bytes })
    }
}
