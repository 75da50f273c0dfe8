//! These tests check the pruning and the undo log of a document with hidden writes.

use tombolo_datatypes::{ItemLimits, ItemState, WriteId};

use super::*;
use crate::leader::conflict_limits::prune_conflicts;
use crate::tentative::{self, Fate, TentativeItem};

const MERGE: ResolverKind = ResolverKind::Merge;

fn patch(text: &str) -> Operation {
    Operation::Patch(JsonText::parse(text.as_bytes()).unwrap())
}

/// Decides the next write of `region`. It closes the conflicts within `version`.
fn decide(
    state: &ItemState,
    region: &str,
    operation: Operation,
    version: Option<&VersionVector>,
) -> (WriteId, Delta) {
    let author = replica(region);
    let limits = ItemLimits::default();
    let dot = Dot::new(author, state.context().get(&author) + 1);
    let delta = MERGE.resolver().operate(state, author, operation, version, &limits).unwrap();
    (WriteId { dot, stamp: HybridTimestamp::new(dot.seq, 0) }, delta)
}

fn write(state: &mut ItemState, region: &str, operation: Operation) {
    let (written, delta) = decide(state, region, operation, None);
    MERGE.resolver().join(state, written, &delta);
}

/// Returns a document in which one region has removed `/a`, while another has written beneath it.
fn hiding(members: &[&str]) -> ItemState {
    let mut state = ItemState::new(DataType::Document);
    write(&mut state, "a", put(r#"{"a":{}}"#));
    let mut other = state.clone();
    write(&mut state, "a", patch(r#"{"unset":["/a"]}"#));
    for members in members {
        write(&mut other, "b", patch(&format!(r#"{{"merge":{{"a":{members}}}}}"#)));
    }
    state.join(&other);
    state
}

#[test]
fn the_fields_of_one_write_count_as_one_conflict() {
    let before = hiding(&[r#"{"p":1,"q":1}"#, r#"{"r":2,"s":2,"t":2}"#, r#"{"u":3,"v":3}"#]);
    for (conflicts_max, expected) in [(3, "pqrstuv"), (2, "rstuv"), (1, "uv")] {
        let mut state = before.clone();
        let resolver = MERGE.resolver();
        let (written, mut delta) = decide(&state, "a", patch(r#"{"merge":{"b":1}}"#), None);
        let limits = ItemLimits { conflicts_max, ..ItemLimits::default() };
        prune_conflicts(resolver, &state, &mut delta, &VersionVector::new(), &limits);
        resolver.join(&mut state, written, &delta);
        let left = resolver.open_conflicts(&state).into_iter();
        let left: String = left.map(|it| it.element.unwrap().pointer()).collect();
        assert_eq!(left.replace("/a/", ""), expected);
    }
}

#[test]
fn writes_prune_many_conflicts_in_portions_and_keep_the_latest() {
    let fields: Vec<_> = (0..1_200).map(|nth| format!(r#""f{nth}":1"#)).collect();
    let before = hiding(&[&format!("{{{}}}", fields.join(",")), r#"{"z":2}"#]);
    let resolver = MERGE.resolver();
    let first: VersionVector = [(replica("b"), 1)].into_iter().collect();
    let none = VersionVector::new();
    for (conflicts_max, expired, expected) in
        [(2, &none, [1_201; 2]), (1, &none, [201, 1]), (2, &first, [201, 1])]
    {
        let mut state = before.clone();
        let limits = ItemLimits { conflicts_max, ..ItemLimits::default() };
        for left in expected {
            let (written, mut delta) = decide(&state, "a", patch("{}"), None);
            prune_conflicts(resolver, &state, &mut delta, expired, &limits);
            resolver.join(&mut state, written, &delta);
            assert_eq!(resolver.conflict_count(&state), left);
        }
        assert_eq!(
            resolver.open_conflicts(&state).pop().unwrap().element.unwrap().pointer(),
            "/a/z"
        );
    }
}

#[test]
fn the_replay_of_an_undo_log_collects_the_deletions_that_the_author_had_collected() {
    let mut state = hiding(&[r#"{"x":1}"#]);
    let resolver = MERGE.resolver();
    let horizon = state.context().clone();
    let mut uncollected = state.clone();
    // The first write closes the conflict. The tombstone then hides nothing, so the second does not list it.
    for (operation, version) in [(put("{}"), Some(&horizon)), (put(r#"{"a":{"y":2}}"#), None)] {
        state.collect_tombstones(&horizon);
        let (written, delta) = decide(&state, "a", operation, version);
        let mark = Some(TentativeItem { committed: 0, increment: 0 });
        tentative::join(resolver, &mut state, (written, &delta), mark, (&horizon).into());
        resolver.join(&mut uncollected, written, &delta);
    }
    let shown = |state: &ItemState| resolver.visible(state).value().unwrap().to_json();
    assert_eq!(shown(&uncollected).as_str(), "{}");
    for fate in [Fate::Committed, Fate::Tentative] {
        let (replayed, _) = tentative::resolve(resolver, &state, |_| fate, &horizon);
        assert_eq!(shown(&replayed).as_str(), r#"{"a":{"y":2}}"#, "{fate:?}");
    }
    // A later write commits both, and moves them into the base.
    let (written, delta) = decide(&state, "a", patch(r#"{"merge":{"b":3}}"#), None);
    let mark = Some(TentativeItem { committed: written.dot.seq - 1, increment: 0 });
    tentative::join(resolver, &mut state, (written, &delta), mark, (&horizon).into());
    assert_eq!(shown(state.committed()).as_str(), r#"{"a":{"y":2}}"#);
}
