//! `tombolo get`, `put`, `patch` and `delete` act on items by their keys.

use serde_json::json;
use tombolo_bodies::items::WrittenBody;

use super::item_row::{self, EXPIRES_AT, ValueLength};
use super::value::{self, ValueKind};
use super::{CommandContext, delete_prefix, load};
use crate::cli::{Delete, Get, OutputFormat, PatchArgs, Put, TimeToLive};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::plain;

pub(super) fn get(cx: &mut CommandContext<'_>, arguments: &Get) -> Result<(), CliError> {
    let [key] = &arguments.keys[..] else { return get_several(cx, arguments) };
    let resource = RestTarget::item(&arguments.table, key);
    let resource = resource.with_all(&arguments.reading.parameters());
    let reply = cx.client.send(RestCall::new("GET", &cx.options.url, resource))?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = item_row::items();
    grid.row(item_row::row(reply.read()?, ValueLength::Whole));
    Ok(cx.printer.grid(&mut grid)?)
}

/// Prints the items that exist, with `-o json` one per line. Fails afterwards if any is missing.
fn get_several(cx: &mut CommandContext<'_>, arguments: &Get) -> Result<(), CliError> {
    let Get { table, keys, reading } = arguments;
    let wanted = keys.iter().map(String::as_str);
    let call = RestCall::read_items(&cx.options.url, table, wanted, &reading.parameters());
    let reply = cx.client.send(call)?;
    let mut grid = item_row::items();
    let mut missing = Vec::new();
    for (key, item) in keys.iter().zip(reply.items(keys.len())?) {
        match (item.get(), cx.printer.format) {
            ("null", _) => missing.push(key.clone()),
            (item, OutputFormat::Json) => cx.printer.line(item)?,
            (item, OutputFormat::Table) => {
                grid.row(item_row::row(reply.parse(item)?, ValueLength::Whole));
            }
        }
    }
    if cx.printer.format == OutputFormat::Table {
        cx.printer.grid(&mut grid)?;
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(CliError::Missing { table: table.clone(), keys: missing })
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
    let value =
        value::read(value, if arguments.string { ValueKind::Text } else { ValueKind::Json })?;
    let resource =
        RestTarget::item(&arguments.table, key).with_all(&arguments.writing.parameters());
    let resource = resource.with_all(arguments.ttl.map(TimeToLive::parameter).as_slice());
    let call = RestCall::new("PUT", &cx.options.url, resource).headers(arguments.writing.headers());
    let reply = cx.client.send(call.json(value))?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let WrittenBody { key, version, expires_at } = reply.read()?;
    let done = if reply.status == 201 { "created" } else { "replaced" };
    let expiry = expires_at.map(|at| format!(", expires at {}", plain(&at))).unwrap_or_default();
    Ok(cx.printer.line(&format!("{} {done}{expiry}, version {}", plain(&key), plain(&version)))?)
}

pub(super) fn patch(cx: &mut CommandContext<'_>, arguments: &PatchArgs) -> Result<(), CliError> {
    let PatchArgs { table, key, operations, merge, ttl, writing } = arguments;
    let resource = RestTarget::item(table, key).with_all(&writing.parameters());
    let resource = resource.with_all(ttl.map(TimeToLive::parameter).as_slice());
    let media = if *merge { "application/merge-patch+json" } else { "application/json" };
    let call = RestCall::new("PATCH", &cx.options.url, resource)
        .headers(writing.headers())
        .body(media, value::read(operations, ValueKind::Structure)?);
    let reply = cx.client.send(call)?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    // The response to a patch omits the time and the region.
    let [key, _, _, expires_at, .., value] = item_row::row(reply.read()?, ValueLength::Whole);
    let mut grid = item_row::grid(["KEY", EXPIRES_AT, "VALUE"]);
    grid.row([key, expires_at, value]);
    Ok(cx.printer.grid(&mut grid)?)
}

pub(super) fn delete(cx: &mut CommandContext<'_>, arguments: &Delete) -> Result<(), CliError> {
    let Delete { table, key, prefix, writing, .. } = arguments;
    if let Some(prefix) = prefix {
        return delete_prefix::run(cx, arguments, prefix);
    }
    // The parser requires one of the two.
    let Some(key) = key else {
        return Err(CliError::Usage { detail: "delete needs a key, or --prefix".to_owned() });
    };
    let resource = RestTarget::item(table, key).with_all(&writing.parameters());
    let call = RestCall::new("DELETE", &cx.options.url, resource).headers(writing.headers());
    cx.client.send(call)?;
    let line = match cx.printer.format {
        OutputFormat::Json => json!({"key": key, "deleted": true}).to_string(),
        OutputFormat::Table => format!("{} deleted", plain(key)),
    };
    Ok(cx.printer.line(&line)?)
}
