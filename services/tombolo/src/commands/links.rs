//! `tombolo links` lists, pauses, resumes and resyncs a region's links. Each space has links of its own.

use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_bodies::links::{BreakerBody, BreakerTransitionBody, LinkBody, LinksBody};
use tombolo_findings::format::list;
use tombolo_replication::space::SpaceName;

use super::CommandContext;
use super::all_spaces::{self, FurtherSpace, Purpose, SpaceCommand, SpaceOutcome};
use crate::cli::{LinksArgs, LinksSubcommand};
use crate::client::{Address, CliClient, RestCall, RestReply, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, Printer, plain};

/// A resumed link is down until it has dialled its peer, and then lags for a moment. The command waits this long.
const RESUME_TIMEOUT: Duration = Duration::from_secs(2);
const RESUME_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) const COLUMNS: [&str; 7] =
    ["PEER", "STATE", "LAG MS", "RTT MS", "PENDING", "BREAKER", "REASON"];

pub(super) fn row(link: &LinkBody) -> [String; 7] {
    let reasons = [link.reason.clone(), open_breakers(link), clocks(link)];
    let reasons: Vec<_> = reasons.into_iter().flatten().collect();
    [
        plain(&link.peer),
        plain(&link.state),
        link.inbound_lag_ms.to_string(),
        link.rtt_ms.map_or_else(|| "-".to_owned(), |rtt| format!("{rtt:.1}")),
        link.outbound_pending_changes.to_string(),
        plain(&link.breaker),
        plain(&reasons.join("; ")),
    ]
}

/// The breakers that are not closed, with the time and the reason of the first.
fn open_breakers(link: &LinkBody) -> Option<String> {
    let open = || link.breakers.iter().filter(|breaker| breaker.state != "closed");
    let BreakerBody { since, reason, .. } = open().next()?;
    let paths: Vec<_> = open().map(|breaker| breaker.path.as_str()).collect();
    let reason = reason.as_ref().filter(|_| link.breaker == "closed");
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    Some(format!("breaker for {} open since {since}{reason}", paths.join(", ")))
}

/// Describes the wrong clock and its skew. Returns `None` if the clocks agree.
fn clocks(link: &LinkBody) -> Option<String> {
    let skew_ms = link.clock_skew_ms?;
    let by = format!("{}.{} s", skew_ms.unsigned_abs() / 1_000, skew_ms.unsigned_abs() / 100 % 10);
    match &*link.wrong_clock {
        [] => None,
        [region] => {
            let is_ahead = (skew_ms > 0) == (*region == link.peer);
            let side = if is_ahead { "ahead" } else { "behind" };
            Some(format!("the clock of {region} is {by} {side}"))
        }
        _ => Some(format!("the clocks of the two regions differ by {by}")),
    }
}

pub(super) fn fetch(client: &CliClient, admin: &Address) -> Result<RestReply, CliError> {
    client.send(RestCall::new("GET", admin, RestTarget::at("/v1/links")))
}

pub(super) fn read(reply: &RestReply) -> Result<Vec<LinkBody>, CliError> {
    Ok(reply.read::<LinksBody>()?.links)
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &LinksArgs) -> Result<(), CliError> {
    all_spaces::run(cx, arguments.action.as_ref().unwrap_or(&LinksSubcommand::List))
}

/// Returns the peer of an action, and the action's word in the path.
fn action(command: &LinksSubcommand) -> Option<(&str, &'static str)> {
    match command {
        LinksSubcommand::List | LinksSubcommand::Breakers | LinksSubcommand::History => None,
        LinksSubcommand::Pause { peer } => Some((peer, "pause")),
        LinksSubcommand::Resume { peer } => Some((peer, "resume")),
        LinksSubcommand::Resync { peer } => Some((peer, "resync")),
    }
}

/// Says what a region has done for an action.
fn outcome(command: &LinksSubcommand) -> Option<String> {
    match command {
        LinksSubcommand::List | LinksSubcommand::Breakers | LinksSubcommand::History => None,
        LinksSubcommand::Pause { peer } => Some(format!("has paused its link to {peer}")),
        LinksSubcommand::Resume { peer } => Some(format!("has resumed its link to {peer}")),
        LinksSubcommand::Resync { peer } => Some(format!("has begun a resync with {peer}")),
    }
}

/// Replaces the link in `reply` with its current report, until it has caught up or the time is up.
///
/// The link has been resumed in any case, so a failed call only ends the wait.
fn await_link(
    cx: &CommandContext<'_>,
    space: Option<SpaceName>,
    peer: &str,
    reply: &mut RestReply,
) {
    let deadline = Instant::now() + RESUME_TIMEOUT;
    while reply.read::<LinkBody>().is_ok_and(|link| matches!(&*link.state, "down" | "lagging")) {
        thread::park_timeout(RESUME_POLL_INTERVAL);
        let Some(link) = current_link(cx, space, peer) else { return };
        reply.body = link;
        if Instant::now() >= deadline {
            return;
        }
    }
}

