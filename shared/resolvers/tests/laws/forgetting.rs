//! Garbage collection changes no read or decision, whenever and wherever it runs.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, ItemState};
use tombolo_resolvers::{ResolverKind, VisibleItem};

use crate::every_pair;
use crate::history::{Change, HorizonChange, all_changes, join, run_with_gc, steps_with_gc};

const HAVE_LEAVES: [DataType; 4] =
    [DataType::Set, DataType::Document, DataType::Redis, DataType::Revisions];

/// Joins `changes` in causal order. `picks` chooses the order and the moments of collection.
pub(crate) fn deliver(
    (data_type, kind): (DataType, ResolverKind),
    changes: &[Change],
    horizons: &[HorizonChange],
    picks: &[u16],
) -> ItemState {
    let mut state = ItemState::new(data_type);
    let mut applied = VersionVector::new();
    let mut waiting = changes.to_vec();
    let mut horizon = VersionVector::new();
    let mut picks = picks.iter().cycle().copied();
    while !waiting.is_empty() {
        let pick = picks.next().unwrap();
        let learned =
            horizons.iter().filter(|horizon| pick % 3 > 0 && applied.descends(&horizon.deps));
        learned.for_each(|learned| horizon.join(&learned.horizon));
        if pick % 3 > 1 {
            state.collect_tombstones(&horizon);
        }
        let ready: Vec<_> =
            (0..waiting.len()).filter(|at| applied.descends(&waiting[*at].deps)).collect();
        let change = waiting.swap_remove(ready[usize::from(pick) % ready.len()]);
        horizon.join(&change.horizon);
        assert!(join(kind, &mut state, &change, &horizon));
        applied.learn(change.written.dot);
    }
    state
}

/// Returns the visible values as JSON.
fn texts(kind: ResolverKind, state: &ItemState) -> Vec<String> {
    match kind.resolver().visible(state) {
        VisibleItem::Absent => Vec::new(),
        VisibleItem::Value(value, _) => vec![value.to_json().as_str().to_owned()],
        VisibleItem::Siblings(siblings) => {
            siblings.values().map(|(value, _)| value.as_str().to_owned()).collect()
        }
    }
}

fn latest_horizon(horizons: &[HorizonChange]) -> VersionVector {
    horizons.iter().fold(VersionVector::new(), |mut all, horizon| {
        all.join(&horizon.horizon);
        all
    })
}

fn picks() -> impl Strategy<Value = Vec<u16>> {
    prop::collection::vec(any::<u16>(), 1..12)
}

