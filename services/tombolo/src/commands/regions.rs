//! `tombolo regions` shows the identity and replication progress of regions.

use std::io::{self, Write as _};

use serde_json::{Value, json};
use tombolo_bodies::region::RegionBody;

use super::CommandContext;
use crate::cli::{OutputFormat, RegionsArgs};
use crate::client::{Address, CliClient, RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain};

pub(super) const COLUMNS: [&str; 8] =
    ["REGION", "MEMBERS", "CHANGES", "EXCEPTIONS", "CLOCK", "STARTED AT", "PID", "INCARNATION"];

/// Formats the row. The change count sums all streams, so it is equal in converged regions.
pub(super) fn row(region: &RegionBody) -> [String; 8] {
    let changes = region.version_vector.values().fold(0, |sum: u64, seq| sum.saturating_add(*seq));
    [
        plain(&region.region),
        plain(&region.members.join(",")),
        changes.to_string(),
        region.exceptions.len().to_string(),
        plain(&region.clock),
        plain(&region.started_at),
        region.pid.to_string(),
        plain(&region.incarnation),
    ]
}

/// Fetches the region's description from either listener.
pub(super) fn fetch(client: &CliClient, address: &Address) -> Result<RestReply, CliError> {
    client.send(RestCall::new("GET", address, RestTarget::at("/v1/region")))
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &RegionsArgs) -> Result<(), CliError> {
    let one = std::slice::from_ref(&cx.options.url);
    let urls = if arguments.urls.is_empty() { one } else { &arguments.urls };
    let mut grid = Grid::new(COLUMNS);
    let mut list = Vec::new();
    let mut first = None;
    for url in urls {
        let result = fetch(&cx.client, url).and_then(|reply| {
            grid.row(row(&reply.read()?));
            list.push(reply.read::<Value>()?);
            Ok(())
        });
        match result {
            Err(failure) if urls.len() > 1 => {
                // A failed write to standard error cannot be reported.
                writeln!(io::stderr(), "tombolo: {failure}").ok();
                first.get_or_insert(failure.code());
            }
            result => result?,
        }
    }
    match cx.printer.format {
        OutputFormat::Json => cx.printer.line(&json!({"regions": list}).to_string())?,
        OutputFormat::Table => cx.printer.grid(&mut grid)?,
    }
    first.map_or(Ok(()), |code| Err(CliError::Reported { code }))
}
