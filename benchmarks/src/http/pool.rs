//! Times requests to a region over pooled connections. Latency excludes connecting.

use std::cell::RefCell;
use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::time::{Instant, timeout};

use super::{CALL_TIMEOUT, KeepAliveConnection, request};

#[derive(Debug)]
pub(crate) struct ConnectionPool {
    api: SocketAddr,
    idle: RefCell<Vec<KeepAliveConnection>>,
}

/// An answer of any status.
#[derive(Debug)]
pub(crate) struct TimedResponse {
    pub(crate) status: u16,
    pub(crate) body: Value,
    pub(crate) session: String,
    pub(crate) served_by: String,
    pub(crate) sent: Instant,
    pub(crate) received: Instant,
}

impl TimedResponse {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The reply, or an error unless it is a success.
    pub(crate) fn success(self) -> anyhow::Result<Self> {
        ensure!(self.is_success(), "refused: {}", self.body);
        Ok(self)
    }

    pub(crate) fn latency_ms(&self) -> f64 {
        (self.received - self.sent).as_secs_f64() * 1e3
    }
}

impl ConnectionPool {
    pub(crate) fn new(api: SocketAddr) -> Self {
        Self { api, idle: RefCell::default() }
    }

    pub(crate) async fn send(
        &self,
        method: &str,
        path: &str,
        body: Option<&str>,
    ) -> anyhow::Result<TimedResponse> {
        let idle = self.idle.borrow_mut().pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => KeepAliveConnection::open(self.api).await?,
        };
        let request = request(self.api, method, path, body);
        let sent = Instant::now();
        let answer = timeout(CALL_TIMEOUT, connection.exchange(request.as_bytes())).await;
        let answer = answer.with_context(|| format!("no answer to {method} {path}"))??;
        let response = TimedResponse {
            received: Instant::now(),
            sent,
            status: answer.status(),
            body: serde_json::from_slice(answer.body()).context("the response is not JSON")?,
            session: answer.header("tombolo-session").unwrap_or_default().to_owned(),
            served_by: answer.header("tombolo-served-by").unwrap_or_default().to_owned(),
        };
        self.idle.borrow_mut().push(connection);
        Ok(response)
    }
}
