//! This module generates histories of one item in three regions, optionally with garbage collection.

use std::collections::BTreeMap;

use proptest::prelude::*;
use tombolo_causality::{
    Dot, HybridClock, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector,
};
use tombolo_datatypes::{
    DataType, Delta, Element, Fields, ItemLimits, ItemState, JsonText, Operation, Outcome,
    SettleAction, Settlement,
};
use tombolo_resolvers::{ResolverKind, Terms, WriteId};

use crate::{bounded, documents, redis, revisions, texts};

const REGIONS: usize = 3;

#[derive(Clone, Debug)]
pub(crate) enum Step {
    Operate(usize, u8),
    /// A region writes with a version of the item, possibly an old one.
    OperateOn(usize, u8, u8),
    /// A region applies everything that another has applied.
    Pull(usize, usize),
    /// A region's wall clock advances.
    Tick(usize, u64),
    /// The first region sets a collection horizon.
    Agree,
    /// A region learns the horizons whose dependencies it has applied.
    LearnHorizons(usize),
    /// A region learns that the table has moved to the resolver `custom`.
    MoveToCustom(usize),
    /// A region learns the declarations of a document.
    Declare(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..REGIONS, any::<u8>()).prop_map(|(at, op)| Step::Operate(at, op)),
        2 => (0..REGIONS, 0..REGIONS).prop_map(|(at, from)| Step::Pull(at, from)),
        1 => (0..REGIONS, 0..5_u64).prop_map(|(at, ms)| Step::Tick(at, ms)),
    ]
}

pub(crate) fn steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(step(), 1..40)
}

/// Generates steps in which each region collects tombstones once it learns a horizon.
pub(crate) fn steps_with_gc() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => step(),
        1 => (0..REGIONS, any::<u8>(), any::<u8>())
            .prop_map(|(at, op, version)| Step::OperateOn(at, op, version)),
        1 => Just(Step::Agree),
        1 => (0..REGIONS).prop_map(Step::LearnHorizons),
    ];
    prop::collection::vec(step, 1..60)
}

/// A region that has applied `deps` may collect up to `horizon`.
#[derive(Clone, Debug)]
pub(crate) struct HorizonChange {
    pub(crate) horizon: VersionVector,
    pub(crate) deps: VersionVector,
}

#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) written: WriteId,
    /// Everything that the author had applied, including its own changes.
    pub(crate) deps: VersionVector,
    pub(crate) operation: Operation,
    pub(crate) delta: Delta,
    /// The author's collection horizon, which every receiver adopts.
    pub(crate) horizon: VersionVector,
}

/// Collects up to `horizon`, then joins the change.
pub(crate) fn join(
    kind: ResolverKind,
    state: &mut ItemState,
    change: &Change,
    horizon: &VersionVector,
) -> bool {
    state.collect_tombstones(horizon);
    kind.resolver().join(state, change.written, &change.delta)
}

pub(crate) struct Region {
    pub(crate) replica: ReplicaId,
    clock: HybridClock,
    pub(crate) wall_ms: u64,
    pub(crate) applied: VersionVector,
    /// Every vector that the region has acknowledged.
    acknowledged: Vec<VersionVector>,
    pub(crate) horizon: VersionVector,
    pub(crate) log: Vec<Change>,
    pub(crate) state: ItemState,
    /// The state after each change.
    pub(crate) snapshots: Vec<ItemState>,
    /// The choice behind each change that [`Step::Operate`] made here.
    pub(crate) choices: BTreeMap<Dot, u8>,
    pub(crate) limits: ItemLimits,
    pub(crate) fields: Fields,
    kind: ResolverKind,
}

pub(crate) fn region(n: usize, data_type: DataType, kind: ResolverKind) -> Region {
    let name = RegionId::new(["a", "b", "c"][n]).unwrap();
    Region {
        replica: ReplicaId::new(name, Incarnation(7)),
        clock: HybridClock::resume(HybridTimestamp::ZERO),
        wall_ms: 1_000,
        applied: VersionVector::new(),
        acknowledged: Vec::new(),
        horizon: VersionVector::new(),
        log: Vec::new(),
        state: ItemState::new(data_type),
        snapshots: Vec::new(),
        choices: BTreeMap::new(),
        // One region lists the removals from a Redis key, and the others clear it.
        limits: ItemLimits {
            removal_bytes_max: if n == 0 { usize::MAX } else { 0 },
            ..ItemLimits::default()
        },
        fields: documents::FIELDS.clone(),
        kind,
    }
}

