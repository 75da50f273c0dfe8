//! This module parses the entries of a transaction, a batch or a read of several items.
//!
//! It checks their form only. A malformed entry shows a fault in the client's program, and fails the whole request. A
//! bad key or value shows a fault in one row, so a batch refuses that entry alone.
//!
//! Keys, values and patches therefore stay as they were sent until each is validated by itself. A value thus has the
//! same limits of size and depth as in a single call.

use std::borrow::Cow;

use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::Key;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ENTRIES_MAX, ItemWrite, Ttl};

use crate::problem::{Expected, Problem, Subject};
use crate::request::body::slices::{JsonSlice, Object};
use crate::request::{conditions, patch, ttl};

/// The longest body with entries, unless one value needs more.
const ENTRIES_BYTES_MAX: usize = 4 << 20;

/// The room beside the longest value, for its key and its conditions.
const ENTRY_OVERHEAD_BYTES: usize = 64 << 10;

const WRITE_MEMBERS: [&str; 9] =
    ["table", "key", "put", "patch", "delete", "check", "if_match", "if_none_match", "ttl_ms"];

/// One entry of `writes`.
#[derive(Debug)]
pub(crate) struct WriteEntry<'a> {
    pub(crate) table: Cow<'a, str>,
    pub(crate) key: Cow<'a, str>,
    pub(crate) action: EntryAction<'a>,
    pub(crate) condition: Option<Condition>,
    /// `None` if it is invalid, which fails only this entry of a batch.
    ttl: Option<Ttl>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum EntryAction<'a> {
    Put(JsonSlice<'a>),
    Patch(JsonSlice<'a>),
    Delete,
    Check,
}

/// Validates the key of an entry, given its table and its text.
pub(crate) type KeyParser<'a> = &'a dyn Fn(&str, &str) -> Result<Key, Problem>;

/// Returns the longest body with entries.
pub(crate) fn bytes_max(value_bytes_max: usize) -> usize {
    ENTRIES_BYTES_MAX.max(value_bytes_max + ENTRY_OVERHEAD_BYTES)
}

/// Parses `{"writes":[…]}`. An entry that names no `ttl_ms` gets `ttl`.
pub(crate) fn writes(body: &[u8], ttl: Ttl) -> Result<Vec<WriteEntry<'_>>, Problem> {
    list(body, "writes", WRITE_MEMBERS, |entry| WriteEntry::parse(entry, ttl))
}

/// Parses `{"reads":[…]}`.
pub(crate) fn reads(body: &[u8], parse_key: KeyParser<'_>) -> Result<Vec<(String, Key)>, Problem> {
    list(body, "reads", ["table", "key"], |[table, key]| {
        let table = text("table", table)?;
        let key = parse_key(&table, &text("key", key)?)?;
        Ok((table.into_owned(), key))
    })
}

/// Passes `parse` the `members` of each entry of `{"NAME":[…]}`.
fn list<'a, T, const N: usize>(
    body: &'a [u8],
    name: &'static str,
    members: [&str; N],
    parse: impl Fn([Option<JsonSlice<'a>>; N]) -> Result<T, Problem>,
) -> Result<Vec<T>, Problem> {
    let entries = objects(body, name, N)?;
    if entries.len() > ENTRIES_MAX {
        return Err(Problem::TooManyEntries { max: ENTRIES_MAX }.at(ENTRIES_MAX, Subject::Other));
    }
    let mut parsed = Vec::with_capacity(entries.len());
    for (index, entry) in entries.into_iter().enumerate() {
        let entry = entry.ok_or_else(no_object).and_then(|entry| parse(entry.members(members)?));
        parsed.push(entry.map_err(|problem| problem.at(index, Subject::Other))?);
    }
    Ok(parsed)
}

/// Splits a body into its entries. One that is no object gives `None`.
fn objects<'a>(
    body: &'a [u8],
    name: &'static str,
    names: usize,
) -> Result<Vec<Option<Object<'a>>>, Problem> {
    if let Some(objects) = Object::list(body, name, ENTRIES_MAX + 1, names) {
        return Ok(objects.into_iter().map(Some).collect());
    }
    // Read an unusual body level by level, to name its fault.
    let list = JsonSlice::whole(body)?.object(1).map(|body| body.members([name])).transpose()?;
    let entries = list.and_then(|[list]| list?.elements(ENTRIES_MAX + 1));
    let entries = entries.ok_or_else(|| bad(format!("the body must be {{\"{name}\":[…]}}")))?;
    Ok(entries.into_iter().map(|entry| entry.object(names)).collect())
}

