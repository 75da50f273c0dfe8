//! `tombolo transact` writes several items as one change. The region checks the entries.

use tombolo_bodies::items::{PageBody, TransactionResultBody};

use super::CommandContext;
use super::value::{self, ValueKind};
use crate::cli::{OutputFormat, Transact};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain};

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Transact) -> Result<(), CliError> {
    let mut body = value::read(&arguments.writes, ValueKind::Structure)?;
    if body.trim_ascii_start().starts_with(b"[") {
        body = [b"{\"writes\":", &body[..], b"}"].concat();
    }
    let resource = RestTarget::at("/v1/transactions").with_all(&arguments.concern.parameters());
    let call =
        RestCall::new("POST", &cx.options.url, resource).headers(arguments.concern.headers());
    let reply = cx.client.send(call.json(body))?;
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = Grid::new(["KEY", "VERSION"]);
    for TransactionResultBody { key, version } in reply.read::<PageBody<_>>()?.items {
        grid.row([plain(&key), plain(version.as_deref().unwrap_or("-"))]);
    }
    Ok(cx.printer.grid(&mut grid)?)
}
