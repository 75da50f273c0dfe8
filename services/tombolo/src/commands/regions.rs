//! `tombolo regions` shows the identity and replication progress of regions.

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::CommandContext;
use crate::cli::{Format, RegionsArgs};
use crate::client::{Address, CliClient, Resource, RestCall, RestReply};
use crate::failure::CliError;
use crate::output::{Grid, plain};

/// The displayed fields of a region.
#[derive(Debug, Deserialize)]
pub(super) struct ListedRegion<'a> {
    #[serde(rename = "region")]
    name: String,
    members: Vec<String>,
    incarnation: String,
    pid: u32,
    version_vector: BTreeMap<String, u64>,
    #[serde(borrow)]
    exceptions: Vec<&'a RawValue>,
    clock: String,
    started_at: String,
}

pub(super) const COLUMNS: [&str; 8] =
    ["REGION", "MEMBERS", "CHANGES", "EXCEPTIONS", "CLOCK", "STARTED AT", "PID", "INCARNATION"];

impl ListedRegion<'_> {
    /// Returns the name, escaped for a terminal.
    pub(super) fn name(&self) -> String {
        plain(&self.name)
    }

    /// Formats the row. The change count sums all streams, so it is equal in converged regions.
    pub(super) fn row(&self) -> [String; 8] {
        let changes =
            self.version_vector.values().fold(0, |sum: u64, seq| sum.saturating_add(*seq));
        [
            self.name(),
            plain(&self.members.join(",")),
            changes.to_string(),
            self.exceptions.len().to_string(),
            plain(&self.clock),
            plain(&self.started_at),
            self.pid.to_string(),
            plain(&self.incarnation),
        ]
    }
}

/// Fetches the region's description from either listener.
pub(super) fn fetch(client: &CliClient, address: &Address) -> Result<RestReply, CliError> {
    client.send(RestCall::new("GET", address, Resource::at("/v1/region")))
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &RegionsArgs) -> Result<(), CliError> {
    let one = std::slice::from_ref(&cx.options.url);
    let urls = if arguments.urls.is_empty() { one } else { &arguments.urls };
    let mut grid = Grid::new(COLUMNS);
    let mut list = Vec::new();
    let mut first = None;
    for url in urls {
        let result = fetch(&cx.client, url).and_then(|reply| {
            grid.row(reply.read::<ListedRegion<'_>>()?.row());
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
        Format::Json => cx.printer.line(&json!({"regions": list}).to_string())?,
        Format::Table => cx.printer.grid(&mut grid)?,
    }
    first.map_or(Ok(()), |code| Err(CliError::Reported { code }))
}