impl<'a> WriteEntry<'a> {
    fn parse(
        members: [Option<JsonSlice<'a>>; WRITE_MEMBERS.len()],
        default_ttl: Ttl,
    ) -> Result<Self, Problem> {
        let [table, key, put, patch, delete, check, if_match, if_none_match, ttl] = members;
        let (table, key) = (text("table", table)?, text("key", key)?);
        let action = match (put, patch, delete.map(JsonSlice::text), check.map(JsonSlice::text)) {
            (Some(value), None, None, None) => EntryAction::Put(value),
            (None, Some(patch), None, None) => EntryAction::Patch(patch),
            (None, None, Some("true"), None) => EntryAction::Delete,
            (None, None, None, Some("true")) => EntryAction::Check,
            _ => {
                let choices = r#""put":VALUE, "patch":{…}, "delete":true and "check":true"#;
                return Err(bad(format!("an entry needs exactly one of {choices}")));
            }
        };
        if ttl.is_some() && matches!(action, EntryAction::Delete | EntryAction::Check) {
            return Err(bad("`ttl_ms` needs `put` or `patch`"));
        }
        let ttl = match (action, ttl) {
            (EntryAction::Delete | EntryAction::Check, _) => Some(Ttl::Unnamed),
            (_, None) => Some(default_ttl),
            (_, Some(named)) => {
                let word = named.string().filter(|word| word == ttl::NONE);
                ttl::parse(word.as_deref().unwrap_or(named.text()))
            }
        };
        Ok(Self { table, key, action, condition: condition(if_match, if_none_match)?, ttl })
    }

    /// Validates the key, the value and the lifetime. `data_type` gives the type of the table, if it is known.
    pub(crate) fn to_write(
        &self,
        value_bytes_max: usize,
        parse_key: KeyParser<'_>,
        data_type: impl FnOnce(&str) -> Option<DataType>,
    ) -> Result<ItemWrite, Problem> {
        let key = parse_key(&self.table, &self.key)?;
        let json = |value: JsonSlice<'_>| -> Result<JsonText, Problem> {
            if value.text().len() > value_bytes_max {
                return Err(Problem::ValueTooLarge { bytes_max: value_bytes_max });
            }
            value.json()
        };
        let operation = match self.action {
            EntryAction::Put(value) => Operation::Put(json(value)?),
            EntryAction::Patch(operations) => match data_type(&self.table) {
                Some(data_type) => patch::parse(&json(operations)?, data_type)?,
                // The region refuses the table. The entry keeps its place, so that a repeated batch matches.
                None => Operation::Patch(json(operations)?),
            },
            EntryAction::Delete => Operation::Delete,
            EntryAction::Check => Operation::Check,
        };
        let table = self.table.as_ref().to_owned();
        let condition = self.condition.clone();
        let ttl = self.ttl.ok_or_else(|| bad(format!("`ttl_ms` must be {}", ttl::expected())))?;
        Ok(ItemWrite { table, key, operation, condition, ttl })
    }

    /// Returns the length of the value or the patch.
    pub(crate) fn value_bytes(&self) -> usize {
        match self.action {
            EntryAction::Put(json) | EntryAction::Patch(json) => json.text().len(),
            EntryAction::Delete | EntryAction::Check => 0,
        }
    }

    /// Returns the item for an error's detail.
    pub(crate) fn subject(&self) -> Subject<'_> {
        let expected = Expected::by(self.condition.as_ref());
        Subject::Item { table: &self.table, key: &self.key, expected }
    }
}

fn condition(
    if_match: Option<JsonSlice<'_>>,
    if_none_match: Option<JsonSlice<'_>>,
) -> Result<Option<Condition>, Problem> {
    match (if_match, if_none_match) {
        (None, None) => Ok(None),
        (Some(_), None) => Ok(Some(conditions::for_entry(&text("if_match", if_match)?))),
        (None, Some(any)) if any.string().as_deref() == Some("*") => Ok(Some(Condition::Absent)),
        (None, Some(_)) => Err(bad(r#"`if_none_match` must be "*""#)),
        (Some(_), Some(_)) => Err(bad("`if_match` and `if_none_match` cannot be combined")),
    }
}

fn text<'a>(name: &str, member: Option<JsonSlice<'a>>) -> Result<Cow<'a, str>, Problem> {
    let member = member.ok_or_else(|| bad(format!("`{name}` is missing")))?;
    member.string().ok_or_else(|| bad(format!("`{name}` must be a string")))
}

fn no_object() -> Problem {
    bad("an entry must be an object")
}

fn bad(detail: impl Into<String>) -> Problem {
    Problem::BadEntry { detail: detail.into() }
}
