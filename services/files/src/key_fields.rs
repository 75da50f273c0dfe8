//! A record has its key somewhere inside: `--key id`, `--key /user/id`, or `--key pk --key sk`.
//!
//! A pointer may follow the file's own text, as `/Item/id/S` does, or the unwrapped value, as `/id` does. A key that
//! is one top-level field leaves the value. Any other stays, because the key alone could not restore it.

use tombolo_datatypes::JsonText;

use crate::fault::FileFault;
use crate::item::key_text;
use crate::members::{JsonMembers, find, member, take};
use crate::stores::ForeignStore;

/// The text between the parts of a key.
const SEPARATOR: &str = "/";

/// A field that holds a key, or a part of one.
struct KeyField {
    value: JsonText,
    /// Its name, if it is at the top level.
    top_level_name: Option<String>,
}

/// Returns the key that `names` select in an unwrapped `record`.
pub(crate) fn take_key(
    record: &mut JsonMembers,
    names: &[String],
    store: Option<ForeignStore>,
) -> Result<String, FileFault> {
    let mut parts = Vec::with_capacity(names.len());
    for name in names {
        let missing = || FileFault::NoKeyMember { name: name.clone() };
        let KeyField { value, top_level_name } = locate(record, name, store).ok_or_else(missing)?;
        // MongoDB's `_id` may be any value, such as an object.
        let is_any_value =
            store == Some(ForeignStore::MongoDb) && top_level_name.as_deref() == Some("_id");
        parts.push(match key_text(&value) {
            Err(FileFault::KeyKind) if is_any_value => value.as_str().to_owned(),
            text => text?,
        });
        if let (Some(name), [_]) = (top_level_name, names) {
            take(record, &name);
        }
    }
    Ok(parts.join(SEPARATOR))
}

/// Returns true if `names` select a key in `row`, as it is written.
pub(crate) fn has_key(row: &JsonMembers, names: &[String]) -> bool {
    !names.is_empty() && names.iter().all(|name| locate(row, name, None).is_some())
}

/// Splits a JSON pointer (RFC 6901). Any other text is one name.
pub(crate) fn segments(name: &str) -> Vec<String> {
    let Some(pointer) = name.strip_prefix('/') else { return vec![name.to_owned()] };
    pointer.split('/').map(|segment| segment.replace("~1", "/").replace("~0", "~")).collect()
}

fn locate(record: &JsonMembers, name: &str, store: Option<ForeignStore>) -> Option<KeyField> {
    if let Some(value) = find(record, name) {
        return Some(KeyField { value: value.clone(), top_level_name: Some(name.to_owned()) });
    }
    let path = segments(name);
    follow(record, &path, store).or_else(|| match (store?, &path[..]) {
        (ForeignStore::DynamoDb, [first, rest @ ..]) if first == "Item" => {
            follow(record, rest, store)
        }
        (ForeignStore::CouchDb, [first, rest @ ..]) if first == "doc" => {
            follow(record, rest, store)
        }
        (ForeignStore::GeoJson, [only]) => {
            follow(record, &["properties".to_owned(), only.clone()], store)
        }
        _ => None,
    })
}

fn follow(record: &JsonMembers, path: &[String], store: Option<ForeignStore>) -> Option<KeyField> {
    let (first, rest) = path.split_first()?;
    let value = find(record, first)?.clone();
    let mut field = KeyField { value, top_level_name: Some(first.clone()) };
    for segment in rest {
        match child(&field.value, segment) {
            Some(value) => field = KeyField { value, top_level_name: None },
            None if store?.is_type_name(segment) => {}
            None => return None,
        }
    }
    Some(field)
}

fn child(parent: &JsonText, segment: &str) -> Option<JsonText> {
    match parent.elements() {
        Some(elements) => elements.into_iter().nth(segment.parse().ok()?),
        None => member(parent, segment),
    }
}
