//! Tables have no schema, so the columns of a list are the fields that most of its items have, or those in its URL.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::context::Context;
use crate::data::json::decoded::unescaped;
use crate::data::json::{Json, child_pointer, excerpt};
use crate::data::model::{Item, ItemExt};

const COLUMNS_SHOWN: usize = 8;
const COLUMNS_OFFERED: usize = 40;
/// A nested object with up to this many fields gets a column for each.
const NESTED_FIELDS: usize = 3;
/// These fields tell items apart, and so come first.
const TITLES: [&str; 3] = ["/title", "/name", "/subject"];

#[derive(Default)]
pub(super) struct Columns {
    /// The pointers of all known fields, the shown ones first.
    pub(super) offered: Vec<String>,
    pub(super) shown: usize,
    pub(super) headings: Vec<String>,
}

pub(super) struct ItemRow {
    pub(super) item: Item,
    /// A value without fields has one cell, which spans all columns.
    pub(super) cells: Vec<ValueCell>,
}

pub(super) struct ValueCell {
    pub(super) text: String,
    /// `string`, `json` or `absent`, for the style sheet.
    pub(super) kind: &'static str,
}

/// The pointers of the columns in the URL. A typed one may have dots instead.
pub(super) fn chosen(cx: &Context) -> Vec<String> {
    let mut pointers = Vec::new();
    for name in cx.params("column").into_iter().filter(|name| !name.is_empty()) {
        let pointer = if name.starts_with('/') {
            name.to_owned()
        } else {
            name.trim().split('.').fold(String::new(), |parent, name| child_pointer(&parent, name))
        };
        if !pointers.contains(&pointer) {
            pointers.push(pointer);
        }
    }
    pointers
}

/// A field as a selector names it.
pub(super) fn dotted(pointer: &str) -> String {
    names(pointer).map(|name| name.replace('.', "\\.")).collect::<Vec<_>>().join(".")
}

fn names(pointer: &str) -> impl Iterator<Item = String> {
    pointer.split('/').skip(1).map(|name| name.replace("~1", "/").replace("~0", "~"))
}

impl Columns {
    pub(super) fn of(chosen: &[String], items: &[Item]) -> Self {
        let mut counts = BTreeMap::<String, usize>::new();
        for members in items.iter().filter_map(|item| item.value.as_ref()?.members()) {
            for (name, value) in members {
                let pointer = child_pointer("", &name);
                let nested = value.members().unwrap_or_default();
                if (1..=NESTED_FIELDS).contains(&nested.len()) {
                    for name in nested.keys() {
                        *counts.entry(child_pointer(&pointer, name)).or_default() += 1;
                    }
                } else {
                    *counts.entry(pointer).or_default() += 1;
                }
            }
        }
        let mut found: Vec<_> = counts.into_iter().collect();
        found.sort_by_key(|(pointer, count)| {
            (Reverse(*count), !TITLES.contains(&pointer.as_str()), pointer.matches('/').count())
        });
        let found = found.into_iter().take(COLUMNS_OFFERED).map(|(pointer, _)| pointer);
        let mut offered = chosen.to_vec();
        offered.extend(found.filter(|pointer| !chosen.contains(pointer)));
        let shown = if chosen.is_empty() { offered.len().min(COLUMNS_SHOWN) } else { chosen.len() };
        let headings = match &offered[..shown] {
            [] => vec!["Value".to_owned()],
            pointers => pointers.iter().map(|pointer| excerpt(&dotted(pointer))).collect(),
        };
        Self { offered, shown, headings }
    }

    pub(super) fn row(&self, item: Item) -> ItemRow {
        let members = item.value.as_ref().and_then(Json::members).filter(|_| self.shown > 0);
        let cells = if let Some(members) = members {
            let cell = |pointer: &String| ValueCell::of(find(&members, pointer).as_ref());
            self.offered[..self.shown].iter().map(cell).collect()
        } else if item.siblings.is_empty() {
            vec![ValueCell::of(item.value.as_ref())]
        } else {
            let siblings: Vec<_> = item.values().into_iter().map(Json::excerpt).collect();
            vec![ValueCell { text: excerpt(&siblings.join(" or ")), kind: "json" }]
        };
        ItemRow { item, cells }
    }
}

fn find(members: &BTreeMap<String, Json>, pointer: &str) -> Option<Json> {
    let mut names = names(pointer);
    let mut value = members.get(&names.next()?)?.clone();
    for name in names {
        value = match value.members() {
            Some(mut members) => members.remove(&name)?,
            None => value.elements()?.into_iter().nth(name.parse().ok()?)?,
        };
    }
    Some(value)
}

impl ValueCell {
    fn of(value: Option<&Json>) -> Self {
        let Some(value) = value else { return Self { text: String::new(), kind: "absent" } };
        let (text, kind) = match value.string() {
            // The string "7" keeps its quotes, so that it differs from the number.
            Some(text) if text.trim().is_empty() || Json::parse(&text).is_ok() => {
                (value.excerpt(), "string")
            }
            Some(text) => (excerpt(&text), "string"),
            None => (excerpt(&unescaped(value.as_str())), "json"),
        };
        Self { text, kind }
    }
}
