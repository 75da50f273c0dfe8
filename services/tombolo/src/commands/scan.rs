//! `tombolo scan` prints the items of a table as their pages arrive.
//!
//! With `-o json` it prints one item per line, which `tombolo put --from` can load.

use serde_json::value::RawValue;

use super::Desk;
use super::pages::Pages;
use super::shown::{self, Extent, ShownItem};
use crate::cli::{Format, Scan};
use crate::client::Resource;
use crate::failure::Failure;
use crate::output::progress;

/// The number of items per request.
const PAGE_ITEMS: u64 = 1_000;

pub(super) fn run(desk: &mut Desk<'_>, arguments: &Scan) -> Result<(), Failure> {
    let mut grid = shown::items();
    // A progress count would garble items printed to the same terminal.
    let bar = (!desk.printer.is_terminal()).then(|| progress(None));
    let mut seen = 0;
    let mut pages = pages(arguments);
    while let Some(page) = pages.next_page(&desk.client, &desk.asking.url)? {
        seen += page.len();
        for item in page {
            match desk.printer.format {
                Format::Json => desk.printer.line(item.get())?,
                Format::Table => grid.row(row(&item)?),
            }
        }
        if desk.printer.format == Format::Table {
            desk.printer.grid(&mut grid)?;
        }
        desk.printer.flush()?;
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
pub(super) fn pages(arguments: &Scan) -> Pages {
    let bounds = [("prefix", &arguments.prefix), ("from", &arguments.from), ("to", &arguments.to)];
    let mut resource = Resource::at("/v1/tables").below(&arguments.table).below("items");
    for (name, bound) in bounds {
        resource = bound.iter().fold(resource, |resource, bound| resource.with(name, bound));
    }
    let resource = resource.with_all(&arguments.reading.parameters());
    Pages::new(resource, PAGE_ITEMS, arguments.limit)
}

fn row(item: &RawValue) -> Result<[String; 4], Failure> {
    let shown = serde_json::from_str::<ShownItem<'_>>(item.get());
    let shown = shown.map_err(|error| Failure::Answer {
        url: "an item".to_owned(),
        detail: error.to_string(),
    })?;
    Ok(shown.row(Extent::Brief))
}
