//! `tombolo links` lists, pauses, resumes and resyncs a region's links.

use serde::Deserialize;

use super::CommandContext;
use crate::cli::{Format, LinksArgs, LinksSubcommand};
use crate::client::{Address, CliClient, Resource, RestCall, RestReply};
use crate::failure::CliError;
use crate::output::{Grid, plain};

#[derive(Debug, Deserialize)]
struct List {
    links: Vec<ListedLink>,
}

/// The displayed fields of a link.
#[derive(Debug, Deserialize)]
pub(super) struct ListedLink {
    peer: String,
    state: String,
    reason: Option<String>,
    breaker: String,
    /// Absent in the answer of an older release.
    #[serde(default)]
    breakers: Vec<Breaker>,
    inbound_lag_ms: Option<u64>,
    outbound_pending_changes: u64,
    rtt_ms: Option<f64>,
    clock_skew_ms: Option<i64>,
    #[serde(default)]
    wrong_clock: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Breaker {
    path: String,
    state: String,
    cause: Option<String>,
    reason: Option<String>,
    since: String,
    history: Vec<Transition>,
}

#[derive(Debug, Deserialize)]
struct Transition {
    at: String,
    state: String,
    cause: Option<String>,
    reason: Option<String>,
}

pub(super) const COLUMNS: [&str; 7] =
    ["PEER", "STATE", "LAG MS", "RTT MS", "PENDING", "BREAKER", "REASON"];

impl ListedLink {
    pub(super) fn row(self) -> [String; 7] {
        let reasons = [self.reason.clone(), self.open_breakers(), self.clocks()];
        let reasons: Vec<_> = reasons.into_iter().flatten().collect();
        [
            plain(&self.peer),
            plain(&self.state),
            self.inbound_lag_ms.map_or_else(|| "-".to_owned(), |lag| lag.to_string()),
            self.rtt_ms.map_or_else(|| "-".to_owned(), |rtt| format!("{rtt:.1}")),
            self.outbound_pending_changes.to_string(),
            plain(&self.breaker),
            plain(&reasons.join("; ")),
        ]
    }

    /// The breakers that are not closed, with the time and the reason of the first.
    fn open_breakers(&self) -> Option<String> {
        let open = || self.breakers.iter().filter(|breaker| breaker.state != "closed");
        let Breaker { since, reason, .. } = open().next()?;
        let paths: Vec<_> = open().map(|breaker| breaker.path.as_str()).collect();
        let reason = reason.as_ref().filter(|_| self.breaker == "closed");
        let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
        Some(format!("breaker for {} open since {since}{reason}", paths.join(", ")))
    }

    /// Describes the wrong clock and its skew. Returns `None` if the clocks agree.
    fn clocks(&self) -> Option<String> {
        let skew_ms = self.clock_skew_ms?;
        let by =
            format!("{}.{} s", skew_ms.unsigned_abs() / 1_000, skew_ms.unsigned_abs() / 100 % 10);
        match &*self.wrong_clock {
            [] => None,
            [region] => {
                let is_ahead = (skew_ms > 0) == (*region == self.peer);
                let side = if is_ahead { "ahead" } else { "behind" };
                Some(format!("the clock of {region} is {by} {side}"))
            }
            _ => Some(format!("the clocks of the two regions differ by {by}")),
        }
    }
}

pub(super) fn fetch(client: &CliClient, admin: &Address) -> Result<RestReply, CliError> {
    client.send(RestCall::new("GET", admin, Resource::at("/v1/links")))
}

pub(super) fn read(reply: &RestReply) -> Result<Vec<ListedLink>, CliError> {
    Ok(reply.read::<List>()?.links)
}

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &LinksArgs) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let act = |peer: &str, action| {
        let resource = Resource::at("/v1/links").segment(peer).segment(action);
        cx.client.send(RestCall::new("POST", &admin, resource).json(""))
    };
    let (reply, is_list) = match arguments.action.as_ref().unwrap_or(&LinksSubcommand::List) {
        LinksSubcommand::List | LinksSubcommand::Breakers | LinksSubcommand::History => {
            (fetch(&cx.client, &admin)?, true)
        }
        LinksSubcommand::Pause { peer } => (act(peer, "pause")?, false),
        LinksSubcommand::Resume { peer } => (act(peer, "resume")?, false),
        LinksSubcommand::Resync { peer } => (act(peer, "resync")?, false),
    };
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let links = if is_list { read(&reply)? } else { vec![reply.read()?] };
    match arguments.action {
        Some(LinksSubcommand::Breakers) => return Ok(cx.printer.grid(&mut breakers(&links))?),
        Some(LinksSubcommand::History) => return Ok(cx.printer.grid(&mut history(&links))?),
        _ => {}
    }
    let mut grid = Grid::new(COLUMNS);
    for link in links {
        grid.row(link.row());
    }
    Ok(cx.printer.grid(&mut grid)?)
}

fn breakers(links: &[ListedLink]) -> Grid<6> {
    let mut grid = Grid::new(["PEER", "PATH", "STATE", "SINCE", "CAUSE", "REASON"]);
    for link in links {
        for Breaker { path, state, cause, reason, since, .. } in &link.breakers {
            let [cause, reason] = [cause, reason].map(|text| text.as_deref().unwrap_or_default());
            grid.row([link.peer.as_str(), path, state, since, cause, reason].map(plain));
        }
    }
    grid
}

fn history(links: &[ListedLink]) -> Grid<6> {
    let mut rows = Vec::new();
    for link in links {
        for breaker in &link.breakers {
            for Transition { at, state, cause, reason } in breaker.history.iter().rev() {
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
