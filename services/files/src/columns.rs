//! Chooses the columns of an exported table so that loading it gives the same items.
//!
//! If all values are objects, each member becomes a column; otherwise there is one column, `value`.
//! A column is plain if every cell reads back as the value it came from. If not, the column holds
//! JSON: for texts that look like numbers or formulas, nested values, and members that some items
//! lack. Floors and deadlines get columns of their own.

use std::collections::HashMap;

use tombolo_datatypes::JsonText;

use crate::cell::{JSON_SUFFIX, written};
use crate::expiry::{EXPIRY_COLUMN, ItemExpiry};
use crate::formula::{escaped, has_formula};
use crate::item::{FLOOR_MEMBER, FileItem, ItemContent};
use crate::members::{JsonMembers, members, quoted};

/// The most members that become columns.
const COLUMNS_MAX: usize = 1_000;

/// The columns of an export. Pass every item to [`observe`](Self::observe) first, then write the
/// [`names`](Self::names) and a [`row`](Self::row) for each item.
#[derive(Debug)]
pub struct Columns {
    items: u64,
    /// True if all keys fit plain cells.
    has_plain_keys: bool,
    /// True if all values fit plain cells in a single column.
    has_plain_values: bool,
    has_siblings: bool,
    /// The items that have a floor.
    floors: u64,
    /// The items that say when they expire, or that they never do.
    named_expiries: u64,
    /// The members of all values; `None` as soon as one value cannot be a row of members.
    members: Option<MemberColumns>,
}

#[derive(Debug, Default)]
struct MemberColumns {
    indexes: HashMap<String, usize>,
    columns: Vec<OutputColumn>,
}

#[derive(Debug)]
struct OutputColumn {
    name: String,
    seen: u64,
    is_plain: bool,
}

impl Default for Columns {
    fn default() -> Self {
        Self {
            items: 0,
            has_plain_keys: true,
            has_plain_values: true,
            has_siblings: false,
            floors: 0,
            named_expiries: 0,
            members: Some(MemberColumns::default()),
        }
    }
}

impl Columns {
    /// Counts an item that will get a row.
    pub fn observe(&mut self, item: &FileItem) {
        self.items += 1;
        self.floors += u64::from(item.floor.is_some());
        self.named_expiries += u64::from(item.expiry != ItemExpiry::Unnamed);
        self.has_plain_keys &= is_plain_key(&item.key);
        let members = match &item.content {
            ItemContent::Siblings(_) => {
                self.has_siblings = true;
                None
            }
            ItemContent::Value(value) | ItemContent::Revision(value) => {
                self.has_plain_values &= written(value).is_some();
                members(value).filter(could_be_row)
            }
        };
        let known = self.members.take().zip(members);
        self.members = known.and_then(|(named, members)| named.with(members));
    }

    /// Returns the header.
    pub fn names(&self) -> Vec<String> {
        let mut names = vec![named("key", self.has_plain_keys)];
        if let Some(named) = self.rows() {
            let all = named.columns.iter();
            names.extend(all.map(|column| self::named(&column.name, column.is_plain(self.items))));
        } else {
            names.push(named("value", self.has_plain_values && !self.has_siblings));
            names.extend(self.has_siblings.then(|| named("siblings", false)));
        }
        names.extend((self.floors > 0).then(|| FLOOR_MEMBER.to_owned()));
        names.extend((self.named_expiries > 0).then(|| EXPIRY_COLUMN.to_owned()));
        names
    }

    /// Returns the row of an item that was observed.
    pub fn row(&self, item: &FileItem) -> Vec<String> {
        let mut row =
            vec![if self.has_plain_keys { item.key.clone() } else { escaped(&quoted(&item.key)) }];
        let cell = |value: &JsonText, is_plain| match written(value).filter(|_| is_plain) {
            Some(plain) => plain,
            None => escaped(value),
        };
        match (&item.content, self.rows()) {
            (ItemContent::Value(value) | ItemContent::Revision(value), Some(named)) => {
                row.resize(1 + named.columns.len(), String::new());
                for (name, value) in members(value).unwrap_or_default() {
                    if let Some(index) = named.indexes.get(&name) {
                        let is_plain = named.columns[*index].is_plain(self.items);
                        row[1 + index] = cell(&value, is_plain);
                    }
                }
            }
            (ItemContent::Value(value) | ItemContent::Revision(value), None) => {
                row.push(cell(value, self.has_plain_values && !self.has_siblings));
                row.extend(self.has_siblings.then(String::new));
            }
            (ItemContent::Siblings(_), _) => {
                row.extend([String::new(), escaped(&item.content.member().1)]);
            }
        }
        row.extend((self.floors > 0).then(|| item.floor.unwrap_or_default().to_string()));
        row.extend((self.named_expiries > 0).then(|| item.expiry.to_cell()));
        row
    }

    fn rows(&self) -> Option<&MemberColumns> {
        self.members.as_ref().filter(|named| !named.columns.is_empty())
    }
}

impl MemberColumns {
    /// Adds these members. Returns `None` if there are too many columns.
    fn with(mut self, members: JsonMembers) -> Option<Self> {
        for (name, value) in members {
            let index = *self.indexes.entry(name.clone()).or_insert(self.columns.len());
            if index == self.columns.len() {
                self.columns.push(OutputColumn { name, seen: 0, is_plain: true });
            }
            let column = &mut self.columns[index];
            column.seen += 1;
            column.is_plain &= written(&value).is_some();
        }
        (self.columns.len() <= COLUMNS_MAX).then_some(self)
    }
}

impl OutputColumn {
    fn is_plain(&self, items: u64) -> bool {
        self.is_plain && self.seen == items
    }
}

fn named(name: &str, is_plain: bool) -> String {
    if is_plain { name.to_owned() } else { format!("{name}{JSON_SUFFIX}") }
}

fn is_plain_key(key: &str) -> bool {
    !key.trim().is_empty() && !has_formula(key) && !key.contains('\0')
}

/// Returns true if a row with these columns beside the key loads as an object with these members.
fn could_be_row(members: &JsonMembers) -> bool {
    let is_name = |name: &str| {
        let is_plain = name.trim() == name && is_plain_key(name);
        is_plain && !["key", EXPIRY_COLUMN].contains(&name) && !name.ends_with(JSON_SUFFIX)
    };
    members.iter().all(|(name, _)| is_name(name))
        && members.iter().any(|(name, _)| !name.eq_ignore_ascii_case("value") && name != "siblings")
}

#[cfg(test)]
mod tests;
