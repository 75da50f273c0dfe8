//! Each space has a console of its own, below `/spaces/NAME/console`. These are the ways between them.
//!
//! An outsider may relay a space's console. So only that of `default`, which no region relays, reads other spaces.

use askama::Template;
use serde_json::Value;
use tombolo_bodies::members::MembersBody;
use tombolo_bodies::spaces::{DEFAULT_SPACE, SpaceBody, SpacesBody};
use tombolo_settings::ListenerUrl;

use crate::command::ShellCommand;
use crate::context::Context;
use crate::http::ConsoleResponse;
use crate::{assets, url};

/// The way from a space's console to the root of its listener.
const TO_ROOT: &str = "../../../";

#[derive(Template)]
#[template(path = "spaces/absent.html")]
struct AbsentSpacePage<'a> {
    region: &'a str,
    title: &'a str,
    detail: &'a str,
    /// The members, each with the URL of the space's console.
    consoles: Vec<(&'a str, String)>,
    base: String,
    version: &'a str,
}

impl ConsoleResponse {
    /// The page for the `problem` with which `region` has refused `path` in the console of `space`.
    pub fn of_absent_space(
        region: &str,
        space: &str,
        path: &str,
        status: u16,
        problem: &Value,
    ) -> Self {
        let urls = problem["urls"].as_object().into_iter().flatten();
        let consoles = urls.filter_map(|(member, url)| {
            let url: ListenerUrl = url.as_str().filter(|url| !url.is_empty())?.parse().ok()?;
            Some((member.as_str(), format!("{url}/spaces/{space}/console")))
        });
        let page = AbsentSpacePage {
            region,
            title: problem["title"].as_str().unwrap_or_default(),
            detail: problem["detail"].as_str().unwrap_or_default(),
            consoles: consoles.collect(),
            base: format!("{}{TO_ROOT}console/", url::base(path)),
            version: assets::version(),
        };
        Self::document(status, &page)
    }
}

impl Context {
    pub(crate) fn is_default(&self) -> bool {
        self.space() == DEFAULT_SPACE
    }

    /// Returns true if this region answers for `space` itself.
    pub(crate) fn serves(&self, space: &SpaceBody) -> bool {
        space.serving().any(|region| region == self.region())
    }

    /// The relative URL to which the path of a page of `space` is appended.
    pub(crate) fn space_console(&self, space: &str) -> String {
        if space == self.space() {
            return String::new();
        }
        let root = if self.is_default() { "../" } else { TO_ROOT };
        format!("{root}{}/", console_path(space))
    }

    /// The last known URL of this space's console in `peer`.
    pub(crate) fn console_url(&self, peer: &str) -> Option<String> {
        Some(format!("{}/{}", self.admin_url(peer)?, console_path(self.space())))
    }

    /// The command that gives this space its present members, for the operator to edit.
    pub(crate) fn command_for_regions(&self, membership: &MembersBody) -> ShellCommand {
        let regions: Vec<_> =
            membership.members.iter().map(|member| member.region.as_str()).collect();
        self.command(&["spaces", "alter"]).arg(self.space()).option("--regions", regions.join(","))
    }

    /// Returns true if a command for links or for a comparison needs `--space default` to do what this console does.
    pub(crate) async fn is_default_of_several(&self) -> bool {
        self.is_default() && self.space_names().await.len() > 1
    }

    /// The spaces to which the viewer can switch. The page Spaces says why if the list cannot be read.
    pub(crate) async fn space_names(&self) -> Vec<String> {
        let SpacesBody { spaces } = self.get("/v1/spaces").await.unwrap_or_default();
        spaces.into_iter().filter(|space| !space.is_dropped()).map(|space| space.name).collect()
    }
}

fn console_path(space: &str) -> String {
    if space == DEFAULT_SPACE { "console".to_owned() } else { format!("spaces/{space}/console") }
}
