//! These tests check the exact outputs of a state transfer.

mod streaming;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{DataType, ItemState};
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::fixtures::{region, replica, vector};
use crate::idempotency::{
    IdempotencyKeyHash, IdempotencyRecord, IdempotentRequest, LedgerRecord, RecordedResponse,
    RequestHash,
};
use crate::{
    Catalog, Consistency, Exceptions, Key, MemberAddress, MemberCommand, Membership,
    QuarantineReason, RunningHash, Strategy, StreamPosition, TableDefinition, TableId, TableName,
    TableShape,
};

/// Streams whose hash is their sequence.
fn streams(entries: &[(&str, u64)]) -> Streams {
    let at = |seq: u64| StreamPosition { seq, hash: RunningHash([u8::try_from(seq).unwrap(); 16]) };
    entries.iter().map(|(name, seq)| (replica(name), at(*seq))).collect()
}

fn table(seq: u64) -> TableId {
    TableId(Dot::new(replica("a"), seq))
}

fn head(tables: &[u64], entries: &[(&str, u64)]) -> StateHead {
    let mut catalog = Catalog::default();
    for seq in tables {
        let shape = TableShape {
            data_type: DataType::Register,
            resolver: ResolverKind::LastWriteWins,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: Arc::default(),
        };
        let name = TableName::new(&format!("t{seq}")).unwrap();
        catalog.define(TableDefinition::new(table(*seq), name, shape));
    }
    let stamp_floor = HybridTimestamp::new(9, 0);
    let streams = streams(entries);
    let catalog = Arc::new(catalog);
    StateHead { streams, stamp_floor, catalog, exceptions: Arc::default() }
}

fn key(text: &str) -> Key {
    Key::new(text).unwrap()
}

fn items(keys: &[&str]) -> PartContent {
    let state = || Arc::new(ItemState::new(DataType::Register));
    let items = keys.iter().map(|text| (key(text), state())).collect();
    PartContent::Items { table: table(1), horizon: VersionVector::new(), items }
}

fn record(name: u8, at_ms: u64) -> LedgerRecord {
    let request =
        IdempotentRequest { key: IdempotencyKeyHash([name; 16]), hash: RequestHash([0; 16]) };
    let record = IdempotencyRecord {
        request,
        response: RecordedResponse::default(),
        life_s: None,
        place: None,
    };
    LedgerRecord {
        record,
        dot: Dot::new(replica("a"), 1),
        stamp: HybridTimestamp::new(at_ms, 0),
        tentative: None,
    }
}

fn pull(request: u64, part: PartSelector) -> Output {
    Output::Pull(Pull { request, part })
}

/// The request for the items of `spans`, and for all records.
fn pull_spans(request: u64, spans: &[Span]) -> Output {
    let items = spans.iter().cloned().map(PartSelector::Items);
    let parts = items.chain([PartSelector::Requests { after: None }]).collect();
    Output::PullAll(PullAll { request, parts })
}

fn seen(vector: &VersionVector) -> CausalBound {
    let at = |seq| StreamPosition { seq, ..StreamPosition::default() };
    let streams = vector.iter().map(|(replica, seq)| (replica, at(seq))).collect();
    CausalBound { streams, ..CausalBound::default() }
}

fn part(request: u64, until: &VersionVector, content: PartContent, is_last: bool) -> Input {
    Input::Pulled(Pulled { request, until: seen(until), content, is_last })
}

fn merge(content: PartContent) -> Output {
    Output::Merge { content, span: None }
}

fn persist(vector: &VersionVector, is_adopted: bool) -> Output {
    Output::Persist(TransferGoal { seen: seen(vector), is_adopted })
}

