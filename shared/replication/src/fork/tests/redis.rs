//! After a fork, a Redis counter has the increments of both histories that no deletion saw, each once.

use tombolo_datatypes::ItemLimits;
use tombolo_datatypes::redis::{Draft, Kind, add_decimals};

use super::*;

fn open(state: &ItemState) -> Draft {
    Draft::new(Some(Arc::new(state.clone())), 0)
}

/// Adds `by` to a counter for each `+`, adds it to a set for each `s`, sets that bit for each `b`, and deletes the key
/// for each `x`.
fn run(state: &mut ItemState, commands: &str, by: &str) -> Vec<Change> {
    let changes = commands.chars().filter_map(|command| {
        let mut draft = open(state);
        if command == '+' {
            let sum = add_decimals(draft.get(b"").as_deref().unwrap_or(b"0"), by.as_bytes());
            draft.increment(Kind::String, [].into(), sum.unwrap());
        } else if command == 'b' {
            draft.set_bit(by.parse().unwrap(), true);
        } else if command == 's' {
            draft.insert(Kind::Set, by.as_bytes().into(), [].into());
        } else {
            draft.delete();
        }
        let resolver = ResolverKind::Merge.resolver();
        let limits = ItemLimits { removal_bytes_max: 0, ..ItemLimits::default() };
        let delta =
            resolver.operate(state, from(), draft.into_operation()?, None, &limits).unwrap();
        let change = change(state.context().get(&from()) + 1, &[], written(delta.ctx, delta.body));
        apply(state, &change);
        Some(change)
    });
    changes.collect()
}

fn apply(state: &mut ItemState, change: &Change) {
    let Body::Items(items) = &change.body else { unreachable!("nothing is left over") };
    assert!(items[0].delta.references_only(|dot| state.context().contains(dot)));
    assert!(state.apply(change.dot, change.stamp, &items[0].delta));
}

#[test]
fn reauthored_increments_count_once() {
    let histories = ["", "+", "++", "x", "+x", "x+", "++x++", "x+x", "+x+x+"];
    let left = |commands: &str| commands.rsplit('x').next().unwrap().len();
    for common in histories {
        for (kept, forked) in
            histories.into_iter().flat_map(|one| histories.map(|other| (one, other)))
        {
            let mut state = ItemState::new(DataType::Redis);
            let mut rewriter = reauthorer(run(&mut state, common, "100").len() as u64, false);
            let changes = run(&mut state.clone(), forked, "1");
            run(&mut state, kept, "10");
            for change in changes {
                apply(&mut state, &rewriter.reauthor(&change).unwrap().change);
            }
            let shared = if kept.contains('x') || forked.contains('x') { 0 } else { left(common) };
            let sum = Some(100 * shared + 10 * left(kept) + left(forked)).filter(|it| *it > 0);
            let shown =
                open(&state).get(b"").map(|it| str::from_utf8(&it).unwrap().parse().unwrap());
            assert_eq!(shown, sum, "{common:?}, then {kept:?} and {forked:?}");
        }
    }
}

#[test]
fn the_bits_of_both_histories_stay() {
    let mut state = ItemState::new(DataType::Redis);
    let mut rewriter = reauthorer(run(&mut state, "b", "0").len() as u64, false);
    let changes = run(&mut state.clone(), "b", "1");
    run(&mut state, "b", "2");
    apply(&mut state, &rewriter.reauthor(&changes[0]).unwrap().change);
    assert_eq!(open(&state).get(b""), Some([0b1110_0000].into()));
}

#[test]
fn a_reauthored_clearing_leaves_the_members_of_the_other_history() {
    let mut state = ItemState::new(DataType::Redis);
    let mut rewriter = reauthorer(run(&mut state, "s", "common").len() as u64, false);
    let changes = run(&mut state.clone(), "sx", "forked");
    assert!(changes[1].deltas()[0].delta.clears_leaves());
    run(&mut state, "s", "kept");
    for change in changes {
        apply(&mut state, &rewriter.reauthor(&change).unwrap().change);
    }
    assert_eq!(open(&state).len(), 1);
    assert!(open(&state).get(b"kept").is_some());
}
