//! These strategies generate encodable values, including extremes, from so few names that values collide.

use std::sync::Arc;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use tombolo_causality::{
    Dot, Epoch, HybridTimestamp, Incarnation, Partition, RegionId, ReplicaId, VersionVector,
};
use tombolo_datatypes::{
    CellEntry, ConflictDecision, CounterDelta, CounterState, DataType, Deadline, Delta, DeltaBody,
    Element, ElementDelta, FlagDelta, FlagState, ItemState, JsonText, Live, Outcome, Presence,
    RegisterDelta, RegisterState, SetDelta, SetState, Tallies, Tally, TypeState, Write, WriteId,
};
use tombolo_protocol::RegionPosition;
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, LedgerRecord, RecordedBody, RecordedConflict,
    RecordedResponse, RequestHash,
};
use tombolo_replication::tentative::Tentative;
use tombolo_replication::{
    AgreedHorizon, Body, Catalog, Change, ConflictRecord, Consistency, Exceptions, ExpiryTimes,
    Function, FunctionName, IdempotencyRecord, ItemDelta, ItemKey, Key, Member, MemberAddress,
    Membership, QuarantineReason, RecordedWrite, Removed, RunningHash, Schema, SpanContext,
    Strategy as Replication, StreamPosition, TableDefinition, TableId, TableName, TableShape,
};
use tombolo_resolvers::{ConflictReason, ResolverKind};

pub(crate) fn replica() -> impl Strategy<Value = ReplicaId> {
    let region = prop::sample::select(vec!["a", "us-east", "us-west-california"]);
    let incarnation = prop::sample::select(vec![0, 1, u64::MAX]);
    let partition = prop::sample::select(vec![0, 128, u16::MAX]);
    (region, incarnation, partition).prop_map(|(region, incarnation, partition)| ReplicaId {
        region: RegionId::new(region).unwrap(),
        incarnation: Incarnation(incarnation),
        partition: Partition(partition),
    })
}

/// Generates integers of every encoded length.
pub(crate) fn number() -> impl Strategy<Value = u64> {
    (any::<u64>(), 0..64_u32).prop_map(|(number, shift)| number >> shift)
}

fn seq() -> impl Strategy<Value = u64> {
    number().prop_map(|number| number.max(1))
}

pub(crate) fn dot() -> impl Strategy<Value = Dot> {
    (replica(), seq()).prop_map(|(replica, seq)| Dot::new(replica, seq))
}

pub(crate) fn stamp() -> impl Strategy<Value = HybridTimestamp> {
    number().prop_map(HybridTimestamp::from_bits)
}

pub(crate) fn vector() -> impl Strategy<Value = VersionVector> {
    vec((replica(), number()), 0..6).prop_map(VersionVector::from_iter)
}

/// Generates a nonempty vector.
pub(crate) fn horizon() -> impl Strategy<Value = VersionVector> {
    (vector(), dot()).prop_map(|(mut horizon, dot)| {
        horizon.learn(dot);
        horizon
    })
}

pub(crate) fn position() -> impl Strategy<Value = StreamPosition> {
    let hash = any::<[u8; 16]>().prop_map(RunningHash);
    (number(), hash).prop_map(|(seq, hash)| StreamPosition { seq, hash })
}

