//! These tests check that a prepared change equals the one that the leader would have built itself.

use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_datatypes::{Element, Work, WriteId};

use super::*;
use crate::request::Ttl;

fn patch(text: &str) -> Operation {
    Operation::Patch(JsonText::parse(text.as_bytes()).unwrap())
}

fn fields(numbers: core::ops::Range<i64>) -> String {
    let fields: Vec<_> = numbers.map(|number| format!(r#""{number}":1"#)).collect();
    format!("{{{}}}", fields.join(","))
}

fn elements(numbers: core::ops::Range<i64>) -> Vec<Element> {
    numbers.map(|number| Element::new(&number.into()).unwrap()).collect()
}

/// Returns operations that fill trees of several levels, and remove from them.
fn histories() -> [(DataType, Vec<Operation>); 3] {
    let mut hash = Draft::new(None, 0);
    for number in 0..300 {
        hash.insert(Kind::Hash, number.to_string().as_bytes().into(), b"v"[..].into());
    }
    let documents = vec![
        put(&fields(0..300)),
        patch(&format!(r#"{{"merge":{{"nested":{}}}}}"#, fields(0..40))),
        put(&fields(200..400)),
        Operation::Delete,
        put(&fields(0..20)),
    ];
    let sets = vec![
        Operation::Elements { added: elements(0..600), removed: Vec::new() },
        Operation::Elements { added: elements(600..610), removed: elements(100..400) },
        Operation::Delete,
    ];
    [
        (DataType::Document, documents),
        (DataType::Set, sets),
        (DataType::Redis, vec![hash.into_operation().unwrap(), Operation::Delete]),
    ]
}

#[test]
fn a_prepared_change_equals_a_decided_one_here_and_in_a_peer() {
    for (data_type, operations) in histories() {
        let mut leaders = [leader("a"), leader("a")];
        let [defined, _] = leaders.each_mut().map(|leader| define(leader, "t", data_type));
        let [plain, preparing] = &mut leaders;
        let mut peer = leader("b");
        peer.apply(&defined, no_state).unwrap();
        let mut states = [None];
        for operation in operations {
            let request =
                IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([0; 16]) };
            let write = WriteCommand {
                request: Some(request.into()),
                ..command(TableId(defined.dot), "k", operation).into()
            };
            let preparation = preparing.preparer().command(write.clone(), &states);
            // Another change takes the provisional dot.
            plain.announce(2_000, Vec::new()).unwrap();
            peer.apply(&preparing.announce(2_000, Vec::new()).unwrap(), no_state).unwrap();
            assert!(preparation.is_current(preparing, &states, 0));
            let finished = preparing.finish(2_000, &write, preparation).unwrap();
            assert_eq!(finished, plain.decide(2_000, write, &[states[0].as_deref()]).unwrap());

            let joined = peer.preparer().remote(&finished.change, &states).unwrap();
            assert_eq!(
                peer.finish_remote(&finished.change, joined).states[0].1,
                *finished.items[0].state
            );
            assert_eq!(peer.applied(), plain.applied());
            peer.check_invariants();
            states = [Some(Arc::clone(&finished.items[0].state))];
        }
    }
}

#[test]
fn a_renamed_write_is_collected_by_its_final_dot_and_a_shared_one_is_not_renamed() {
    let id =
        |seq| WriteId { stamp: HybridTimestamp::new(seq, 0), dot: Dot::new(replica("a"), seq) };
    for (data_type, operations) in histories() {
        let resolver = shape(data_type).resolver.resolver();
        let mut state = ItemState::new(data_type);
        for (operation, seq) in operations.into_iter().zip((1..).step_by(2)) {
            let delta = resolver
                .operate(&state, replica("a"), operation, None, &ItemLimits::default())
                .unwrap();
            let mut joined = state.clone();
            resolver.join(&mut joined, id(seq), &delta);
            if seq == 1 {
                assert_eq!(joined.clone().rename_write(&delta, id(seq), id(seq + 1)), None);
            }
            let renamed = joined.rename_write(&delta, id(seq), id(seq + 1)).unwrap();
            resolver.join(&mut state, id(seq + 1), &delta);
            assert_eq!(renamed.latest_stamp(), state.latest_stamp());
            for last in [seq, seq + 1] {
                let horizon = VersionVector::from_iter([(replica("a"), last)]);
                let [ours, expected] = [&renamed, &state].map(|state| {
                    let mut state = state.clone();
                    state.collect_tombstones(&horizon);
                    (state.has_due_leaves(&horizon), state)
                });
                assert_eq!(ours, expected);
            }
        }
    }
}

#[test]
fn a_write_an_expiry_or_a_new_catalog_outdates_a_preparation() {
    let mut a = leader("a");
    let t = TableId(define(&mut a, "t", DataType::Document).dot);
    let write = WriteCommand::from(ItemCommand {
        ttl: Ttl::After(5),
        ..command(t, "k", put(r#"{"a":1}"#))
    });
    let first = a.decide(1, write.clone(), &[None]).unwrap().items.remove(0).state;
    let states = [Some(Arc::clone(&first))];
    let preparation = a.preparer().command(write.clone(), &states);
    assert!(preparation.is_current(&a, &[Some(Arc::new(ItemState::clone(&first)))], 4));
    assert!(!preparation.is_current(&a, &states, 5));
    let second = a.decide(1, write, &[Some(&first)]).unwrap().items.remove(0).state;
    assert!(!preparation.is_current(&a, &[Some(second)], 0));
    define(&mut a, "other", DataType::Flag);
    assert!(!preparation.is_current(&a, &states, 0));
}

#[test]
fn an_expired_item_is_deleted_by_a_preparation_of_its_own() {
    let mut a = leader("a");
    let t = TableId(define(&mut a, "t", DataType::Document).dot);
    let expiring = ItemCommand { ttl: Ttl::After(5), ..command(t, "k", put(r#"{"old":1}"#)) };
    let states = [Some(a.decide(1, expiring, &[None]).unwrap().items.remove(0).state)];
    let write =
        WriteCommand { clock_ms: 9, ..command(t, "k", patch(r#"{"merge":{"new":1}}"#)).into() };
    let preparation = a.preparer().command(write.clone(), &states);
    assert!(preparation.deletes_expired());
    let mut deletions = Vec::new();
    a.finish_deletions(1, &write, preparation, &mut deletions).unwrap();
    let preparation =
        a.preparer().command(write.clone(), &[Some(deletions[0].items.remove(0).state)]);
    assert!(!preparation.deletes_expired());
    let written = a.finish(1, &write, preparation).unwrap();
    assert_eq!(visible(&written).value().unwrap().to_json().as_str(), r#"{"new":1}"#);
}

#[test]
fn a_short_write_is_long_work_only_if_it_removes_much() {
    let mut a = leader("a");
    let t = TableId(define(&mut a, "t", DataType::Document).dot);
    let wide = put(&format!(r#"{{"wide":{}}}"#, fields(0..1_000)));
    let state = a.decide(1, command(t, "k", wide), &[None]).unwrap().items.remove(0).state;
    let work = |operation| a.operation_work(&t, &operation, Some(&state));
    assert!(work(patch(r#"{"set":{"/wide/7":2}}"#)) < Work::of_cells(10));
    for removal in [
        patch(r#"{"unset":["/wide"]}"#),
        patch(r#"{"set":{"/wide":1}}"#),
        put("{}"),
        Operation::Delete,
    ] {
        assert!(work(removal) > Work::of_cells(1_000));
    }
}
