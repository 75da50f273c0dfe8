//! These strategies generate the cells of documents, in any combination.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use tombolo_datatypes::{
    CellDelta, DocumentDelta, DocumentState, FieldKind, FieldWrite, JsonText, Path,
};

use super::values::{dots, json, live, live_with_decisions};

/// Generates a path with the kinds of write that fit it.
fn cell() -> impl Strategy<Value = (Path, BoxedStrategy<FieldWrite>)> {
    let paths = [
        "[]",
        "[null]",
        r#"["a"]"#,
        r#"["a",""]"#,
        r#"["a",0]"#,
        r#"["a",[1.0]]"#,
        r#"["a",null]"#,
    ];
    prop::sample::select(paths.to_vec()).prop_map(|text| {
        let path = Path::parse_field(text).unwrap();
        let at = path.clone();
        let write = (json(), any::<(i128, i128, usize)>(), dots());
        let write = write.prop_map(move |(value, (total, by, pick), seen)| {
            let mut kinds = vec![
                FieldKind::Removal,
                FieldKind::Expiry,
                FieldKind::Value(value.clone()),
                FieldKind::Max(value.clone()),
                FieldKind::Min(value),
                FieldKind::Object,
                FieldKind::Counter,
                FieldKind::Set,
                FieldKind::Share { total, by },
                FieldKind::Element(JsonText::from_checked("1.0")),
            ];
            kinds.retain(|kind| kind.fits(&at));
            FieldWrite { kind: kinds.swap_remove(pick % kinds.len()), seen: seen.into() }
        });
        (path, write.boxed())
    })
}

pub(crate) fn delta() -> impl Strategy<Value = DocumentDelta> {
    let touch = cell().prop_flat_map(|(path, write)| {
        let touch = (dots(), option::of(write));
        (Just(path), touch.prop_map(|(replaced, content)| CellDelta { replaced, content }))
    });
    (vec(touch, 0..4), any::<bool>()).prop_map(|(touched, exists)| DocumentDelta {
        touched: touched.into_iter().collect(),
        exists,
    })
}

pub(crate) fn state() -> impl Strategy<Value = DocumentState> {
    let cell = cell().prop_flat_map(|(path, write)| (Just(path), live_with_decisions(write)));
    (vec(cell, 0..5), live(Just(()))).prop_map(|(cells, live)| {
        let cells: std::collections::BTreeMap<_, _> = cells.into_iter().collect();
        DocumentState::from_parts(cells.into_iter().collect(), live)
    })
}
