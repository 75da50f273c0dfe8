//! These fixtures cover every kind of change body and delta.

use std::sync::Arc;

use tombolo_causality::{
    Dot, HybridTimestamp, Incarnation, Partition, RegionId, ReplicaId, VersionVector,
};
use tombolo_datatypes::{
    CellEntry, CounterDelta, DataType, Delta, DeltaBody, Element, ElementDelta, FlagDelta,
    JsonText, Live, Outcome, Presence, RegisterDelta, RegisterState, SetDelta, Tally, Write,
    WriteId,
};
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RecordedBody, RecordedConflict, RecordedResponse,
    RequestHash,
};
use tombolo_replication::{
    Body, Change, ConflictRecord, Consistency, IdempotencyRecord, ItemDelta, ItemKey, Key, Member,
    MemberAddress, Membership, RecordedWrite, Removed, SpanContext, Strategy, TableDefinition,
    TableId, TableName, TableShape,
};
use tombolo_resolvers::{ConflictReason, ResolverKind};

pub(crate) fn us() -> ReplicaId {
    ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(0x0123_4567_89ab_cdef))
}

pub(crate) fn eu() -> ReplicaId {
    let eu = ReplicaId::new(RegionId::new("eu-west").unwrap(), Incarnation(1));
    ReplicaId { partition: Partition(3), ..eu }
}

pub(crate) fn ap() -> ReplicaId {
    let ap = ReplicaId::new(RegionId::new("ap-south").unwrap(), Incarnation(u64::MAX));
    ReplicaId { partition: Partition(u16::MAX), ..ap }
}

pub(crate) fn vector() -> VersionVector {
    [(us(), 299), (eu(), 70_000), (ap(), u64::MAX)].into_iter().collect()
}

pub(crate) fn stamp(counter: u16) -> HybridTimestamp {
    HybridTimestamp::new(1_764_000_000_000, counter)
}

pub(crate) fn json(text: &str) -> JsonText {
    JsonText::parse(text.as_bytes()).unwrap()
}

pub(crate) fn definition(id: Dot, name: &str, data_type: DataType) -> TableDefinition {
    let resolver = match data_type {
        DataType::Register => ResolverKind::LastWriteWins,
        DataType::Counter
        | DataType::Document
        | DataType::Revisions
        | DataType::Redis
        | DataType::Text
        | DataType::BoundedCounter => ResolverKind::Merge,
        DataType::Set => ResolverKind::RemoveWins,
        DataType::Flag => ResolverKind::EnableWins,
    };
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Session;
    let shape = TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
    TableDefinition::new(TableId(id), TableName::new(name).unwrap(), shape)
}

pub(crate) fn change(seq: u64, body: Body) -> Change {
    Change {
        dot: Dot::new(us(), seq),
        stamp: stamp(7),
        deps: Arc::default(),
        horizon: Arc::default(),
        body,
        idempotency: None,
        span: None,
        tentative: None,
    }
}

fn item(table_seq: u64, key: &str, ctx: &[Dot], body: DeltaBody) -> ItemDelta {
    let table = TableId(Dot::new(eu(), table_seq));
    ItemDelta { table, key: Key::new(key).unwrap(), delta: Delta::new(ctx.to_vec(), body) }
}

pub(crate) fn put(seq: u64, text: &str) -> Change {
    let body = DeltaBody::Register(RegisterDelta(Some(Some(json(text)).into())));
    change(seq, Body::Items(vec![item(1, "k", &[], body)]))
}

pub(crate) fn idempotent_request() -> IdempotentRequest {
    IdempotentRequest {
        key: IdempotencyKeyHash(*b"fedcba9876543210"),
        hash: RequestHash(*b"0123456789abcdef"),
    }
}

