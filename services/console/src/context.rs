//! One request as a page sees it: its parameters and a typed REST client.

use std::cell::Cell;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use tombolo_bodies::region::RegionBody;
use tombolo_replication::access::Principal;

use crate::backend::{AdminCall, AdminReply, Backend};
use crate::command::ShellCommand;
use crate::console::{Console, ConsoleAccess};
use crate::data::changes::RecentChanges;
use crate::error::Error;
use crate::http::ConsoleRequest;
use crate::peer_cache::Cached;

/// `Get` shows and never changes anything; `Post` acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Get,
    Post,
}

/// The inputs of a page or an action.
pub(crate) struct Context {
    console: Console,
    backend: Arc<dyn Backend>,
    /// The URL of the admin listener, as the browser reaches it.
    url: String,
    principal: Option<Arc<Principal>>,
    /// The viewer with the grants for all spaces.
    pub(crate) cluster_principal: Option<Arc<Principal>>,
    /// The form's fields, then the query's.
    params: Vec<(String, String)>,
    /// The changes that a live page has read so far.
    pub(crate) tail: Cell<Option<RecentChanges>>,
}

impl Context {
    pub(crate) fn new(
        console: Console,
        backend: Arc<dyn Backend>,
        request: &ConsoleRequest,
    ) -> Self {
        let form = form_urlencoded::parse(request.form.as_deref().unwrap_or_default());
        let query = form_urlencoded::parse(request.query.as_bytes());
        let params = form.into_owned().chain(query.into_owned()).collect();
        let url = format!("{}://{}", if request.is_tls { "https" } else { "http" }, request.host);
        Self {
            console,
            backend,
            url,
            principal: request.principal.clone(),
            cluster_principal: request.cluster_principal.clone(),
            params,
            tail: Cell::default(),
        }
    }

    /// The region that serves the console.
    pub(crate) fn region(&self) -> &str {
        &self.console.region
    }

    /// The URL of the admin listener, as the browser reaches it.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// The space that the console shows.
    pub(crate) fn space(&self) -> &str {
        self.console.space.as_str()
    }

    /// The viewer, unless tokens are off.
    pub(crate) fn principal(&self) -> Option<&Principal> {
        self.principal.as_deref()
    }

    /// The id that owns the viewer's notices. It is empty if tokens are off.
    pub(crate) fn viewer(&self) -> &str {
        self.principal().map_or("", |principal| &principal.id)
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.console.access == ConsoleAccess::ReadWrite
    }

    /// The first value of a parameter, which may be empty.
    pub(crate) fn param(&self, name: &str) -> Option<&str> {
        self.params.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// All values of a parameter.
    pub(crate) fn params(&self, name: &str) -> Vec<&str> {
        self.params.iter().filter(|(key, _)| key == name).map(|(_, value)| value.as_str()).collect()
    }

    /// The first value of a parameter, unless it is empty.
    pub(crate) fn filled(&self, name: &str) -> Option<&str> {
        self.param(name).filter(|value| !value.is_empty())
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str, Error> {
        self.filled(name).ok_or_else(|| Error::Input(format!("The field “{name}” is required.")))
    }

    /// Checks that the operator typed `word` into the confirmation field.
    pub(crate) fn confirmed(&self, word: &str) -> Result<(), Error> {
        if self.param("confirm").map(str::trim) == Some(word) {
            Ok(())
        } else {
            Err(Error::Input(format!("Type “{word}” to confirm. Nothing was changed.")))
        }
    }

    /// Makes a call. Any status but 2xx is an error.
    pub(crate) async fn send(&self, call: AdminCall) -> Result<AdminReply, Error> {
        call.send(&*self.backend).await
    }

    /// Reads a resource of this region.
    pub(crate) async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, Error> {
        self.send(AdminCall::get(target)).await?.json()
    }

    /// The latest answer of `peer`, at once. An old answer is refreshed in the background.
    pub(crate) fn cached<T: DeserializeOwned>(&self, peer: &str, target: &str) -> Cached<T> {
        self.console.peers.get(&self.backend, self.principal(), peer, target)
    }

    /// Returns the cached answer to `target` in `space`, another space that this region serves.
    pub(crate) fn cached_in<T: DeserializeOwned>(&self, space: &str, target: &str) -> Cached<T> {
        let target = format!("/spaces/{space}{target}");
        self.console.peers.get(
            &self.backend,
            self.cluster_principal.as_deref(),
            self.region(),
            &target,
        )
    }

    /// The names of the cluster's members.
    pub(crate) async fn members(&self) -> Result<Vec<String>, Error> {
        Ok(self.get::<RegionBody>("/v1/region").await?.members)
    }

    /// The last known URL of the admin listener of `peer`.
    pub(crate) fn admin_url(&self, peer: &str) -> Option<String> {
        self.console.admin_urls.get(peer)
    }

    /// A command addressed to this region.
    pub(crate) fn command(&self, words: &[&str]) -> ShellCommand {
        ShellCommand::new(&self.url, words).in_space(self.space())
    }
}
