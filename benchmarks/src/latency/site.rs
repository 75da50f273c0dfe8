//! Sends application requests to a region over pooled connections.

use std::cell::RefCell;
use std::net::SocketAddr;

use anyhow::{Context as _, bail};
use serde_json::Value;
use tokio::time::Instant;

use crate::http::{self, KeepAliveConnection};

/// A connection pool for one region.
#[derive(Debug)]
pub(super) struct Site {
    pub(super) name: String,
    api: SocketAddr,
    idle: RefCell<Vec<KeepAliveConnection>>,
}

#[derive(Debug)]
pub(super) struct SiteResponse {
    /// The arrival time.
    pub(super) at: Instant,
    pub(super) status: u16,
    pub(super) served_by: Option<String>,
    /// The session token.
    pub(super) session: String,
    pub(super) body: Value,
}

impl Site {
    pub(super) fn new(name: &str, api: SocketAddr) -> Self {
        Self { name: name.to_owned(), api, idle: RefCell::default() }
    }

    /// Sends a request and returns its response, of any status.
    pub(super) async fn send(
        &self,
        method: &str,
        path: &str,
        body: Option<&str>,
    ) -> anyhow::Result<SiteResponse> {
        let idle = self.idle.borrow_mut().pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => KeepAliveConnection::open(self.api).await?,
        };
        let request = http::request(self.api, method, path, body);
        let answer = connection.exchange(request.as_bytes()).await;
        let answer = answer.with_context(|| format!("{method} {path} in {}", self.name))?;
        let at = Instant::now();
        let reply = SiteResponse {
            at,
            status: answer.status(),
            served_by: answer.header("tombolo-served-by").map(str::to_owned),
            session: answer.header("tombolo-session").unwrap_or_default().to_owned(),
            body: serde_json::from_slice(answer.body()).unwrap_or_default(),
        };
        self.idle.borrow_mut().push(connection);
        Ok(reply)
    }
}

impl SiteResponse {
    /// Fails with the body unless the status is 2xx.
    pub(super) fn require_success(self) -> anyhow::Result<Self> {
        match self.status {
            200..300 => Ok(self),
            status => bail!("refused with {status}: {}", self.body),
        }
    }
}
