//! `tombolo settings` and `tombolo counts`: reports of the admin listener.

use serde::de::DeserializeOwned;
use tombolo_bodies::settings::{SettingBody, SettingsBody};
use tombolo_bodies::tables::{CountsBody, TableCountBody};

use super::CommandContext;
use crate::cli::OutputFormat;
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain};

pub(super) fn settings(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    print(cx, "/v1/settings", |SettingsBody { settings }| {
        let mut grid = Grid::new(["SETTING", "SOURCE", "VALUE"]);
        for SettingBody { key, value, source, .. } in settings {
            grid.row([plain(&key), plain(&source), plain(&value)]);
        }
        grid
    })
}

pub(super) fn counts(cx: &mut CommandContext<'_>) -> Result<(), CliError> {
    print(cx, "/v1/counts", |CountsBody { counted_at, counting, tables }| {
        let number = |count: Option<u64>| count.map_or("-".to_owned(), |count| count.to_string());
        let remark = if counting { " (recount in progress)" } else { "" };
        let at = plain(counted_at.as_deref().unwrap_or("-")) + remark;
        let mut grid = Grid::new(["TABLE", "ITEMS", "OPEN CONFLICTS", "COUNTED AT"]);
        for TableCountBody { table, items, open_conflicts, .. } in tables {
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
    let reply = cx.client.send(RestCall::new("GET", &cx.options.admin(), RestTarget::at(path)))?;
    let report = reply.read()?;
    match cx.printer.format {
        OutputFormat::Json => cx.printer.line(&reply.body)?,
        OutputFormat::Table => cx.printer.grid(&mut tabulate(report))?,
    }
    Ok(())
}
