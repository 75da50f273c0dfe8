//! `put --from FILE --dry-run` takes the way of a load, but the region only tries each write.
//!
//! Without a region that can do so, it checks the file alone, and says that.

use tombolo_files::{FileItem, ItemFile};

use super::progress::LoadProgress;
use super::writer::ItemOutcome;
use super::{check, send};
use crate::cli::{OutputFormat, Put};
use crate::client::{RestCall, RestTarget};
use crate::commands::item_row::{self, EXPIRES_AT, FLOOR};
use crate::commands::retry::with_retries;
use crate::commands::{CommandContext, tables};
use crate::failure::CliError;
use crate::output::{brief, plain, print_note};

/// The number of items in the preview.
const SHOWN: usize = 10;

pub(super) fn show(
    cx: &mut CommandContext<'_>,
    arguments: &Put,
    source: &mut ItemFile,
) -> Result<(), CliError> {
    let progress = LoadProgress::new(source.bar());
    match tables::fetch(cx, &arguments.table) {
        Ok(table) => {
            check(arguments, &table, source, &progress)?;
            if has_dry_runs(cx, &progress)? {
                send(cx, arguments, &table, source, &progress)?;
            } else {
                print_note("only the file is checked: the region's release has no dry runs");
                count(source, &progress)?;
            }
        }
        Err(failure @ CliError::Unreachable { .. }) => {
            for note in count(source, &progress)? {
                print_note(&note);
            }
            print_note(&format!("only the file is checked: {failure}"));
        }
        Err(failure) => return Err(failure),
    }
    let mut items = source.items()?;
    let first = core::iter::from_fn(|| items.next_item().transpose()).take(SHOWN);
    let first = first.collect::<Result<Vec<_>, _>>()?;
    source.bar().finish_and_clear();
    print(cx, &first, &progress)?;
    progress.foreseen_outcome()
}

fn has_dry_runs(cx: &CommandContext<'_>, progress: &LoadProgress) -> Result<bool, CliError> {
    let probe = || {
        let call = RestCall::new("POST", &cx.options.url, RestTarget::batch(true));
        cx.client.send(call.read_only().json(r#"{"writes":[]}"#))
    };
    match with_retries(probe, |pause| progress.continues_after(pause)) {
        Err(CliError::Refused(problem)) if problem.is_of_older_release() => Ok(false),
        reply => reply.map(|_| true),
    }
}

/// Counts every item as written, and returns the notes about the file.
fn count(source: &mut ItemFile, progress: &LoadProgress) -> Result<Vec<String>, CliError> {
    let mut items = source.items()?;
    source.bar().set_message("checking");
    while let Some(item) = items.next_item()? {
        progress.wrote(&item, ItemOutcome::Created);
    }
    let notes = items.notes();
    while let Some(item) = source.next_of_stream() {
        progress.wrote(&item.map_err(|error| source.error(error))?, ItemOutcome::Created);
    }
    source.bar().finish_and_clear();
    Ok(notes)
}

fn print(
    cx: &mut CommandContext<'_>,
    first: &[FileItem],
    progress: &LoadProgress,
) -> Result<(), CliError> {
    let count = progress.written();
    if let left_out @ 1.. = progress.left_out() {
        print_note(&format!(
            "{left_out} would be skipped because they already exist or have expired"
        ));
    }
    if cx.printer.format == OutputFormat::Json {
        let first = first.iter().map(|item| item.to_json().as_str().to_owned());
        let first = first.collect::<Vec<_>>().join(",");
        let line = format!("{{\"first\":[{first}],\"would_write\":{count}}}");
        return Ok(cx.printer.line(&line)?);
    }
    let mut grid = item_row::grid(["KEY", EXPIRES_AT, FLOOR, "VALUE"]);
    for item in first {
        grid.row([
            plain(&item.key),
            item.expiry.to_cell(),
            item.floor.map(|floor| floor.to_string()).unwrap_or_default(),
            brief(item.content.member().1.as_str()),
        ]);
    }
    cx.printer.grid(&mut grid)?;
    let more = if count > 10 { "; only the first are shown" } else { "" };
    Ok(cx.printer.line(&format!("{count} would be written{more}"))?)
}
