//! `tombolo conflicts` lists and settles writes that lost a conflict.

use serde::Deserialize;
use serde_json::value::RawValue;

use super::CommandContext;
use super::pages::Paginator;
use crate::cli::{ConflictsArgs, ConflictsSubcommand, Format};
use crate::client::{Resource, RestCall};
use crate::failure::CliError;
use crate::output::{Grid, brief, plain};

/// The number of conflicts per request.
const PAGE_ITEMS: u64 = 100;

/// The displayed fields of a conflict.
#[derive(Deserialize)]
struct Conflict<'a> {
    id: String,
    table: String,
    key: String,
    /// The field of a document or the element of a set; empty for the item itself.
    path: Option<String>,
    #[serde(borrow)]
    kept: Side<'a>,
    #[serde(borrow)]
    lost: Side<'a>,
    state: String,
}

#[derive(Deserialize)]
struct Side<'a> {
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(default)]
    deleted: bool,
    r#type: Option<String>,
    encoding: Option<String>,
    region: Option<String>,
}

impl Side<'_> {
    /// Formats the value and its region. The parser reads both a deletion and a written null as `None`.
    fn cell(&self) -> String {
        let value =
            brief(if self.deleted { "-" } else { self.value.map_or("null", RawValue::get) });
        let notes = [&self.r#type, &self.encoding, &self.region];
        let notes: Vec<_> = notes.into_iter().flatten().map(|note| plain(note)).collect();
        if notes.is_empty() { value } else { format!("{value} ({})", notes.join(", ")) }
    }
}

fn grid() -> Grid<7> {
    Grid::new(["TABLE", "KEY", "PATH", "KEPT", "LOST", "STATE", "ID"]).optional("PATH")
}

fn row(conflict: &RawValue) -> Result<[String; 7], CliError> {
    let read = serde_json::from_str::<Conflict<'_>>(conflict.get());
    let read = read.map_err(|error| CliError::BadResponse {
        url: "/v1/conflicts".to_owned(),
        detail: error.to_string(),
    })?;
    let Conflict { id, table, key, path, kept, lost, state } = read;
    let path = brief(&path.unwrap_or_default());
    Ok([plain(&table), plain(&key), path, kept.cell(), lost.cell(), plain(&state), plain(&id)])
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &ConflictsArgs) -> Result<(), CliError> {
    let (id, verb) = match &arguments.action {
        None => return list(cx, arguments),
        Some(ConflictsSubcommand::Restore { id }) => (id, "restore"),
        Some(ConflictsSubcommand::Undo { id }) => (id, "undo"),
        Some(ConflictsSubcommand::Dismiss { id }) => (id, "dismiss"),
    };
    let resource = Resource::at("/v1/conflicts").segment(id).segment(verb);
    let reply = cx.client.send(RestCall::new("POST", &cx.options.url, resource).json(""))?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = grid();
    grid.row(row(reply.read::<&RawValue>()?)?);
    Ok(cx.printer.grid(&mut grid)?)
}

/// Prints conflicts as they arrive; with `-o json`, one per line.
fn list(cx: &mut CommandContext<'_>, arguments: &ConflictsArgs) -> Result<(), CliError> {
    let mut all = Resource::at("/v1/conflicts");
    let ConflictsArgs { table, key, state, .. } = arguments;
    for (name, only) in [("table", table), ("key", key), ("state", state)] {
        all = only.iter().fold(all, |all, only| all.with(name, only));
    }
    let mut grid = grid();
    let mut pages = Paginator::new(all, PAGE_ITEMS, arguments.limit);
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        for conflict in page {
            match cx.printer.format {
                Format::Json => cx.printer.line(conflict.get())?,
                Format::Table => grid.row(row(&conflict)?),
            }
        }
        if cx.printer.format == Format::Table {
            cx.printer.grid(&mut grid)?;
        }
        cx.printer.flush()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conflict_shows_both_sides_and_where_they_were_written() {
        let conflict = r#"{"id":"c1","table":"users","key":"alice","path":"/name",
            "kept":{"value":"new","region":"eu-west","written_at":""},
            "lost":{"value":null,"region":"us-east","written_at":""},
            "resolver":"last_write_wins","reason":"later","state":"open"}"#;
        let conflict: &RawValue = serde_json::from_str(conflict).unwrap();
        let row = row(conflict).unwrap();
        assert_eq!(
            row,
            ["users", "alice", "/name", "\"new\" (eu-west)", "null (us-east)", "open", "c1"]
        );
        let deletion = r#"{"deleted":true,"region":"us-east"}"#;
        assert_eq!(serde_json::from_str::<Side<'_>>(deletion).unwrap().cell(), "- (us-east)");
    }
}
