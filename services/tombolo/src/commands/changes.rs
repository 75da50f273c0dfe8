//! `tombolo changes` prints the change feed; with `-o json`, one entry per line.
//!
//! It asks for one page after the other, each from the position of the last. With `--follow` the region holds
//! a request until there is a change. A failed request is repeated from the same position, so no entry is
//! missed.

use std::thread;
use std::time::Duration;

use serde_json::value::RawValue;
use tombolo_bodies::items::{ChangeBody, ChangesBody};

use super::CommandContext;
use super::item_row::{self, TYPE, ValueLength};
use crate::cli::{Changes, OutputFormat};
use crate::client::{ProblemReply, RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The number of entries per request.
const PAGE_ENTRIES: u64 = 1_000;
/// The time that a request waits for a change.
const WAIT_MS: &str = "10000";
/// The delay before a failed request is repeated.
const PAUSE: Duration = Duration::from_secs(1);

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Changes) -> Result<(), CliError> {
    let mut grid = item_row::grid(["TABLE", "KEY", "WRITTEN AT", "WRITTEN IN", TYPE, "VALUE"]);
    let mut remaining = arguments.limit.unwrap_or(u64::MAX);
    // The first request does not wait, so that it turns `now` into a position at once.
    let first = resource(arguments, arguments.since.as_deref(), remaining);
    let mut reply = cx.client.send(RestCall::new("GET", &cx.options.url, first))?;
    loop {
        let ChangesBody { changes, next, more } = reply.read()?;
        remaining = remaining.saturating_sub(changes.len() as u64);
        for entry in changes.into_iter().map(RawValue::get) {
            match cx.printer.format {
                OutputFormat::Json => cx.printer.line(entry)?,
                OutputFormat::Table => grid.row(row(&reply, entry)?),
            }
        }
        let is_last = remaining == 0 || !(more || arguments.follow);
        if cx.printer.format == OutputFormat::Table {
            cx.printer.grid(&mut grid)?;
            if is_last {
                cx.printer.line(&format!("continue with --since {}", plain(&next)))?;
            }
        }
        cx.printer.flush()?;
        if is_last {
            return Ok(());
        }
        let page = resource(arguments, Some(&next), remaining);
        reply = if arguments.follow {
            wait_for(cx, &page.with("wait_ms", WAIT_MS))?
        } else {
            cx.client.send(RestCall::new("GET", &cx.options.url, page))?
        };
    }
}

fn resource(arguments: &Changes, since: Option<&str>, remaining: u64) -> RestTarget {
    let table = arguments.table.as_deref();
    let prefix = arguments.prefix.as_deref();
    let filter = arguments.filter.as_deref();
    let mut page =
        RestTarget::at("/v1/changes").with("limit", &remaining.min(PAGE_ENTRIES).to_string());
    for (name, value) in
        [("table", table), ("prefix", prefix), ("filter", filter), ("since", since)]
    {
        page = value.iter().fold(page, |page, value| page.with(name, value));
    }
    page = arguments.field.iter().fold(page, |page, field| page.with("field", field));
    if arguments.latest { page.with("latest", "true") } else { page }
}

/// Repeats a request until it succeeds or is refused for good. Reports the first failure.
fn wait_for(cx: &CommandContext<'_>, page: &RestTarget) -> Result<RestReply, CliError> {
    let mut is_reported = false;
    loop {
        let failure = match cx.client.send(RestCall::new("GET", &cx.options.url, page.clone())) {
            Ok(reply) => return Ok(reply),
            Err(failure) => failure,
        };
        let pause = match &failure {
            CliError::Unreachable { .. } | CliError::Unanswered { .. } => PAUSE,
            CliError::Refused(ProblemReply { status: 429 | 502..=504, retry_after, .. }) => {
                retry_after.unwrap_or(PAUSE).max(PAUSE)
            }
            _ => return Err(failure),
        };
        if !core::mem::replace(&mut is_reported, true) {
            print_note(&format!("{failure}; retrying"));
        }
        // Nothing unparks this thread, and an early retry would do no harm.
        thread::park_timeout(pause);
    }
}

fn row(reply: &RestReply, entry: &str) -> Result<[String; 6], CliError> {
    let ChangeBody::<&RawValue> { table, dropped, matches, region, written_at, .. } =
        reply.parse(entry)?;
    let [key, kind, value] = if dropped {
        ["-", "", "(table dropped)"].map(str::to_owned)
    } else {
        let [key, .., kind, value] = item_row::row(reply.parse(entry)?, ValueLength::Brief);
        [key, kind, if matches == Some(false) { "(does not match)".to_owned() } else { value }]
    };
    Ok([plain(&table), key, plain(&written_at), plain(&region), kind, value])
}
