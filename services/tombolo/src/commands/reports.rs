//! `tombolo settings` and `tombolo counts`: reports of the admin listener.

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::CommandContext;
use crate::cli::Format;
use crate::client::{Resource, RestCall};
use crate::failure::CliError;
use crate::output::{Grid, plain};

#[derive(Debug, Deserialize)]
struct Settings {
    settings: Vec<Setting>,
}

#[derive(Debug, Deserialize)]
struct Setting {
    key: String,
    value: String,
    source: String,
}

#[derive(Debug, Deserialize)]
struct Counts {
    counted_at: Option<String>,
    counting: bool,
    tables: Vec<TableCount>,
}

#[derive(Debug, Deserialize)]
struct TableCount {
    table: String,
    items: Option<u64>,
    open_conflicts: Option<u64>,
}

pub(super) fn settings(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    print(cx, "/v1/settings", |Settings { settings }| {
        let mut grid = Grid::new(["SETTING", "SOURCE", "VALUE"]);
        for Setting { key, value, source } in settings {
            grid.row([plain(&key), plain(&source), plain(&value)]);
        }
        grid
    })
}

pub(super) fn counts(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    print(cx, "/v1/counts", |Counts { counted_at, counting, tables }| {
        let number = |count: Option<u64>| count.map_or("-".to_owned(), |count| count.to_string());
        let remark = if counting { " (recount in progress)" } else { "" };
        let at = plain(counted_at.as_deref().unwrap_or("-")) + remark;
        let mut grid = Grid::new(["TABLE", "ITEMS", "OPEN CONFLICTS", "COUNTED AT"]);
        for TableCount { table, items, open_conflicts } in tables {
            grid.row([plain(&table), number(items), number(open_conflicts), at.clone()]);
        }
        grid
    })
}

/// Prints the report at `path`, as JSON or as the table that `tabulate` makes of it.
pub(super) fn print<T: DeserializeOwned, const N: usize>(
    cx: &mut CommandContext<'_>,
    path: &str,
    tabulate: impl FnOnce(T) -> Grid<N>,
) -> Result<(), CliError> {
    let reply = cx.client.send(RestCall::new("GET", &cx.options.admin(), Resource::at(path)))?;
    let report = reply.read()?;
    match cx.printer.format {
        Format::Json => cx.printer.line(&reply.body)?,
        Format::Table => cx.printer.grid(&mut tabulate(report))?,
    }
    Ok(())
}
