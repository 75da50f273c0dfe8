//! These tests check the exact outputs of the reconciler.

mod large_items;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{DataType, Delta, DeltaBody, ItemState, JsonText, RegisterDelta};

use super::*;
use crate::Key;
use crate::fixtures::{region, replica, vector};

const LIMITS: Limits = Limits { spans_max: 2, rounds_max: 2 };

static EMPTY_HORIZON: VersionVector = VersionVector::new();

fn table(seq: u64) -> TableId {
    TableId(Dot::new(replica("a"), seq))
}

fn key(text: &str) -> Key {
    Key::new(text).unwrap()
}

/// Returns a register that these changes of one region overwrote in sequence.
fn written(name: &str, seqs: impl IntoIterator<Item = u64>) -> ItemCopy {
    let mut state = ItemState::new(DataType::Register);
    let mut before = Vec::new();
    for seq in seqs {
        let dot = Dot::new(replica(name), seq);
        let value = Some(JsonText::from(i64::try_from(seq).unwrap()));
        let body = DeltaBody::Register(RegisterDelta(Some(value.into())));
        let delta = Delta::new(core::mem::replace(&mut before, vec![dot]), body);
        state.apply(dot, HybridTimestamp::new(seq, 0), &delta);
    }
    ItemCopy::State(Arc::new(state))
}

fn state(copy: &ItemCopy) -> Arc<ItemState> {
    Arc::clone(copy.state().unwrap())
}

/// Lists items by key, with a number in place of each digest.
fn listed(items: &[(&str, u8)]) -> Vec<ItemDigest> {
    items.iter().map(|(text, digest)| (key(text), Digest([*digest; 16]))).collect()
}

fn listing(span: Span, items: &[(&str, u8)], vector: &VersionVector) -> Listing {
    Listing { span, items: listed(items), vector: vector.clone() }
}

fn span(after: Option<&str>, to: Option<&str>) -> Span {
    Span { table: table(1), after: after.map(key), to: to.map(key) }
}

fn read(listing: Listing, rest: Option<Span>) -> Input {
    Input::Read { listing: Some(listing), rest }
}

fn compare(request: u64, listing: &Listing) -> Output {
    Output::Compare(Compare {
        request,
        vector: listing.vector.clone(),
        span: listing.span.clone(),
        digest: Digest::of_items(&listing.items),
    })
}

fn compared(request: u64, vector: &VersionVector, answer: Comparison) -> Input {
    Input::Compared(Compared { request, vector: vector.clone(), answer })
}

fn differs(items: &[(&str, u8)], up_to: Option<&str>) -> Comparison {
    Comparison::Differs { items: listed(items), up_to: up_to.map(key) }
}

fn offer(request: u64, vector: &VersionVector, items: &[(&str, &ItemCopy)]) -> Output {
    Output::Offer(Offer {
        request,
        vector: vector.clone(),
        horizon: VersionVector::new(),
        table: table(1),
        authority: vec![region("a")],
        items: items.iter().map(|(text, copy)| (key(text), (*copy).clone())).collect(),
    })
}

fn offered(request: u64, vector: &VersionVector, items: &[&ItemCopy]) -> Input {
    let items = items.iter().map(|copy| (*copy).clone()).collect();
    Input::Offered(Offered {
        request,
        vector: vector.clone(),
        horizon: VersionVector::new(),
        items,
    })
}

fn load(keys: &[&str], vector: &VersionVector) -> Output {
    let keys = keys.iter().map(|text| key(text)).collect();
    Output::Load { table: table(1), keys, vector: vector.clone() }
}

fn loaded(vector: &VersionVector, items: &[&ItemCopy]) -> Input {
    let items = items.iter().map(|copy| (*copy).clone()).collect();
    Input::Loaded { vector: vector.clone(), horizon: VersionVector::new(), items }
}

fn after_mismatch(
    ours: &[(&str, u8)],
    theirs: &[(&str, u8)],
    visible: &VersionVector,
) -> Reconciler {
    let mut reconciler = Reconciler::new(LIMITS, [table(1)], vec![region("a")]);
    reconciler.begin();
    let listing = listing(span(None, None), ours, visible);
    reconciler.handle(read(listing, None)).unwrap();
    reconciler.handle(compared(1, visible, differs(theirs, None))).unwrap();
    reconciler
}