impl Region {
    /// Writes, unless the operation is refused.
    pub(crate) fn operate(&mut self, operation: Operation, drops_conflict: bool) -> Option<Change> {
        self.operate_on(operation, None, drops_conflict)
    }

    pub(crate) fn operate_on(
        &mut self,
        operation: Operation,
        version: Option<&VersionVector>,
        drops_conflict: bool,
    ) -> Option<Change> {
        let limits = self.limits;
        let resolver = self.kind.resolver();
        self.state.collect_tombstones(&self.horizon);
        let is_claim = self.state.bounded_counter().is_some() && bounded::is_claim(&operation);
        let terms = Terms { version, fields: Some(&self.fields), is_claim };
        let delta =
            resolver.operate_on(&self.state, self.replica, operation.clone(), terms, &limits);
        let mut delta = delta.ok()?;
        let drops_conflict = drops_conflict && self.state.revisions().is_none();
        if let Some(lost) = resolver.all_conflicts(&self.state).first().filter(|_| drops_conflict) {
            delta.supersede(lost.element, lost.lost.written.dot);
        }
        if self.horizon.get(&self.replica) > 0 {
            delta.restart_unknown_tally(&self.state, &self.replica);
        }
        Some(self.write(operation, delta))
    }

    /// Makes `delta` the next change.
    pub(crate) fn write(&mut self, operation: Operation, delta: Delta) -> Change {
        let dot = Dot::new(self.replica, self.applied.get(&self.replica) + 1);
        let written =
            WriteId { stamp: self.clock.stamp(self.wall_ms, self.state.latest_stamp()), dot };
        let deps = self.applied.clone();
        let horizon = self.horizon.clone();
        let change = Change { written, deps, operation, delta, horizon };
        self.receive(&change);
        change
    }

    pub(crate) fn receive(&mut self, change: &Change) {
        assert!(self.applied.descends(&change.deps), "causal delivery");
        self.clock.observe(change.written.stamp);
        self.horizon.join(&change.horizon);
        let mut had_seen = change.deps.clone();
        had_seen.learn(change.written.dot);
        assert!(had_seen.descends(&self.horizon), "who writes has what was forgotten");
        assert!(join(self.kind, &mut self.state, change, &self.horizon));
        self.applied.learn(change.written.dot);
        self.acknowledged.push(self.applied.clone());
        self.log.push(change.clone());
        self.snapshots.push(self.state.clone());
    }

    pub(crate) fn pull(&mut self, from: &[Change]) {
        for change in from {
            if !self.applied.contains(&change.written.dot) {
                self.receive(change);
            }
        }
    }

    /// Adopts the horizons whose dependencies are applied.
    fn learn_horizons(&mut self, horizons: &[HorizonChange]) {
        for HorizonChange { horizon, .. } in
            horizons.iter().filter(|horizon| self.applied.descends(&horizon.deps))
        {
            self.horizon.join(horizon);
        }
    }

    fn operation(&self, choice: u8) -> Operation {
        let kind = choice % 8;
        let rest = choice / 8;
        if kind == 1 || kind == 2 {
            let resolver = self.kind.resolver();
            if let Some(lost) = resolver.all_conflicts(&self.state).get(usize::from(rest % 3)) {
                let action = match lost.outcome {
                    Outcome::Open if kind == 1 => SettleAction::Dismiss,
                    Outcome::Open => SettleAction::Restore,
                    _ => SettleAction::Undo,
                };
                let element = lost.element.cloned();
                let dot = lost.lost.written.dot;
                return Operation::Settle(Settlement { element, dot, action });
            }
        }
        match (self.state.data_type(), kind) {
            (DataType::BoundedCounter, _) => bounded::operation(self, choice),
            (_, 0) => Operation::Delete,
            (DataType::Text, _) => texts::operation(self, choice),
            (DataType::Redis, _) => redis::operation(self, choice),
            (DataType::Counter, _) => Operation::Increment(i64::from(rest) - 15),
            (DataType::Document, _) => documents::operation(choice),
            (DataType::Flag, _) => Operation::Switch(rest.is_multiple_of(2)),
            (DataType::Register, _) => Operation::Put(JsonText::from(i64::from(rest % 9))),
            (DataType::Revisions, _) => {
                revisions::operation(self.state.revisions().unwrap(), choice)
            }
            (DataType::Set, 3) => {
                let listed = some_of(rest);
                let listed: Vec<_> = listed.iter().map(|e| e.text().as_str()).collect();
                Operation::Put(
                    JsonText::parse(format!("[{}]", listed.join(",")).as_bytes()).unwrap(),
                )
            }
            (DataType::Set, 4 | 5) => Operation::Elements { added: vec![], removed: some_of(rest) },
            (DataType::Set, _) => Operation::Elements { added: some_of(rest), removed: vec![] },
        }
    }
}

