//! `tombolo scan` prints the items of a table as their pages arrive.
//!
//! With `-o json` it prints one item per line, which `tombolo put --from` can load.

use serde_json::value::RawValue;
use tombolo_bodies::items::CountBody;

use super::CommandContext;
use super::item_row::{self, ListedItem, ValueLength};
use super::pages::Paginator;
use crate::cli::{OutputFormat, RangeArgs, ScanArgs};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, progress};

/// The number of items per request.
pub(super) const PAGE_ITEMS: u64 = 1_000;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &ScanArgs) -> Result<(), CliError> {
    if arguments.count {
        return count(cx, arguments);
    }
    let mut grid = item_row::items();
    let mut keys = Grid::new(["KEY"]);
    // A progress count would garble items printed to the same terminal.
    let bar = (!cx.printer.is_terminal()).then(|| progress(None));
    let mut seen = 0;
    let mut pages = pages(&arguments.items, listing(arguments));
    while let Some(page) = pages.next_page(&cx.client, &cx.options.url)? {
        seen += page.len();
        for item in page {
            match cx.printer.format {
                OutputFormat::Json => cx.printer.line(item.get())?,
                OutputFormat::Table if arguments.keys_only => {
                    let [key, ..] = row(&item)?;
                    keys.row([key]);
                }
                OutputFormat::Table => grid.row(row(&item)?),
            }
        }
        match cx.printer.format {
            OutputFormat::Json => {}
            OutputFormat::Table if arguments.keys_only => cx.printer.grid(&mut keys)?,
            OutputFormat::Table => cx.printer.grid(&mut grid)?,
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

/// Adds up the counts of all pages.
fn count(cx: &mut CommandContext<'_>, arguments: &ScanArgs) -> Result<(), CliError> {
    let first = within(&arguments.items, listing(arguments)).with("count", "true");
    let mut next = Some(first.clone());
    let mut count = 0;
    let mut examined = 0;
    while let Some(target) = next {
        let page: CountBody =
            cx.client.send(RestCall::new("GET", &cx.options.url, target))?.read()?;
        count += page.count;
        examined += page.examined;
        next = page.next.map(|cursor| first.clone().with("cursor", &cursor));
    }
    let line = match cx.printer.format {
        OutputFormat::Json => format!(r#"{{"count":{count},"examined":{examined}}}"#),
        OutputFormat::Table => count.to_string(),
    };
    Ok(cx.printer.line(&line)?)
}

/// Addresses the table's items or its index, in the order and the form that `arguments` ask for.
fn listing(arguments: &ScanArgs) -> RestTarget {
    let table = RestTarget::table(&arguments.items.table);
    let list = match &arguments.index {
        Some(index) => table.segment("indexes").segment(index),
        None => table.segment("items"),
    };
    let list = arguments.equal.iter().fold(list, |list, value| list.with("equal", value));
    let flags = [("reverse", arguments.reverse), ("keys_only", arguments.keys_only)];
    flags
        .into_iter()
        .filter(|(_, is_set)| *is_set)
        .fold(list, |list, (name, _)| list.with(name, "true"))
}

/// Returns the pages of the items of `resource` that `arguments` select.
pub(super) fn pages(arguments: &RangeArgs, resource: RestTarget) -> Paginator {
    Paginator::new(within(arguments, resource), PAGE_ITEMS, arguments.limit)
}

/// Adds the range of keys, the filter, the fields and the read level to `resource`.
pub(super) fn within(arguments: &RangeArgs, mut resource: RestTarget) -> RestTarget {
    let bounds = [
        ("prefix", &arguments.prefix),
        ("from", &arguments.from),
        ("to", &arguments.to),
        ("filter", &arguments.filter),
    ];
    for (name, bound) in bounds {
        resource = bound.iter().fold(resource, |resource, bound| resource.with(name, bound));
    }
    let resource =
        arguments.field.iter().fold(resource, |resource, field| resource.with("field", field));
    resource.with_all(&arguments.reading.parameters())
}

fn row(item: &RawValue) -> Result<[String; 8], CliError> {
    let shown = serde_json::from_str::<ListedItem<'_>>(item.get());
    let shown = shown.map_err(|error| CliError::BadResponse {
        url: "the scan".to_owned(),
        detail: error.to_string(),
    })?;
    Ok(item_row::row(shown, ValueLength::Brief))
}
