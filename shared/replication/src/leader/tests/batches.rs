//! These tests check checks, and the sub-batches into which the leader splits a batch.

use std::collections::BTreeMap;

use tombolo_datatypes::Work;

use super::*;
use crate::idempotency::RequestIdentity;
use crate::request::Ttl;

/// The items and the changes that a leader's storage would have.
#[derive(Default)]
struct States {
    items: BTreeMap<ItemKey, Arc<ItemState>>,
    changes: Vec<Change>,
}

impl States {
    fn new() -> Self {
        Self::default()
    }

    fn stage(&mut self, decided: &Decided) {
        self.items.extend(decided.states());
        self.changes.push(decided.change.clone());
    }
}

fn identity() -> RequestIdentity {
    IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([0; 16]) }.into()
}

fn batch(items: impl IntoIterator<Item = ItemCommand>) -> WriteCommand {
    WriteCommand { items: items.into_iter().collect(), ..WriteCommand::default() }
}

fn on(condition: Condition, item: ItemCommand) -> ItemCommand {
    ItemCommand { condition: Some(condition), ..item }
}

const UNLIMITED: TurnLimits = entries_per_slice(usize::MAX / Work::ITEM.0);

const fn entries_per_slice(count: usize) -> TurnLimits {
    let work = Work(count * Work::ITEM.0);
    TurnLimits { small: work, turn: work, slice: work }
}

fn begin(command: &WriteCommand) -> SlicedBatch {
    SlicedBatch::new(vec![command.clone()], Slicing::ByWork)
}

/// Decides the next sub-batch. Spells a written entry `w`, a check `c`, a refusal `x`, a repeated entry `r` and the
/// deletion of an expired item `d`.
fn next(
    leader: &mut Leader,
    states: &mut States,
    batch: &mut SlicedBatch,
    limits: TurnLimits,
) -> String {
    if !batch.tables[0].has_slice() {
        batch.end_slice();
        if let Some(request) = batch.tables[0].next_identity()
            && let Some(record) = leader.repeated(&request, &ledger_of(&states.changes)).unwrap()
        {
            return "r".repeat(batch.tables[0].repeat(&record).len());
        }
        let read = |item: &ItemKey| Ok::<_, Infallible>(states.items.get(item).cloned());
        leader.plan_slice(batch, limits, read).unwrap();
    }
    let letter = |item: &DecidedItem| match item.effect {
        Effect::Written => 'w',
        Effect::Checked => 'c',
        Effect::Refused(_) => 'x',
    };
    let mut deletions = Vec::new();
    let sub_batch = leader.decide_sub_batch(1, &mut batch.tables[0], &mut deletions).unwrap();
    for deletion in &deletions {
        states.stage(deletion);
    }
    let entries: String = match sub_batch {
        SubBatch::Written(decided) => {
            states.stage(&decided);
            decided.items.iter().map(letter).collect()
        }
        SubBatch::Unwritten(items) => items.iter().map(letter).collect(),
    };
    "d".repeat(deletions.len()) + &entries
}

/// Decides at most `limit` sub-batches in one slice.
fn sub_batches(
    leader: &mut Leader,
    states: &mut States,
    command: &WriteCommand,
    limit: usize,
) -> String {
    let mut batch = begin(command);
    let mut spelled = Vec::new();
    while !batch.is_done() && spelled.len() < limit {
        spelled.push(next(leader, states, &mut batch, UNLIMITED));
    }
    spelled.join(" ")
}

#[test]
fn two_attempts_that_alternate_between_slices_write_each_entry_once() {
    let mut a = leader("a");
    let mut states = States::new();
    let n = TableId(define(&mut a, "n", DataType::Counter).dot);
    let items = (0..7).map(|nth| command(n, &nth.to_string(), Operation::Increment(1)));
    let write = WriteCommand { request: Some(identity()), ..batch(items) };
    let mut attempts = [begin(&write), begin(&write)];
    let spelled = [0, 1, 1, 0, 0, 1]
        .map(|nth| next(&mut a, &mut states, &mut attempts[nth], entries_per_slice(2 + nth)));
    assert_eq!(spelled, ["ww", "rr", "www", "rrr", "ww", "rr"]);
    assert!(attempts.iter().all(SlicedBatch::is_done));
}

