//! These tests check writes of several items, and the values that a record keeps.

use tombolo_datatypes::Element;

use super::*;
use crate::idempotency::{LedgerLimits, LedgerRecord, LedgerUse, RecordedReplies, RequestIdentity};
use crate::request::{ItemValue, Returns};
use crate::tentative::{CommitPoint, Tentative};
use crate::{Holder, Redundancy};

fn table(leader: &mut Leader, name: &str, data_type: DataType) -> TableId {
    TableId(define(leader, name, data_type).dot)
}

fn several(items: impl IntoIterator<Item = ItemCommand>) -> WriteCommand {
    WriteCommand { items: items.into_iter().collect(), ..WriteCommand::default() }
}

fn identity(key: u8) -> RequestIdentity {
    IdempotentRequest { key: IdempotencyKeyHash([key; 16]), hash: RequestHash([0; 16]) }.into()
}

fn add(numbers: core::ops::Range<i64>) -> Operation {
    let added = numbers.map(|number| Element::new(&JsonText::from(number)).unwrap()).collect();
    Operation::Elements { added, removed: Vec::new() }
}

fn recorded(decided: &Decided) -> &RecordedBody {
    &decided.change.idempotency.as_ref().unwrap().response.body
}

#[test]
fn items_of_several_tables_become_one_change_that_a_peer_applies_whole() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = [("t", DataType::Register), ("n", DataType::Counter)];
    let [t, n] = defined.map(|(name, data_type)| {
        let change = define(&mut a, name, data_type);
        b.apply(&change, no_state).unwrap();
        TableId(change.dot)
    });
    let write = several([command(t, "k", put("1")), command(n, "k", Operation::Increment(2))]);
    let decided = a.decide(1, write, &[None, None]).unwrap();
    assert_eq!(decided.change.dot, Dot::new(replica("a"), 3));
    let applied = b.apply(&decided.change, no_state).unwrap().states;
    let applied: Vec<_> =
        applied.into_iter().map(|(item, state)| (item, Arc::new(state))).collect();
    assert_eq!((applied.len(), applied), (2, decided.states().into_vec()));
}

#[test]
fn one_refused_item_refuses_all_and_allocates_no_dot() {
    let mut a = leader("a");
    let t = table(&mut a, "t", DataType::Register);
    let before = a.applied().clone();
    let first = command(t, "k", put("1"));
    let absent = ItemCommand { condition: Some(Condition::Present), ..command(t, "m", put("2")) };
    let mut refusal = |items: Vec<_>| {
        let states = vec![None; items.len()];
        a.decide(1, several(items), &states).unwrap_err()
    };
    assert_eq!(refusal(vec![first.clone(), absent]), WriteRefusal::VersionMismatch.among(1, 2));
    let key = first.item.key.clone();
    assert_eq!(refusal(vec![first.clone(); 2]), WriteRefusal::DuplicateItem { key }.among(1, 2));
    assert_eq!(refusal(Vec::new()), WriteRefusal::ItemCount { count: 0 });
    let count = Change::ITEMS_MAX + 1;
    assert_eq!(refusal(vec![first; count]), WriteRefusal::ItemCount { count });
    let large = put(&format!("\"{}\"", "x".repeat(1_000_000)));
    let too_large =
        refusal((0..9).map(|nth| command(t, &nth.to_string(), large.clone())).collect());
    assert_eq!(too_large, OperationError::TooLarge { bytes_max: 8 << 20 }.into());
    assert_eq!(a.applied(), &before);
}

#[test]
fn a_write_spans_only_tables_of_one_epoch() {
    let mut a = leader("a");
    let plain = table(&mut a, "t", DataType::Flag);
    let mut former = definition(9, "former");
    former.reign.epoch = 2;
    let mut catalog = Catalog::clone(a.catalog());
    catalog.define(former.clone());
    a.replace_catalog(Arc::new(catalog));
    let enable = |table, key| command(table, key, put("true"));
    let across = several([enable(plain, "k"), enable(former.id, "k")]);
    assert_eq!(
        a.decide(1, across, &[None, None]).unwrap_err().to_string(),
        "entry 1: tables \"t\" and \"former\" cannot share a transaction: they have different epochs from \
         their former homes"
    );
    let within = several([enable(former.id, "k"), enable(former.id, "m")]);
    assert_eq!(a.decide(1, within, &[None, None]).unwrap().change.stamp.epoch().reign, 2);
}

#[test]
fn a_write_that_a_failover_may_void_lists_its_increments() {
    let mut a = leader("a");
    let mut table = definition(9, "n");
    table.shape = shape(DataType::Counter);
    let redundancy = Redundancy { copies: 2, members: 3 };
    table.reign.holder =
        Some(Holder { replica: replica("a"), epoch: 0, redundancy, survives_failover: true });
    let mut catalog = Catalog::clone(a.catalog());
    catalog.define(table.clone());
    a.replace_catalog(Arc::new(catalog));
    let mut decide = |increments: [(&str, i64); 2]| {
        let items = increments.map(|(key, by)| command(table.id, key, Operation::Increment(by)));
        let commit_point = Some(CommitPoint { epoch: 0, seq: 0 });
        let decided = a.decide(1, WriteCommand { commit_point, ..several(items) }, &[None, None]);
        decided.map(|decided| decided.change.tentative)
    };
    for (amounts, increments) in [((-5, 5), vec![-5, 5]), ((0, 2), vec![0, 2]), ((2, 0), vec![2])] {
        let tentative = decide([("k", amounts.0), ("m", amounts.1)]);
        assert_eq!(tentative, Ok(Some(Tentative { committed: 0, increments })));
    }
}

