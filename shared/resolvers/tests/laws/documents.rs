//! Documents obey their own laws too, while fields change their kind.

use std::sync::LazyLock;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::{
    Crdt, DataType, DeltaBody, DocumentState, FieldKind, Fields, ItemState, JsonText, Operation,
    Path, Pointer, SettleAction, Settlement, Step,
};
use tombolo_resolvers::ResolverKind::Merge;

use crate::history::{Change, Region, all_changes, region, run, steps, steps_with_gc};

pub(crate) static FIELDS: LazyLock<Fields> = LazyLock::new(|| {
    let fields = r#"{"/*/n":{"type":"counter"},"/a/s":{"type":"set"},
        "/a/m":{"type":"register","resolver":"max"}}"#;
    Fields::parse(fields).unwrap()
});

/// Patches and whole values that meet in few fields. `N` stands for a digit.
const OPERATIONS: [&str; 20] = [
    r#"{"merge":{"a":N}}"#,
    r#"{"merge":{"a":{}}}"#,
    r#"{"merge":{"a":{"x":N}}}"#,
    r#"{"merge":{"a":{"x":{"y":N}}}}"#,
    r#"{"merge":{"a":{"x":{"z":N},"m":N}}}"#,
    r#"{"merge":{"a":{"m":N},"b":N}}"#,
    r#"{"unset":["/a"]}"#,
    r#"{"unset":["/a/x"]}"#,
    r#"{"unset":["/a/x/y","/b"]}"#,
    r#"{"unset":["/a/n","/a/s","/a/m"]}"#,
    r#"{"increment":{"/a/n":N}}"#,
    r#"{"increment":{"/a/n":-1,"/b/n":N}}"#,
    r#"{"add":{"/a/s":[N,"e"]}}"#,
    r#"{"add":{"/a/s":[1.0]},"remove":{"/a/s":["e"]}}"#,
    r#"{"remove":{"/a/s":[1,2]}}"#,
    "{}",
    r#"{"a":[N]}"#,
    r#"{"a":{"x":null},"b":{}}"#,
    r#"{"a":{"n":N,"s":[1,2],"x":{"y":N}}}"#,
    r#"{"b":{"n":N}}"#,
];

pub(crate) fn operation(choice: u8) -> Operation {
    let at = usize::from(choice / 8 * 5 + choice % 8 % 5) % OPERATIONS.len();
    let text = JsonText::parse(OPERATIONS[at].replace('N', &(choice % 3).to_string()).as_bytes());
    if at < 15 { Operation::Patch(text.unwrap()) } else { Operation::Put(text.unwrap()) }
}

pub(crate) fn shown(state: &ItemState, pointer: &str) -> Option<String> {
    let value = Merge.resolver().visible(state).value()?.at(&Pointer::parse(pointer).unwrap())?;
    Some(value.as_str().to_owned())
}

/// Returns the regions after each has applied all changes.
fn healed(steps: &[crate::history::Step]) -> (Vec<Region>, Vec<Change>) {
    let mut regions = run(DataType::Document, Merge, steps);
    let changes = all_changes(&regions);
    for region in &mut *regions {
        region.pull(&changes);
    }
    (regions, changes)
}

/// Returns each write of `changes` with its path.
pub(crate) fn writes(
    changes: &[Change],
) -> impl Iterator<Item = (&Change, &Path, &FieldKind)> + Clone {
    changes.iter().flat_map(|change| {
        let DeltaBody::Document(delta) = &change.delta.body else { unreachable!() };
        let touched = delta.touched.iter();
        touched.filter_map(move |(path, it)| Some((change, path, &it.content.as_ref()?.kind)))
    })
}

fn follows(change: &Change, other: &Change) -> bool {
    change.written == other.written || change.deps.contains(&other.written.dot)
}

fn is_within(path: &Path, field: &Path) -> bool {
    format!("{}/", path.pointer()).starts_with(&format!("{}/", field.pointer()))
}

pub(crate) fn is_listed(state: &ItemState, change: &Change, path: &Path) -> bool {
    let conflicts = Merge.resolver().all_conflicts(state);
    conflicts.iter().any(|it| it.element == Some(path) && it.lost.written == change.written)
}

