//! `put --from FILE --dry-run`: checks the whole file and shows what a load would write. No region is
//! asked.

use tombolo_files::ItemFile;

use crate::cli::OutputFormat;
use crate::commands::CommandContext;
use crate::commands::item_row::{self, EXPIRES_AT, FLOOR};
use crate::failure::CliError;
use crate::output::{brief, plain, print_note};

/// The number of items in the preview.
const SHOWN: usize = 10;

pub(super) fn show(cx: &mut CommandContext<'_>, source: &mut ItemFile) -> Result<(), CliError> {
    let mut items = source.items()?;
    source.bar().set_message("checking");
    let mut first = Vec::new();
    let mut count = 0_u64;
    let mut record = |item| {
        count += 1;
        if first.len() < SHOWN {
            first.push(item);
        }
    };
    while let Some(item) = items.next_item()? {
        record(item);
    }
    let notes = items.notes();
    while let Some(item) = source.next_of_stream() {
        record(item.map_err(|error| source.error(error))?);
    }
    source.bar().finish_and_clear();
    for note in notes {
        print_note(&note);
    }
    if cx.printer.format == OutputFormat::Json {
        let first = first.iter().map(|item| item.to_json().as_str().to_owned());
        let first = first.collect::<Vec<_>>().join(",");
        let line = format!("{{\"first\":[{first}],\"would_write\":{count}}}");
        return Ok(cx.printer.line(&line)?);
    }
    let mut grid = item_row::grid(["KEY", EXPIRES_AT, FLOOR, "VALUE"]);
    for item in &first {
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
