//! A table's resolver, fields, default time to live and indexes: from options to JSON, and from JSON to text.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use tombolo_bodies::tables::{
    DeclaredFieldBody, IndexBody, IndexStatusBody, IndexesBody, TableBody,
};

use crate::cli::SchemaArgs;
use crate::client::RestReply;
use crate::failure::CliError;
use crate::output::{Grid, Printer, plain};

/// The members of a definition or an alteration that the options name.
pub(super) fn from_options(
    options: &SchemaArgs,
    dropped_indexes: &[String],
) -> Result<Map<String, Value>, CliError> {
    let added = options.indexes.iter().map(|(name, fields)| (name, json!({"fields": fields})));
    let mut indexes = Map::new();
    for (name, index) in added.chain(dropped_indexes.iter().map(|name| (name, Value::Null))) {
        if indexes.insert(name.clone(), index).is_some() {
            return Err(CliError::Usage { detail: format!("the index {name:?} is named twice") });
        }
    }
    let ttl = options.ttl.map(|ttl| ("ttl_ms".to_owned(), ttl.millis().into()));
    let retention = options.conflict_retention;
    let retention = retention.map(|time| ("conflict_retention_s".to_owned(), time.0.into()));
    let history = options.keep_history.map(|keeps| ("keep_history".to_owned(), keeps.into()));
    let bound = options.bytes_max.map(|bound| ("bytes_max".to_owned(), bound.0.into()));
    let indexes = (!indexes.is_empty()).then(|| ("indexes".to_owned(), indexes.into()));
    let function = options.function.as_deref();
    let resolver = options.resolver.as_deref().or(function.map(|_| "custom"));
    let names =
        [("resolver", resolver), ("function", function), ("eviction", options.eviction.as_deref())]
            .into_iter();
    let names = names.filter_map(|(member, name)| Some((member.to_owned(), name?.into())));
    Ok(names.chain(ttl).chain(retention).chain(history).chain(bound).chain(indexes).collect())
}

/// Prints the declared fields and the indexes of `table`, each after an empty line, if it has any.
pub(super) fn print(
    printer: &mut Printer,
    table: &TableBody,
    fields: &BTreeMap<String, DeclaredFieldBody>,
    progress: Option<&RestReply>,
) -> Result<(), CliError> {
    if !fields.is_empty() {
        let mut grid = Grid::new(["FIELD", "TYPE", "RESOLVER"]).optional("RESOLVER");
        for (pointer, DeclaredFieldBody { r#type, resolver }) in fields {
            grid.row([pointer, r#type, resolver].map(|cell| plain(cell)));
        }
        printer.line("")?;
        printer.grid(&mut grid)?;
    }
    if table.indexes.is_empty() {
        return Ok(());
    }
    printer.line("")?;
    if let Some(progress) = progress {
        return print_progress(printer, progress);
    }
    let mut grid = Grid::new(["INDEX", "FIELDS"]);
    for (name, IndexBody { fields }) in &table.indexes {
        grid.row([plain(name), plain(&fields.join(","))]);
    }
    Ok(printer.grid(&mut grid)?)
}

/// Prints a region's list of indexes.
pub(super) fn print_progress(printer: &mut Printer, reply: &RestReply) -> Result<(), CliError> {
    let mut grid = Grid::new(["INDEX", "FIELDS", "STATE", "PROGRESS"]).optional("PROGRESS");
    for index in reply.read::<IndexesBody>()?.indexes {
        grid.row(row(&index));
    }
    Ok(printer.grid(&mut grid)?)
}

fn row(index: &IndexStatusBody) -> [String; 4] {
    let progress = match (index.items_done.filter(|_| index.state != "ready"), index.items_total) {
        (None, _) => String::new(),
        (Some(done), None) => format!("{done} items"),
        (Some(done), Some(total)) => format!("{done} of {total} items"),
    };
    [plain(&index.name), plain(&index.fields.join(",")), plain(&index.state), progress]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::TimeToLive;

    #[test]
    fn an_alteration_adds_and_drops_indexes_and_removes_the_default() {
        let indexes = vec![("new".to_owned(), vec!["/a".to_owned()])];
        let options =
            SchemaArgs { ttl: Some(TimeToLive::Unlimited), indexes, ..SchemaArgs::default() };
        let body = from_options(&options, &["old".to_owned()]).unwrap();
        let expected = json!({"ttl_ms": null, "indexes": {"new": {"fields": ["/a"]}, "old": null}});
        assert_eq!(Value::from(body), expected);
        assert_eq!(from_options(&options, &["new".to_owned()]).unwrap_err().code(), 2);
    }

    #[test]
    fn only_an_unfinished_index_shows_its_progress() {
        let progress = |state: &str, total: Option<u64>| {
            let index = json!({
                "name": "i", "fields": [], "state": state, "items_done": 3, "items_total": total
            });
            row(&serde_json::from_value(index).unwrap())[3].clone()
        };
        assert_eq!(progress("building", Some(9)), "3 of 9 items");
        assert_eq!(progress("building", None), "3 items");
        assert_eq!(progress("ready", Some(3)), "");
    }
}
