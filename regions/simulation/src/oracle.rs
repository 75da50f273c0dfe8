//! The oracle records every change that became durable anywhere, and derives the expected state from the
//! guarantees alone. No region sees it, and all are checked against it continuously.

mod adoption;
mod attempts;
mod authors;
mod cell;
mod cuts;
mod forks;
mod item;
mod members;
mod quarantined;
mod recovery;
mod restores;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_protocol::{JournalFrame, JournalRecord, decode_change, decode_position};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::{Body, Change, ItemKey, Membership, TableId};
use tombolo_resolvers::ResolverKind;
use tombolo_storage::View;

pub(crate) use self::attempts::CountedWrite;
use self::authors::{SubmittedWrite, requested_by};
pub(crate) use self::authors::{WriteRequestRecord, seen_by};
pub use self::cell::{ModelWrite, OracleCell};
use self::cuts::Cuts;
pub(crate) use self::forks::ForkPoints;
use self::forks::Renamed;
pub use self::item::{ModelItem, WriteContext};
use self::members::MembershipLog;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

#[derive(Clone, Debug)]
struct DurableChange {
    bytes: Vec<u8>,
    change: Arc<Change>,
    /// The regions that hold the change durably.
    holders: BTreeSet<RegionIndex>,
    /// True if the change has ever reached a region other than its origin.
    has_spread: bool,
}

/// The state that one region must retain.
#[derive(Clone, Debug, Default)]
struct RegionRecord {
    /// Its durable, visible changes.
    vector: VersionVector,
    /// The changes that it acknowledged to clients.
    acknowledged: VersionVector,
    /// Its idempotency keys, each with the first change that used it.
    requests: BTreeMap<IdempotencyKeyHash, Dot>,
    epoch: u64,
}

#[derive(Debug)]
pub(crate) struct Oracle {
    streams: BTreeMap<ReplicaId, Vec<DurableChange>>,
    /// The dots of all changes, in the order in which they first became durable.
    assigned: Vec<Dot>,
    /// All requests, by client and number.
    submissions: BTreeMap<(usize, u64), WriteRequestRecord>,
    /// The request behind each change.
    submission_by_dot: BTreeMap<Dot, WriteRequestRecord<SubmittedWrite>>,
    /// The collection horizons, by the change that agreed on each.
    horizons: BTreeMap<Dot, VersionVector>,
    /// The cluster's protocols, by the change that recorded each.
    protocols: BTreeMap<Dot, u8>,
    tables: BTreeMap<TableId, (DataType, ResolverKind)>,
    items: BTreeMap<ItemKey, ModelItem>,
    promised: Vec<RegionRecord>,
    names: Vec<RegionId>,
    memberships: MembershipLog,
    cuts: Cuts,
    /// True if a region kept parts of streams that no region has in full. The oracle does not track those
    /// parts, so it stops checking values.
    pub(crate) has_partial_streams: bool,
    /// True if two agreed changes have one dot, or have changed one reign without knowing of each other.
    pub(crate) has_split_agreement: bool,
    /// The `sync` and `semi_sync` writes that had reached a follower when a disk lost them.
    dropped_copies: BTreeSet<Dot>,
    /// False if the workload checks its items itself.
    pub(crate) models_items: bool,
    /// Changes that cannot be applied.
    forged: BTreeSet<Dot>,
    /// The changes rewritten after a fork, by their new dots.
    renamed: BTreeMap<Dot, Renamed>,
    /// The changes that each region replays after a fork, in order, with their dependencies.
    replayed: BTreeMap<RegionIndex, Vec<(Dot, VersionVector)>>,
    /// The changes lost with their only disk, which lied or was restored.
    pub(crate) lost: BTreeSet<Dot>,
    /// The changes that were lost at some time. A copy of a directory may have brought them back since.
    pub(crate) once_lost: BTreeSet<Dot>,
    /// A change that its own region lacked at its latest loss of data, while another region held it.
    pub(crate) noticeable_loss: Option<Dot>,
    /// The lost dots that were reused, because no other region had seen them.
    pub(crate) reused: BTreeSet<Dot>,
    /// The content of lost changes, in case a region turns out to hold their effects.
    lost_changes: BTreeMap<Dot, DurableChange>,
    /// The changes whose effects a region may have got by a state transfer.
    transferred: BTreeSet<(RegionIndex, Dot)>,
}

