//! The console's only access to a region: calls of the admin REST contract.

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use serde::de::DeserializeOwned;

use crate::error::{Error, problem_of};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// The admin REST contract of a region and its peers.
pub trait Backend: Send + Sync {
    /// Makes one call. The error says why there is no answer; a refusal is a [`AdminReply`].
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>>;
}

/// One REST request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminCall {
    /// The region to ask, if not this one. Peers answer only `GET` and actions on links.
    pub peer: Option<String>,
    /// The HTTP method, in upper case.
    pub method: &'static str,
    /// The percent-encoded path and query. In `default`, that of a `GET` may have the prefix of another space.
    pub target: String,
    /// The request headers.
    pub headers: Vec<(&'static str, String)>,
    /// The request body.
    pub body: Vec<u8>,
    /// The longest wait for the answer.
    pub timeout: Duration,
}

/// The answer to a [`AdminCall`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminReply {
    /// The HTTP status.
    pub status: u16,
    /// The `ETag` header, with its quotes.
    pub etag: Option<String>,
    /// The `Tombolo-Warning` headers.
    pub warnings: Vec<String>,
    /// The response body.
    pub body: Vec<u8>,
}

impl AdminCall {
    pub(crate) fn new(method: &'static str, target: impl Into<String>) -> Self {
        let headers = Vec::new();
        let body = Vec::new();
        Self { peer: None, method, target: target.into(), headers, body, timeout: DEFAULT_TIMEOUT }
    }

    /// Makes a `GET` of this region.
    pub fn get(target: impl Into<String>) -> Self {
        Self::new("GET", target)
    }

    /// Directs the call to `peer`.
    #[must_use]
    pub fn at(self, peer: impl Into<String>) -> Self {
        Self { peer: Some(peer.into()), ..self }
    }

    /// Sets the longest wait.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn body(self, content_type: &str, body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), ..self }.header("content-type", content_type)
    }

    pub(crate) fn json(self, value: &serde_json::Value) -> Self {
        self.body("application/json", value.to_string())
    }

    /// Makes the call. Any status but 2xx is an error.
    pub(crate) async fn send(self, backend: &dyn Backend) -> Result<AdminReply, Error> {
        let reply = backend.call(self).await.map_err(Error::Unreachable)?;
        if (200..300).contains(&reply.status) {
            Ok(reply)
        } else {
            Err(Error::Refused(problem_of(&reply).into()))
        }
    }
}

impl AdminReply {
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        Ok(serde_json::from_slice(&self.body)?)
    }
}
