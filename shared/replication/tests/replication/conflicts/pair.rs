//! This fixture lets two regions write the same item.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    DataType, Element, ItemLimits, ItemState, JsonText, Operation, Outcome, SettleAction,
    Settlement,
};
use tombolo_replication::leader::{
    Applier, Condition, ExpiredConflicts, ItemCommand, Leader, WriteRefusal,
};
use tombolo_replication::{
    Catalog, Change, ConflictRecord, Consistency, Digester, ItemKey, Key, Strategy, TableId,
    TableName, TableShape, conflicts,
};
use tombolo_resolvers::ResolverKind;

pub(crate) struct Region {
    pub(crate) leader: Leader,
    pub(crate) states: BTreeMap<ItemKey, Arc<ItemState>>,
    pub(crate) now_ms: u64,
}

/// The item `k` of a table of its own in two regions.
pub(crate) struct Pair {
    pub(crate) a: Region,
    pub(crate) b: Region,
    pub(crate) item: ItemKey,
    pub(crate) resolver: ResolverKind,
}

fn region(name: &str, limits: ItemLimits, catalog: Catalog) -> Region {
    let replica = ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
    let nothing = Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, catalog);
    let leader = Leader::resume(replica, nothing).with_limits(limits);
    Region { leader, states: BTreeMap::new(), now_ms: 1_000 }
}

pub(crate) fn pair(data_type: DataType, resolver: ResolverKind, limits: ItemLimits) -> Pair {
    let mut catalog = Catalog::default();
    catalog.upgrade(data_type.protocol_min());
    let [mut a, mut b] = ["a", "b"].map(|name| region(name, limits, catalog.clone()));
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let shape = TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
    let name = TableName::new("t").unwrap();
    let defined = a.leader.define(a.now_ms, &name, &shape).unwrap().unwrap();
    b.apply(&defined);
    let item = ItemKey { table: TableId(defined.dot), key: Key::new("k").unwrap() };
    Pair { a, b, item, resolver }
}

impl Region {
    /// Changes the limits, as a restart with new settings would.
    pub(crate) fn with_limits(self, limits: ItemLimits) -> Self {
        Self { leader: self.leader.with_limits(limits), ..self }
    }

    pub(crate) fn write(&mut self, item: &ItemKey, operation: Operation) -> Change {
        self.decide(ItemCommand::new(item.clone(), operation))
    }

    fn write_conditionally(&mut self, item: &ItemKey, operation: Operation) -> Change {
        let version = self.states[item].context().clone();
        let condition = Some(Condition::version(version));
        self.decide(ItemCommand { condition, ..ItemCommand::new(item.clone(), operation) })
    }

    fn decide(&mut self, command: ItemCommand) -> Change {
        let item = command.item.clone();
        let state = self.states.get(&item).map(|state| &**state);
        let decided = self.leader.decide(self.now_ms, command, &[state]).unwrap();
        self.states.insert(item, Arc::clone(&decided.items[0].state));
        decided.change
    }

    pub(crate) fn apply(&mut self, change: &Change) {
        let states = &self.states;
        let state = |item: &ItemKey| Ok::<_, Infallible>(states.get(item).cloned());
        let applied = self.leader.apply(change, state).unwrap();
        for (item, state) in applied.states {
            self.states.insert(item, Arc::new(state));
        }
    }

    pub(crate) fn expire_conflicts(&mut self) {
        let conflicts = ExpiredConflicts::new(self.leader.applied().clone(), BTreeMap::new());
        self.leader.expire(conflicts);
    }

    pub(crate) fn digest(&self) -> (String, u64) {
        let mut digester = Digester::default();
        for (item, state) in &self.states {
            digester.add(item.key.as_str().as_bytes(), state);
        }
        (digester.finish().to_string(), digester.items())
    }
}

impl Pair {
    /// Writes concurrently in both regions, then exchanges the changes.
    pub(crate) fn contend(&mut self, at_a: Operation, at_b: Operation) {
        let one = self.a.write(&self.item, at_a);
        let other = self.b.write(&self.item, at_b);
        self.b.apply(&one);
        self.a.apply(&other);
    }

    pub(crate) fn at_a(&mut self, operation: Operation) {
        let change = self.a.write(&self.item, operation);
        self.b.apply(&change);
    }

    pub(crate) fn at_a_conditionally(&mut self, operation: Operation) {
        let change = self.a.write_conditionally(&self.item, operation);
        self.b.apply(&change);
    }

    /// The records, which are the same in both regions.
    #[track_caller]
    pub(crate) fn records(&self) -> Vec<ConflictRecord> {
        let of = |region: &Region| {
            let ItemKey { table, key } = &self.item;
            conflicts(table, key, &region.states[&self.item], self.resolver)
        };
        assert_eq!(of(&self.a), of(&self.b));
        assert_eq!(self.a.digest(), self.b.digest());
        of(&self.a)
    }

    /// Returns the path, losing value and winning value of each open conflict.
    #[track_caller]
    pub(crate) fn summary(&self) -> Vec<(String, Option<String>, Option<String>)> {
        let text = |value: Option<JsonText>| value.map(|value| value.as_str().to_owned());
        let summary = self.records().into_iter().filter(|r| r.outcome == Outcome::Open);
        summary.map(|r| (r.path, text(r.lost.value), text(r.kept.value))).collect()
    }

    /// Returns the losing value, winning value and outcome of each conflict.
    #[track_caller]
    pub(crate) fn states(&self) -> Vec<(String, String, &'static str)> {
        let text = |value: Option<JsonText>| {
            value.map_or_else(|| "-".to_owned(), |value| value.as_str().to_owned())
        };
        let summary = self.records().into_iter();
        summary.map(|r| (text(r.lost.value), text(r.kept.value), r.outcome.name())).collect()
    }

    #[track_caller]
    pub(crate) fn settle_first(&mut self, action: SettleAction) {
        let record = self.records().remove(0);
        self.at_a(settle(&record, action));
    }

    /// Returns the refusal of an attempt to settle the first conflict.
    #[track_caller]
    pub(crate) fn refused(&mut self, action: SettleAction) -> WriteRefusal {
        let operation = settle(&self.records()[0], action);
        let state = &self.a.states[&self.item];
        let command = ItemCommand::new(self.item.clone(), operation);
        self.a.leader.decide(self.a.now_ms, command, &[Some(state)]).unwrap_err()
    }
}

pub(crate) fn put(text: &str) -> Operation {
    Operation::Put(JsonText::parse(text.as_bytes()).unwrap())
}

pub(crate) fn element(text: &str) -> Element {
    Element::new(&JsonText::parse(text.as_bytes()).unwrap()).unwrap()
}

pub(crate) fn add(text: &str) -> Operation {
    Operation::Elements { added: vec![element(text)], removed: vec![] }
}

pub(crate) fn remove(text: &str) -> Operation {
    Operation::Elements { added: vec![], removed: vec![element(text)] }
}

pub(crate) fn settle(record: &ConflictRecord, action: SettleAction) -> Operation {
    let element = record.element.clone();
    let dot = record.lost.written.dot;
    Operation::Settle(Settlement { element, dot, action })
}

pub(crate) fn summary(
    path: &str,
    lost: Option<&str>,
    kept: Option<&str>,
) -> (String, Option<String>, Option<String>) {
    (path.to_owned(), lost.map(str::to_owned), kept.map(str::to_owned))
}
