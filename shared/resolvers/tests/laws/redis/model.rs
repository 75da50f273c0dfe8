//! The model computes a counter or a field from the commands and their causal order alone.

use core::ops::Range;

use proptest::prelude::*;
use tombolo_datatypes::{DataType, Operation};
use tombolo_resolvers::ResolverKind;

use super::{open, script};
use crate::forgetting::deliver;
use crate::history::{Change, Step, all_changes, run_with_gc, steps_with_gc};

/// One change's effect on the element.
struct Event<'a> {
    change: &'a Change,
    resets: bool,
    value: Option<i64>,
    by: Option<i64>,
}

fn event<'a>(change: &'a Change, script: &str) -> Event<'a> {
    let mut event = Event { change, resets: false, value: None, by: None };
    for command in script.split("; ") {
        match command.split(' ').collect::<Vec<_>>()[..] {
            ["DEL"] | ["HDEL", "f"] => event.resets = true,
            ["SET", it] | ["HSET", "f", it] => {
                (event.resets, event.value) = (true, it.parse().ok());
            }
            ["INCR", it] | ["HINCR", "f", it] => event.by = it.parse().ok(),
            _ => {}
        }
    }
    event
}

/// Runs `steps` with deletions and `scripts` only, and compares the element `name` with the model in every region.
fn check(mut steps: Vec<Step>, scripts: Range<u8>, name: &str) {
    for step in &mut steps {
        if let Step::Operate(at, choice) | Step::OperateOn(at, choice, _) = *step {
            let script = scripts.start + choice / 8 % (scripts.end - scripts.start);
            *step =
                Step::Operate(at, if choice % 8 == 0 { 0 } else { 8 * script + 3 + choice % 5 });
        }
    }
    let (regions, horizons) = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps);
    let changes = all_changes(&regions);
    let all = deliver((DataType::Redis, ResolverKind::Merge), &changes, &horizons, &[2]);
    for (state, log) in regions.iter().map(|it| (&it.state, &it.log)).chain([(&all, &changes)]) {
        let events = log.iter().map(|change| {
            let choice = regions.iter().find_map(|it| it.choices.get(&change.written.dot)).unwrap();
            let script = script(*choice);
            event(change, if change.operation == Operation::Delete { "DEL" } else { &script })
        });
        let events: Vec<_> = events.collect();
        let is_unseen = |event: &&Event<'_>| {
            !events.iter().any(|it| it.resets && it.change.deps.contains(&event.change.written.dot))
        };
        // A later deletion beats a string's value, but not a field's.
        let bases = events.iter().filter(|it| it.value.is_some() || it.resets && name.is_empty());
        let base = bases
            .filter(is_unseen)
            .max_by_key(|it| (it.change.written.stamp, it.value.is_some(), it.change.written.dot));
        let increments = events.iter().filter(is_unseen).filter_map(|it| it.by);
        let sum = increments.chain(base.and_then(|it| it.value)).reduce(|sum, it| sum + it);
        let shown = open(state, 0).get(name.as_bytes());
        assert_eq!(shown.map(|it| str::from_utf8(&it).unwrap().parse().unwrap()), sum);
    }
}

proptest! {
    #[test]
    fn a_counter_is_the_winning_set_plus_the_increments_that_no_set_or_del_saw(steps in steps_with_gc()) {
        check(steps, 0..3, "");
    }

    #[test]
    fn a_field_holds_exactly_what_no_removal_or_later_value_saw(steps in steps_with_gc()) {
        check(steps, 3..8, "f");
    }
}