impl Oracle {
    pub(crate) fn new(names: Vec<RegionId>, founding: Arc<Membership>) -> Self {
        Self {
            streams: BTreeMap::new(),
            assigned: Vec::new(),
            submissions: BTreeMap::new(),
            submission_by_dot: BTreeMap::new(),
            horizons: BTreeMap::new(),
            protocols: BTreeMap::new(),
            tables: BTreeMap::new(),
            items: BTreeMap::new(),
            promised: vec![RegionRecord::default(); names.len()],
            names,
            memberships: MembershipLog::new(founding),
            cuts: Cuts::default(),
            forged: BTreeSet::new(),
            renamed: BTreeMap::new(),
            replayed: BTreeMap::new(),
            lost: BTreeSet::new(),
            once_lost: BTreeSet::new(),
            reused: BTreeSet::new(),
            noticeable_loss: None,
            has_partial_streams: false,
            has_split_agreement: false,
            dropped_copies: BTreeSet::new(),
            models_items: true,
            lost_changes: BTreeMap::new(),
            transferred: BTreeSet::new(),
        }
    }

    pub(crate) fn add_region(&mut self, name: RegionId) {
        self.names.push(name);
        self.promised.push(RegionRecord::default());
    }

    /// Records a request sent to a leader.
    pub(crate) fn submitted(&mut self, submission: WriteRequestRecord) {
        self.submissions.insert(submission.by, submission);
    }

    /// Binds a dot to a new change, replacing any lost one. The change's span identifies its request.
    fn assign(&mut self, change: &Change) {
        let dot = change.dot;
        if self.lost.remove(&dot) {
            self.lost_changes.remove(&dot);
            self.reused.insert(dot);
        }
        self.assigned.push(dot);
        let by = requested_by(change);
        let submission = match by.and_then(|by| self.submissions.get(&by)) {
            Some(submission) => self.attribute(change, submission),
            None => self.rewritten_claim(change),
        };
        match submission {
            Some(submission) => self.submission_by_dot.insert(dot, submission),
            None => self.submission_by_dot.remove(&dot),
        };
    }

    /// Returns the assigned dots in order. A lost dot may appear again.
    pub(crate) fn assigned(&self) -> &[Dot] {
        &self.assigned
    }