pub(crate) fn json() -> impl Strategy<Value = JsonText> {
    let texts = prop::sample::select(vec!["null", r#"{"a":[1.0,-0,1e9]}"#, "\"\"", "[[],{}]"]);
    prop_oneof![
        any::<i64>().prop_map(JsonText::from),
        texts.prop_map(|text| JsonText::parse(text.as_bytes()).unwrap()),
        "[a-zé😀 ]{0,200}"
            .prop_map(|text| JsonText::parse(format!("{text:?}").as_bytes()).unwrap()),
    ]
}

fn tally() -> impl Strategy<Value = Tally> {
    let side = || (any::<u128>(), 0..=128_u32).prop_map(|(n, by)| n.checked_shr(by).unwrap_or(0));
    let restarted_at = prop_oneof![Just(0), number()];
    (side(), side(), restarted_at).prop_map(|(up, down, restarted_at)| Tally {
        up,
        down,
        restarted_at,
    })
}

/// Generates a map in which every [`Tally`] is nonzero.
fn tallies() -> impl Strategy<Value = Tallies> {
    let nonzero = tally().prop_map(|tally| Tally { up: tally.up.max(1), ..tally });
    btree_map(replica(), nonzero, 0..4).prop_map(Tallies::from_iter)
}

fn write() -> impl Strategy<Value = Write> {
    let generation = (dot(), stamp()).prop_map(|(dot, stamp)| Box::new(WriteId { stamp, dot }));
    (option::of(json()), option::of(generation)).prop_map(|(value, generation)| {
        let generation = generation.filter(|_| value.is_some());
        Write { value, generation }
    })
}

fn element() -> impl Strategy<Value = Element> {
    let texts = ["null", "true", "1", "1.0", "-0", "1e400", r#""""#, r#""\u0061\/""#, r#""é\n""#];
    let text = prop::sample::select(texts.to_vec());
    text.prop_map(|text| Element::new(&JsonText::parse(text.as_bytes()).unwrap()).unwrap())
}

fn presence() -> impl Strategy<Value = Presence> {
    prop::sample::select(vec![Presence::Removed, Presence::Added])
}

pub(crate) fn dots() -> impl Strategy<Value = Vec<Dot>> {
    btree_set(dot(), 0..4).prop_map(|dots| dots.into_iter().collect())
}

fn set_delta() -> impl Strategy<Value = SetDelta> {
    let touch = (dots(), option::of(presence()))
        .prop_map(|(replaced, content)| ElementDelta { replaced, content });
    let touched = btree_map(element(), touch, 0..4);
    (touched, any::<bool>()).prop_map(|(touched, exists)| SetDelta { touched, exists })
}

fn delta() -> impl Strategy<Value = Delta> {
    let body = prop_oneof![
        option::of(write()).prop_map(|write| DeltaBody::Register(RegisterDelta(write))),
        set_delta().prop_map(DeltaBody::Set),
        super::revisions::delta().prop_map(DeltaBody::Revisions),
        super::redis::delta().prop_map(DeltaBody::Redis),
        super::texts::delta().prop_map(DeltaBody::Text),
        super::bounded::delta().prop_map(DeltaBody::BoundedCounter),
        super::documents::delta().prop_map(DeltaBody::Document),
        option::of(any::<bool>()).prop_map(|to| DeltaBody::Flag(FlagDelta(to))),
        tally().prop_map(|tally| DeltaBody::Counter(CounterDelta::Adjusted(tally))),
        tally().prop_map(|tally| {
            DeltaBody::Counter(CounterDelta::Restarted(Tally { restarted_at: 0, ..tally }))
        }),
        tallies().prop_map(|seen| DeltaBody::Counter(CounterDelta::Reset(seen))),
    ];
    let settled = (element(), btree_map(dot(), outcome(), 1..4));
    let at_ms = option::of(1..u64::MAX);
    let deadline = (at_ms, vector()).prop_map(|(at_ms, seen)| Box::new(Deadline { at_ms, seen }));
    (dots(), body, option::of(settled), option::weighted(0.2, deadline)).prop_map(
        |(ctx, body, settled, deadline)| {
            let mut delta = Delta { deadline, ..Delta::new(ctx, body) };
            let data_type = delta.body.data_type();
            let settled = settled.filter(|_| {
                !matches!(
                    data_type,
                    DataType::Counter
                        | DataType::BoundedCounter
                        | DataType::Revisions
                        | DataType::Text
                )
            });
            if let Some((element, outcomes)) = settled {
                let element = match data_type {
                    DataType::Document => {
                        Element::parse_field(&format!("[[{}]]", element.text().as_str()))
                    }
                    DataType::Redis => Element::parse_redis(r#"{"hf":0}"#),
                    _ => Some(element).filter(|_| data_type == DataType::Set),
                };
                for (dot, outcome) in outcomes {
                    delta.settle(element.as_ref(), dot, outcome);
                }
            }
            delta
        },
    )
}

fn outcome() -> impl Strategy<Value = Outcome> {
    use Outcome::{Covered, Dismissed, Open, Restored};
    prop::sample::select(vec![Open, Restored, Dismissed, Covered])
}

fn settled() -> impl Strategy<Value = ConflictDecision> {
    let by = (stamp(), dot()).prop_map(|(stamp, dot)| WriteId { stamp, dot });
    (by, outcome()).prop_map(|(by, outcome)| ConflictDecision { by, outcome })
}

pub(crate) fn key() -> impl Strategy<Value = Key> {
    "[a-c/é😀]{1,9}".prop_map(|text| Key::new(&text).unwrap())
}

pub(crate) fn table() -> impl Strategy<Value = TableId> {
    dot().prop_map(TableId)
}

pub(crate) fn item() -> impl Strategy<Value = ItemKey> {
    (table(), key()).prop_map(|(table, key)| ItemKey { table, key })
}

fn recorded_conflict() -> impl Strategy<Value = RecordedConflict> {
    let write = || {
        (option::of(0..3_i64), stamp(), dot()).prop_map(|(value, stamp, dot)| RecordedWrite {
            value: value.map(JsonText::from),
            written: WriteId { stamp, dot },
        })
    };
    let why = (
        prop::sample::select(ConflictReason::ALL.to_vec()),
        outcome(),
        prop::sample::select(ResolverKind::ALL.to_vec()),
    );
    (table(), key(), option::of(element()), (write(), write()), why).prop_map(
        |(table, key, element, writes, (reason, outcome, resolver))| {
            let why = (reason, outcome);
            let record = ConflictRecord::new((&table, &key), element, writes, resolver, why);
            RecordedConflict { item: ItemKey { table, key }, record }
        },
    )
}

fn consistency() -> impl Strategy<Value = Consistency> {
    prop::sample::select(Consistency::ALL.to_vec())
}

fn definition() -> impl Strategy<Value = (TableName, TableShape)> {
    let name = "[a-z][a-z0-9_-]{0,62}".prop_map(|name| TableName::new(&name).unwrap());
    let pairs = DataType::ALL.into_iter();
    let pairs = pairs.flat_map(|data_type| {
        ResolverKind::for_type(data_type).iter().map(move |r| (data_type, *r))
    });
    let pair = prop::sample::select(pairs.collect::<Vec<_>>());
    let parts = (name, pair, consistency(), function_name());
    parts.prop_map(|(name, (data_type, resolver), consistency, function)| {
        let function = (resolver == ResolverKind::Custom).then_some(function);
        let schema = Arc::new(Schema { function, ..Schema::default() });
        let strategy = Replication::MultiLeader;
        (name, TableShape { data_type, resolver, strategy, consistency, schema })
    })
}

fn function_name() -> impl Strategy<Value = FunctionName> {
    "[a-z][a-z0-9_-]{0,62}".prop_map(|name| FunctionName::new(&name).unwrap())
}

fn function(installed_by: Dot) -> impl Strategy<Value = Arc<Function>> {
    (function_name(), 1_u64.., ".{0,20}").prop_map(move |(name, version, source)| {
        Arc::new(Function { name, version, source: source.into(), installed_by })
    })
}

/// Generates a member list from the regions that replicas use. One may be removed.
pub(crate) fn members() -> impl Strategy<Value = Membership> {
    let address = "[a-z.-]{1,20}:[1-9][0-9]{0,3}";
    let by_region =
        btree_map(replica().prop_map(|replica| replica.region), (address, option::of(dot())), 1..5);
    (1_u64.., by_region, dot(), any::<bool>()).prop_map(|(epoch, by_region, by, loses)| {
        let mut members: Vec<_> = by_region
            .into_iter()
            .map(|(region, (address, since))| Member {
                region,
                address: MemberAddress::new(&address).unwrap(),
                since,
            })
            .collect();
        let lost = (loses && members.len() > 1).then(|| members.remove(0));
        let removed = lost.into_iter().map(|lost| Removed { region: lost.region, by }).collect();
        let revision = epoch % 2;
        let joining = usize::from(epoch % 3 == 0 && members.len() > 1);
        let listed = Membership::from_parts(epoch, members, removed).unwrap();
        listed.with_joining(revision, joining).unwrap()
    })
}

fn body(dot: Dot) -> impl Strategy<Value = Body> {
    let items = btree_map((table(), key()), delta(), 0..4).prop_map(|items| {
        let items = items.into_iter();
        Body::Items(items.map(|((table, key), delta)| ItemDelta { table, key, delta }).collect())
    });
    let define = definition().prop_map(move |(name, shape)| {
        Body::Define(Box::new(TableDefinition::new(TableId(dot), name, shape)))
    });
    let alter = (table(), consistency())
        .prop_map(|(table, consistency)| Body::Alter { table, consistency });
    prop_oneof![
        6 => items,
        1 => define,
        1 => table().prop_map(Body::Drop),
        1 => alter,
        1 => prop_oneof![function(dot).prop_map(Body::Install), function_name().prop_map(Body::DeleteFunction)],
        1 => vec(table(), 0..4).prop_map(Body::Stub),
        1 => members().prop_map(|members| Body::Members(Box::new(members))),
        1 => (horizon(), expiry_times()).prop_map(|(horizon, times)| Body::Collect(horizon, times)),
        1 => prop_oneof![(4..=u8::MAX).prop_map(Body::Upgrade), super::records::body()],
    ]
}

pub(crate) fn idempotent_request() -> impl Strategy<Value = IdempotentRequest> {
    any::<[[u8; 16]; 2]>().prop_map(|[name, hash]| IdempotentRequest {
        key: IdempotencyKeyHash(name),
        hash: RequestHash(hash),
    })
}

fn defined() -> impl Strategy<Value = TableDefinition> {
    (table(), definition(), option::of(dot())).prop_map(|(id, (name, shape), altered)| {
        TableDefinition { altered, ..TableDefinition::new(id, name, shape) }
    })
}

fn idempotency() -> impl Strategy<Value = IdempotencyRecord> {
    let body = prop_oneof![
        Just(RecordedBody::Empty),
        any::<i64>().prop_map(|number| RecordedBody::Value(JsonText::from(number))),
        recorded_conflict().prop_map(|conflict| RecordedBody::Settled(Box::new(conflict))),
        defined().prop_map(|table| RecordedBody::Table(Arc::new(table))),
        (number(), option::of(json()))
            .prop_map(|(conflicts, visible)| RecordedBody::Contested { conflicts, visible }),
        any::<i64>().prop_map(RecordedBody::Clamped),
        number().prop_map(|conflicts| RecordedBody::Omitted { conflicts }),
        live(json().prop_map(|value| Write::from(Some(value))))
            .prop_map(|live| RecordedBody::Siblings(Box::new(RegisterState { live, kept: None }))),
    ];
    let response = (any::<bool>(), vector(), body).prop_map(|(existed, context, body)| {
        RecordedResponse { existed, context, expires_at_ms: None, body }
    });
    let record =
        |(request, response)| IdempotencyRecord { request, response, life_s: None, place: None };
    (idempotent_request(), response).prop_map(record)
}

pub(crate) fn change() -> impl Strategy<Value = Change> {
    let dot_and_body = dot().prop_flat_map(|dot| (Just(dot), body(dot)));
    let span = option::of(any::<([u8; 16], [u8; 8])>())
        .prop_map(|span| span.map(|(trace, span)| SpanContext { trace, span }));
    let tentative = option::of((1..=u32::MAX, any::<u64>(), any::<i64>()));
    (dot_and_body, stamp(), vector(), vector(), option::of(idempotency()), span, tentative)
        .prop_map(|((dot, body), mut stamp, deps, horizon, idempotency, span, tentative)| {
            let deps = Arc::new(deps);
            let horizon = Arc::new(horizon);
            let tentative = tentative.filter(|_| matches!(body, Body::Items(_)));
            let tentative = tentative.map(|(reign, committed, increment)| {
                stamp = stamp.in_epoch(Epoch { reign, claim: 0 });
                let count = if let Body::Items(items) = &body { items.len() } else { 0 };
                Tentative { committed: committed % dot.seq, increments: vec![increment; count] }
            });
            Change { dot, stamp, deps, horizon, body, idempotency, span, tentative }
        })
}

pub(crate) fn live<T: Clone + core::fmt::Debug>(
    value: impl Strategy<Value = T>,
) -> impl Strategy<Value = Live<T>> {
    btree_map(dot(), (stamp(), value), 0..5).prop_map(|entries| {
        let entries = entries.into_iter();
        let entries =
            entries.map(|(dot, (stamp, value))| CellEntry::new(WriteId { stamp, dot }, value));
        Live::from_entries(entries.collect())
    })
}

pub(crate) fn live_with_decisions<T: Clone + core::fmt::Debug>(
    value: impl Strategy<Value = T>,
) -> impl Strategy<Value = Live<T>> {
    (live(value), vec(option::of(settled()), 5)).prop_map(|(live, settled)| {
        let decided = settled.into_iter().map(|settled| settled.map(Box::new));
        let entries = live.all().cloned().zip(decided);
        Live::from_entries(entries.map(|(entry, settled)| CellEntry { settled, ..entry }).collect())
    })
}

pub(crate) fn state() -> impl Strategy<Value = ItemState> {
    let kept = (dot(), stamp(), write())
        .prop_map(|(dot, stamp, value)| Box::new(CellEntry::new(WriteId { stamp, dot }, value)));
    let register = (live_with_decisions(write()), option::of(kept)).prop_map(|(live, kept)| {
        let kept = kept.filter(|kept| !live.holds(&kept.dot));
        TypeState::Register(RegisterState { live, kept })
    });
    let elements =
        btree_map(element(), live_with_decisions(presence()), 0..4).prop_map(|mut elements| {
            elements.retain(|_, live| live.all().len() > 0);
            elements
        });
    let set = (elements, live(Just(()))).prop_map(|(elements, live)| {
        TypeState::Set(SetState { elements: Box::new(elements.into_iter().collect()), live })
    });
    let flag =
        live_with_decisions(any::<bool>()).prop_map(|live| TypeState::Flag(FlagState { live }));
    let counter = (tallies(), tallies(), live(Just(())))
        .prop_map(|(totals, bases, live)| TypeState::Counter(CounterState { totals, bases, live }));
    let document = super::documents::state().prop_map(TypeState::Document);
    let bounded = super::bounded::state().prop_map(TypeState::BoundedCounter);
    let revisions = super::revisions::state().prop_map(TypeState::Revisions);
    let text = super::texts::state().prop_map(TypeState::Text);
    let redis = super::redis::state().prop_map(TypeState::Redis);
    let value =
        prop_oneof![register, counter, set, flag, document, bounded, revisions, text, redis];
    (vector(), value).prop_map(|(context, value)| ItemState::from_parts(context, value))
}

pub(crate) fn region_position() -> impl Strategy<Value = RegionPosition> {
    let streams = vec((replica(), position()), 0..5);
    (streams, stamp()).prop_map(|(streams, stamp_floor)| RegionPosition {
        streams: streams.into_iter().collect(),
        stamp_floor,
    })
}

pub(crate) fn exceptions() -> impl Strategy<Value = Exceptions> {
    let reason = prop::sample::select(QuarantineReason::ALL.to_vec());
    vec((dot(), reason), 0..5).prop_map(|exceptions| exceptions.into_iter().collect())
}

pub(crate) fn catalog() -> impl Strategy<Value = Catalog> {
    let collected = (horizon(), dot(), expiry_times())
        .prop_map(|(horizon, by, times)| AgreedHorizon { horizon, by, times });
    let parts = (vec(defined(), 0..5), option::of(members()), option::of(collected));
    let functions = vec(dot().prop_flat_map(function), 0..2);
    (parts, functions).prop_map(|((tables, members, collected), functions)| {
        let mut catalog = Catalog::default();
        for function in functions {
            catalog.install(function);
        }
        for table in tables {
            catalog.define(table);
        }
        if let Some(members) = members {
            catalog.update_members(members);
        }
        if let Some(collected) = collected {
            catalog.collect(collected);
        }
        catalog
    })
}

pub(crate) fn ledger_record() -> impl Strategy<Value = LedgerRecord> {
    let tentative = option::of((dot().prop_map(TableId), any::<u32>()));
    (idempotency(), dot(), stamp(), tentative)
        .prop_map(|(record, dot, stamp, tentative)| LedgerRecord { record, dot, stamp, tentative })
}

fn expiry_times() -> impl Strategy<Value = ExpiryTimes> {
    (0..3_u64, 0..2_u64).prop_map(|(expired_ms, ahead_ms)| ExpiryTimes {
        announced_ms: expired_ms + ahead_ms,
        expired_ms,
    })
}
