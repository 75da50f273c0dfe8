//! Every change that a leader decides fits a frame, decodes, and gives a peer the same state.

use core::convert::Infallible;
use std::sync::Arc;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    DataType, Fields, ItemLimits, ItemState, JsonText, Operation, SettleAction, Settlement,
};
use tombolo_protocol::{decode_change, decode_joined_item, encode_joined_item, seal};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::{Applier, Condition, ItemCommand, Leader, WriteCommand};
use tombolo_replication::request::Ttl;
use tombolo_replication::{
    Catalog, Change, Consistency, ItemKey, Key, Schema, TableId, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

use crate::skimming::check_skimming;

const FIELDS: &str = r#"{"/set":{"type":"set"},"/sum":{"type":"counter"},
    "/max":{"type":"register","resolver":"max"},"/one":{"type":"register"}}"#;

/// The names of members, without their quotes. Several resemble the other steps of a path.
const NAMES: &[&str] = &[
    "",
    "a",
    "null",
    "0",
    "null]",
    "]]",
    r#"\"\\"#,
    r"\u0000",
    r"\ud83d\ude00",
    "~0",
    "max",
    "one",
];

const SCALARS: &[&str] = &[
    "null",
    "-0",
    "1",
    "1.0",
    "9007199254740991",
    "-9007199254740991",
    "1e99999999999999999999",
    r#""]]""#,
    r#""\u0041\/""#,
];

#[derive(Clone, Debug)]
enum Step {
    Write(Operation, Ttl),
    /// Settles the conflict at this place, modulo their number.
    Settle(usize, SettleAction),
    /// Applies the other region's changes.
    Receive,
}

fn json(text: &str) -> JsonText {
    JsonText::parse(text.as_bytes()).unwrap()
}

/// Generates a small nesting, or one near the limit.
fn depth() -> impl Strategy<Value = usize> {
    prop_oneof![6 => Just(0), 1 => 1..4_usize, 1 => JsonText::DEPTH_MAX - 4..JsonText::DEPTH_MAX]
}

