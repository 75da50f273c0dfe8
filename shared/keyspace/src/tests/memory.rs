//! A database in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{
    Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, StartId, StartTag, StartTags,
    VersionVector,
};
use tombolo_datatypes::{
    Basis, DataType, Delta, Fields, ItemHead, ItemLimits, ItemState, Operation, Presence,
};
use tombolo_replication::Key;
use tombolo_resp::{Bytes, Reply};

use crate::{Abort, KeyStore};

#[derive(Default)]
pub(super) struct Memory {
    rows: BTreeMap<Key, Arc<ItemState>>,
    cursor: Option<Key>,
    seq: u64,
    /// The start that has written all rows.
    pub(super) start: Option<StartId>,
}

impl Memory {
    pub(super) fn commit(&mut self, writes: Vec<(Key, Operation)>) {
        let author = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        self.seq += 1;
        for (key, operation) in writes {
            let row =
                self.rows.entry(key).or_insert_with(|| ItemState::new(DataType::Redis).into());
            let basis = Basis {
                ctx: Vec::new(),
                is_visible: true,
                generation: None,
                wins: Presence::Added,
                version: None,
                fields: Fields::default(),
                is_claim: false,
            };
            let delta = row.operate(author, operation, basis, &ItemLimits::default()).unwrap();
            Arc::make_mut(row).apply(
                Dot::new(author, self.seq),
                HybridTimestamp::from_bits(self.seq),
                &delta,
            );
        }
    }

    /// Applies a change to `key` that writes nothing, as the pruning of its conflicts is.
    pub(super) fn prune(&mut self, key: &str) {
        let author = ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(1));
        let row = self.rows.get_mut(&Key::new(key).unwrap()).unwrap();
        let delta = Delta::empty(DataType::Redis).unwrap();
        self.seq += 1;
        Arc::make_mut(row).apply(Dot::new(author, self.seq), HybridTimestamp::ZERO, &delta);
    }
}

impl KeyStore for Memory {
    fn database(&self) -> usize {
        0
    }

    fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort> {
        Ok(self.rows.get(key).cloned())
    }

    fn start_tags(&self, context: &VersionVector) -> StartTags {
        context.dots().map(|dot| StartTag { dot, start: self.start }).collect()
    }

    fn head(&mut self, key: &Key) -> Result<Option<ItemHead>, Abort> {
        Ok(self.rows.get(key).map(|state| state.head()))
    }

    fn scan(
        &mut self,
        prefix: &str,
        after: Option<&Key>,
        visit: &mut dyn FnMut(&Key, &ItemHead) -> bool,
    ) -> Result<(), Abort> {
        for (key, state) in &self.rows {
            if key.as_str().starts_with(prefix) && Some(key) > after && !visit(key, &state.head()) {
                break;
            }
        }
        Ok(())
    }

    fn save_cursor(&mut self, after: Key) -> u64 {
        self.cursor = Some(after);
        1
    }

    fn load_cursor(&mut self, _: u64) -> Option<Key> {
        self.cursor.take()
    }

    fn publish(&mut self, _: crate::ChannelKind, _: &Bytes, _: &Bytes) -> Result<Reply, Abort> {
        Ok(Reply::Integer(0))
    }

    fn region(&self) -> RegionId {
        RegionId::new("a").unwrap()
    }

    fn published(&self) -> usize {
        0
    }

    fn keep_published(&mut self, _: usize) {}
}
