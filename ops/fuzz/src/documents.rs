//! Fuzzes documents: declarations, pointers, whole values and patches, against `serde_json`.

use serde_json::Value;
use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{
    DataType, Fields, ItemLimits, ItemState, JsonText, Operation, Path, Pointer,
};
use tombolo_protocol::{decode_row, encode_row};
use tombolo_resolvers::{ResolverKind, Terms};

use crate::property::{check_error, check_round_trip};

const FIELDS: &str = r#"{"/views":{"type":"counter"},"/tags":{"type":"set"},
    "/lines/*/qty":{"type":"counter"},"/whole":{"type":"register"}}"#;
const START: &str = r#"{"a":{"b":1},"old":[1],"tags":["y",1],"views":1,"whole":{"a":{}}}"#;

/// Uses `text` as each input of a document table.
pub(crate) fn check_document(text: &JsonText) {
    match Fields::parse(text.as_str()) {
        Ok(fields) => assert_eq!(Fields::parse(fields.to_json().as_str()), Ok(fields), "two forms"),
        Err(error) => check_error(&error),
    }
    if let Some(path) = Path::parse_field(text.as_str()) {
        assert!(Pointer::parse(&path.pointer()).is_ok(), "a path that no pointer names");
    }
    let plain = Fields::default();
    let start = Operation::Put(JsonText::from_checked(START));
    let put = [start.clone(), Operation::Put(text.clone())];
    let loaded = value_after(&plain, &put);
    assert_eq!(loaded.is_some(), text.as_str().starts_with('{'), "an object is refused");
    assert!(loaded.is_none_or(|it| it.is_equivalent(text)), "a value reads back changed");

    let declared = Fields::parse(FIELDS).unwrap_or_default();
    value_after(&declared, &put);
    value_after(&declared, &[start.clone(), Operation::Patch(text.clone())]);
    let Ok(merge) = JsonText::parse(format!(r#"{{"merge":{}}}"#, text.as_str()).as_bytes()) else {
        return;
    };
    let parse = |text: &str| serde_json::from_str::<Value>(text).ok();
    let merge = [start, Operation::Patch(merge)];
    value_after(&declared, &merge);
    if let Some((ours, patch)) = value_after(&plain, &merge).zip(parse(text.as_str())) {
        assert_eq!(parse(ours.as_str()), parse(START).map(|it| merged(it, patch)), "another merge");
    }
}

/// Applies `operations` to a new document. Returns its value, or `None` if one is refused.
fn value_after(fields: &Fields, operations: &[Operation]) -> Option<JsonText> {
    let resolver = ResolverKind::Merge.resolver();
    let mut state = ItemState::new(DataType::Document);
    let author = ReplicaId::new(RegionId::new("a").ok()?, Incarnation(1));
    let terms = Terms { fields: Some(fields), ..Terms::default() };
    let limits = ItemLimits::default();
    for (operation, seq) in operations.iter().zip(1..) {
        let delta = resolver.operate_on(&state, author, operation.clone(), terms, &limits);
        let delta = delta.inspect_err(check_error).ok()?;
        state.apply(Dot::new(author, seq), HybridTimestamp::new(seq, 0), &delta);
    }
    check_round_trip(&state, encode_row, |row| decode_row(row));
    assert!(resolver.all_conflicts(&state).is_empty(), "a conflict without concurrency");
    let value = resolver.visible(&state).value()?.to_json();
    assert_eq!(JsonText::parse(value.as_str().as_bytes()).as_ref(), Ok(&value), "invalid JSON");
    Some(value)
}

/// Applies a merge patch as RFC 7396 defines it.
fn merged(target: Value, patch: Value) -> Value {
    let Value::Object(patch) = patch else { return patch };
    let mut members =
        if let Value::Object(members) = target { members } else { serde_json::Map::new() };
    for (name, value) in patch {
        let before = members.remove(&name).unwrap_or_default();
        if !value.is_null() {
            members.insert(name, merged(before, value));
        }
    }
    Value::Object(members)
}