fn value() -> impl Strategy<Value = String> {
    let flat = select(SCALARS).prop_map(String::from).prop_recursive(2, 6, 3, |inner| {
        let object = btree_map(select(NAMES), inner.clone(), 0..3).prop_map(|members| {
            let members: Vec<_> =
                members.iter().map(|(name, it)| format!(r#""{name}":{it}"#)).collect();
            format!("{{{}}}", members.join(","))
        });
        prop_oneof![3 => object, 1 => inner.prop_map(|it| format!("[{it}]"))]
    });
    (flat, depth()).prop_map(|(flat, depth)| r#"{"a":"#.repeat(depth) + &flat + &"}".repeat(depth))
}

/// Generates the requests that are valid JSON. The leader refuses some of them.
fn operation() -> impl Strategy<Value = Operation> {
    let parts = (0..8, select(NAMES), depth(), value(), select(SCALARS));
    parts.prop_filter_map("too deep", |(kind, name, depth, value, scalar)| {
        let pointer = format!("/{name}{}", "/a".repeat(depth));
        let text = match kind {
            0 => return Some(Operation::Delete),
            1 => format!(r#"{{"{name}":{value},"set":[{scalar}]}}"#),
            2 => format!(r#"{{"merge":{{"{name}":{value}}}}}"#),
            3 => format!(r#"{{"unset":["{pointer}"],"remove":{{"/set":[{scalar}]}}}}"#),
            4 => format!(r#"{{"add":{{"/set":[{scalar}]}}}}"#),
            5 => format!(r#"{{"increment":{{"/sum":{scalar}}}}}"#),
            _ => format!(r#"{{"set":{{"{pointer}":{value}}}}}"#),
        };
        let text = JsonText::parse(text.as_bytes()).ok()?;
        Some(if kind == 1 { Operation::Put(text) } else { Operation::Patch(text) })
    })
}

fn step() -> impl Strategy<Value = Step> {
    let ttl = select(vec![Ttl::Unnamed, Ttl::Never, Ttl::After(3), Ttl::After(Ttl::MS_MAX)]);
    let action = select(vec![SettleAction::Restore, SettleAction::Dismiss, SettleAction::Undo]);
    prop_oneof![
        4 => (operation(), ttl).prop_map(|(operation, ttl)| Step::Write(operation, ttl)),
        2 => (0..4_usize, action).prop_map(|(at, action)| Step::Settle(at, action)),
        1 => Just(Step::Receive),
    ]
}

/// Returns two leaders that have one table, and that table.
fn leaders(data_type: DataType, resolver: ResolverKind, schema: Schema) -> ([Leader; 2], TableId) {
    let [mut a, mut b] = ["a", "b"].map(|name| {
        let catalog = Catalog::default();
        let applier = Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, catalog);
        Leader::resume(ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1)), applier)
    });
    let strategy = tombolo_replication::Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let shape = TableShape { data_type, resolver, strategy, consistency, schema: Arc::new(schema) };
    let defined = a.define(1, &TableName::new("t").unwrap(), &shape).unwrap().unwrap();
    b.apply(&shipped(&defined), |_| Ok::<_, Infallible>(None)).unwrap();
    ([a, b], TableId(defined.dot))
}

fn shipped(change: &Change) -> Change {
    let decoded = decode_change(&seal(change.clone()).unwrap().bytes).unwrap();
    assert_eq!(decoded, *change);
    decoded
}

fn with_key(nth: u64, command: WriteCommand) -> WriteCommand {
    let key = IdempotencyKeyHash(u128::from(nth).to_be_bytes());
    let request = Some(IdempotentRequest { key, hash: RequestHash([0; 16]) }.into());
    WriteCommand { request, ..command }
}

/// A leader with the state of one document, and its changes that the peer lacks.
struct Site {
    leader: Leader,
    state: Arc<ItemState>,
    unsent: Vec<Change>,
}

impl Site {
    fn write(&mut self, clock_ms: u64, item: ItemCommand) {
        let command = with_key(clock_ms, WriteCommand { clock_ms, ..item.into() });
        let mut states = [Some(Arc::clone(&self.state))];
        let mut decided = Vec::new();
        self.leader.delete_expired(clock_ms, &command, &mut states, &mut decided).unwrap();
        decided.extend(self.leader.decide(clock_ms, command, &[states[0].as_deref()]).ok());
        for decided in decided {
            self.state = Arc::clone(&decided.items[0].state);
            self.unsent.push(shipped(&decided.change));
        }
    }

    fn settlement(&self, at: usize, action: SettleAction) -> Option<Operation> {
        let conflicts = ResolverKind::Merge.resolver().all_conflicts(&self.state);
        let found = conflicts.get(at.checked_rem(conflicts.len())?)?;
        let element = found.element.cloned();
        let dot = found.lost.written.dot;
        Some(Operation::Settle(Settlement { element, dot, action }))
    }
}

fn receive(sites: &mut [Site; 2], to: usize) {
    for change in core::mem::take(&mut sites[1 - to].unsent) {
        let Site { leader, state, .. } = &mut sites[to];
        let applied = leader.apply(&change, |_| Ok::<_, Infallible>(Some(Arc::clone(state))));
        let mut applied = applied.unwrap();
        assert_eq!(applied.quarantined, None);
        *state = Arc::new(applied.states.remove(0).1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(200) })]

    #[test]
    fn every_decided_write_to_a_document_reaches_a_peer(steps in vec((0..2_usize, step()), 1..24)) {
        let schema = Schema { fields: Fields::parse(FIELDS).unwrap(), ..Schema::default() };
        let (leaders, table) = leaders(DataType::Document, ResolverKind::Merge, schema);
        let state = || Arc::new(ItemState::new(DataType::Document));
        let mut sites = leaders.map(|leader| Site { leader, state: state(), unsent: Vec::new() });
        let item = ItemKey { table, key: Key::new("k").unwrap() };
        for ((at, step), clock_ms) in steps.into_iter().zip(1..) {
            let command = |operation| ItemCommand::new(item.clone(), operation);
            match step {
                Step::Write(operation, ttl) => {
                    sites[at].write(clock_ms, ItemCommand { ttl, ..command(operation) });
                }
                Step::Settle(nth, action) => {
                    let Some(operation) = sites[at].settlement(nth, action) else { continue };
                    sites[at].write(clock_ms, command(operation));
                }
                Step::Receive => receive(&mut sites, at),
            }
            // A state transfer carries the state, and a forwarded read the value.
            let state = &*sites[at].state;
            let joined = decode_joined_item(&encode_joined_item(&item, state).unwrap()).unwrap();
            prop_assert_eq!(&joined.state, state);
            check_skimming(state, clock_ms + clock_ms % 4);
            if let Some(value) = ResolverKind::Merge.resolver().visible(state).value() {
                prop_assert_eq!(json(value.to_json().as_str()), value.to_json());
            }
        }
        receive(&mut sites, 0);
        receive(&mut sites, 1);
        prop_assert_eq!(&sites[0].state, &sites[1].state);
    }
}

#[test]
fn an_uncontested_row_needs_no_decoding() {
    let declared = Schema { fields: Fields::parse(FIELDS).unwrap(), ..Schema::default() };
    for (data_type, resolver, schema) in [
        (DataType::Document, ResolverKind::Merge, declared),
        (DataType::Register, ResolverKind::LastWriteWins, Schema::default()),
    ] {
        let ([leader, _], table) = leaders(data_type, resolver, schema);
        let mut site =
            Site { leader, state: Arc::new(ItemState::new(data_type)), unsent: Vec::new() };
        let put =
            Operation::Put(json(r#"{"a":{"a":[1],"b":{}},"max":2,"set":[1,"x"],"sum":-300}"#));
        for (operation, ttl) in
            [(put.clone(), Ttl::Unnamed), (Operation::Delete, Ttl::Unnamed), (put, Ttl::After(5))]
        {
            let before = Arc::clone(&site.state);
            let item = ItemKey { table, key: Key::new("k").unwrap() };
            site.write(10, ItemCommand { ttl, ..ItemCommand::new(item, operation) });
            assert_ne!(site.state, before);
            assert!(check_skimming(&site.state, 14) && check_skimming(&site.state, 15));
        }
    }
}

#[test]
fn the_recorded_siblings_of_a_transaction_leave_room_for_its_keys() {
    let ([leader, _], table) =
        leaders(DataType::Register, ResolverKind::Siblings, Schema::default());
    let limits = ItemLimits { value_bytes_max: 16 << 10, ..ItemLimits::default() };
    let mut leader = leader.with_limits(limits);
    let mut put = |nth, value: &str, condition: Option<Condition>, states: &[Arc<ItemState>]| {
        let items = (0..100).map(|key| {
            let item = ItemKey { table, key: Key::new(&format!("{key:0512}")).unwrap() };
            let command = ItemCommand::new(item, Operation::Put(json(value)));
            ItemCommand { condition: condition.clone(), ..command }
        });
        let command = WriteCommand { items: items.collect(), ..WriteCommand::default() };
        let states: Vec<_> = (0..100).map(|at| states.get(at).map(|it| &**it)).collect();
        let decided = leader.decide(1, with_key(nth, command), &states).unwrap();
        (decided.items.into_iter().map(|it| it.state).collect::<Vec<_>>(), decided.change)
    };
    let (first, _) = put(1, "1", None, &[]);
    let long = "1".repeat(500);
    let (second, _) = put(2, &long, None, &first);
    let stale = Condition::version(first[0].context().clone());
    let (_, change) = put(3, &long, Some(stale), &second);
    let bytes = seal(change).unwrap().bytes.len();
    assert!(bytes <= ItemLimits::CHANGE_VALUES_MAX * limits.value_bytes_max, "{bytes}");
}
