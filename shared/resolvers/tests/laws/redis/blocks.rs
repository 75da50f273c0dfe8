//! The models of a bitmap and of a HyperLogLog know only the commands and their causal order.

use proptest::prelude::*;
use tombolo_datatypes::redis::HyperLogLog;
use tombolo_datatypes::{DataType, ItemState, Operation};
use tombolo_resolvers::ResolverKind;

use super::{SCRIPTS, bit_of, elements_of, open};
use crate::forgetting::deliver;
use crate::history::{Change, Step, all_changes, run_with_gc, steps_with_gc};

/// A change that is no deletion.
struct Write<'a> {
    change: &'a Change,
    /// The digit in its script.
    digit: usize,
    /// The state that its author had after it.
    result: &'a ItemState,
    /// True if a deletion has seen it.
    is_deleted: bool,
}

fn follows(later: &Change, earlier: &Change) -> bool {
    later.deps.contains(&earlier.written.dot)
}

/// Runs `steps` with one script and a few deletions. Passes `check` each region's state, with the writes behind it.
fn check_states(mut steps: Vec<Step>, script: &str, check: impl Fn(&ItemState, &[Write<'_>])) {
    let first =
        u8::try_from(8 * SCRIPTS.iter().position(|known| *known == script).unwrap()).unwrap();
    for step in &mut steps {
        if let Step::Operate(at, choice) | Step::OperateOn(at, choice, _) = *step {
            *step = Step::Operate(at, if choice < 24 { 0 } else { first + 3 + choice % 3 });
        }
    }
    let (regions, horizons) = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps);
    let changes = all_changes(&regions);
    let all = deliver((DataType::Redis, ResolverKind::Merge), &changes, &horizons, &[2]);
    for (state, log) in
        regions.iter().map(|region| (&region.state, &region.log)).chain([(&all, &changes)])
    {
        let (deletions, others): (Vec<_>, Vec<_>) =
            log.iter().partition(|change| change.operation == Operation::Delete);
        let writes = others.into_iter().map(|change| {
            let dot = change.written.dot;
            let author = regions.iter().find(|region| region.replica == dot.replica).unwrap();
            let at = author.log.iter().position(|known| known.written.dot == dot).unwrap();
            Write {
                change,
                digit: usize::from(author.choices[&dot] % 8),
                result: &author.snapshots[at],
                is_deleted: deletions.iter().any(|deletion| follows(deletion, change)),
            }
        });
        let writes: Vec<_> = writes.collect();
        assert_eq!(open(state, 0).is_empty(), writes.iter().all(|write| write.is_deleted));
        assert!(!state.is_contested());
        check(state, &writes);
    }
}

fn check_bit(state: &ItemState, writes: &[Write<'_>], offset: usize) {
    let shown = bit_of(&open(state, 0), offset);
    let flips: Vec<_> = writes.iter().filter(|write| write.digit == offset).collect();
    let mut latest = flips.clone();
    latest.retain(|flip| !flips.iter().any(|other| follows(other.change, flip.change)));
    if flips.is_empty() {
        assert!(!shown);
    } else if latest.iter().all(|flip| !flip.is_deleted) {
        assert!(latest.iter().any(|flip| bit_of(&open(flip.result, 0), offset) == shown));
    }
}

fn check_union(state: &ItemState, writes: &[Write<'_>]) {
    let mut kept = HyperLogLog::default();
    let mut added = HyperLogLog::default();
    for write in writes {
        // An element that its author already counted was not written again.
        let is_kept = writes.iter().all(|other| other.digit != write.digit || !other.is_deleted);
        for element in elements_of(&write.digit.to_string()) {
            added.add(element.as_bytes());
            if is_kept {
                kept.add(element.as_bytes());
            }
        }
    }
    let shown = open(state, 0).string_parts().hyperloglog().unwrap();
    assert_eq!(kept.beyond(&shown), []);
    assert_eq!(shown.beyond(&added), []);
}

proptest! {
    #[test]
    fn a_bit_shows_a_flip_that_no_other_has_seen(steps in steps_with_gc()) {
        check_states(steps, "FLIP #", |state, writes| (2..6).for_each(|offset| check_bit(state, writes, offset)));
    }

    #[test]
    fn a_hyperloglog_has_all_elements_that_no_del_saw_and_none_that_nobody_added(steps in steps_with_gc()) {
        check_states(steps, "PFADD #", check_union);
    }
}
