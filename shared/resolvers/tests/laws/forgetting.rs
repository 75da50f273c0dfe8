//! Garbage collection changes no read or decision, whenever and wherever it runs.

use proptest::prelude::*;
use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, ItemState};
use tombolo_resolvers::{ResolverKind, Shown};

use crate::every_pair;
use crate::history::{Change, Cut, all_changes, join, run_with_cuts, steps_with_cuts};

/// Joins `changes` in causal order. `picks` chooses the order and the moments of collection.
fn deliver(
    (data_type, kind): (DataType, ResolverKind),
    changes: &[Change],
    cuts: &[Cut],
    picks: &[u16],
) -> ItemState {
    let (mut state, mut applied) = (ItemState::new(data_type), VersionVector::new());
    let (mut waiting, mut cut) = (changes.to_vec(), VersionVector::new());
    let mut picks = picks.iter().cycle().copied();
    while !waiting.is_empty() {
        let pick = picks.next().unwrap();
        let heard = cuts.iter().filter(|cut| pick % 3 > 0 && applied.descends(&cut.deps));
        heard.for_each(|heard| cut.join(&heard.cut));
        if pick % 3 > 1 {
            state.forget(&cut);
        }
        let ready: Vec<_> =
            (0..waiting.len()).filter(|at| applied.descends(&waiting[*at].deps)).collect();
        let change = waiting.swap_remove(ready[usize::from(pick) % ready.len()]);
        cut.join(&change.cut);
        assert!(join(kind, &mut state, &change, &cut));
        applied.learn(change.written.dot);
    }
    state
}

/// Returns the visible values as JSON.
fn texts(kind: ResolverKind, state: &ItemState) -> Vec<String> {
    match kind.resolver().shown(state) {
        Shown::Nothing => Vec::new(),
        Shown::Value(value, _) => vec![value.to_json().as_str().to_owned()],
        Shown::Siblings(siblings) => {
            siblings.values().map(|(value, _)| value.as_str().to_owned()).collect()
        }
    }
}

fn all_cuts(cuts: &[Cut]) -> VersionVector {
    cuts.iter().fold(VersionVector::new(), |mut all, cut| {
        all.join(&cut.cut);
        all
    })
}

fn picks() -> impl Strategy<Value = Vec<u16>> {
    prop::collection::vec(any::<u16>(), 1..12)
}

proptest! {
    #[test]
    fn collection_commutes_with_merging(
        steps in steps_with_cuts(), one in picks(), other in picks(),
    ) {
        for (data_type, kind) in every_pair() {
            let (regions, cuts) = run_with_cuts(data_type, kind, &steps);
            let (changes, resolver) = (all_changes(&regions), kind.resolver());
            let [one, other] = [&one, &other]
                .map(|picks| deliver((data_type, kind), &changes, &cuts, picks));
            prop_assert_eq!(texts(kind, &one), texts(kind, &other), "{}", kind);
            prop_assert_eq!(resolver.records(&one), resolver.records(&other), "{}", kind);
            let cut = all_cuts(&cuts);
            prop_assert_eq!(one.compared(&cut), other.compared(&cut), "{}", kind);
        }
    }

    #[test]
    fn forgetting_shows_the_same_and_twice_is_as_once(steps in steps_with_cuts()) {
        for (data_type, kind) in every_pair() {
            let (regions, cuts) = run_with_cuts(data_type, kind, &steps);
            let resolver = kind.resolver();
            for region in &regions {
                let mut by_steps = region.state.clone();
                let heard = cuts.iter().filter(|cut| region.applied.descends(&cut.deps));
                let mut cut = region.cut.clone();
                for heard in heard {
                    cut.join(&heard.cut);
                    by_steps.forget(&cut);
                }
                let mut at_once = region.state.clone();
                let is_left = at_once.forget(&cut);
                prop_assert_eq!(&at_once, &by_steps, "{}", kind);
                prop_assert_eq!(at_once.forget(&cut), is_left);
                prop_assert_eq!(&at_once, &by_steps, "{}", kind);
                prop_assert_eq!(texts(kind, &at_once), texts(kind, &region.state));
                prop_assert_eq!(resolver.records(&at_once), resolver.records(&region.state));
                if !is_left {
                    prop_assert_eq!(&at_once, &ItemState::new(data_type));
                    prop_assert_eq!(region.state.compared(&cut), None);
                }
            }
        }
    }

    /// Healthy regions report no losses, whatever they applied beyond the horizon or collected within it.
    #[test]
    fn no_sound_region_seems_to_have_lost_anything(steps in steps_with_cuts(), picks in picks()) {
        for (data_type, kind) in every_pair() {
            let (regions, cuts) = run_with_cuts(data_type, kind, &steps);
            let cut = all_cuts(&cuts);
            let all = deliver((data_type, kind), &all_changes(&regions), &cuts, &picks);
            let sound = regions.iter().filter(|region| region.applied.descends(&cut));
            let states: Vec<_> = sound.map(|region| &region.state).chain([&all]).collect();
            for (one, other) in states.iter().flat_map(|one| states.iter().map(move |o| (one, o))) {
                let [mut ours, mut theirs] = [one, other].map(|state| ItemState::clone(state));
                ours.forget_beside(other, &cut);
                theirs.forget_beside(one, &cut);
                prop_assert_eq!(ours.settle_losses(&mut theirs, |_| None), Ok(()), "{}", kind);
            }
        }
    }

    /// Two converged regions may have collected different tombstones.
    #[test]
    fn who_has_applied_the_same_compares_equal_and_joins_to_the_same(
        steps in steps_with_cuts(), one in picks(), other in picks(),
    ) {
        for (data_type, kind) in every_pair() {
            let (regions, cuts) = run_with_cuts(data_type, kind, &steps);
            let changes = all_changes(&regions);
            let [mut one, mut other] = [&one, &other]
                .map(|picks| deliver((data_type, kind), &changes, &cuts, picks));
            let cut = all_cuts(&cuts);
            let before = one.clone();
            one.forget(&cut);
            if other.forget(&cut) {
                kind.resolver().join_states(&mut one, &other);
            }
            prop_assert_eq!(one.compared(&cut), before.compared(&cut), "{}", kind);
            prop_assert_eq!(texts(kind, &one), texts(kind, &before), "{}", kind);
        }
    }
}
