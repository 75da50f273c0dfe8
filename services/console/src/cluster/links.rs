//! The Links page: each link of this region with its breakers, history and actions.

use std::cmp::Reverse;

use askama::Template;

use super::model::{Link, Links, Transition};
use crate::backend::AdminCall;
use crate::command::Command;
use crate::context::Context;
use crate::url;
use crate::view::{NavSection, PageResult, Rendered};

/// An action on a link.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Pause,
    Resume,
    Resync,
}

#[derive(Template)]
#[template(path = "cluster/links.html")]
struct LinksPage<'a> {
    cx: &'a Context,
    links: Vec<Link>,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let Links { links } = cx.get("/v1/links").await?;
    Rendered::page(NavSection::Links, "Links", &LinksPage { cx, links }).map(Rendered::live)
}

pub(super) async fn act(cx: &Context, action: Action) -> PageResult {
    let peer = cx.required("peer")?;
    let target = format!("/v1/links/{}/{}", url::encode(peer), action.word());
    cx.send(AdminCall::new("POST", target)).await?;
    let notice = match action {
        Action::Pause => format!("You paused the link to {peer}."),
        Action::Resume => format!("You resumed the link to {peer}. Reconnecting takes a moment."),
        Action::Resync => {
            format!("The resync with {peer} has begun. The Convergence page shows the result.")
        }
    };
    Rendered::done(if cx.param("from") == Some("overview") { "overview" } else { "links" }, notice)
}

impl Action {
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

impl LinksPage<'_> {
    fn actions(&self, link: &Link) -> Vec<(Action, Command)> {
        let toggle = if link.is_paused_here() { Action::Resume } else { Action::Pause };
        let command = |action: Action| self.cx.command(&["links", &action.word()]).arg(&link.peer);
        [toggle, Action::Resync].map(|action| (action, command(action))).into()
    }
}

impl Link {
    /// The transitions of all breakers, each with its path, newest first.
    fn history(&self) -> Vec<(&str, &Transition)> {
        let mut history = Vec::new();
        for breaker in &self.breakers {
            history.extend(breaker.history.iter().map(|entry| (breaker.path.as_str(), entry)));
        }
        history.sort_by_key(|&(_, transition)| Reverse(&transition.at));
        history
    }
}
