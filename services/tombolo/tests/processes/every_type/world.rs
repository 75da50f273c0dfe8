//! Applies every operation to both the oracle and the cluster, and compares the results.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{DataType, Element, Operation, SettleAction, Settlement};
use tombolo_simulation::{ModelItem, ModelWrite, Random, WriteContext};

use super::statuses::{self, ExpectedStatus};
use super::tables::{STOCK, TABLES, TableCase, array_of, path_of};
use crate::support::{LocalCluster, LocalRegion, NAMES, eventually, item};

/// The items of each table.
const KEYS: [&str; 3] = ["k0", "k1", "k2"];

#[derive(Debug)]
pub(super) struct CheckedCluster {
    pub(super) cluster: LocalCluster,
    pub(super) random: Random,
    items: BTreeMap<(&'static str, &'static str), ModelItem>,
    /// The changes that each region has applied.
    seen: [VersionVector; 3],
    changes: u64,
    /// The id of each conflict, by its path and its losing write. It must never change.
    conflict_ids: BTreeMap<(&'static str, Dot), String>,
    /// The number of conflicts per table, and of settlements per outcome.
    pub(super) tally: BTreeMap<String, usize>,
}

/// A conflict of the model, and its expected record.
struct ExpectedConflict {
    item: (&'static str, &'static str),
    element: Option<Element>,
    lost: Dot,
    record: Value,
}

impl CheckedCluster {
    pub(super) fn new(seed: u64) -> Self {
        let cluster = LocalCluster::start();
        for TableCase { name, definition, .. } in TABLES {
            let definition: Value = serde_json::from_str(definition).unwrap();
            let path = format!("/v1/tables/{name}");
            cluster.at("a").call("PUT", &path, Some(&definition)).expect(201);
        }
        for key in KEYS {
            cluster.at("a").put("bounded_counter", key, json!({"value": STOCK}));
        }
        for (region, key) in cluster.all().into_iter().flat_map(|it| KEYS.map(|key| (it, key))) {
            eventually("each region has a share", || {
                let shown = region.call("GET", &item("bounded_counter", key), None).body;
                shown["shares"][&region.name].as_i64() > Some(STOCK / 10)
            });
        }
        let items = TABLES.iter().flat_map(|table| {
            KEYS.map(|key| ((table.name, key), ModelItem::new(table.data_type, table.resolver)))
        });
        let mut world = Self {
            random: Random::new(seed),
            items: items.collect(),
            seen: Default::default(),
            changes: 0,
            conflict_ids: BTreeMap::new(),
            tally: BTreeMap::new(),
            cluster,
        };
        for key in KEYS {
            let author = world.author(0);
            let counter = world.items.get_mut(&("bounded_counter", key)).unwrap();
            counter.apply(&author, &Operation::Increment(STOCK));
            world.seen[0].learn(author.dot);
        }
        world.converge();
        world
    }

    /// Pauses or resumes (`action`) all links.
    pub(super) fn control_links(&self, action: &str) {
        self.cluster.control_links(action);
        if action == "pause" {
            self.cluster.wait_links("paused");
        }
    }

    /// Runs `each` operations per item on average, in random partitioned regions.
    pub(super) fn write_partitioned(&mut self, each: usize) {
        for _ in 0..each * self.items.len() {
            self.write();
        }
    }

    /// Runs one operation per item on average, and converges after each.
    pub(super) fn write_sequentially(&mut self) {
        for _ in 0..self.items.len() {
            self.write();
            self.converge();
        }
    }

    fn write(&mut self) {
        let table = &TABLES[self.below(TABLES.len())];
        let key = KEYS[self.below(KEYS.len())];
        let nth = self.below(NAMES.len());
        let operation = (table.operation)(&mut self.random, self.changes);
        self.request(nth, (table.name, key), &operation);
    }

