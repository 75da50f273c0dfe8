//! The Links page: all links as a matrix, and those of one region with their history and actions.

use std::cmp::Reverse;
use std::time::Duration;

use askama::Template;
use tombolo_bodies::links::{BreakerTransitionBody, LinkBody, LinkState, LinksBody};
use tombolo_bodies::tables::TablesBody;
use tombolo_findings::{ClusterStatus, LinkFigures, PauseImpact, RegionReport};

use super::status;
use super::tone::Tone;
use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::view::{NavSection, PageResult, Rendered};
use crate::{format, url};

/// An action on a link.
#[derive(Clone, Copy, Debug)]
pub(super) enum LinkOperation {
    Pause,
    Resume,
    Resync,
}

#[derive(Template)]
#[template(path = "cluster/links.html")]
struct LinksPage<'a> {
    cx: &'a Context,
    status: ClusterStatus,
    regions: Vec<String>,
    links: Vec<LinkBody>,
    /// The reason why the region's links are unknown.
    fault: Option<String>,
    names_default: bool,
}

#[derive(Template)]
#[template(path = "cluster/pause.html")]
struct PausePage<'a> {
    cx: &'a Context,
    control: LinkControl<'a>,
    impact: PauseImpact<'a>,
}

/// An action that the region `at` takes on its link to `peer`.
struct LinkControl<'a> {
    action: LinkOperation,
    at: &'a str,
    peer: &'a str,
    /// True if its command needs `--space default`.
    names_default: bool,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let (links, fault) = match cx.get_shown("/v1/links").await {
        Ok(LinksBody { links }) => (links, None),
        Err(Error::Unreachable(fault)) => (Vec::new(), Some(fault)),
        Err(error) => return Err(error),
    };
    let names_default = cx.is_default_of_several().await;
    let status = status::read(cx).await?;
    let page = LinksPage { cx, status, regions: cx.members().await?, links, fault, names_default };
    let interval = if cx.shown() == cx.region() { Duration::ZERO } else { Duration::from_secs(1) };
    Ok(Rendered::page(NavSection::Links, "Links", &page)?.live_every(interval))
}

pub(super) async fn confirm_pause(cx: &Context) -> PageResult {
    let at = cx.shown();
    let peer = cx.required("peer")?;
    let status = status::read(cx).await?;
    if status.reports.iter().filter(|it| it.name == at || it.name == peer).count() != 2 {
        return Err(Error::Input(format!("There is no link from “{at}” to “{peer}”.")));
    }
    let TablesBody { tables } = cx.get("/v1/tables").await?;
    let impact = PauseImpact::new(&status, [at, peer], &tables);
    let names_default = cx.is_default_of_several().await;
    let control = LinkControl { action: LinkOperation::Pause, at, peer, names_default };
    let page = PausePage { cx, control, impact };
    Rendered::page(NavSection::Links, format!("Pause the link from {at} to {peer}?"), &page)
        .map(Rendered::live)
}

pub(super) async fn act(cx: &Context, action: LinkOperation) -> PageResult {
    let at = cx.shown();
    let peer = cx.required("peer")?;
    let target = format!("/v1/links/{}/{}", url::encode(peer), action.word());
    cx.send(AdminCall::new("POST", target).at(at)).await?;
    let notice = match action {
        LinkOperation::Pause => format!("You paused the link from {at} to {peer}."),
        LinkOperation::Resume => {
            format!("You resumed the link from {at} to {peer}. Reconnecting takes a moment.")
        }
        LinkOperation::Resync => {
            format!("The resync of {at} with {peer} has begun. The Compare tab shows the result.")
        }
    };
    let back = match cx.param("from") {
        Some("overview") => "overview".to_owned(),
        _ => cx.page_at("links", cx.filled("shown").unwrap_or(at)),
    };
    Rendered::done(back, notice)
}

impl LinkOperation {
    /// Its word in the REST path and in the command.
    fn word(self) -> String {
        self.label().to_ascii_lowercase()
    }

    fn label(self) -> &'static str {
        match self {
            Self::Pause => "Pause",
            Self::Resume => "Resume",
            Self::Resync => "Resync",
        }
    }

    fn meaning(self) -> &'static str {
        match self {
            Self::Pause => "Stops all traffic on this link. Requests that need the peer fail.",
            Self::Resume => "Reconnects and replicates the pending changes.",
            Self::Resync => "Compares the data of both regions and repairs differences.",
        }
    }
}

impl LinkControl<'_> {
    fn command(&self, cx: &Context) -> ShellCommand {
        let command = cx.command_at(self.at, &["links", &self.action.word()]).arg(self.peer);
        if self.names_default { command.option("--space", cx.space()) } else { command }
    }
}

impl LinksPage<'_> {
    fn controls<'a>(&'a self, link: &'a LinkBody) -> Vec<LinkControl<'a>> {
        let shown = self.cx.shown();
        let other = link.peer.as_str();
        let names_default = self.names_default;
        let near = |action| LinkControl { action, at: shown, peer: other, names_default };
        let far = |action| LinkControl { action, at: other, peer: shown, names_default };
        match link.state() {
            LinkState::Paused if link.is_paused_here() => vec![near(LinkOperation::Resume)],
            LinkState::Paused => vec![far(LinkOperation::Resume)],
            // This region pauses its own links, so that its console can always resume them.
            _ if other == self.cx.region() => {
                vec![far(LinkOperation::Pause), near(LinkOperation::Resync)]
            }
            _ => vec![near(LinkOperation::Pause), near(LinkOperation::Resync)],
        }
    }
}

fn age(report: &RegionReport) -> String {
    format!("under {} old", format::counted(report.age.as_secs().max(1) + 1, "second"))
}

/// The transitions of all breakers of `link`, each with its path, newest first.
fn history(link: &LinkBody) -> Vec<(&str, &BreakerTransitionBody)> {
    let mut history = Vec::new();
    for breaker in &link.breakers {
        history.extend(breaker.history.iter().map(|entry| (breaker.path.as_str(), entry)));
    }
    history.sort_by_key(|&(_, transition)| Reverse(&transition.at));
    history
}