#[test]
fn all_parts_are_merged_before_the_head_is_adopted() {
    let (first, later) = (vector(&[("a", 5)]), vector(&[("a", 6)]));
    let mut transfer = StateTransfer::new(TransferGoal::default());
    assert_eq!(transfer.begin(), [pull(1, PartSelector::StateHead)]);

    let head = head(&[1], &[("a", 5)]);
    let outputs =
        transfer.handle(part(1, &first, PartContent::StateHead(head.clone()), true)).unwrap();
    let all = Span::of(table(1));
    let merged = merge(PartContent::StateHead(head.clone()));
    let expected = [persist(&first, false), merged, pull_spans(2, &[Span::of(table(1))])];
    assert_eq!(outputs, expected);

    // A part waits while the previous one is merged.
    let rest = Span { after: Some(key("b")), ..all.clone() };
    let outputs = transfer.handle(part(2, &later, items(&["a", "b"]), false)).unwrap();
    assert_eq!(outputs, []);
    let outputs = transfer.handle(Input::Merged).unwrap();
    // The donor has no other items in the span.
    let span = Some(Span { to: Some(key("b")), ..all });
    let merged = Output::Merge { content: items(&["a", "b"]), span };
    assert_eq!(outputs, [persist(&later, false), merged]);

    assert_eq!(transfer.handle(Input::Merged).unwrap(), []);
    let outputs = transfer.handle(part(3, &later, items(&["c"]), true)).unwrap();
    let merged = Output::Merge { content: items(&["c"]), span: Some(rest) };
    assert_eq!(outputs, [merged]);
    assert_eq!(transfer.handle(Input::Merged).unwrap(), []);
    let records = PartContent::Requests(vec![record(1, 5)]);
    let outputs = transfer.handle(part(4, &later, records.clone(), false)).unwrap();
    assert_eq!(outputs, [merge(records)]);
    assert_eq!(transfer.handle(Input::Merged).unwrap(), []);
    // A new connection continues after the last record.
    let parts = vec![PartSelector::Requests { after: Some(RecordPosition::of(&record(1, 5))) }];
    let again = Output::PullAll(PullAll { request: 6, parts });
    assert_eq!(transfer.handle(Input::Disconnected).unwrap(), [again]);
    let records = PartContent::Requests(vec![]);
    let outputs = transfer.handle(part(6, &later, records.clone(), true)).unwrap();
    assert_eq!(outputs, [merge(records)]);

    assert_eq!(transfer.handle(Input::Merged).unwrap(), [Output::Adopt(head)]);
    let outputs = transfer.handle(Input::Adopted).unwrap();
    assert_eq!(outputs, [persist(&later, true), Output::Wait(later)]);
    assert_eq!(transfer.handle(Input::Visible).unwrap(), [Output::Done]);
}

#[test]
fn a_crashed_transfer_restarts_or_waits_for_the_log() {
    let goal = vector(&[("a", 5)]);
    let before = TransferGoal { seen: seen(&goal), is_adopted: false };
    let mut transfer = StateTransfer::new(before);
    assert_eq!(transfer.begin(), [pull(1, PartSelector::StateHead)]);
    // The earlier goal still applies.
    let less = vector(&[("a", 4)]);
    let head = head(&[], &[("a", 4)]);
    let outputs =
        transfer.handle(part(1, &less, PartContent::StateHead(head.clone()), true)).unwrap();
    let requests = pull_spans(2, &[]);
    assert_eq!(outputs, [merge(PartContent::StateHead(head)), requests]);
    transfer.handle(Input::Merged).unwrap();
    transfer.handle(part(2, &less, PartContent::Requests(vec![]), true)).unwrap();
    transfer.handle(Input::Merged).unwrap();
    let outputs = transfer.handle(Input::Adopted).unwrap();
    assert_eq!(outputs, [persist(&goal, true), Output::Wait(goal.clone())]);

    let mut transfer = StateTransfer::new(TransferGoal { seen: seen(&goal), is_adopted: true });
    assert_eq!(transfer.begin(), [Output::Wait(goal)]);
    assert_eq!(transfer.handle(Input::Visible).unwrap(), [Output::Done]);
}

#[test]
fn only_the_lost_pull_is_repeated() {
    let visible = vector(&[("a", 5)]);
    let mut transfer = StateTransfer::new(TransferGoal::default());
    transfer.begin();
    assert_eq!(transfer.handle(Input::Disconnected).unwrap(), [pull(2, PartSelector::StateHead)]);
    let head = head(&[1], &[("a", 5)]);
    transfer.handle(part(2, &visible, PartContent::StateHead(head), true)).unwrap();
    transfer.handle(Input::Merged).unwrap();
    transfer.handle(part(3, &visible, items(&["a"]), false)).unwrap();
    let rest = PartSelector::Items(Span { after: Some(key("a")), ..Span::of(table(1)) });
    assert_eq!(transfer.handle(Input::Disconnected).unwrap(), [pull(5, rest)]);
    // A response to the lost pull is refused.
    assert!(transfer.handle(part(4, &visible, items(&["b"]), true)).is_err());
}

#[test]
fn a_part_that_was_not_asked_for_is_refused() {
    let nothing = vector(&[]);
    let after_head = || {
        let mut transfer = StateTransfer::new(TransferGoal::default());
        transfer.begin();
        let head = PartContent::StateHead(head(&[1], &[]));
        transfer.handle(part(1, &nothing, head, true)).unwrap();
        transfer
    };
    let other =
        PartContent::Items { table: table(2), horizon: VersionVector::new(), items: vec![] };
    for input in [
        part(1, &nothing, items(&["a"]), true),
        part(2, &nothing, PartContent::Requests(vec![]), true),
        part(2, &nothing, other, true),
        // The part is not the last, but has no key to continue from.
        part(2, &nothing, items(&[]), false),
        Input::Adopted,
        Input::Visible,
    ] {
        assert!(after_head().handle(input.clone()).is_err(), "{input:?}");
    }
    // Keys must not go backwards.
    let mut transfer = after_head();
    transfer.handle(Input::Merged).unwrap();
    transfer.handle(part(2, &nothing, items(&["b"]), false)).unwrap();
    transfer.handle(Input::Merged).unwrap();
    assert!(transfer.handle(part(3, &nothing, items(&["a"]), true)).is_err());
    let mut transfer = after_head();
    transfer.handle(Input::Merged).unwrap();
    transfer.handle(part(2, &nothing, PartContent::NoSuchTable, true)).unwrap();
    let disordered = PartContent::Requests(vec![record(1, 5), record(2, 4)]);
    assert!(transfer.handle(part(3, &nothing, disordered, true)).is_err());
}