#[test]
fn a_slice_without_a_write_is_recorded_with_the_next_change() {
    let mut a = leader("a");
    let mut states = States::new();
    let n = TableId(define(&mut a, "n", DataType::Counter).dot);
    let add = |key| command(n, key, Operation::Increment(1));
    let items =
        [on(Condition::Present, add("k")), on(Condition::Present, add("m")), add("k"), add("m")];
    let write = WriteCommand { request: Some(identity()), ..batch(items) };
    let mut attempts = [begin(&write), begin(&write)];
    let spelled = [0, 1, 0, 0, 1, 1]
        .map(|nth| next(&mut a, &mut states, &mut attempts[nth], entries_per_slice(1)));
    assert_eq!(spelled, ["x", "x", "x", "w", "rrr", "w"]);
    // The conditions hold by now, and the record still has their refusals.
    assert_eq!(sub_batches(&mut a, &mut states, &write, 9), "rrr r");
    let record = LedgerRecord::of(&states.changes[0]).unwrap();
    let refused: Vec<_> =
        record.responses().iter().map(|response| response.body.refusal().is_some()).collect();
    assert_eq!(refused, [true, true, false]);
}

#[test]
fn a_slice_exceeds_a_turn_only_with_distinct_items_and_reads_each_once() {
    let mut a = leader("a");
    let n = TableId(define(&mut a, "n", DataType::Counter).dot);
    let limits = TurnLimits { slice: entries_per_slice(4).slice, ..entries_per_slice(2) };
    for (keys, slicing, entries, reads) in [
        ("abcdef", Slicing::ByWork, 4, 5),
        ("abcaef", Slicing::ByWork, 3, 3),
        ("aaaaaa", Slicing::ByWork, 2, 1),
        ("abcaef", Slicing::Never, 6, 5),
    ] {
        let items = keys.chars().map(|key| command(n, &key.to_string(), Operation::Increment(1)));
        let mut sliced = SlicedBatch::new(vec![batch(items)], slicing);
        let mut read = 0;
        let count_read = |item: &ItemKey| {
            read += 1;
            no_state(item)
        };
        a.plan_slice(&mut sliced, limits, count_read).unwrap();
        assert_eq!([sliced.tables[0].slice_states().len(), read], [entries, reads], "{keys}");
    }
}