#[test]
fn equal_spans_are_only_read_and_compared() {
    let visible = vector(&[("a", 9)]);
    let mut reconciler = Reconciler::new(LIMITS, [table(1), table(2)], vec![region("a")]);
    assert_eq!(reconciler.begin(), [Output::Read(span(None, None))]);

    let first = listing(span(None, Some("b")), &[("a", 1), ("b", 2)], &visible);
    let rest = span(Some("b"), None);
    let outputs = reconciler.handle(read(first.clone(), Some(rest.clone()))).unwrap();
    assert_eq!(outputs, [compare(1, &first), Output::Read(rest.clone())]);

    // Two spans are outstanding, so the next read waits for a response.
    let second = listing(rest, &[("c", 3)], &visible);
    assert_eq!(reconciler.handle(read(second.clone(), None)).unwrap(), [compare(2, &second)]);
    let outputs = reconciler.handle(compared(1, &visible, Comparison::Same)).unwrap();
    assert_eq!(outputs, [Output::Read(Span::of(table(2)))]);
    assert_eq!(reconciler.handle(compared(2, &visible, Comparison::Same)).unwrap(), []);

    // The second table was dropped meanwhile.
    let gone = Input::Read { listing: None, rest: None };
    let findings = Findings { spans: 2, compared_items: 3, ..Findings::default() };
    assert_eq!(reconciler.handle(gone).unwrap(), [Output::Done(findings)]);
    assert!(findings.is_identical());
}

#[test]
fn differing_items_are_joined_on_both_sides() {
    let visible = vector(&[("a", 9), ("b", 9)]);
    let mut reconciler = Reconciler::new(LIMITS, [table(1)], vec![region("a")]);
    reconciler.begin();
    let ours = listing(span(None, None), &[("here", 1), ("same", 2), ("older", 3)], &visible);
    let ours = Listing { items: listed(&[("here", 1), ("older", 3), ("same", 2)]), ..ours };
    reconciler.handle(read(ours, None)).unwrap();
    let theirs = differs(&[("older", 4), ("same", 2), ("there", 5)], None);
    let outputs = reconciler.handle(compared(1, &visible, theirs)).unwrap();
    assert_eq!(outputs, [load(&["here", "older", "there"], &visible)]);

    let one = written("a", [2]);
    let older = written("b", [4]);
    let newer = written("b", [4, 5]);
    let outputs = reconciler.handle(loaded(&visible, &[&one, &older, &ItemCopy::Absent])).unwrap();
    let items = [("here", &one), ("older", &older), ("there", &ItemCopy::Absent)];
    assert_eq!(outputs, [offer(2, &visible, &items)]);

    let outputs =
        reconciler.handle(offered(2, &visible, &[&ItemCopy::Absent, &newer, &older])).unwrap();
    let items = vec![(key("older"), state(&newer)), (key("there"), state(&older))];
    let join = Output::Join { table: table(1), items, vector: visible.clone() };
    assert_eq!(outputs, [join]);
    let findings = Findings {
        spans: 1,
        compared_items: 4,
        differing_items: 3,
        repaired_items: 2,
        ..Findings::default()
    };
    let joined = Input::Joined { left_over: 1 };
    assert_eq!(reconciler.handle(joined).unwrap(), [Output::Done(findings)]);
    assert!(!findings.is_identical());
}

#[test]
fn in_flight_items_are_rechecked_and_do_not_differ() {
    let (behind, ahead) = (vector(&[("a", 4)]), vector(&[("a", 5)]));
    let mut reconciler = after_mismatch(&[("k", 1)], &[("k", 2)], &ahead);
    let old = written("a", [4]);
    let new = written("a", [4, 5]);
    let newest = written("a", [4, 5, 6]);
    // The peer is one change behind in every round.
    reconciler.handle(loaded(&ahead, &[&new])).unwrap();
    let outputs = reconciler.handle(offered(2, &behind, &[&old])).unwrap();
    assert_eq!(outputs, [load(&["k"], &ahead)]);
    reconciler.handle(loaded(&vector(&[("a", 6)]), &[&newest])).unwrap();
    let outputs = reconciler.handle(offered(3, &ahead, &[&new])).unwrap();
    let findings =
        Findings { spans: 1, compared_items: 1, in_flight_items: 1, ..Findings::default() };
    assert_eq!(outputs, [Output::Done(findings)]);
    assert!(findings.is_identical());
}