proptest! {
    #[test]
    fn collection_commutes_with_merging(
        steps in steps_with_gc(), one in picks(), other in picks(),
    ) {
        for (data_type, kind) in every_pair() {
            let (regions, horizons) = run_with_gc(data_type, kind, &steps);
            let changes = all_changes(&regions);
            let resolver = kind.resolver();
            let [one, other] = [&one, &other]
                .map(|picks| deliver((data_type, kind), &changes, &horizons, picks));
            prop_assert_eq!(texts(kind, &one), texts(kind, &other), "{}", kind);
            prop_assert_eq!(resolver.all_conflicts(&one), resolver.all_conflicts(&other), "{}", kind);
            let horizon = latest_horizon(&horizons);
            prop_assert_eq!(one.normalized(&horizon), other.normalized(&horizon), "{}", kind);
        }
    }

    #[test]
    fn collection_is_invisible_and_idempotent(steps in steps_with_gc()) {
        for (data_type, kind) in every_pair() {
            let (regions, horizons) = run_with_gc(data_type, kind, &steps);
            let resolver = kind.resolver();
            for region in &regions {
                let mut by_steps = region.state.clone();
                let learned = horizons.iter().filter(|horizon| region.applied.descends(&horizon.deps));
                let mut horizon = region.horizon.clone();
                for learned in learned {
                    horizon.join(&learned.horizon);
                    by_steps.collect_tombstones(&horizon);
                }
                let mut at_once = region.state.clone();
                let is_left = at_once.collect_tombstones(&horizon);
                prop_assert_eq!(&at_once, &by_steps, "{}", kind);
                prop_assert_eq!(at_once.collect_tombstones(&horizon), is_left);
                prop_assert_eq!(&at_once, &by_steps, "{}", kind);
                prop_assert_eq!(texts(kind, &at_once), texts(kind, &region.state));
                prop_assert_eq!(resolver.all_conflicts(&at_once), resolver.all_conflicts(&region.state));
                if !is_left {
                    prop_assert_eq!(&at_once, &ItemState::new(data_type));
                    prop_assert_eq!(region.state.normalized(&horizon), None);
                }
            }
        }
    }

    /// Healthy regions report no losses, whatever they applied beyond the horizon or collected within it.
    #[test]
    fn healthy_regions_report_no_losses(steps in steps_with_gc(), picks in picks()) {
        for (data_type, kind) in every_pair() {
            let (regions, horizons) = run_with_gc(data_type, kind, &steps);
            let horizon = latest_horizon(&horizons);
            let all = deliver((data_type, kind), &all_changes(&regions), &horizons, &picks);
            let healthy = regions.iter().filter(|region| region.applied.descends(&horizon));
            let states: Vec<_> = healthy.map(|region| &region.state).chain([&all]).collect();
            for (one, other) in states.iter().flat_map(|one| states.iter().map(move |o| (one, o))) {
                let [mut ours, mut theirs] = [one, other].map(|state| ItemState::clone(state));
                ours.collect_before_join(other, &horizon);
                theirs.collect_before_join(one, &horizon);
                prop_assert_eq!(ours.repair_losses(&mut theirs, |_| None), Ok(()), "{}", kind);
            }
        }
    }

    /// Two converged regions may have collected different tombstones.
    #[test]
    fn joining_converged_regions_changes_nothing(
        steps in steps_with_gc(), one in picks(), other in picks(),
    ) {
        for (data_type, kind) in every_pair() {
            let (regions, horizons) = run_with_gc(data_type, kind, &steps);
            let changes = all_changes(&regions);
            let [mut one, mut other] = [&one, &other]
                .map(|picks| deliver((data_type, kind), &changes, &horizons, picks));
            let horizon = latest_horizon(&horizons);
            let before = one.clone();
            one.collect_tombstones(&horizon);
            if other.collect_tombstones(&horizon) {
                kind.resolver().join_states(&mut one, &other);
            }
            prop_assert_eq!(one.normalized(&horizon), before.normalized(&horizon), "{}", kind);
            prop_assert_eq!(texts(kind, &one), texts(kind, &before), "{}", kind);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(200) })]

    #[test]
    fn a_write_need_only_collect_what_it_touches(steps in steps_with_gc(), portion in 0..2_usize) {
        for (data_type, kind) in every_pair().filter(|(data_type, _)| HAVE_LEAVES.contains(data_type)) {
            let resolver = kind.resolver();
            for region in run_with_gc(data_type, kind, &steps).0 {
                let mut eager = ItemState::new(data_type);
                let mut lazy = eager.clone();
                let mut horizon = VersionVector::new();
                for change in &region.log {
                    horizon.join(&change.horizon);
                    join(kind, &mut eager, change, &horizon);
                    lazy.collect_portion((&horizon).into(), portion);
                    lazy.collect_touched(&horizon, &change.delta);
                    resolver.join(&mut lazy, change.written, &change.delta);
                    prop_assert_eq!(resolver.conflict_count(&lazy), resolver.open_conflicts(&lazy).len());
                }
                prop_assert_eq!(resolver.all_conflicts(&lazy), resolver.all_conflicts(&eager));
                prop_assert_eq!(lazy.collect_tombstones(&horizon), eager.collect_tombstones(&horizon));
                prop_assert_eq!(lazy, eager, "{}", kind);
            }
        }
    }
}