/// Returns the report of one link as the region wrote it, with any fields that this release lacks.
fn current_link(cx: &CommandContext<'_>, space: Option<SpaceName>, peer: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct RawLinks {
        links: Vec<Box<RawValue>>,
    }
    let reply = LinksSubcommand::List.send(cx, space).ok()?;
    let RawLinks { links } = reply.read().ok()?;
    let is_wanted = |text: &&str| reply.parse::<LinkBody>(text).is_ok_and(|link| link.peer == peer);
    links.iter().map(|link| link.get()).find(is_wanted).map(str::to_owned)
}

impl SpaceCommand for LinksSubcommand {
    fn purpose(&self) -> Purpose {
        if action(self).is_some() { Purpose::Change } else { Purpose::Report }
    }

    fn send(
        &self,
        cx: &CommandContext<'_>,
        space: Option<SpaceName>,
    ) -> Result<RestReply, CliError> {
        let admin = cx.options.admin();
        let links = RestTarget::at("/v1/links");
        let call = match action(self) {
            Some((peer, word)) => {
                RestCall::new("POST", &admin, links.segment(peer).segment(word)).json("")
            }
            None => RestCall::new("GET", &admin, links),
        };
        let mut reply = cx.client.send(call.in_space(space))?;
        if let Self::Resume { peer } = self {
            await_link(cx, space, peer, &mut reply);
        }
        Ok(reply)
    }

    fn visit(
        &self,
        cx: &CommandContext<'_>,
        space: &FurtherSpace<'_>,
    ) -> Result<SpaceOutcome, CliError> {
        if action(self).is_some_and(|(peer, _)| space.listed.copy(peer).is_none()) {
            return Ok(SpaceOutcome::Unconcerned);
        }
        // An outsider would pass the call to a member, whose links the operator does not mean.
        if !space.is_local {
            let regions = list(&space.listed.regions);
            let reason = format!("this region has no links in it; it is held by {regions}");
            return Ok(SpaceOutcome::Omitted(reason));
        }
        match self.send(cx, Some(space.name)) {
            // The peer has not joined yet, or has left.
            Err(CliError::Refused(problem)) if problem.code() == Some("no_such_peer") => {
                Ok(SpaceOutcome::Omitted(problem.to_string()))
            }
            sent => sent.map(SpaceOutcome::Answered),
        }
    }

    fn print(
        &self,
        printer: &mut Printer,
        reply: &RestReply,
        space: Option<SpaceName>,
    ) -> Result<(), CliError> {
        // One note covers all spaces.
        if let Some(done) = outcome(self).filter(|_| space.unwrap_or_default().is_default()) {
            printer.note_action(reply, &done);
        }
        let links = if action(self).is_some() { vec![reply.read()?] } else { read(reply)? };
        match self {
            Self::Breakers => return Ok(printer.grid(&mut breakers(&links))?),
            Self::History => return Ok(printer.grid(&mut history(&links))?),
            _ => {}
        }
        let mut grid = Grid::new(COLUMNS);
        for link in links {
            grid.row(row(&link));
        }
        Ok(printer.grid(&mut grid)?)
    }
}

fn breakers(links: &[LinkBody]) -> Grid<6> {
    let mut grid = Grid::new(["PEER", "PATH", "STATE", "SINCE", "CAUSE", "REASON"]);
    for link in links {
        for BreakerBody { path, state, cause, reason, since, .. } in &link.breakers {
            let [cause, reason] = [cause, reason].map(|text| text.as_deref().unwrap_or_default());
            grid.row([link.peer.as_str(), path, state, since, cause, reason].map(plain));
        }
    }
    grid
}

fn history(links: &[LinkBody]) -> Grid<6> {
    let mut rows = Vec::new();
    for link in links {
        for breaker in &link.breakers {
            for BreakerTransitionBody { at, state, cause, reason } in breaker.history.iter().rev() {
                let [cause, reason] =
                    [cause, reason].map(|text| text.as_deref().unwrap_or_default());
                rows.push([at.as_str(), &link.peer, &breaker.path, state, cause, reason]);
            }
        }
    }
    rows.sort_by_key(|[at, ..]| *at);
    let mut grid = Grid::new(["AT", "PEER", "PATH", "STATE", "CAUSE", "REASON"]);
    for row in rows {
        grid.row(row.map(plain));
    }
    grid
}