    /// Settles or reopens up to `count` random conflicts, each in a random region that lists it.
    pub(super) fn settle(&mut self, count: usize) {
        for _ in 0..count {
            let nth = self.below(NAMES.len());
            let listed = self.compare_conflicts(nth);
            if listed.is_empty() {
                continue;
            }
            let (conflict, id) = &listed[self.below(listed.len())];
            // One action in ten is invalid for the conflict's state.
            let is_valid = !self.random.one_in(10);
            let action = match (conflict.record["state"] == "open", is_valid) {
                (true, true) | (false, false) if self.random.one_in(2) => SettleAction::Restore,
                (true, true) | (false, false) => SettleAction::Dismiss,
                (true, false) | (false, true) => SettleAction::Undo,
            };
            let (name, state) = match action {
                SettleAction::Restore => ("restore", "restored"),
                SettleAction::Dismiss => ("dismiss", "dismissed"),
                SettleAction::Undo => ("undo", "open"),
            };
            let element = conflict.element.clone();
            let settlement = Operation::Settle(Settlement { element, dot: conflict.lost, action });
            let reply = self.run_on_both(nth, conflict.item, &settlement, &|region| {
                let path = format!("/v1/conflicts/{id}/{name}");
                region.client().send("POST", &path, &[], b"").unwrap()
            });
            self.count(match reply.0 {
                ExpectedStatus::Done(_) => state,
                ExpectedStatus::Refused(_, code) => code,
            });
            if reply.0 == ExpectedStatus::Done(200) {
                let state = json!(state);
                assert_eq!((&reply.1["id"], &reply.1["state"]), (&json!(id), &state));
            }
        }
    }

    /// Waits for convergence, and compares all items and conflicts with the model.
    pub(super) fn compare(&mut self) {
        self.converge();
        for nth in 0..NAMES.len() {
            for item in self.items.keys() {
                self.compare_item(nth, *item);
            }
        }
        let path = "/v1/conflicts?limit=1000";
        let [a, b, c] = self.cluster.all().map(|region| region.get(path));
        assert_eq!((&a, &a, &a["next"]), (&b, &c, &Value::Null));
        for (expected, _) in self.compare_conflicts(0) {
            self.count(expected.item.0);
        }
    }

    /// Waits for convergence, and updates the model.
    fn converge(&mut self) {
        self.cluster.converge();
        let mut all = VersionVector::new();
        for seen in &self.seen {
            all.join(seen);
        }
        self.seen = std::array::from_fn(|_| all.clone());
    }

    /// Describes the next change of a region to the oracle. Its stamp is above all earlier ones.
    fn author(&self, nth: usize) -> WriteContext {
        let replica = ReplicaId::new(RegionId::new(NAMES[nth]).unwrap(), Incarnation(1));
        let seen = self.seen[nth].clone();
        let dot = Dot::new(replica, seen.get(&replica) + 1);
        WriteContext {
            dot,
            time: (HybridTimestamp::new(self.changes, 0), replica, dot.seq),
            seen,
            if_match: None,
            horizon: VersionVector::new(),
            arrival_horizon: VersionVector::new(),
        }
    }

    fn request(&mut self, nth: usize, of: (&'static str, &'static str), operation: &Operation) {
        let (method, body) = match operation {
            Operation::Put(value) => ("PUT", value.as_str().to_owned()),
            Operation::Elements { added, removed } => (
                "PATCH",
                format!("{{\"add\":{},\"remove\":{}}}", array_of(added), array_of(removed)),
            ),
            Operation::Increment(by) => ("PATCH", format!("{{\"increment\":{by}}}")),
            Operation::Delete => ("DELETE", String::new()),
            _ => unreachable!("no table draws {operation:?}"),
        };
        self.run_on_both(nth, of, operation, &|region| {
            region.client().send(method, &item(of.0, of.1), &[], body.as_bytes()).unwrap()
        });
    }

    /// Runs an operation on the model and the cluster, and compares the responses and the resulting item.
    fn run_on_both(
        &mut self,
        nth: usize,
        of: (&'static str, &'static str),
        operation: &Operation,
        send: &dyn Fn(&LocalRegion) -> crate::support::HttpReply,
    ) -> (ExpectedStatus, Value) {
        let author = self.author(nth);
        let model = self.items.get_mut(&of).unwrap();
        let expected = statuses::apply(table_named(of.0), model, &author, operation);
        let reply = send(self.cluster.all()[nth]);
        // Give each change its own millisecond, so that stamps follow the order of requests.
        let answered_ms = now_ms();
        while now_ms() == answered_ms {
            std::hint::spin_loop();
        }
        let record = match expected {
            ExpectedStatus::Done(status) => (status, None),
            ExpectedStatus::Refused(status, code) => (status, Some(code)),
        };
        let code = reply.body["code"].as_str();
        assert_eq!((reply.status, code), record, "{} {of:?} {operation:?} {reply:?}", NAMES[nth]);
        if let ExpectedStatus::Done(_) = expected {
            self.seen[nth].learn(author.dot);
            self.changes += 1;
        }
        self.compare_item(nth, of);
        (expected, reply.body)
    }

