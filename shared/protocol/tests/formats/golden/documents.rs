//! These fixtures cover every kind of write to a document.

use tombolo_causality::Dot;
use tombolo_datatypes::{
    CellDelta, DataType, Delta, DocumentDelta, FieldKind, FieldWrite, ItemState, Outcome, Path,
};
use tombolo_replication::{Body, Change, ItemDelta, Key, TableId};

use super::changes::{change, eu, json, stamp, us};

fn path(text: &str) -> Path {
    Path::parse_field(text).unwrap()
}

/// Writes one cell of each kind after the deletion `us` 3, and dismisses the write `eu` 2 of `/v`.
fn delta() -> Delta {
    let cells = [
        ("[]", FieldKind::Object),
        (r#"["hi"]"#, FieldKind::Max(json("9"))),
        (r#"["lo"]"#, FieldKind::Min(json("1"))),
        (r#"["n"]"#, FieldKind::Counter),
        (r#"["n",0]"#, FieldKind::Share { total: 7, by: -2 }),
        (r#"["o",null]"#, FieldKind::Removal),
        (r#"["s"]"#, FieldKind::Set),
        (r#"["s",["x"]]"#, FieldKind::Element(json(r#""x""#))),
        (r#"["v"]"#, FieldKind::Value(json("[1.0]"))),
    ];
    let touched = cells.map(|(at, kind)| {
        let write = FieldWrite { kind, seen: [Dot::new(us(), 3)].into() };
        (path(at), CellDelta { replaced: Vec::new(), content: Some(write) })
    });
    let body = DocumentDelta { touched: touched.into(), exists: true };
    let mut delta = Delta::new(vec![Dot::new(eu(), 2)], body.into());
    delta.supersede(Some(&path(r#"["o"]"#)), Dot::new(eu(), 2));
    delta.settle(Some(&path(r#"["v"]"#)), Dot::new(eu(), 2), Outcome::Dismissed);
    delta
}

pub(crate) fn written() -> Change {
    let table = TableId(Dot::new(eu(), 1));
    let key = Key::new("ann").unwrap();
    change(8, Body::Items(vec![ItemDelta { table, key, delta: delta() }]))
}

/// Deletes the expired document that `eu` 2 has created.
pub(crate) fn expired() -> Change {
    let created = Dot::new(eu(), 2);
    let expiry = FieldWrite { kind: FieldKind::Expiry, seen: [].into() };
    let touched = [
        (path("[]"), CellDelta { replaced: vec![created], content: None }),
        (path("[null]"), CellDelta { replaced: Vec::new(), content: Some(expiry) }),
    ];
    let body = DocumentDelta { touched: touched.into(), exists: false };
    let delta = Delta::new(vec![created], body.into());
    let table = TableId(Dot::new(eu(), 1));
    change(9, Body::Items(vec![ItemDelta { table, key: Key::new("ann").unwrap(), delta }]))
}

pub(crate) fn row() -> ItemState {
    let write = FieldWrite { kind: FieldKind::Value(json("null")), seen: [].into() };
    let touched = [(path(r#"["v"]"#), CellDelta { replaced: Vec::new(), content: Some(write) })];
    let lost =
        Delta::new(Vec::new(), DocumentDelta { touched: touched.into(), exists: true }.into());
    let mut state = ItemState::new(DataType::Document);
    state.apply(Dot::new(eu(), 2), stamp(1), &lost);
    state.apply(Dot::new(us(), 8), stamp(2), &delta());
    state
}
