//! `tombolo conflicts` lists and settles writes that lost a conflict.

use serde_json::value::RawValue;
use tombolo_bodies::conflicts::{ConflictBody, ConflictSideBody};

use super::CommandContext;
use super::pages::Paginator;
use crate::cli::{ConflictsArgs, ConflictsSubcommand, OutputFormat};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, brief, plain};

/// The number of conflicts per request.
const PAGE_ITEMS: u64 = 100;

/// Formats the value and its region.
fn cell(side: &ConflictSideBody<&RawValue>) -> String {
    let value = brief(if side.deleted { "-" } else { side.value.map_or("null", RawValue::get) });
    let notes = side.r#type.iter().chain(&side.encoding).chain([&side.region]);
    let notes: Vec<_> = notes.map(|note| plain(note)).collect();
    format!("{value} ({})", notes.join(", "))
}

fn grid() -> Grid<7> {
    Grid::new(["TABLE", "KEY", "PATH", "KEPT", "LOST", "STATE", "ID"]).optional("PATH")
}

fn row(conflict: &RawValue) -> Result<[String; 7], CliError> {
    let read = serde_json::from_str::<ConflictBody<&RawValue>>(conflict.get());
    let read = read.map_err(|error| CliError::BadResponse {
        url: "/v1/conflicts".to_owned(),
        detail: error.to_string(),
    })?;
    let ConflictBody { id, table, key, path, kept, lost, state, .. } = read;
    let path = brief(&path);
    Ok([plain(&table), plain(&key), path, cell(&kept), cell(&lost), plain(&state), plain(&id)])
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &ConflictsArgs) -> Result<(), CliError> {
    let (id, verb) = match &arguments.action {
        None => return list(cx, arguments),
        Some(ConflictsSubcommand::Restore { id }) => (id, "restore"),
        Some(ConflictsSubcommand::Undo { id }) => (id, "undo"),
        Some(ConflictsSubcommand::Dismiss { id }) => (id, "dismiss"),
    };
    let resource = RestTarget::at("/v1/conflicts").segment(id).segment(verb);
    let reply = cx.client.send(RestCall::new("POST", &cx.options.url, resource).json(""))?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = grid();
    grid.row(row(reply.read::<&RawValue>()?)?);
    Ok(cx.printer.grid(&mut grid)?)
}

/// Prints conflicts as they arrive; with `-o json`, one per line.
fn list(cx: &mut CommandContext<'_>, arguments: &ConflictsArgs) -> Result<(), CliError> {
    let mut all = RestTarget::at("/v1/conflicts");
    let ConflictsArgs { table, key, state, .. } = arguments;
    for (name, only) in [("table", table), ("key", key), ("state", state)] {
        all = only.iter().fold(all, |all, only| all.with(name, only));
    }
    let mut grid = grid();
    let mut pages = Paginator::new(all, PAGE_ITEMS, arguments.limit);
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        for conflict in page {
            match cx.printer.format {
                OutputFormat::Json => cx.printer.line(conflict.get())?,
                OutputFormat::Table => grid.row(row(&conflict)?),
            }
        }
        if cx.printer.format == OutputFormat::Table {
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
        let deletion = r#"{"deleted":true,"region":"us-east","written_at":""}"#;
        assert_eq!(cell(&serde_json::from_str(deletion).unwrap()), "- (us-east)");
    }
}