/// The set elements, including three spellings of one number.
pub(crate) const ELEMENTS: [&str; 5] = ["null", "1", "1.0", "\"a\"", "1e0"];

fn some_of(bits: u8) -> Vec<Element> {
    let some = ELEMENTS.into_iter().enumerate().filter(|(at, _)| bits >> at & 1 == 1);
    some.map(|(_, text)| Element::from_checked(text)).collect()
}

/// Runs `steps` and returns the regions, which may not have converged.
pub(crate) fn run(data_type: DataType, kind: ResolverKind, steps: &[Step]) -> Vec<Region> {
    run_with_gc(data_type, kind, steps).0
}

pub(crate) fn run_with_gc(
    data_type: DataType,
    kind: ResolverKind,
    steps: &[Step],
) -> (Vec<Region>, Vec<HorizonChange>) {
    run_in((0..REGIONS).map(|n| region(n, data_type, kind)).collect(), steps)
}

/// Runs `steps` in new regions.
pub(crate) fn run_in(
    mut regions: Vec<Region>,
    steps: &[Step],
) -> (Vec<Region>, Vec<HorizonChange>) {
    let kind = regions[0].kind;
    let mut horizons = Vec::new();
    for step in steps {
        match *step {
            Step::Tick(at, ms) => regions[at].wall_ms += ms,
            Step::Pull(at, from) => {
                let log = regions[from].log.clone();
                regions[at].pull(&log);
            }
            Step::Operate(at, choice) => {
                let operation = regions[at].operation(choice);
                let change = regions[at].operate(operation, choice >= 192);
                regions[at].choices.extend(change.map(|it| (it.written.dot, choice)));
            }
            Step::OperateOn(at, choice, nth) => {
                let region = &mut regions[at];
                let snapshot = region.snapshots.iter().rev().cycle().nth(nth.into());
                let version = match snapshot {
                    Some(snapshot) if region.kind.keeps_siblings() => snapshot.context().clone(),
                    _ => region.state.context().clone(),
                };
                let operation = region.operation(choice);
                region.operate_on(operation, Some(&version), false);
            }
            // Registers with generations are never collected.
            Step::Agree if kind.ranks_values() => {}
            Step::MoveToCustom(at) => regions[at].kind = ResolverKind::Custom,
            Step::Declare(at) => regions[at].fields = documents::FIELDS.clone(),
            Step::Agree => horizons.extend(agree(&regions)),
            Step::LearnHorizons(at) => regions[at].learn_horizons(&horizons),
        }
    }
    (regions, horizons)
}

/// Takes the meet of each region's latest acknowledgement that the first region has fully applied.
fn agree(regions: &[Region]) -> Option<HorizonChange> {
    let deps = regions[0].applied.clone();
    let mut horizon = deps.clone();
    for region in regions {
        horizon.meet(region.acknowledged.iter().rfind(|acknowledged| deps.descends(acknowledged))?);
    }
    Some(HorizonChange { horizon, deps })
}

/// Returns every change once, in a causal order.
pub(crate) fn all_changes(regions: &[Region]) -> Vec<Change> {
    let mut changes: Vec<Change> = Vec::new();
    for change in regions.iter().flat_map(|region| &region.log) {
        if !changes.iter().any(|known| known.written.dot == change.written.dot) {
            changes.push(change.clone());
        }
    }
    changes
}
