//! The peer is a fault-free region that writes and applies shipped changes.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc};

use tombolo_causality::{HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_protocol::{decode_change, seal};
use tombolo_replication::{
    Body, Catalog, Change, ItemKey,
    leader::{Applier, Leader},
};
use tombolo_simulation::Random;

use super::{
    failure::Failure,
    model::ModelChange,
    workload::{PlannedWrite, draft, missing_table},
};

/// A leader without a disk.
#[derive(Debug)]
pub(crate) struct Peer {
    leader: Leader,
    states: BTreeMap<ItemKey, Arc<ItemState>>,
    /// Its own changes, in order.
    written: Vec<ModelChange>,
}

fn empty_applier() -> Applier {
    Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, Catalog::default())
}

impl Peer {
    pub(crate) fn new(replica: ReplicaId) -> Self {
        let leader = Leader::resume(replica, empty_applier());
        Self { leader, states: BTreeMap::new(), written: Vec::new() }
    }

    pub(crate) fn replica(&self) -> ReplicaId {
        self.leader.replica()
    }

    pub(crate) fn applied(&self) -> &VersionVector {
        self.leader.applied()
    }

    /// Returns its change after sequence `seq`.
    pub(crate) fn after(&self, seq: u64) -> Option<&ModelChange> {
        self.written.get(usize::try_from(seq).unwrap())
    }

    /// Makes a random write, unless it is refused.
    pub(crate) fn write(&mut self, random: &mut Random, now_ms: u64) -> Result<(), Failure> {
        let Some(PlannedWrite { command, added }) = draft(random, self.leader.catalog()) else {
            return Ok(());
        };
        let state = self.states.get(&command.item).cloned();
        let Ok(decided) = self.leader.decide(now_ms, command, &[state.as_deref()]) else {
            return Ok(());
        };
        let states = decided.states();
        let change = decided.change;
        let added = added.map(|by| (states[0].0.clone(), by));
        self.states.extend(states);
        self.written.push(ModelChange { sealed: seal(change)?, added });
        Ok(())
    }

    /// Records `protocol`, which must be the peer's first change. From 4 on a state file has runs, and from 5 on
    /// the journal has relative frames.
    pub(crate) fn record_protocol(&mut self, protocol: u8) -> Result<(), Failure> {
        let (name, shape) = missing_table(self.leader.catalog()).unwrap();
        let first = Self::new(self.replica()).leader.define(1, &name, &shape).unwrap().unwrap();
        let sealed = seal(Change { body: Body::Upgrade(protocol), ..first })?;
        let mut applier = empty_applier();
        applier.apply(&sealed.change, |_| Ok::<_, Infallible>(None)).unwrap();
        self.leader = Leader::resume(self.replica(), applier);
        self.written.push(ModelChange { sealed, added: None });
        Ok(())
    }

    /// Applies a shipped change.
    pub(crate) fn receive(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        let change = decode_change(bytes)?;
        let states = &self.states;
        let state = |item: &ItemKey| Ok::<_, Infallible>(states.get(item).cloned());
        let applied = self.leader.apply(&change, state);
        let applied = applied.map_err(|error| Failure::Wrong(format!("shipped: {error}")))?;
        self.states.extend(applied.states.into_iter().map(|(item, state)| (item, state.into())));
        Ok(())
    }
}
