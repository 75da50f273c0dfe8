//! A function gets the same inputs in every region, also if its table had another resolver before.

use proptest::prelude::*;
use tombolo_datatypes::{DataType, ItemState, JsonText, Operation};
use tombolo_resolvers::{Input, ResolverKind};

use crate::history::{Step, all_changes, run, run_with_gc, steps_with_gc};
use crate::{forgetting, picks};

const TYPE: DataType = DataType::Register;
const CUSTOM: ResolverKind = ResolverKind::Custom;

/// Generates a first resolver, and steps in which each region moves to `custom` at a time of its own.
fn moves() -> impl Strategy<Value = (ResolverKind, Vec<Step>)> {
    let first = prop::sample::select(vec![ResolverKind::LastWriteWins, ResolverKind::Siblings]);
    (first, steps_with_gc(), any::<[usize; 3]>()).prop_map(|(first, mut steps, places)| {
        for (region, place) in places.into_iter().enumerate() {
            steps.insert(place % (steps.len() + 1), Step::MoveToCustom(region));
        }
        (first, steps)
    })
}

proptest! {
    /// One side applies all changes before it learns of the move, and the other after.
    #[test]
    fn inputs_depend_on_no_order_move_or_collection(
        (first, steps) in moves(), one in picks(), other in picks(),
    ) {
        let (regions, horizons) = run_with_gc(TYPE, first, &steps);
        let changes = all_changes(&regions);
        let one = forgetting::deliver((TYPE, first), &changes, &horizons, &one);
        let other = forgetting::deliver((TYPE, CUSTOM), &changes, &horizons, &other);
        prop_assert_eq!(Input::contested(&one), Input::contested(&other));
        let mut uncollected = ItemState::new(TYPE);
        for change in &changes {
            CUSTOM.resolver().join(&mut uncollected, change.written, &change.delta);
        }
        let values = |state: &ItemState| {
            let live = state.register().unwrap().live.iter();
            live.filter(|write| write.value.value.is_some()).map(|write| write.dot).collect::<Vec<_>>()
        };
        prop_assert_eq!(values(&one), values(&uncollected));
    }

    #[test]
    fn a_write_replaces_all_inputs_that_it_has_seen((first, steps) in moves()) {
        for mut region in run(TYPE, first, &steps) {
            let change = region.operate(Operation::Put(JsonText::from(1)), false).unwrap();
            prop_assert_eq!(region.state.write_ids(), [change.written]);
        }
    }
}
