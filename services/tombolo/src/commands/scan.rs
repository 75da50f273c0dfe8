//! `tombolo scan` prints the items of a table as their pages arrive.
//!
//! With `-o json` it prints one item per line, which `tombolo put --from` can load.

use serde_json::value::RawValue;

use super::CommandContext;
use super::item_row::{self, ListedItem, ValueLength};
use super::pages::Paginator;
use crate::cli::{Format, Scan};
use crate::client::Resource;
use crate::failure::CliError;
use crate::output::progress;

/// The number of items per request.
const PAGE_ITEMS: u64 = 1_000;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Scan) -> Result<(), CliError> {
    let mut grid = item_row::items();
    // A progress count would garble items printed to the same terminal.
    let bar = (!cx.printer.is_terminal()).then(|| progress(None));
    let mut seen = 0;
    let mut pages = pages(arguments);
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        seen += page.len();
        for item in page {
            match cx.printer.format {
                Format::Json => cx.printer.line(item.get())?,
                Format::Table => grid.row(row(&item)?),
            }
        }
        if cx.printer.format == Format::Table {
            cx.printer.grid(&mut grid)?;
        }
        cx.printer.flush()?;
        if let Some(bar) = &bar {
            bar.set_message(format!("{seen} items"));
            bar.tick();
        }
    }
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    Ok(())
}

/// Returns the pages of the items that `arguments` select.
pub(super) fn pages(arguments: &Scan) -> Paginator {
    let bounds = [("prefix", &arguments.prefix), ("from", &arguments.from), ("to", &arguments.to)];
    let mut resource = Resource::at("/v1/tables").segment(&arguments.table).segment("items");
    for (name, bound) in bounds {
        resource = bound.iter().fold(resource, |resource, bound| resource.with(name, bound));
    }
    let resource = resource.with_all(&arguments.reading.parameters());
    Paginator::new(resource, PAGE_ITEMS, arguments.limit)
}

fn row(item: &RawValue) -> Result<[String; 4], CliError> {
    let shown = serde_json::from_str::<ListedItem<'_>>(item.get());
    let shown = shown.map_err(|error| CliError::BadResponse {
        url: "the scan".to_owned(),
        detail: error.to_string(),
    })?;
    Ok(shown.row(ValueLength::Brief))
}