#[test]
fn an_item_that_converges_before_its_recheck_is_equal() {
    let visible = vector(&[("a", 5)]);
    let mut reconciler = after_mismatch(&[("k", 1)], &[("k", 2)], &visible);
    let old = written("a", [4]);
    let new = written("a", [4, 5]);
    reconciler.handle(loaded(&visible, &[&new])).unwrap();
    reconciler.handle(offered(2, &vector(&[("a", 4)]), &[&old])).unwrap();
    reconciler.handle(loaded(&visible, &[&new])).unwrap();
    let findings = Findings { spans: 1, compared_items: 1, ..Findings::default() };
    let outputs = reconciler.handle(offered(3, &visible, &[&new])).unwrap();
    assert_eq!(outputs, [Output::Done(findings)]);
}

#[test]
fn in_flight_changes_do_not_hide_a_lost_write() {
    let (initiator, responder) = (vector(&[("a", 9), ("b", 3)]), vector(&[("a", 9), ("b", 4)]));
    // The peer's item lacks an applied change, and has one that is still in flight.
    let (ours, theirs) = (written("a", [9]), written("b", [4]));
    let seen = verdict((&ours, &initiator), (&theirs, &responder), &EMPTY_HORIZON);
    assert_eq!(seen, ItemVerdict::Different);
    // The peer has not applied all changes in the offered state, so the join must wait.
    let mut both = ItemState::clone(&state(&written("a", [10])));
    both.join(&state(&written("b", [2])));
    let ahead = vector(&[("a", 10), ("b", 9)]);
    let ours = ItemCopy::State(Arc::new(both));
    let seen = verdict((&ours, &ahead), (&ItemCopy::Absent, &responder), &EMPTY_HORIZON);
    assert_eq!(seen, ItemVerdict::DifferentYetAhead);
}

/// Otherwise a lagging region's state could resurrect an item whose tombstone is collected.
#[test]
fn differences_are_in_flight_while_one_side_is_behind_the_horizon() {
    let (horizon, behind) = (vector(&[("a", 5)]), vector(&[("a", 3)]));
    let old = written("a", [3]);
    let new = written("a", [6]);
    let visible = vector(&[("a", 6)]);
    let asked = verdict((&old, &behind), (&new, &visible), &horizon);
    assert_eq!(
        (asked, verdict((&new, &visible), (&old, &behind), &horizon)),
        (ItemVerdict::InFlight, asked)
    );
    // Once both have applied the horizon, a missing write is a real difference.
    assert_eq!(verdict((&old, &visible), (&new, &visible), &horizon), ItemVerdict::Different);
}

#[test]
fn states_of_the_same_changes_that_differ_are_different() {
    let visible = vector(&[("a", 9)]);
    let other = ItemCopy::State(Arc::new(ItemState::from_parts(
        vector(&[("a", 9)]),
        ItemState::new(DataType::Register).value().clone(),
    )));
    let seen = verdict((&written("a", [9]), &visible), (&other, &visible), &EMPTY_HORIZON);
    assert_eq!(seen, ItemVerdict::Different);
    // A state that is ahead of its own region is damaged, not in flight.
    let seen =
        verdict((&written("a", [9]), &visible), (&written("a", [10]), &visible), &EMPTY_HORIZON);
    assert_eq!(seen, ItemVerdict::DifferentYetAhead);
    let seen = verdict((&ItemCopy::TooLarge, &visible), (&other, &visible), &EMPTY_HORIZON);
    assert_eq!(seen, ItemVerdict::TooLarge);
}

