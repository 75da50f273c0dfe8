//! Other regions: where their consoles are, and which of them a page shows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tombolo_settings::ListenerUrl;

use crate::backend::AdminCall;
use crate::command::ShellCommand;
use crate::context::Context;
use crate::error::Error;
use crate::url;

/// A page waits this long for the region that it shows.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The last known admin URL of each peer. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct AdminUrls(Arc<Mutex<BTreeMap<String, ListenerUrl>>>);

impl AdminUrls {
    /// Keeps only a valid HTTP URL, because pages link to it.
    pub(crate) fn set(&self, region: &str, console_url: Option<&str>) {
        let url =
            console_url.and_then(tombolo_findings::admin_url_of).filter(|url| !url.is_empty());
        let mut urls = self.0.lock();
        match url.and_then(|url| url.parse().ok()) {
            Some(url) => urls.insert(region.to_owned(), url),
            None => urls.remove(region),
        };
    }

    pub(crate) fn get(&self, region: &str) -> Option<String> {
        self.0.lock().get(region).map(ToString::to_string)
    }
}

impl Context {
    /// The region that the parameter `at` names, or else this one.
    pub(crate) fn shown(&self) -> &str {
        self.filled("at").unwrap_or(self.region())
    }

    /// Reads a resource of the region that is shown.
    pub(crate) async fn get_shown<T: DeserializeOwned>(&self, target: &str) -> Result<T, Error> {
        match self.shown() {
            own if own == self.region() => self.get(target).await,
            peer => self.send(AdminCall::get(target).at(peer).timeout(TIMEOUT)).await?.json(),
        }
    }

    /// The link to `page` as it shows `region`.
    pub(crate) fn page_at(&self, page: &str, region: &str) -> String {
        if region == self.region() {
            page.to_owned()
        } else {
            url::with_query(page, &[("at", region)])
        }
    }

    /// A command addressed to `region`.
    pub(crate) fn command_at(&self, region: &str, words: &[&str]) -> ShellCommand {
        match self.admin_url(region) {
            _ if region == self.region() => self.command(words),
            Some(url) => ShellCommand::new(&url, words).in_space(self.space()),
            None => ShellCommand::on_machine_of(region, words).in_space(self.space()),
        }
    }
}
