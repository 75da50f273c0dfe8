//! `tombolo watch` shows regions and their links at an interval.
//!
//! It polls `/v1/region` and `/v1/links` on each admin listener; it follows no change feed. An unreachable
//! region is shown as such and polled again.

use std::thread;

use serde_json::{Value, json};
use tombolo_bodies::region::RegionBody;
use tombolo_server::Signals;

use super::{CommandContext, links, regions};
use crate::advice;
use crate::cli::{OutputFormat, WatchArgs};
use crate::client::{Address, CliClient, RestReply};
use crate::failure::CliError;
use crate::output::{Grid, plain};

/// One region's description and links.
type PollResult = Result<(RestReply, RestReply), CliError>;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &WatchArgs) -> Result<(), CliError> {
    let admin = [cx.options.admin()];
    let urls = if arguments.urls.is_empty() { &admin[..] } else { &arguments.urls };
    // A poll would only show this failure, and go on.
    urls.iter().try_for_each(|url| cx.client.check_exported_admin(url))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut signals = Signals::catch()?;
        let mut ticks = tokio::time::interval(arguments.interval_ms);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut remaining = arguments.count.unwrap_or(u64::MAX);
        let mut code = None;
        while remaining > 0 {
            tokio::select! {
                biased;
                () = signals.next() => break,
                _ = ticks.tick() => {}
            }
            let seen = poll(&cx.client, urls);
            show(cx, urls, &seen)?;
            // A poll fails only if no region answers.
            let any_answered = seen.iter().any(Result::is_ok);
            let unreachable = seen.iter().find_map(|seen| seen.as_ref().err());
            code = unreachable.filter(|_| !any_answered).map(CliError::code);
            remaining -= 1;
        }
        match code {
            Some(code) if remaining == 0 => Err(CliError::Reported { code }),
            _ => Ok(()),
        }
    })
}

/// Polls all regions concurrently, so that a slow one delays no other request.
fn poll(client: &CliClient, urls: &[Address]) -> Vec<PollResult> {
    let fetch = |url| Ok((regions::fetch(client, url)?, links::fetch(client, url)?));
    thread::scope(|scope| {
        let threads: Vec<_> = urls.iter().map(|url| scope.spawn(move || fetch(url))).collect();
        let seen = threads.into_iter().map(thread::ScopedJoinHandle::join);
        seen.map(|seen| seen.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

fn show(
    cx: &mut CommandContext<'_>,
    urls: &[Address],
    seen: &[PollResult],
) -> Result<(), CliError> {
    if cx.printer.format == OutputFormat::Json {
        let mut list = Vec::new();
        for (url, seen) in urls.iter().zip(seen) {
            list.push(match seen {
                Ok((region, links)) => json!({
                    "url": url.to_string(),
                    "region": region.read::<Value>()?,
                    "links": links.read::<Value>()?["links"],
                }),
                Err(failure) => json!({"url": url.to_string(), "error": failure.to_string()}),
            });
        }
        cx.printer.line(&json!({"regions": list}).to_string())?;
        return Ok(cx.printer.flush()?);
    }
    let mut region_grid = Grid::new(regions::COLUMNS);
    let mut link_grid = Grid::new(LINK_COLUMNS);
    let mut unreachable = Vec::new();
    for seen in seen {
        let (region, links) = match seen {
            Ok(seen) => seen,
            Err(failure) => {
                unreachable.push(advice::with_remedy(failure));
                continue;
            }
        };
        let region: RegionBody = region.read()?;
        region_grid.row(regions::row(&region));
        for link in links::read(links)? {
            let [peer, state, lag, rtt, pending, breaker, reason] = links::row(&link);
            link_grid.row([plain(&region.region), peer, state, lag, rtt, pending, breaker, reason]);
        }
    }
    if cx.printer.is_terminal() {
        cx.printer.clear()?;
    }
    cx.printer.grid(&mut region_grid)?;
    cx.printer.line("")?;
    cx.printer.grid(&mut link_grid)?;
    cx.printer.line("")?;
    for failure in unreachable {
        cx.printer.line(&failure)?;
    }
    Ok(cx.printer.flush()?)
}

/// The reporting region, followed by the columns of a link.
const LINK_COLUMNS: [&str; 8] = {
    let [peer, state, lag, rtt, pending, breaker, reason] = links::COLUMNS;
    ["REGION", peer, state, lag, rtt, pending, breaker, reason]
};