#[test]
fn an_oversized_item_is_reported_as_unrepaired() {
    let visible = vector(&[("a", 5)]);
    let mut reconciler = after_mismatch(&[("k", 1)], &[("k", 2)], &visible);
    for request in [2, 3] {
        reconciler.handle(loaded(&visible, &[&ItemCopy::TooLarge])).unwrap();
        let outputs = reconciler.handle(offered(request, &visible, &[&ItemCopy::Absent])).unwrap();
        if request == 3 {
            let findings =
                Findings { spans: 1, compared_items: 1, differing_items: 1, ..Findings::default() };
            assert_eq!(outputs, [Output::Done(Findings { oversized_items: 1, ..findings })]);
        }
    }
}

/// A join would bypass the peer's quarantine.
#[test]
fn an_item_with_a_quarantined_change_is_reported_as_unrepaired() {
    let visible = vector(&[("a", 3)]);
    let seen = written("a", [2]);
    let earlier = written("a", [1]);
    let later = written("a", [2, 3]);
    let mut reconciler = after_mismatch(&[("k", 1), ("l", 1), ("m", 1)], &[("m", 2)], &visible)
        .with_peer_only_quarantined(vec![Dot::new(replica("a"), 2)]);
    reconciler.handle(loaded(&visible, &[&seen, &earlier, &later])).unwrap();
    let theirs = [&ItemCopy::Absent, &ItemCopy::Absent, &earlier];
    let outputs = reconciler.handle(offered(2, &visible, &theirs)).unwrap();
    let findings = Findings {
        spans: 1,
        compared_items: 3,
        differing_items: 3,
        repaired_items: 1,
        ..Findings::default()
    };
    assert_eq!(outputs, [Output::Done(findings)]);
}

#[test]
fn items_that_overflow_a_frame_go_in_the_next() {
    let visible = vector(&[("a", 9)]);
    let mut reconciler = after_mismatch(&[("a", 1), ("b", 1), ("c", 1)], &[], &visible);
    let one = written("a", [2]);
    // Two fit into the offer, one into its answer.
    let outputs = reconciler.handle(loaded(&visible, &[&one, &one])).unwrap();
    assert_eq!(outputs, [offer(2, &visible, &[("a", &one), ("b", &one)])]);
    let outputs = reconciler.handle(offered(2, &visible, &[&ItemCopy::Absent])).unwrap();
    assert_eq!(outputs, [load(&["b", "c"], &visible)]);
    reconciler.handle(loaded(&visible, &[&one, &one])).unwrap();
    let nothing = [&ItemCopy::Absent, &ItemCopy::Absent];
    let outputs = reconciler.handle(offered(3, &visible, &nothing)).unwrap();
    let findings = Findings {
        spans: 1,
        compared_items: 3,
        differing_items: 3,
        repaired_items: 3,
        ..Findings::default()
    };
    assert_eq!(outputs, [Output::Done(findings)]);
}

#[test]
fn the_unlisted_rest_of_a_span_is_compared_again() {
    let visible = vector(&[("a", 9)]);
    let mut reconciler = Reconciler::new(LIMITS, [table(1)], vec![region("a")]);
    reconciler.begin();
    let ours = listing(span(None, None), &[("a", 1), ("c", 1)], &visible);
    reconciler.handle(read(ours, None)).unwrap();
    let theirs = differs(&[("a", 1), ("b", 1)], Some("b"));
    let outputs = reconciler.handle(compared(1, &visible, theirs)).unwrap();
    assert_eq!(outputs, [Output::Read(span(Some("b"), None)), load(&["b"], &visible)]);
}

#[test]
fn reading_goes_on_after_a_full_window_of_spans_without_differing_items() {
    let visible = vector(&[("a", 9)]);
    let limits = Limits { spans_max: 1, ..LIMITS };
    let mut reconciler = Reconciler::new(limits, [table(1)], vec![region("a")]);
    reconciler.begin();
    let ours = listing(span(None, None), &[("a", 1), ("c", 1)], &visible);
    reconciler.handle(read(ours, None)).unwrap();
    // The peer's list ends before the difference, so the round sends nothing.
    let theirs = differs(&[("a", 1)], Some("a"));
    let outputs = reconciler.handle(compared(1, &visible, theirs)).unwrap();
    assert_eq!(outputs, [Output::Read(span(Some("a"), None))]);
}