pub(crate) fn is_in_effect(state: &ItemState, change: &Change, path: &Path) -> bool {
    state.outcome(Some(path), &change.written.dot) == Some(tombolo_datatypes::Outcome::Open)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(37), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_live_value_is_shown_or_listed(steps in steps_with_gc()) {
        let (regions, changes) = healed(&steps);
        let state = &regions[0].state;
        for (change, path, kind) in writes(&changes) {
            if let FieldKind::Value(value) | FieldKind::Max(value) = kind
                && is_in_effect(state, change, path)
                && !is_listed(state, change, path)
            {
                prop_assert_eq!(shown(state, &path.pointer()), Some(value.as_str().to_owned()));
            }
        }
    }

    /// Concurrent deletions of one field are exempt, because only one of them may count.
    #[test]
    fn a_deletion_hides_every_write_that_had_not_seen_it(steps in steps_with_gc()) {
        let (regions, changes) = healed(&steps);
        let state = &regions[0].state;
        let deletions = writes(&changes).filter(|it| it.1.last_step() == Some(Step::Deletions));
        let has_rival = |(one, path, _): &(&Change, &Path, _)| {
            deletions.clone().any(|it| it.1 == *path && !follows(one, it.0) && !follows(it.0, one))
        };
        for (deletion, field, _) in deletions.clone() {
            if deletions.clone().any(|above| is_within(field, above.1) && has_rival(&above)) {
                continue;
            }
            for (change, path, kind) in writes(&changes) {
                let is_beneath = is_within(path, field)
                    && match kind {
                        FieldKind::Value(_) => path.pointer() != field.pointer(),
                        FieldKind::Max(_) | FieldKind::Share { .. } | FieldKind::Element(_) => true,
                        _ => false,
                    };
                if is_beneath && !follows(change, deletion) && is_in_effect(state, change, path) {
                    prop_assert!(is_listed(state, change, path), "{:?} by {:?}", path, field);
                }
            }
        }
    }

    #[test]
    fn the_index_of_hidden_writes_is_a_function_of_the_cells(steps in steps_with_gc()) {
        for region in healed(&steps).0 {
            for state in region.snapshots.iter().chain([&region.state]) {
                let document = state.document().unwrap();
                let (live, cells) = document.cells();
                let rebuilt = DocumentState::from_parts(cells.unwrap().clone(), live.clone());
                prop_assert_eq!(document, &rebuilt);
            }
        }
    }

    #[test]
    fn a_put_reads_back_whatever_conflicts_there_are(steps in steps_with_gc()) {
        let value = r#"{"a":{"n":7,"s":[3],"x":{"y":{}}},"b":{}}"#;
        for mut region in run(DataType::Document, Merge, &steps).into_iter().chain(healed(&steps).0) {
            region.operate(Operation::Put(JsonText::from_checked(value)), false).unwrap();
            prop_assert_eq!(shown(&region.state, ""), Some(value.to_owned()));
        }
    }

    #[test]
    fn a_put_on_the_current_version_closes_the_conflicts(steps in steps_with_gc()) {
        let value = r#"{"a":{"x":1}}"#;
        let mut region = healed(&steps).0.remove(0);
        let version = region.state.context().clone();
        region.operate_on(Operation::Put(JsonText::from_checked(value)), Some(&version), false).unwrap();
        prop_assert_eq!(shown(&region.state, ""), Some(value.to_owned()));
        prop_assert_eq!(Merge.resolver().open_conflicts(&region.state), []);
    }

    #[test]
    fn a_value_is_restored_alone_and_an_undo_takes_it_back(steps in steps(), pick in any::<usize>()) {
        let mut region = healed(&steps).0.remove(0);
        let before = region.state.clone();
        let open = Merge.resolver().open_conflicts(&before);
        let Some(lost) = pick.checked_rem(open.len()).map(|at| open[at]) else { return Ok(()) };
        let settle = |action| {
            let element = lost.element.cloned();
            let dot = lost.lost.written.dot;
            Operation::Settle(Settlement { element, dot, action })
        };
        if region.operate(settle(SettleAction::Restore), false).is_none() {
            prop_assert!(lost.element.unwrap().pointer().ends_with("/m"), "only a lower value fails");
            return Ok(());
        }
        let after = Merge.resolver().open_conflicts(&region.state);
        for other in open.iter().filter(|it| it.element != lost.element) {
            let is_container = |it: &str| ["{}", "[]", "0"].contains(&it);
            if other.lost.value.is_some_and(|it| !is_container(it.to_json().as_str())) {
                let stays = after.iter().any(|it| (it.element, it.lost) == (other.element, other.lost));
                prop_assert!(stays, "{:?}", other);
            }
        }
        region.operate(settle(SettleAction::Undo), false).unwrap();
        prop_assert_eq!(shown(&region.state, ""), shown(&before, ""));
    }

    /// One region has collected an expired item, while two others delete it and write it again.
    #[test]
    fn a_new_start_does_not_depend_on_the_old_state(steps in steps(), one: u8, other: u8) {
        let (mut regions, _) = healed(&steps);
        let mut new = Vec::new();
        for (region, choice) in regions.iter_mut().zip([one, other]) {
            let Some(deletion) = region.operate(Operation::Delete, false) else { return Ok(()) };
            new.extend([deletion].into_iter().chain(region.operate(operation(choice), false)));
        }
        regions[2].pull(&new);
        let mut collected = region(2, DataType::Document, Merge).state;
        for change in &new {
            Merge.resolver().join(&mut collected, change.written, &change.delta);
        }
        prop_assert_eq!(collected.value(), regions[2].state.value());
    }
}