#[test]
fn a_repetition_of_several_items_gets_each_first_response() {
    let mut a = leader("a");
    let n = table(&mut a, "n", DataType::Counter);
    let items =
        [command(n, "k", Operation::Increment(2)), command(n, "m", Operation::Increment(7))];
    let write = WriteCommand { request: Some(identity(1)), ..several(items.clone()) };
    let decided = a.decide(1, write, &[None, None]).unwrap();
    let record = a.repeated(&identity(1), &ledger_of([&decided.change])).unwrap().unwrap();
    let first = decided.items.into_iter().map(|it| it.into_response(Returns::Value));
    assert_eq!(record.repeat(items.map(|it| it.item), Returns::Value), first.collect::<Vec<_>>());
}

#[test]
fn a_value_that_was_not_asked_for_is_not_recorded() {
    let mut a = leader("a");
    let write = command(table(&mut a, "s", DataType::Set), "k", add(1..2));
    let write =
        WriteCommand { request: Some(identity(1)), returns: Returns::Version, ..write.into() };
    let mut decided = a.decide(1, write, &[None]).unwrap();
    assert_eq!(recorded(&decided), &RecordedBody::Omitted { conflicts: 0 });
    assert_eq!(decided.items.remove(0).into_response(Returns::Version).item.value, None);
}

#[test]
fn a_value_that_the_ledger_has_no_room_for_is_not_shipped() {
    let mut a = leader("a");
    let s = table(&mut a, "s", DataType::Set);
    let mut lookup = LedgerLookup::default();
    lookup.used.large_bytes = lookup.limits.bytes_max / 2 - 10_000;
    assert_eq!(a.repeated(&identity(1), &lookup), Ok(None));
    // The set's text has just over 10,000 bytes.
    let write = command(s, "k", add(1_000..3_000));
    let write = WriteCommand { request: Some(identity(1)), ..write.into() };
    let decided = a.decide(2, write, &[None]).unwrap();
    let first = &decided.items[0];
    let record = LedgerRecord::of(&decided.change).unwrap();
    let mut repeated = record.repeat([first.item.clone()], Returns::Value).remove(0);
    assert_eq!(&repeated.item.version, first.state.context());
    assert!(repeated.has_current_values);
    assert_eq!(repeated.item.value, None);
    repeated.add_current_values(&first.state, first.resolver, Returns::Value);
    let Some(ItemValue::Json(text, _)) = repeated.item.value else { panic!("no value") };
    assert_eq!(text, first.returned().value().unwrap().to_json());
}

#[test]
fn a_shorter_life_is_recorded() {
    let life_s = core::num::NonZeroU32::new(60);
    let mut a = leader("a");
    let write = command(table(&mut a, "n", DataType::Counter), "k", Operation::Increment(2));
    let request = Some(RequestIdentity { life_s, ..identity(1) });
    let mut decided = a.decide(1, WriteCommand { request, ..write.into() }, &[None]).unwrap();
    let record = LedgerRecord::of(&decided.change).unwrap();
    assert_eq!(record.record.life_s, life_s);
    let first = decided.items.remove(0);
    let repeated = record.repeat([first.item.clone()], Returns::Value);
    assert_eq!(repeated, [first.into_response(Returns::Value)]);
}

#[test]
fn many_redis_keys_share_a_change() {
    let mut a = leader("a");
    let t = table(&mut a, "t", DataType::Redis);
    let mut draft = tombolo_datatypes::redis::Draft::default();
    draft.set([].into(), None);
    let set = draft.into_operation().unwrap();
    let write =
        several((0..=Change::ITEMS_MAX).map(|nth| command(t, &nth.to_string(), set.clone())));
    assert_eq!(write.governing_table(a.catalog()).unwrap().id, t);
    let count = Change::DELTAS_MAX + 1;
    let too_many = several(vec![command(t, "k", set); count]);
    assert_eq!(too_many.governing_table(a.catalog()), Err(WriteRefusal::TooManyKeys { count }));
}

#[test]
fn replies_are_kept_up_to_their_own_bound_whatever_the_ledger_holds() {
    let mut a = leader("a");
    let mut change = define(&mut a, "t", DataType::Register);
    let limits = LedgerLimits { ttl_ms: 1, bytes_max: 0 };
    for (bytes, is_kept) in
        [(RecordedReplies::BYTES_MAX, true), (RecordedReplies::BYTES_MAX + 1, false)]
    {
        let replies = RecordedReplies { count: 3, encoded: Some(vec![0; bytes].into()) };
        a.record_replies(&mut change, identity(1).request, replies);
        let record = limits.fitted(LedgerRecord::of(&change).unwrap(), LedgerUse::default());
        let replies = record.record.response.body.replies().unwrap();
        assert_eq!((replies.count, replies.encoded.is_some()), (3, is_kept));
        assert_eq!((record.life_ms(limits), LedgerUse::of(&record).large_bytes), (60_000, 0));
    }
}