/// An old copy of `a`'s directory would reuse sequence 6, which local items already contain.
#[test]
fn known_positions_include_changes_that_only_items_have_seen() {
    let goal = seen(&vector(&[("a", 9), ("b", 1)]));
    let at = |seq| StreamPosition { seq, ..StreamPosition::default() };
    let known = |name, seq| goal.known(&replica(name), at(seq)).seq;
    assert_eq!((known("a", 5), known("b", 5), known("c", 5)), (9, 5, 5));
}

#[test]
fn only_streams_that_are_ahead_are_adopted() {
    let theirs = head(&[1], &[("a", 9), ("b", 7), ("c", 3)]);
    let adoptable = |ours: &[(&str, u64)], own: &str| {
        let ours = (&streams(ours), &Exceptions::default());
        theirs.adoptable(replica(own), ours).map(|adopted| adopted.streams)
    };
    let adopted = adoptable(&[("a", 2), ("b", 8), ("c", 3)], "c");
    assert_eq!(adopted, Ok(streams(&[("a", 9)])));
    assert_eq!(adoptable(&[], "d"), Ok(theirs.streams.clone()));
    // The donor has more of this replica's stream, or a different history of another.
    let forked = |name| AdoptionError::Forked { origin: replica(name) };
    assert_eq!(adoptable(&[("c", 2)], "c"), Err(forked("c")));
    let mut ours = streams(&[]);
    ours.set(replica("b"), StreamPosition { seq: 7, hash: RunningHash([1; 16]) });
    let ours = (&ours, &Exceptions::default());
    assert_eq!(theirs.adoptable(replica("c"), ours), Err(forked("b")));
}

#[test]
fn a_joining_region_refuses_streams_without_its_addition() {
    // The donor has merged another region's membership without advancing its streams.
    let since = Dot::new(replica("a"), 9);
    let address = MemberAddress::new("x:1").unwrap();
    let founding = Membership::founding([(region("a"), address.clone())]);
    let members = founding.after(MemberCommand::Add { region: region("d"), address }, since);
    let adopted = |entries: &[(&str, u64)], ours: &[(&str, u64)]| {
        let mut theirs = head(&[1], entries);
        Arc::make_mut(&mut theirs.catalog).update_members(members.clone());
        let ours = (&streams(ours), &Exceptions::default());
        theirs.adoptable(replica("d"), ours).map(|adopted| adopted.streams)
    };
    let too_early = Err(AdoptionError::BeforeTheAddition { since });
    assert_eq!(adopted(&[("a", 8), ("b", 7)], &[]), too_early);
    assert_eq!(adopted(&[("a", 9)], &[]), Ok(streams(&[("a", 9)])));
    assert_eq!(adopted(&[("a", 8), ("b", 7)], &[("a", 9)]), Ok(streams(&[("b", 7)])));
}

#[test]
fn quarantined_changes_are_adopted_with_their_stream() {
    let dot = |name, seq| Dot::new(replica(name), seq);
    let quarantine = |dots: &[Dot]| -> Exceptions {
        dots.iter().map(|dot| (*dot, QuarantineReason::WrongType)).collect()
    };
    // Change 2 of `a` is already applied here, and change 8 of `b` is beyond the stream.
    let exceptions = quarantine(&[dot("a", 2), dot("a", 3), dot("a", 9), dot("b", 8)]);
    let theirs = StateHead { exceptions: exceptions.into(), ..head(&[1], &[("a", 9), ("b", 7)]) };
    let adopt = |quarantined: &Exceptions| {
        let ours = streams(&[("a", 2), ("b", 7), ("c", 5)]);
        theirs.adoptable(replica("c"), (&ours, quarantined))
    };
    let expected = Adopted {
        streams: streams(&[("a", 9)]),
        exceptions: quarantine(&[dot("a", 3), dot("a", 9)]),
    };
    assert_eq!(adopt(&Exceptions::default()), Ok(expected.clone()));
    // Changes that the donor has also quarantined, or has not reached, do not block adoption.
    assert_eq!(adopt(&quarantine(&[dot("a", 2), dot("c", 5)])), Ok(expected));
    // The donor's items would bring in the effects of the quarantined change.
    let visible = dot("b", 7);
    assert_eq!(adopt(&quarantine(&[visible])), Err(AdoptionError::Quarantined { dot: visible }));

    let full = |n: u64| quarantine(&(1..=n).map(|seq| dot("d", seq)).collect::<Vec<_>>());
    assert!(adopt(&full(998)).is_ok());
    assert_eq!(adopt(&full(999)), Err(AdoptionError::TooManyExceptions { max: 1_000 }));
}
