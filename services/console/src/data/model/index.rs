//! The indexes of a table, and their progress in this region.

use tombolo_bodies::tables::{IndexStatusBody, IndexesBody};

use super::Table;
use crate::context::Context;
use crate::data::key;
use crate::error::Error;
use crate::format::count;

/// The indexes of `table`, with their progress.
pub(in crate::data) async fn all(
    cx: &Context,
    table: &Table,
) -> Result<Vec<IndexStatusBody>, Error> {
    if table.indexes.is_empty() {
        return Ok(Vec::new());
    }
    match cx.get::<IndexesBody>(&(Table::target(&table.name) + "/indexes")).await {
        Err(error) if error.code() == Some("no_such_table") => Ok(Vec::new()),
        list => Ok(list?.indexes),
    }
}

pub(in crate::data) fn shown_fields(fields: &[String]) -> String {
    let shown = |field: &String| {
        if field.is_empty() { "the whole value".to_owned() } else { key::shown(field) }
    };
    fields.iter().map(shown).collect::<Vec<_>>().join(", ")
}

/// The progress in words, while the index is being built.
pub(in crate::data) fn progress(index: &IndexStatusBody) -> Option<String> {
    let done = count(index.items_done.unwrap_or_default());
    let total = index.items_total.map(|total| format!(" of {}", count(total))).unwrap_or_default();
    (index.state == "building").then(|| format!("Building: {done}{total} items"))
}