pub(crate) fn put_with_everything() -> Change {
    let body =
        DeltaBody::Register(RegisterDelta(Some(Some(json(r#"["1.0",null,1.0,"é"]"#)).into())));
    let ctx = [Dot::new(ap(), 9), Dot::new(eu(), 128), Dot::new(us(), 299)];
    Change {
        deps: Arc::new([(eu(), 70_000), (ap(), u64::MAX)].into_iter().collect()),
        horizon: Arc::new([(eu(), 69_000)].into_iter().collect()),
        idempotency: Some(IdempotencyRecord {
            life_s: None,
            place: None,
            request: idempotent_request(),
            response: RecordedResponse {
                expires_at_ms: None,
                existed: true,
                context: [(eu(), 128), (us(), 300)].into_iter().collect(),
                body: RecordedBody::Value(json("[17]")),
            },
        }),
        span: Some(SpanContext { trace: *b"0123456789abcdef", span: *b"01234567" }),
        ..change(300, Body::Items(vec![item(2, "ключ/😀", &ctx, body)]))
    }
}

fn delete() -> Change {
    let body = DeltaBody::Register(RegisterDelta(Some(None.into())));
    change(3, Body::Items(vec![item(1, "k", &[Dot::new(us(), 2)], body)]))
}

fn adjust() -> Change {
    let body = DeltaBody::Counter(CounterDelta::Adjusted(Tally {
        up: 1 << 100,
        down: 5,
        restarted_at: 0,
    }));
    change(4, Body::Items(vec![item(4, "n", &[], body)]))
}

fn reset() -> Change {
    let tally = |up, down| Tally { up, down, restarted_at: 0 };
    let seen = [(us(), tally(10, 0)), (ap(), tally(0, u128::MAX))];
    let body = DeltaBody::Counter(CounterDelta::Reset(seen.into_iter().collect()));
    change(5, Body::Items(vec![item(4, "n", &[Dot::new(us(), 4)], body)]))
}

/// Restarts, increments and resets a fully reset counter.
fn restarted_counter() -> [Change; 3] {
    let count =
        |seq, delta| change(seq, Body::Items(vec![item(4, "n", &[], DeltaBody::Counter(delta))]));
    let tally = |up, restarted_at| Tally { up, down: 0, restarted_at };
    let seen = [(us(), tally(5, 20)), (ap(), tally(9, 0))].into_iter().collect();
    [
        count(20, CounterDelta::Restarted(tally(3, 0))),
        count(21, CounterDelta::Adjusted(tally(5, 20))),
        count(22, CounterDelta::Reset(seen)),
    ]
}

pub(crate) fn horizon() -> VersionVector {
    [(us(), 298), (eu(), 69_000)].into_iter().collect()
}

fn put_in_generation() -> Change {
    let opened = WriteId { stamp: stamp(3), dot: Dot::new(eu(), 70_000) };
    let write = Write { value: Some(json("7")), generation: Some(Box::new(opened)) };
    let body = DeltaBody::Register(RegisterDelta(Some(write)));
    change(11, Body::Items(vec![item(1, "k", &[Dot::new(eu(), 70_000)], body)]))
}

/// Dismisses one lost write and removes the write in its `ctx`.
fn dismiss() -> Change {
    let body = DeltaBody::Register(RegisterDelta(None));
    let mut item = item(1, "k", &[Dot::new(ap(), 5)], body);
    item.delta.settle(None, Dot::new(us(), 11), Outcome::Dismissed);
    change(12, Body::Items(vec![item]))
}

/// Restores an element's removal, which covers an add.
fn restore() -> Change {
    let removed = Element::new(&json("1.0")).unwrap();
    let touch = ElementDelta { replaced: Vec::new(), content: Some(Presence::Removed) };
    let touched = [(removed.clone(), touch)].into_iter().collect();
    let body = DeltaBody::Set(SetDelta { touched, exists: true });
    let mut item = item(5, "s", &[Dot::new(us(), 2)], body);
    item.delta.settle(Some(&removed), Dot::new(us(), 2), Outcome::Covered);
    item.delta.settle(Some(&removed), Dot::new(eu(), 70_000), Outcome::Restored);
    change(17, Body::Items(vec![item]))
}

pub(crate) fn idempotent_restore() -> Change {
    let item = ItemKey { table: TableId(Dot::new(eu(), 5)), key: Key::new("s").unwrap() };
    let write = |value, dot| RecordedWrite { value, written: WriteId { stamp: stamp(3), dot } };
    let writes = (write(None, Dot::new(eu(), 70_000)), write(Some(json("1.0")), Dot::new(us(), 2)));
    let record = ConflictRecord::new(
        (&item.table, &item.key),
        Element::new(&json("1.0")),
        writes,
        ResolverKind::AddWins,
        (ConflictReason::Concurrent, Outcome::Restored),
    );
    let request =
        IdempotentRequest { key: IdempotencyKeyHash([b'n'; 16]), hash: RequestHash([b'h'; 16]) };
    let response = RecordedResponse {
        expires_at_ms: None,
        body: RecordedBody::Settled(Box::new(RecordedConflict { item, record })),
        ..RecordedResponse::default()
    };
    Change {
        idempotency: Some(IdempotencyRecord { request, response, life_s: None, place: None }),
        ..restore()
    }
}

fn idempotent_increment() -> Change {
    let clamped = RecordedBody::Clamped(-9_007_199_254_740_991);
    Change { idempotency: idempotent_put(clamped).idempotency, ..adjust() }
}

pub(crate) fn idempotent_put(body: RecordedBody) -> Change {
    let response = RecordedResponse { context: vector(), body, ..RecordedResponse::default() };
    Change {
        idempotency: Some(IdempotencyRecord {
            request: idempotent_request(),
            response,
            life_s: None,
            place: None,
        }),
        ..put(20, "1")
    }
}

fn idempotent_put_with_siblings() -> Change {
    let value =
        |text, dot| CellEntry::new(WriteId { stamp: stamp(3), dot }, Write::from(Some(json(text))));
    let values = vec![value("[1.0]", Dot::new(eu(), 70_000)), value("1", Dot::new(us(), 20))];
    let register = RegisterState { live: Live::from_entries(values), kept: None };
    idempotent_put(RecordedBody::Siblings(Box::new(register)))
}

fn elements() -> Change {
    let touch = |replaced: &[Dot], presence| ElementDelta {
        replaced: replaced.to_vec(),
        content: presence,
    };
    let touched = [
        ("1.0", touch(&[Dot::new(ap(), 1), Dot::new(us(), 2)], Some(Presence::Removed))),
        ("1", touch(&[Dot::new(us(), 2)], None)),
        ("\"a\"", touch(&[], Some(Presence::Added))),
    ];
    let touched = touched.map(|(text, touch)| (Element::new(&json(text)).unwrap(), touch));
    let body = DeltaBody::Set(SetDelta { touched: touched.into_iter().collect(), exists: true });
    change(13, Body::Items(vec![item(5, "s", &[Dot::new(us(), 2)], body)]))
}

fn switch(seq: u64, to: Option<bool>) -> Change {
    let body = DeltaBody::Flag(FlagDelta(to));
    change(seq, Body::Items(vec![item(6, "f", &[Dot::new(us(), 3)], body)]))
}

fn several_items() -> Change {
    let text = DeltaBody::Register(RegisterDelta(Some(Some(json("true")).into())));
    let count =
        DeltaBody::Counter(CounterDelta::Adjusted(Tally { up: 1, down: 0, restarted_at: 0 }));
    let items =
        vec![item(4, "n", &[], count), item(1, "n", &[], text.clone()), item(1, "a", &[], text)];
    change(6, Body::Items(items))
}

fn alter() -> Change {
    let table = TableId(Dot::new(eu(), 128));
    change(18, Body::Alter { table, consistency: Consistency::Session })
}

fn idempotent_alter() -> Change {
    let altered = Some(Dot::new(us(), 18));
    let defined = definition(Dot::new(eu(), 128), "users", DataType::Register);
    let body = RecordedBody::Table(Arc::new(TableDefinition { altered, ..defined }));
    let response = RecordedResponse { existed: true, body, ..RecordedResponse::default() };
    Change {
        idempotency: Some(IdempotencyRecord {
            request: idempotent_request(),
            response,
            life_s: None,
            place: None,
        }),
        ..alter()
    }
}

/// Builds the membership after one region was added and the sequencer was removed.
pub(crate) fn members() -> Membership {
    let address = |text| MemberAddress::new(text).unwrap();
    let member = |replica: ReplicaId, text, since| {
        let region = replica.region;
        let address = address(text);
        Member { region, address, since }
    };
    let members = vec![
        member(us(), "us-east.example.com:7403", None),
        member(ap(), "[2001:db8::7]:65535", Some(Dot::new(eu(), 300))),
    ];
    let removed = vec![Removed { region: eu().region, by: Dot::new(eu(), 301) }];
    Membership::from_parts(2, members, removed).unwrap()
}

pub(crate) fn all() -> Vec<(&'static str, Change)> {
    let define = |seq, name, data_type| {
        change(seq, Body::Define(Box::new(definition(Dot::new(us(), seq), name, data_type))))
    };
    let table = |seq| TableId(Dot::new(eu(), seq));
    let [restart, adjust_since, reset_since] = restarted_counter();
    vec![
        ("change-put", put(1, r#"{"a":1.0}"#)),
        ("change-put-with-everything", put_with_everything()),
        ("change-delete", delete()),
        ("change-put-in-generation", put_in_generation()),
        ("change-dismiss", dismiss()),
        ("change-restore", restore()),
        ("change-named-restore", idempotent_restore()),
        (
            "change-named-put-over",
            idempotent_put(RecordedBody::Contested { conflicts: 300, visible: None }),
        ),
        ("change-named-put-beside", idempotent_put_with_siblings()),
        ("change-named-increment", idempotent_increment()),
        ("change-elements", elements()),
        ("change-enable", switch(14, Some(true))),
        ("change-flag-delete", switch(15, None)),
        ("change-adjust", adjust()),
        ("change-reset", reset()),
        ("change-begin", restart),
        ("change-adjust-since", adjust_since),
        ("change-reset-since", reset_since),
        ("change-several-items", several_items()),
        ("change-define-register", define(7, "users", DataType::Register)),
        ("change-define-counter", define(8, "page_views-2", DataType::Counter)),
        ("change-define-set", define(16, "tags", DataType::Set)),
        ("change-drop", change(9, Body::Drop(table(1)))),
        ("change-alter", alter()),
        ("change-alter-named", idempotent_alter()),
        ("change-members", change(19, Body::Members(Box::new(members())))),
        (
            "change-collect",
            change(300, Body::Collect(horizon(), tombolo_replication::ExpiryTimes::default())),
        ),
        ("change-stub", change(10, Body::Stub(vec![table(1), table(4)]))),
    ]
}
