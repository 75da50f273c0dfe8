//! A text loses no edit that no deletion has seen, whatever is compacted.
//!
//! Here an update is a set of bytes, each the name of one edit, and a compaction is their union.

use std::collections::BTreeSet;

use proptest::prelude::*;
use tombolo_causality::VersionVector;
use tombolo_datatypes::{
    DataType, ItemLimits, ItemState, Operation, OperationError, TextOperation,
};
use tombolo_resolvers::ResolverKind;

use crate::history::{Change, Region, all_changes, region, run, steps, steps_with_gc};
use crate::{deliver, picks};

const TYPE: DataType = DataType::Text;
const KIND: ResolverKind = ResolverKind::Merge;

/// Returns an edit, or a compaction of a state that may be outdated.
pub(crate) fn operation(author: &Region, choice: u8) -> Operation {
    match author.snapshots.iter().rev().nth(usize::from(choice / 8 % 3)) {
        Some(state) if choice % 8 < 3 => compaction(state),
        _ => {
            let place = author.replica.region.as_str().as_bytes()[0] - b'a';
            edit(64 * place + u8::try_from(author.log.len()).unwrap())
        }
    }
}

fn edit(name: u8) -> Operation {
    Operation::Text(TextOperation::Create([name].into()))
}

fn compaction(state: &ItemState) -> Operation {
    let merged = state.text().unwrap().updates.vector().into();
    Operation::Text(TextOperation::Compact(names(state).into_iter().collect(), merged))
}

fn names(state: &ItemState) -> BTreeSet<u8> {
    names_after(state, &VersionVector::new())
}

fn names_after(state: &ItemState, seen: &VersionVector) -> BTreeSet<u8> {
    let updates = state.text().unwrap().updates_after(seen);
    updates.iter().flat_map(|update| update.bytes.to_vec()).collect()
}

/// Returns the edits that no deletion has seen.
fn undeleted(changes: &[Change]) -> BTreeSet<u8> {
    let is_deleted = |edit: &Change| {
        changes
            .iter()
            .any(|it| it.operation == Operation::Delete && it.deps.contains(&edit.written.dot))
    };
    let name = |change: &Change| match &change.operation {
        Operation::Text(TextOperation::Create(name)) if !is_deleted(change) => Some(name[0]),
        _ => None,
    };
    changes.iter().filter_map(name).collect()
}

proptest! {
    #[test]
    fn a_text_exists_by_its_undeleted_edits_and_holds_them(steps in steps_with_gc(), picks in picks()) {
        let changes = all_changes(&run(TYPE, KIND, &steps));
        let state = deliver(KIND, &ItemState::new(TYPE), &changes, &picks);
        prop_assert_eq!(state.has_live_data(), !undeleted(&changes).is_empty());
        prop_assert!(names(&state).is_superset(&undeleted(&changes)));
        prop_assert!(!state.is_contested());
    }

    #[test]
    fn a_reader_of_any_earlier_version_misses_no_edit(steps in steps()) {
        for region in run(TYPE, KIND, &steps) {
            for earlier in &region.snapshots {
                let read = &names(earlier) | &names_after(&region.state, earlier.context());
                prop_assert!(read.is_superset(&undeleted(&region.log)));
            }
        }
    }
}

#[test]
fn a_compaction_replaces_only_what_it_merged_and_outdates_no_version() {
    let mut a = region(0, TYPE, KIND);
    for name in 1..=3 {
        a.operate(edit(name), false).unwrap();
    }
    a.operate(compaction(&a.snapshots[1]), false).unwrap();
    let text = a.state.text().unwrap();
    let none = VersionVector::new();
    let updates: Vec<_> = text.updates_after(&none).iter().map(|it| it.bytes.to_vec()).collect();
    assert_eq!(updates, [vec![1, 2], vec![3]]);
    assert_eq!(names_after(&a.state, a.snapshots[1].context()), [3].into());
    let current = [0, 1, 2, 3].map(|nth| a.state.has_version(a.snapshots[nth].context(), &none));
    assert_eq!(current, [false, false, true, true]);
}

#[test]
fn a_full_text_takes_deletions_up_to_four_times_its_limit() {
    let mut a = region(0, TYPE, KIND);
    a.operate(edit(1), false).unwrap();
    let limits = ItemLimits { item_bytes_max: 25, ..ItemLimits::default() };
    let refusal =
        |it| KIND.resolver().operate(&a.state, a.replica, Operation::Text(it), None, &limits).err();
    let full = Some(OperationError::TextTooLarge { bytes_max: 25 });
    assert_eq!(refusal(TextOperation::Append([1].into())), full);
    assert_eq!(refusal(TextOperation::Append([0; 75].into())), None);
    assert_eq!(refusal(TextOperation::Shorten([1; 75].into())), None);
    assert_eq!(refusal(TextOperation::Append([0; 76].into())), full);
}
