//! An item of a file: a key with one value, or with several siblings.

use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_causality::RegionId;
use tombolo_datatypes::JsonText;
use tombolo_replication::Key;

use crate::expiry::{EXPIRY_MEMBER, ItemExpiry};
use crate::fault::{FileFault, LocatedFault};
use crate::members::{JsonMembers, members, object, quoted, take};
use crate::position::TextPosition;
use crate::redis;

/// The form of times in answers, with zeros for digits.
const TIME: &str = "0000-00-00T00:00:00.000Z";
/// The shortest version of an item in an answer.
const VERSION_CHARS_MIN: usize = 11;

/// The member and the column that hold the floor of a bounded counter.
pub const FLOOR_MEMBER: &str = "floor";

/// A key, its content, and the place of both in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileItem {
    /// The item's start position.
    pub at: TextPosition,
    /// The key.
    pub key: String,
    /// The value.
    pub content: ItemContent,
    /// The deadline.
    pub expiry: ItemExpiry,
    /// The floor of a bounded counter.
    pub floor: Option<i64>,
    /// The members that only a Redis key has.
    pub redis: JsonMembers,
}

/// The value of an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemContent {
    /// One value.
    Value(JsonText),
    /// Siblings: values that regions wrote at the same time, in a table that keeps all of them.
    Siblings(Vec<JsonText>),
    /// A revision that another server has made: a CouchDB document with its `_id` and `_rev`.
    Revision(JsonText),
}

/// Checks that either all rows hold one value each, or all are objects. See [`ItemContent::from_members`].
#[derive(Debug, Default)]
pub(crate) struct RowForm {
    is_one_value: Option<bool>,
}

impl RowForm {
    /// Refuses a row whose form differs from earlier rows. `row` excludes the key.
    pub(crate) fn check(&mut self, row: &JsonMembers) -> Result<(), FileFault> {
        if row.is_empty() {
            return Ok(());
        }
        let is_one_value = matches!(&row[..], [(name, _)] if is_content(name));
        if *self.is_one_value.get_or_insert(is_one_value) == is_one_value {
            Ok(())
        } else {
            Err(FileFault::MixedRows)
        }
    }
}

#[derive(Deserialize)]
struct Sibling<'a> {
    #[serde(borrow)]
    value: &'a RawValue,
}

impl FileItem {
    /// Creates an item, if the key is valid.
    pub(crate) fn new(
        at: TextPosition,
        key: String,
        content: ItemContent,
    ) -> Result<Self, LocatedFault> {
        Self::with_redis_members(at, key, content, Vec::new())
    }

    /// Works like [`Self::new`]. An item with Redis's members may have a longer key.
    fn with_redis_members(
        at: TextPosition,
        key: String,
        content: ItemContent,
        redis: JsonMembers,
    ) -> Result<Self, LocatedFault> {
        let validate = if redis.is_empty() { Key::new } else { Key::stored };
        let checked = if key.is_empty() {
            Err(FileFault::EmptyKey)
        } else {
            validate(&key).map(drop).map_err(FileFault::Key)
        };
        checked.map_err(|fault| fault.at(at))?;
        Ok(Self { at, key, content, expiry: ItemExpiry::Unnamed, floor: None, redis })
    }

    /// An item from an object with `key` and `value`.
    pub fn read(at: TextPosition, json: &JsonText) -> Result<Self, LocatedFault> {
        Self::from_members(at, members(json).ok_or_else(|| FileFault::NoItem.at(at))?)
    }

