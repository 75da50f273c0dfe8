//! `tombolo get`, `put`, `patch` and `delete` act on one item.

use serde::Deserialize;
use serde_json::json;

use super::item_row::{self, ListedItem, ValueLength};
use super::{CommandContext, load, value};
use crate::cli::{Delete, Format, Get, Patch, Put};
use crate::client::{Resource, RestCall};
use crate::failure::CliError;
use crate::output::{Grid, plain};

/// The response to a write.
#[derive(Debug, Deserialize)]
struct Written {
    key: String,
    version: String,
}

pub(super) fn get(cx: &mut CommandContext<'_>, arguments: &Get) -> Result<(), CliError> {
    let resource = Resource::item(&arguments.table, &arguments.key);
    let resource = resource.with_all(&arguments.reading.parameters());
    let reply = cx.client.send(RestCall::new("GET", &cx.options.url, resource))?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = item_row::items();
    grid.row(reply.read::<ListedItem<'_>>()?.row(ValueLength::Whole));
    Ok(cx.printer.grid(&mut grid)?)
}

pub(super) fn put(cx: &mut CommandContext<'_>, arguments: &Put) -> Result<(), CliError> {
    if let Some(file) = &arguments.from {
        return load::run(cx, arguments, file);
    }
    // The parser requires both unless there is a file.
    let (Some(key), Some(value)) = (&arguments.key, &arguments.value) else {
        let detail = "put needs a key and a value, or --from FILE".to_owned();
        return Err(CliError::Usage { detail });
    };
    let value = value::read(value, arguments.string)?;
    let call = load::put(&cx.options.url, arguments, key, value);
    let reply = cx.client.send(call)?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let Written { key, version } = reply.read()?;
    let done = if reply.status == 201 { "created" } else { "replaced" };
    Ok(cx.printer.line(&format!("{} {done}, version {}", plain(&key), plain(&version)))?)
}

pub(super) fn patch(cx: &mut CommandContext<'_>, arguments: &Patch) -> Result<(), CliError> {
    let Patch { table, key, operations, merge, writing } = arguments;
    let resource = Resource::item(table, key).with_all(&writing.parameters());
    let media = if *merge { "application/merge-patch+json" } else { "application/json" };
    let call = RestCall::new("PATCH", &cx.options.url, resource)
        .headers(writing.headers())
        .body(media, value::read(operations, false)?);
    let reply = cx.client.send(call)?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    // The response to a patch omits the time and the region.
    let [key, _, _, value] = reply.read::<ListedItem<'_>>()?.row(ValueLength::Whole);
    let mut grid = Grid::new(["KEY", "VALUE"]);
    grid.row([key, value]);
    Ok(cx.printer.grid(&mut grid)?)
}

pub(super) fn delete(cx: &mut CommandContext<'_>, arguments: &Delete) -> Result<(), CliError> {
    let Delete { table, key, writing } = arguments;
    let resource = Resource::item(table, key).with_all(&writing.parameters());
    let call = RestCall::new("DELETE", &cx.options.url, resource).headers(writing.headers());
    cx.client.send(call)?;
    let line = match cx.printer.format {
        Format::Json => json!({"key": key, "deleted": true}).to_string(),
        Format::Table => format!("{} deleted", plain(key)),
    };
    Ok(cx.printer.line(&line)?)
}