#[test]
fn a_table_that_the_peer_lacks_is_waited_for_before_it_is_missing() {
    let before = vector(&[]);
    let after = vector(&[("a", 1)]);
    let start = || {
        let mut reconciler = Reconciler::new(LIMITS, [table(1)], vec![region("a")]);
        reconciler.begin();
        reconciler.handle(read(listing(span(None, None), &[], &after), None)).unwrap();
        reconciler
    };
    // The peer has not received the definition.
    let outputs = start().handle(compared(1, &before, Comparison::NoSuchTable)).unwrap();
    assert_eq!(outputs, [Output::Done(Findings { spans: 1, ..Findings::default() })]);

    // Either the peer's drop is still in flight, or the peer has lost the table.
    let awaited = Input::Awaited { table: table(1) };
    let again = Output::Read(Span::of(table(1)));
    let wait = || Output::Await { table: table(1), vector: after.clone() };
    let mut dropped = start();
    let outputs = dropped.handle(compared(1, &after, Comparison::NoSuchTable)).unwrap();
    assert_eq!(outputs, [wait()]);
    assert_eq!(dropped.handle(awaited.clone()).unwrap(), [again]);
    let gone = Input::Read { listing: None, rest: None };
    let outputs = dropped.handle(gone).unwrap();
    assert_eq!(outputs, [Output::Done(Findings { spans: 1, ..Findings::default() })]);

    let mut lost = start();
    lost.handle(compared(1, &after, Comparison::NoSuchTable)).unwrap();
    lost.handle(awaited).unwrap();
    lost.handle(read(listing(span(None, None), &[], &after), None)).unwrap();
    let outputs = lost.handle(compared(2, &after, Comparison::NoSuchTable)).unwrap();
    let findings = Findings { spans: 2, missing_tables: 1, ..Findings::default() };
    assert_eq!(outputs, [Output::Done(findings)]);
    assert!(!findings.is_identical());
}

#[test]
fn unexpected_responses_are_refused() {
    let visible = vector(&[("a", 9)]);
    let part = || {
        let mut reconciler = Reconciler::new(LIMITS, [table(1)], vec![region("a")]);
        reconciler.begin();
        let ours = listing(span(None, Some("m")), &[("a", 1)], &visible);
        reconciler.handle(read(ours, None)).unwrap();
        reconciler
    };
    for answer in [
        compared(2, &visible, Comparison::Same),
        // These responses have keys outside the span, or invalid bounds.
        compared(1, &visible, differs(&[("z", 1)], None)),
        compared(1, &visible, differs(&[("b", 1)], Some("z"))),
        compared(1, &visible, differs(&[("c", 1)], Some("b"))),
        compared(1, &visible, differs(&[], Some("z"))),
        offered(1, &visible, &[]),
        loaded(&visible, &[]),
    ] {
        assert!(part().handle(answer.clone()).is_err(), "{answer:?}");
    }
    for items in [&[][..], &[&ItemCopy::Absent, &ItemCopy::Absent]] {
        let mut reconciler = after_mismatch(&[("k", 1)], &[("k", 2)], &visible);
        reconciler.handle(loaded(&visible, &[&ItemCopy::Absent])).unwrap();
        assert!(reconciler.handle(offered(2, &visible, items)).is_err());
    }
}

#[test]
fn the_responder_joins_only_differing_items() {
    let visible = vector(&[("a", 5)]);
    let old = written("a", [4]);
    let new = written("a", [4, 5]);
    let nothing = ItemCopy::Absent;
    let Output::Offer(asked) =
        offer(1, &visible, &[("a", &new), ("b", &new), ("c", &new), ("d", &nothing)])
    else {
        unreachable!("an offer is an offer");
    };
    let ours = [old.clone(), new.clone(), nothing, old];
    let joined = |applied: &VersionVector| -> Vec<String> {
        to_join(&asked, &ours, (applied, &EMPTY_HORIZON))
            .map(|(key, _)| key.as_str().to_owned())
            .collect()
    };
    assert_eq!(joined(&visible), ["a", "c", "d"]);
    // The change is in flight until the responder has applied it.
    assert_eq!(joined(&vector(&[("a", 4)])), ["d"]);
}