    /// Records a group that is durable in `region` and visible in `view`.
    pub(crate) fn durable(
        &mut self,
        region: RegionIndex,
        payload: &[u8],
        view: &View,
    ) -> Result<(), Violation> {
        let unreadable =
            |error| Invariant::I5.violated(format!("cannot decode a journal frame: {error}"));
        let frame = JournalFrame::decode(payload).map_err(unreadable)?;
        for record in frame.records() {
            match record.map_err(unreadable)? {
                JournalRecord::Change(bytes) => {
                    let change = decode_change(bytes).map_err(unreadable)?;
                    self.record_applied(region, change, bytes)?;
                }
                JournalRecord::Position(bytes) => {
                    let adopted = decode_position(bytes).map_err(unreadable)?;
                    self.adopted(region, &adopted.streams, view)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn record_applied(
        &mut self,
        region: RegionIndex,
        change: Change,
        bytes: &[u8],
    ) -> Result<(), Violation> {
        let dot = change.dot;
        let promised = &mut self.promised[region];
        if dot.seq != promised.vector.get(&dot.replica) + 1 {
            let at = promised.vector.get(&dot.replica);
            return Err(Invariant::I6
                .violated(format!("{dot} became visible directly after sequence {at}")));
        }
        if !promised.vector.descends(&change.deps) {
            return Err(Invariant::I12
                .violated(format!("{dot} is visible without its dependencies {:?}", change.deps)));
        }
        promised.vector.learn(dot);
        let index = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let is_known = self.streams.get(&dot.replica).is_some_and(|stream| index < stream.len());
        // A copy of the last disk that held the change was restored.
        let is_back = self.lost.contains(&dot)
            && (is_known || self.lost_changes.get(&dot).is_some_and(|known| known.bytes == bytes));
        if is_back {
            self.lost.remove(&dot);
        } else if !is_known {
            self.assign(&change);
        }
        self.count_request(region, &change)?;
        let is_elsewhere = self.names[region] != dot.replica.region;
        let stream = self.streams.entry(dot.replica).or_default();
        if let Some(known) = stream.get_mut(index) {
            if known.bytes != bytes {
                self.has_split_agreement = dot.replica.is_agreed();
                return Err(Invariant::I5.violated(format!("{dot} has two payloads")));
            }
            let name = self.names[region];
            let memberships = &self.memberships;
            let is_admitted = || memberships.admits(&change, &self.promised[region].vector);
            if is_elsewhere && !known.has_spread && !is_admitted() {
                let detail = format!(
                    "{name} accepted {dot} from a removed region, although no member had it"
                );
                return Err(Invariant::I8.violated(detail));
            }
            known.has_spread |= is_elsewhere;
            known.holders.insert(region);
            return if is_back { self.revive(&change) } else { Ok(()) };
        }
        if index != stream.len() {
            return Err(Invariant::I6.violated(format!("{dot} is durable before its predecessors")));
        }
        let holders = BTreeSet::from([region]);
        let change = Arc::new(change);
        let has_spread = is_elsewhere;
        let bytes = bytes.to_vec();
        stream.push(DurableChange { bytes, change: Arc::clone(&change), holders, has_spread });
        self.memberships.learn(&change)?;
        if is_back { self.revive(&change) } else { self.learn(&change) }
    }

    /// Checks that no region reapplies an idempotent request whose record it has.
    fn count_request(&mut self, region: RegionIndex, change: &Change) -> Result<(), Violation> {
        let dot = change.dot;
        let name = self.submission_by_dot.get(&dot).and_then(|submission| submission.request);
        let Some(name) = name else { return Ok(()) };
        let seen = self.decided_on(change);
        // The key of a void write is free again.
        if self.promised[region].requests.get(&name).is_some_and(|first| self.is_void(first)) {
            self.promised[region].requests.remove(&name);
        }
        let first = self.promised[region].requests.entry(name).or_insert(dot);
        let had_seen = dot.replica == first.replica || seen.contains(first);
        if *first != dot && had_seen && !self.lost.contains(first) {
            let first = *first;
            return Err(Invariant::I3.violated(format!("{first} and {dot} are the same request")));
        }
        Ok(())
    }

    fn learn(&mut self, change: &Change) -> Result<(), Violation> {
        match &change.body {
            Body::Define(definition) => {
                let shape = &definition.shape;
                self.tables.insert(definition.id, (shape.data_type, shape.resolver));
            }
            Body::Items(_) if !self.models_items || self.forged.contains(&change.dot) => {}
            Body::Items(_) => {
                let Some(submission) = self.submission_by_dot.get(&change.dot) else {
                    let dot = change.dot;
                    return Err(Invariant::I3.violated(format!("no client requested {dot}")));
                };
                for write in submission.writes.clone() {
                    self.learn_write(change, &write);
                }
            }
            Body::Redefine(table) => self.learn_reign(table, change)?,
            Body::RedefineMany(tables) => {
                for table in tables {
                    self.learn_reign(table, change)?;
                }
            }
            Body::Upgrade(protocol) => _ = self.protocols.insert(change.dot, *protocol),
            Body::Collect(horizon, _) => drop(self.horizons.insert(change.dot, horizon.clone())),
            _ => {}
        }
        Ok(())
    }

    fn learn_write(&mut self, change: &Change, write: &SubmittedWrite) {
        let Some((data_type, resolver)) = self.tables.get(&write.item.table) else { return };
        let author = self.context_of(change, write, *resolver);
        let item = self.items.entry(write.item.clone());
        let item = item.or_insert_with(|| ModelItem::new(*data_type, *resolver));
        match self.cuts.voided_by(change) {
            None => item.apply(&author, &write.operation),
            Some(_) => self.cuts.note_void_write(&write.item),
        }
    }

    /// Returns the latest membership that any region holds.
    pub(crate) fn members(&self) -> &Arc<Membership> {
        self.memberships.latest()
    }

    /// Returns the latest membership known to any other region.
    pub(crate) fn members_without(&self, region: RegionIndex) -> &Arc<Membership> {
        let others = self.promised.iter().enumerate().filter(|(other, _)| *other != region);
        let memberships = others.map(|(_, promised)| self.memberships.known_to(&promised.vector));
        memberships.max_by_key(|list| list.version()).unwrap_or_else(|| self.memberships.latest())
    }

    /// Returns whether `region` has the latest membership change, or `None` if there was none.
    pub(crate) fn has_latest_membership(&self, region: RegionIndex) -> Option<bool> {
        Some(self.promised[region].vector.contains(&self.memberships.latest_dot()?))
    }

    /// Records a region's membership epoch, which must never decrease.
    pub(crate) fn check_epoch(&mut self, region: RegionIndex, epoch: u64) -> Result<(), Violation> {
        let before = core::mem::replace(&mut self.promised[region].epoch, epoch);
        if epoch < before {
            let name = self.names[region];
            let detail = format!("{name} goes back from epoch {before} to {epoch}");
            return Err(Invariant::I8.violated(detail));
        }
        Ok(())
    }

    /// Returns the changes that `region` must retain.
    pub(crate) fn promised(&self, region: RegionIndex) -> &VersionVector {
        &self.promised[region].vector
    }

    /// Records that `region` acknowledged `dot` and must keep it. A region with only the idempotency record
    /// may answer a retry.
    pub(crate) fn acknowledged(&mut self, region: RegionIndex, dot: Dot) {
        self.promised[region].acknowledged.learn(dot);
    }

    /// Returns an item's expected values in a region that has applied `seen`.
    pub(crate) fn visible_at(&self, item: &ItemKey, seen: &VersionVector) -> Vec<String> {
        let before_cuts = self.before_cuts(item, seen);
        let model = before_cuts.as_ref().or(self.items.get(item));
        model.map(|item| item.visible(seen)).unwrap_or_default()
    }

    /// Checks that the answer to the write `dot` matches its author's state after it.
    pub(crate) fn check_answer(
        &self,
        dot: Dot,
        answers: &[Option<Vec<String>>],
    ) -> Result<(), Violation> {
        let index = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let known = self.streams.get(&dot.replica).and_then(|stream| stream.get(index));
        let (Some(known), Some(submission)) = (known, self.submission_by_dot.get(&dot)) else {
            return Ok(());
        };
        let mut seen = self.decided_on(&known.change);
        seen.learn(dot);
        for (SubmittedWrite { item, .. }, answered) in submission.writes.iter().zip(answers) {
            let shown = self.visible_at(item, &seen);
            if let Some(answered) =
                answered.as_ref().filter(|it| **it != shown && !self.has_partial_streams)
            {
                let detail =
                    format!("{dot} returned {answered:?} for {item:?}, expected {shown:?}");
                return Err(Invariant::I3.violated(detail));
            }
        }
        Ok(())
    }

    pub(crate) fn items(&self) -> impl Iterator<Item = (&ItemKey, &ModelItem, ResolverKind)> {
        self.items
            .iter()
            .filter_map(|(key, item)| Some((key, item, self.tables.get(&key.table)?.1)))
    }

    /// Returns true if a table was redefined after its definition was lost, which hides its earlier writes.
    pub(crate) fn is_redefined(&self, shape: (DataType, ResolverKind)) -> bool {
        self.tables.values().filter(|other| **other == shape).count() > 1
    }

    /// Returns true if the definition of a table was lost with its last disk.
    pub(crate) fn has_lost_table(&self) -> bool {
        self.tables.keys().any(|table| self.once_lost.contains(&table.0))
    }

    /// Returns true if the change is durable somewhere.
    pub(crate) fn has(&self, dot: &Dot) -> bool {
        let stream = self.streams.get(&dot.replica);
        stream.is_some_and(|stream| stream.len() as u64 >= dot.seq)
    }

    /// Returns true if the change is durable somewhere and its dot was neither lost nor reused.
    pub(crate) fn survives(&self, dot: &Dot) -> bool {
        self.has(dot) && !self.lost.contains(dot) && !self.reused.contains(dot)
    }

    /// Returns true if the request produced a surviving change.
    pub(crate) fn was_done(&self, client: usize, number: u64) -> bool {
        let mut done = self
            .submission_by_dot
            .iter()
            .filter(|(_, submission)| submission.by == (client, number));
        done.any(|(dot, _)| self.survives(dot))
    }

    pub(crate) fn changes(&self) -> u64 {
        self.streams.values().map(|stream| stream.len() as u64).sum()
    }
}