    /// An item from the members `key`, `value` or `siblings`, and perhaps `expires_at` or `floor`. Any other
    /// member is refused, except those that a region adds to its answers.
    pub(crate) fn from_members(
        at: TextPosition,
        mut members: JsonMembers,
    ) -> Result<Self, LocatedFault> {
        let key = take(&mut members, "key").ok_or_else(|| FileFault::NoKey.at(at))?;
        let deadline = take(&mut members, EXPIRY_MEMBER);
        // Answers always have a version. Without one the other members are the user's own.
        let is_answer =
            members.iter().any(|(name, value)| name == "version" && is_metadata(name, value));
        if is_answer {
            members.retain(|(name, value)| !is_metadata(name, value));
        }
        let floor = members.iter().find(|(name, _)| name == FLOOR_MEMBER);
        let floor = floor.and_then(|(_, floor)| floor.as_str().parse().ok());
        members.retain(|(name, _)| floor.is_none() || name != FLOOR_MEMBER);
        let key = key_text(&key);
        let redis = redis::take_members(&mut members, key.as_deref().unwrap_or_default());
        let unknown = members.iter().find(|(name, _)| !is_content(name));
        if let Some((name, _)) = unknown {
            return Err(FileFault::UnknownMember { name: name.clone() }.at(at));
        }
        let key = key.map_err(|fault| fault.at(at))?;
        let item =
            Self::with_redis_members(at, key, ItemContent::from_members(members, at)?, redis)?;
        let expiry = match deadline {
            Some(deadline) => ItemExpiry::from_json(&deadline).map_err(|fault| fault.at(at))?,
            None if is_answer => ItemExpiry::Never,
            None => ItemExpiry::Unnamed,
        };
        Ok(Self { expiry, floor, ..item })
    }

    /// The object that [`read`](Self::read) turns back into this item.
    pub fn to_json(&self) -> JsonText {
        let (name, value) = self.content.member();
        let mut members = vec![("key".to_owned(), quoted(&self.key))];
        members.extend_from_slice(&self.redis);
        members.push((name.to_owned(), value));
        members.extend(self.floor.map(|floor| (FLOOR_MEMBER.to_owned(), floor.into())));
        members.extend(self.expiry.to_json().map(|time| (EXPIRY_MEMBER.to_owned(), time)));
        object(&members)
    }
}

impl ItemContent {
    /// The value, or all siblings.
    pub fn values(&self) -> &[JsonText] {
        match self {
            Self::Value(value) | Self::Revision(value) => core::slice::from_ref(value),
            Self::Siblings(values) => values,
        }
    }

    /// The member that holds it in [`FileItem::to_json`].
    pub fn member(&self) -> (&'static str, JsonText) {
        match self {
            Self::Value(value) | Self::Revision(value) => ("value", value.clone()),
            Self::Siblings(values) => {
                let each = values.iter().map(|value| format!("{{\"value\":{}}}", value.as_str()));
                let all = each.collect::<Vec<_>>().join(",");
                ("siblings", JsonText::from_checked(&format!("[{all}]")))
            }
        }
    }

    /// Builds the content from the members beside the key. A single `value` or `siblings` is the content
    /// itself; others form an object.
    pub(crate) fn from_members(
        mut members: JsonMembers,
        at: TextPosition,
    ) -> Result<Self, LocatedFault> {
        match &mut members[..] {
            [] => Err(FileFault::NoValue.at(at)),
            [(name, value)] if name == "value" => Ok(Self::Value(value.clone())),
            [(name, siblings)] if name == "siblings" => {
                let read = serde_json::from_str::<Vec<Sibling<'_>>>(siblings.as_str());
                let read = read.ok().filter(|read| !read.is_empty());
                let read = read.ok_or_else(|| FileFault::Siblings.at(at))?;
                let values = read.iter().map(|sibling| JsonText::from_checked(sibling.value.get()));
                Ok(Self::Siblings(values.collect()))
            }
            _ => Ok(Self::Value(object(&members))),
        }
    }
}

