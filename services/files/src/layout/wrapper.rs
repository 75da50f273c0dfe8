//! `{"data":[{…},{…}],"count":2}` could be the two items `data` and `count`, but hardly anybody means that.
//!
//! No rule tells every wrapper from every object of items. These rules only raise a doubt, which the user settles.
//! So a mistake of theirs costs an option, and writes nothing.

use tombolo_datatypes::JsonText;

use crate::members::{JsonMembers, find, members};
use crate::stores::mongodb;

/// An object with more members holds keys and values.
const WRAPPER_MEMBERS_MAX: usize = 32;

/// The customary names of a wrapper's content, in lower case.
const CONTENT_NAMES: &str = "_embedded @graph body content data docs documents edges elements entities entries \
    features hits items list nodes objects payload records resources response responses result results rows value values";

/// The words in the customary names of its other members, such as `nextPageToken`.
const METADATA_WORDS: &str = "bookmark code columns context count cursor error errors exported fields generated info \
    kind length limit links message meta metadata more next offset ok page pages pagination paging previous schema size \
    skip status success timestamp took total version";

/// Returns the member that seems to hold the records of `object`.
pub(super) fn content_name(object: &JsonMembers) -> Option<&str> {
    if object.len() > WRAPPER_MEMBERS_MAX {
        return None;
    }
    let content = object.iter().find(|(name, value)| {
        let others: Vec<_> = object.iter().filter(|(other, _)| other != name).collect();
        let has_metadata =
            others.iter().any(|(name, value)| is_metadata_name(name) && !is_record_list(value));
        let has_only_metadata = others.iter().all(|(name, _)| is_metadata_name(name));
        let has_list = value.as_str() == "[]" || holds_records(value);
        if is_content_name(name) {
            return is_record_list(value)
                || has_list && (has_metadata || has_only_metadata)
                || has_metadata && has_only_metadata && !value.is_scalar();
        }
        if has_metadata && has_only_metadata && has_list {
            return true;
        }
        let Some(records) = records(value) else { return false };
        let first = &records[0];
        let is_foreign = mongodb::has_types(first) || find(first, "PutRequest").is_some();
        // In an object of items, such as carts, the values are alike.
        let is_only_list = others.iter().all(|(_, other)| !other.as_str().starts_with('['));
        let has_id = find(first, "id").or(find(first, "_id")).is_some();
        let is_all = others.is_empty() && records.len() > 1;
        has_metadata || is_foreign || is_all || is_only_list && has_id
    });
    content.map(|(name, _)| name.as_str())
}

/// Returns the objects in `value`, if it is an array of nothing else, and has some.
pub(super) fn records(value: &JsonText) -> Option<Vec<JsonMembers>> {
    if !is_record_list(value) {
        return None;
    }
    value.elements()?.iter().map(members).collect()
}

/// Returns true if `value` is a list of records, or its objects lead to one.
fn holds_records(value: &JsonText) -> bool {
    is_record_list(value)
        || members(value).is_some_and(|inner| inner.iter().any(|(_, value)| holds_records(value)))
}

fn is_record_list(value: &JsonText) -> bool {
    value.as_str().starts_with("[{")
}

pub(super) fn is_content_name(name: &str) -> bool {
    CONTENT_NAMES.split(' ').any(|known| known.eq_ignore_ascii_case(name))
}

fn is_metadata_name(name: &str) -> bool {
    // `page:1` and `page/home` are keys.
    if name.contains(|letter: char| letter.is_ascii_digit() || matches!(letter, ':' | '/')) {
        return false;
    }
    let mut spaced = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(letter);
    }
    let mut words = spaced.split(|letter: char| !letter.is_alphabetic());
    words.any(|word| METADATA_WORDS.split(' ').any(|known| known.eq_ignore_ascii_case(word)))
}
