//! DynamoDB names the type of every value: `{"age":{"N":"41"},"tags":{"SS":["a"]}}` means `{"age":41,"tags":["a"]}`.
//!
//! Its files do not say which attributes are the key. Only the customary names are taken without being asked for.

use tombolo_datatypes::JsonText;

use super::{Remarks, number};
use crate::fault::FileFault;
use crate::members::{JsonMembers, array, find, listed_names, members, object, string};

pub(super) const TYPES: [&str; 10] = ["S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS"];

/// The members of a line of an export, and of the answer of `get-item`.
const LINE_MEMBERS: [&str; 3] = ["Item", "ConsumedCapacity", "ResponseMetadata"];

/// The members beside the items of a scan or a query.
pub(super) const PAGE_MEMBERS: [&str; 6] = [
    "Count",
    "ScannedCount",
    "LastEvaluatedKey",
    "NextToken",
    "ConsumedCapacity",
    "ResponseMetadata",
];

/// Returns true for a line of an export, or the answer of `get-item`, that has no unknown member.
pub(crate) fn is_export_line(record: &JsonMembers) -> bool {
    record.iter().all(|(name, _)| LINE_MEMBERS.contains(&name.as_str()))
        && exported_item(record).is_some()
}

/// Returns true if `record` has an `Item` whose members all name a type, whatever else it has.
pub(crate) fn holds_item(record: &JsonMembers) -> bool {
    exported_item(record).is_some_and(|item| is_item(&item))
}

/// Returns true for a line of an incremental export, which describes a change.
pub(crate) fn is_change(record: &JsonMembers) -> bool {
    find(record, "Metadata").is_some()
        && find(record, "Keys").and_then(members).is_some_and(|keys| is_item(&keys))
}

/// Returns true if all members name a type.
pub(super) fn is_item(record: &JsonMembers) -> bool {
    !record.is_empty() && record.iter().all(|(_, value)| typed(value).is_some())
}

pub(crate) fn unwrap(record: JsonMembers, remarks: &mut Remarks) -> Result<JsonMembers, FileFault> {
    // A bare item may have an attribute named `Item`.
    let is_line = record.len() == 1 || !is_item(&record);
    let Some(item) = exported_item(&record).filter(|_| is_line) else { return attributes(record) };
    remarks.unknown.count_others(&record, &LINE_MEMBERS);
    attributes(item)
}

pub(super) fn default_key(item: &JsonMembers) -> Result<Vec<String>, FileFault> {
    let named = |like: &str| {
        item.iter().map(|(name, _)| name).find(|name| name.eq_ignore_ascii_case(like)).cloned()
    };
    match named("pk").or_else(|| named("id")) {
        Some(partition) => Ok([partition].into_iter().chain(named("sk")).collect()),
        None => Err(FileFault::NoKeyAttribute { attributes: listed_names(item) }),
    }
}

fn exported_item(record: &JsonMembers) -> Option<JsonMembers> {
    members(find(record, "Item")?)
        .filter(|item| item.iter().any(|(_, value)| typed(value).is_some()))
}

/// Splits a value into its type and its content, if the kind of the content fits.
fn typed(value: &JsonText) -> Option<(String, JsonText)> {
    let [(kind, content)] = <[_; 1]>::try_from(members(value)?).ok()?;
    let fits = matches!(
        (kind.as_str(), content.as_str().chars().next()?),
        ("S" | "N" | "B", '"')
            | ("BOOL", 't' | 'f')
            | ("NULL", 't')
            | ("M", '{')
            | ("L" | "SS" | "NS" | "BS", '[')
    );
    fits.then_some((kind, content))
}

fn attributes(mut item: JsonMembers) -> Result<JsonMembers, FileFault> {
    for (name, value) in &mut item {
        *value = plain(name, value)?;
    }
    Ok(item)
}

/// Unwraps a value of the attribute `name`. The parser has bounded its depth.
fn plain(name: &str, value: &JsonText) -> Result<JsonText, FileFault> {
    let invalid = || FileFault::typed_value(name, value, "DynamoDB");
    let number =
        |text: &JsonText| string(text).as_deref().and_then(number::exact).ok_or_else(invalid);
    let (kind, content) = typed(value).ok_or_else(invalid)?;
    let element = |element: &JsonText| match kind.as_str() {
        "L" => plain(name, element),
        "NS" => number(element),
        _ if element.as_str().starts_with('"') => Ok(element.clone()),
        _ => Err(invalid()),
    };
    match (kind.as_str(), content.elements()) {
        (_, Some(elements)) => {
            Ok(array(&elements.iter().map(element).collect::<Result<Vec<_>, _>>()?))
        }
        ("N", _) => number(&content),
        ("NULL", _) => Ok(JsonText::from_checked("null")),
        ("M", _) => Ok(object(&attributes(members(&content).unwrap_or_default())?)),
        _ => Ok(content),
    }
}