/// Returns true if this member looks like metadata that a region adds to an item.
fn is_metadata(name: &str, value: &JsonText) -> bool {
    let json = value.as_str();
    let text = json.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    let is_of_version = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    match (name, text) {
        // The first letter encodes the format number.
        ("version", Some(text)) => {
            text.len() >= VERSION_CHARS_MIN
                && text.starts_with('A')
                && text.bytes().all(is_of_version)
        }
        ("written_at", Some(text)) => {
            let form = text.chars().map(|c| if c.is_ascii_digit() { '0' } else { c });
            form.eq(TIME.chars())
        }
        ("written_in", Some(text)) => RegionId::new(text).is_ok(),
        ("conflicts", None) => json.bytes().all(|byte| byte.is_ascii_digit()),
        ("shares", None) => json.starts_with('{'),
        ("clamped", None) => json == "true",
        _ => false,
    }
}

/// Returns true if this member is an item's content rather than a part of its value.
fn is_content(name: &str) -> bool {
    matches!(name, "value" | "siblings")
}

/// A key as text. A number becomes its digits.
pub(crate) fn key_text(key: &JsonText) -> Result<String, FileFault> {
    match key.as_str().as_bytes() {
        [b'-' | b'0'..=b'9', ..] => Ok(key.as_str().to_owned()),
        _ => serde_json::from_str(key.as_str()).map_err(|_| FileFault::KeyKind),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION: &str = r#""version":"AQEHdXMtZWFzdJTF-Yr4sdylqAEABQ""#;

    fn read(more: &str) -> Result<String, String> {
        let json = format!(r#"{{"key":"a","value":1,{more}}}"#);
        let item = FileItem::read(TextPosition::START, &JsonText::parse(json.as_bytes()).unwrap());
        item.map(|item| item.to_json().as_str().to_owned()).map_err(|error| error.to_string())
    }

    #[test]
    fn an_item_keeps_its_deadline() {
        for deadline in [r#""expires_at":"2030-01-31T12:00:00.000Z""#, r#""expires_at":null"#] {
            let item = Ok(format!(r#"{{"key":"a","value":1,{deadline}}}"#));
            assert_eq!(read(deadline), item);
            assert_eq!(read(&format!("{VERSION},{deadline}")), item);
        }
        let refused = read(r#""expires_at":17"#).unwrap_err();
        assert!(refused.starts_with("line 1, column 1: `expires_at` must be a time"), "{refused}");
    }

    #[test]
    fn a_bounded_counter_keeps_its_floor_and_not_its_shares() {
        assert_eq!(read(r#""floor":-5"#).unwrap(), r#"{"key":"a","value":1,"floor":-5}"#);
        let answer = read(&format!(r#""floor":0,"shares":{{"us-east":1}},{VERSION}"#)).unwrap();
        assert_eq!(answer, r#"{"key":"a","value":1,"floor":0,"expires_at":null}"#);
        assert!(read(r#""floor":"oak""#).unwrap_err().contains("unknown field \"floor\""));
    }

    #[test]
    fn metadata_is_skipped_and_other_members_are_refused() {
        let a = Ok(r#"{"key":"a","value":1,"expires_at":null}"#.to_owned());
        assert_eq!(read(VERSION), a);
        let all = r#""written_at":"2026-11-24T16:51:15.123Z","written_in":"us-east","conflicts":2,"clamped":true"#;
        assert_eq!(read(&format!("{VERSION},{all}")), a);
        for (own, name) in [
            (r#""version":3"#, "version"),
            (r#""version":"1.2.0""#, "version"),
            (r#""written_in":"german""#, "written_in"),
            (r#""conflicts":2"#, "conflicts"),
            (&format!(r#"{VERSION},"written_at":"1808""#), "written_at"),
            (&format!(r#"{VERSION},"written_in":"Weimar""#), "written_in"),
            (&format!(r#"{VERSION},"conflicts":"none""#), "conflicts"),
            (&format!(r#"{VERSION},"clamped":false"#), "clamped"),
        ] {
            let refused = read(own).unwrap_err();
            let expected = format!("line 1, column 1: unknown field {name:?}");
            assert!(refused.starts_with(&expected), "{own}: {refused}");
        }
    }
}
