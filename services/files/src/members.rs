//! Splits JSON objects into members, keeping their order and the text of their values.

use core::fmt;

use serde::de::{Deserializer as _, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use tombolo_datatypes::JsonText;

use crate::table::COLUMNS_REPORTED_MAX;

pub(crate) type JsonMembers = Vec<(String, JsonText)>;

/// A message quotes this much of a name or a value.
const EXCERPT_CHARS: usize = 60;

/// Answers of this store that hold no items: a name, members that identify it, and how the value of
/// the first one begins. An answer with one or two such members has no others.
const OTHER_RESPONSES: [(&str, &[&str], &str); 13] = [
    ("an error response", &["type", "title", "status", "code", "outcome"], "\""),
    ("a list of conflicts", &["conflicts", "next"], "["),
    ("a list of changes", &["changes", "next"], "["),
    ("a list of tables", &["tables"], r#"[{"name":"#),
    ("the definition of a table", &["name", "type", "resolver", "strategy"], "\""),
    ("a list of links", &["links"], r#"[{"peer":"#),
    ("a list of members", &["members", "epoch", "removed"], "["),
    ("a list of regions", &["regions"], "[{"),
    ("a description of a region", &["region", "incarnation", "version_vector"], "\""),
    ("a digest", &["digest", "version_vector", "items"], "\""),
    ("the result of a load", &["written", "created", "replaced", "not_written"], ""),
    ("the preview of a load", &["first", "would_write"], "["),
    ("an OpenAPI description", &["openapi", "info", "paths"], "\""),
];

/// The members of `json`, if it is an object with any.
pub(crate) fn members(json: &JsonText) -> Option<JsonMembers> {
    if !json.as_str().starts_with('{') {
        return None;
    }
    let mut deserializer = serde_json::Deserializer::from_str(json.as_str());
    deserializer.deserialize_map(InOrder).ok()
}

pub(crate) fn find<'a>(members: &'a [(String, JsonText)], name: &str) -> Option<&'a JsonText> {
    members.iter().find(|(other, _)| other == name).map(|(_, value)| value)
}

pub(crate) fn find_string(members: &[(String, JsonText)], name: &str) -> Option<String> {
    find(members, name).and_then(string)
}

pub(crate) fn take(members: &mut JsonMembers, name: &str) -> Option<JsonText> {
    let at = members.iter().position(|member| member.0 == name)?;
    Some(members.remove(at).1)
}

/// The member `name` of `json`, if that is an object.
pub(crate) fn member(json: &JsonText, name: &str) -> Option<JsonText> {
    take(&mut members(json)?, name)
}

/// The characters of `json`, if it is a string.
pub(crate) fn string(json: &JsonText) -> Option<String> {
    serde_json::from_str(json.as_str()).ok()
}

/// The first names of `members`, for a message.
pub(crate) fn listed_names(members: &[(String, JsonText)]) -> String {
    let names = members.iter().take(COLUMNS_REPORTED_MAX).map(|(name, _)| excerpt(name));
    if members.is_empty() { "none".to_owned() } else { names.collect::<Vec<_>>().join(", ") }
}

/// The beginning of `text` without control characters, for a message.
pub(crate) fn excerpt(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect()
}

pub(crate) fn array(elements: &[JsonText]) -> JsonText {
    let elements: Vec<_> = elements.iter().map(JsonText::as_str).collect();
    JsonText::from_checked(&format!("[{}]", elements.join(",")))
}

pub(crate) fn object(members: &[(String, JsonText)]) -> JsonText {
    let bytes = members.iter().map(|(name, value)| name.len() + value.as_str().len() + 4);
    let mut text = String::with_capacity(bytes.sum::<usize>() + 1);
    text.push('{');
    for (name, value) in members {
        if text.len() > 1 {
            text.push(',');
        }
        push_quoted(&mut text, name);
        text.push(':');
        text.push_str(value.as_str());
    }
    text.push('}');
    JsonText::from_checked(&text)
}

/// `text` as a JSON string.
pub(crate) fn quoted(text: &str) -> JsonText {
    let mut json = String::with_capacity(text.len() + 2);
    push_quoted(&mut json, text);
    JsonText::from_checked(&json)
}

/// Appends `text` as a JSON string.
pub fn push_quoted(json: &mut String, text: &str) {
    if text.bytes().any(|byte| matches!(byte, ..b' ' | b'"' | b'\\')) {
        json.push_str(&serde_json::Value::from(text).to_string());
    } else {
        json.extend(["\"", text, "\""]);
    }
}

/// Names the kind of response that has these members, if it is one without items.
pub(crate) fn other_response(members: &[(String, JsonText)]) -> Option<&'static str> {
    let value = |name: &str| find(members, name);
    let is_one = |(_, names, begin): &&(&str, &[&str], &str)| {
        names.iter().all(|name| value(name).is_some())
            && (names.len() > 2 || names.len() == members.len())
            && value(names[0])
                .is_some_and(|first| first.as_str().starts_with(begin) || first.as_str() == "[]")
    };
    OTHER_RESPONSES.iter().find(is_one).map(|answer| answer.0)
}

struct InOrder;

impl<'de> Visitor<'de> for InOrder {
    type Value = JsonMembers;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<JsonMembers, A::Error> {
        let mut members = Vec::new();
        while let Some((name, value)) = object.next_entry::<String, &RawValue>()? {
            members.push((name, JsonText::from_checked(value.get())));
        }
        if members.is_empty() { Err(A::Error::custom("the object is empty")) } else { Ok(members) }
    }
}