#[test]
fn a_transaction_stops_at_the_entry_that_passes_the_size_of_a_change() {
    let mut a =
        leader("a").with_limits(ItemLimits { value_bytes_max: 1_000, ..ItemLimits::default() });
    let t = TableId(define(&mut a, "t", DataType::Document).dot);
    let wide = put(&format!(r#"{{"{}":{{"a":1,"b":1,"c":1,"d":1,"e":1}}}}"#, "n".repeat(900)));
    // The last entry would be refused for another cause.
    let write = batch([
        command(t, "k", wide.clone()),
        command(t, "m", wide),
        command(t, "none", Operation::Delete),
    ]);
    assert_eq!(
        a.decide(1, write.clone(), &[None; 3]),
        Err(OperationError::TooLarge { bytes_max: 8_000 }.into())
    );
    assert_eq!(sub_batches(&mut a, &mut States::new(), &write, 9), "w wx");
}

#[test]
fn a_sub_batch_ends_before_a_key_that_it_has_written_and_a_repetition_follows_the_first_attempt() {
    let mut a = leader("a");
    let mut states = States::new();
    let n = TableId(define(&mut a, "n", DataType::Counter).dot);
    let add = |key| command(n, key, Operation::Increment(1));
    let items = [
        on(Condition::Present, add("k")),
        add("k"),
        add("m"),
        on(Condition::Present, command(n, "k", Operation::Check)),
        add("m"),
        on(Condition::Absent, add("m")),
    ];
    let write = WriteCommand { request: Some(identity()), ..batch(items) };
    assert_eq!(sub_batches(&mut a, &mut states, &write, 1), "xww");
    assert_eq!(sub_batches(&mut a, &mut states, &write, 9), "rrr cw x");
    assert_eq!(sub_batches(&mut a, &mut states, &write, 9), "rrr rr x");
}

#[test]
fn a_sub_batch_ends_at_the_size_of_a_change() {
    let mut a = leader("a");
    let t = TableId(define(&mut a, "t", DataType::Register).dot);
    let large = put(&format!("\"{}\"", "x".repeat(1_000_000)));
    let write = batch((0..10).map(|nth| command(t, &nth.to_string(), large.clone())));
    assert_eq!(sub_batches(&mut a, &mut States::new(), &write, 9), "wwwwwwww ww");
}

#[test]
fn an_entry_that_fills_a_change_may_follow_a_refusal() {
    let mut a = leader("a");
    let t = TableId(define(&mut a, "t", DataType::Register).dot);
    let large = put(&format!("\"{}\"", "x".repeat(8 << 20)));
    let write = batch([command(t, "none", Operation::Delete), command(t, "k", large)]);
    assert_eq!(sub_batches(&mut a, &mut States::new(), &write, 9), "x w");
}

#[test]
fn a_batch_passes_the_term_of_a_claim_to_no_other_item() {
    for (protocol, changes) in [(5, "w ww"), (crate::ClaimTerm::PROTOCOL_MIN, "www")] {
        let mut catalog = Catalog::default();
        catalog.upgrade(protocol);
        let mut a = leader("a");
        a.replace_catalog(Arc::new(catalog));
        let t = TableId(define(&mut a, "t", DataType::Register).dot);
        let claim = WriteCommand { claim: 3, ..command(t, "claimed", put("1")).into() };
        let mut states = States::new();
        states.stage(&a.decide(1, claim, &[None]).unwrap());
        let write = batch(["claimed", "k", "m"].map(|key| command(t, key, put("2"))));
        assert_eq!(sub_batches(&mut a, &mut states, &write, 9), changes);
        let terms = states.items.values().map(|state| state.latest_stamp().unwrap().epoch().claim);
        assert_eq!(terms.collect::<Vec<_>>(), [3, 0, 0]);
    }
}

#[test]
fn an_expired_item_is_absent_for_a_check_and_is_deleted_before_a_write() {
    let mut a = leader("a");
    let mut states = States::new();
    let n = TableId(define(&mut a, "n", DataType::Counter).dot);
    let add = |key| command(n, key, Operation::Increment(1));
    let check = |key| on(Condition::Absent, command(n, key, Operation::Check));
    let expiring = batch(["k", "m"].map(|key| ItemCommand { ttl: Ttl::After(5), ..add(key) }));
    assert_eq!(sub_batches(&mut a, &mut states, &expiring, 9), "ww");

    let transaction = WriteCommand { clock_ms: 9, ..batch([check("k"), add("m")]) };
    let mut found: Vec<_> = states.items.values().cloned().map(Some).collect();
    let mut deletions = Vec::new();
    a.delete_expired(1, &transaction, &mut found, &mut deletions).unwrap();
    assert_eq!(deletions.len(), 1);

    let items = [check("k"), on(Condition::Present, add("k")), add("k"), add("k")];
    let write = WriteCommand { clock_ms: 9, ..batch(items) };
    assert_eq!(sub_batches(&mut a, &mut states, &write, 9), "dcxw w");
    let visible = ResolverKind::Merge.resolver().visible(&states.items[&add("k").item]);
    assert_eq!(visible.value().unwrap().to_json(), JsonText::from(2));
}

#[test]
fn a_check_among_siblings_compares_the_version_and_enters_no_change() {
    let mut a = leader("a");
    let mut table = definition(9, "t");
    table.shape = TableShape { resolver: ResolverKind::Siblings, ..shape(DataType::Register) };
    let mut catalog = Catalog::clone(a.catalog());
    catalog.define(table.clone());
    a.replace_catalog(Arc::new(catalog));
    let write = |key| command(table.id, key, put("1"));
    let old = a.decide(1, write("k"), &[None]).unwrap().items.remove(0).state;
    let new = a.decide(1, write("k"), &[Some(&old)]).unwrap().items.remove(0).state;
    let mut decide = |seen: &ItemState| {
        let version = Condition::version(seen.context().clone());
        let check = on(version, command(table.id, "k", Operation::Check));
        let decided = a.decide(1, batch([check, write("m")]), &[Some(&new), None]);
        decided.map(|decided| decided.states().len())
    };
    assert_eq!(decide(&old), Err(WriteRefusal::VersionMismatch.among(0, 2)));
    assert_eq!(decide(&new), Ok(1));
}