    fn compare_item(&self, nth: usize, of: (&'static str, &'static str)) {
        let region = self.cluster.all()[nth];
        let reply = region.call("GET", &item(of.0, of.1), None);
        let expected = self.items[&of].visible(&self.seen[nth]);
        let text = String::from_utf8(reply.bytes).unwrap();
        let begins = match &*expected {
            [] => "{\"type\":".to_owned(),
            [value] if table_named(of.0).data_type == DataType::BoundedCounter => {
                format!("{{\"key\":\"{}\",\"value\":{value},\"floor\":0,", of.1)
            }
            [value] => format!("{{\"key\":\"{}\",\"value\":{value},\"version\":", of.1),
            [first, ..] => format!("{{\"key\":\"{}\",\"siblings\":[{{\"value\":{first},", of.1),
        };
        assert!(text.starts_with(&begins), "{} {of:?}: {text} is not {expected:?}", region.name);
        let status = if expected.is_empty() { 404 } else { 200 };
        assert_eq!(reply.status, status);
        if expected.len() > 1 {
            let siblings = reply.body["siblings"].as_array().unwrap().iter();
            let siblings: Vec<_> = siblings.map(|sibling| sibling["value"].to_string()).collect();
            assert_eq!(siblings, expected, "{} {of:?}", region.name);
        }
    }

    /// Compares a region's conflicts with the model's. Returns them with their ids.
    fn compare_conflicts(&mut self, nth: usize) -> Vec<(ExpectedConflict, String)> {
        let region = self.cluster.all()[nth];
        let listed = region.get("/v1/conflicts?limit=1000");
        let mut listed = listed["conflicts"].as_array().unwrap().clone();
        let mut expected = self.expected(&self.seen[nth]);
        let of = |record: &Value| {
            ["table", "key", "path", "lost", "kept", "state"]
                .map(|member| record[member].to_string())
        };
        // Both lists are ordered by losing write, and the stable sort keeps that order among equals.
        expected.sort_by_key(|conflict| of(&conflict.record));
        for record in &mut listed {
            let record = record.as_object_mut().unwrap();
            for side in ["lost", "kept"] {
                let at = record[side].as_object_mut().unwrap().remove("written_at");
                assert!(at.is_some_and(|at| at.is_string()));
            }
        }
        listed.sort_by_key(&of);
        let record: Vec<_> = listed.iter().map(of).collect();
        let model: Vec<_> = expected.iter().map(|conflict| of(&conflict.record)).collect();
        assert_eq!(record, model, "the conflicts of {}", region.name);
        let ids = listed.iter().map(|record| record["id"].as_str().unwrap().to_owned());
        let all: Vec<_> = expected.into_iter().zip(ids).collect();
        for (ExpectedConflict { element, lost, .. }, id) in &all {
            let named = (path_of(element.as_ref()), *lost);
            let name = self.conflict_ids.entry(named).or_insert_with(|| id.clone());
            assert_eq!(name, id, "one conflict has one name everywhere and always");
        }
        all
    }

    fn expected(&self, seen: &VersionVector) -> Vec<ExpectedConflict> {
        let mut expected = Vec::new();
        for (of, item) in &self.items {
            for (element, cell) in item.cells() {
                let side = |write| expected_side(table_named(of.0).data_type, element, write);
                for (lost, state) in cell.records(seen) {
                    let record = json!({
                        "table": of.0, "key": of.1, "path": path_of(element),
                        "lost": side(lost), "kept": side(cell.winner(seen).unwrap()),
                        "state": state.name(),
                    });
                    let element = element.cloned();
                    expected.push(ExpectedConflict { item: *of, element, lost: lost.dot, record });
                }
            }
        }
        expected
    }

    fn count(&mut self, what: &str) {
        *self.tally.entry(what.to_owned()).or_default() += 1;
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).unwrap()
    }
}

fn table_named(name: &str) -> &'static TableCase {
    TABLES.iter().find(|table| table.name == name).unwrap()
}

/// Returns a write as a conflict shows it under `lost` or `kept`.
fn expected_side(data_type: DataType, element: Option<&Element>, write: &ModelWrite) -> Value {
    let region = write.dot.replica.region.as_str();
    if data_type == DataType::Flag {
        return json!({"value": write.is_on(), "region": region});
    }
    match write.value().or(element.map(Element::text)).filter(|_| write.is_on()) {
        Some(text) => {
            let value: Value = serde_json::from_str(text.as_str()).unwrap();
            json!({"value": value, "region": region})
        }
        None => json!({"deleted": true, "region": region}),
    }
}

fn now_ms() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()
}
