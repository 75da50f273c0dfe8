//! The indexes of a table, and their progress in this region.

use serde::Deserialize;

use super::Table;
use crate::context::Context;
use crate::data::key;
use crate::error::Error;
use crate::format::count;

/// An index. A table's definition gives only its fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::data) struct Index {
    pub(crate) name: String,
    pub(crate) fields: Vec<String>,
    pub(crate) state: String,
    items_done: Option<u64>,
    items_total: Option<u64>,
}

#[derive(Deserialize)]
struct Indexes {
    indexes: Vec<Index>,
}

impl Index {
    /// The indexes of `table`, with their progress.
    pub(crate) async fn all(cx: &Context, table: &Table) -> Result<Vec<Self>, Error> {
        if table.indexes.is_empty() {
            return Ok(Vec::new());
        }
        match cx.get::<Indexes>(&(Table::target(&table.name) + "/indexes")).await {
            Err(error) if error.code() == Some("no_such_table") => Ok(Vec::new()),
            list => Ok(list?.indexes),
        }
    }

    pub(crate) fn shown_fields(&self) -> String {
        let shown = |field: &String| {
            if field.is_empty() { "the whole value".to_owned() } else { key::shown(field) }
        };
        self.fields.iter().map(shown).collect::<Vec<_>>().join(", ")
    }

    /// The progress in words, while the index is being built.
    pub(crate) fn progress(&self) -> Option<String> {
        let done = count(self.items_done.unwrap_or_default());
        let total =
            self.items_total.map(|total| format!(" of {}", count(total))).unwrap_or_default();
        (self.state == "building").then(|| format!("Building: {done}{total} items"))
    }
}
