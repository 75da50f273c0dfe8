//! Reads and writes one table in one region. Latency excludes connecting.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::time::{Instant, timeout};

use super::configuration::{Configuration, STALENESS_BOUND_MS};
use crate::http::{self, KeepAliveConnection};

/// The `timeout_ms` of every write.
pub(super) const WRITE_TIMEOUT_MS: u32 = 2_000;

/// Longer than a region takes to refuse anything.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug)]
pub(super) struct TableClient {
    pub(super) api: SocketAddr,
    pub(super) configuration: Configuration,
}

/// An answer of any status.
#[derive(Debug)]
pub(super) struct TimedResponse {
    pub(super) status: u16,
    pub(super) body: Value,
    pub(super) session: String,
    pub(super) sent: Instant,
    pub(super) received: Instant,
}

impl TimedResponse {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The reply, or an error unless it is a success.
    pub(super) fn success(self) -> anyhow::Result<Self> {
        ensure!(self.is_success(), "refused: {}", self.body);
        Ok(self)
    }

    pub(super) fn latency_ms(&self) -> f64 {
        (self.received - self.sent).as_secs_f64() * 1e3
    }
}

impl TableClient {
    pub(super) async fn write(self, key: &str) -> anyhow::Result<TimedResponse> {
        let concern = match self.configuration {
            Configuration::MultiLeader { w } => format!("&w={w}"),
            _ => String::new(),
        };
        self.call("PUT", &format!("/{key}?timeout_ms={WRITE_TIMEOUT_MS}{concern}"), Some("1")).await
    }

    /// Reads `key`. Only the session levels get the token, so that it helps no other level.
    pub(super) async fn read(
        self,
        key: &str,
        level: &str,
        session: &str,
    ) -> anyhow::Result<TimedResponse> {
        let parameter = match level {
            "bounded" => format!("&max_staleness_ms={STALENESS_BOUND_MS}"),
            "read_your_writes" | "monotonic_reads" | "session" => format!("&session={session}"),
            _ => String::new(),
        };
        self.call("GET", &format!("/{key}?consistency={level}{parameter}"), None).await
    }

    /// Lists all keys that are visible in the region itself.
    pub(super) async fn keys(self) -> anyhow::Result<BTreeSet<String>> {
        let (mut keys, mut cursor) = (BTreeSet::new(), String::new());
        loop {
            let query = format!("?consistency=eventual&limit=1000{cursor}");
            let page = self.call("GET", &query, None).await?.success()?.body;
            for item in page["items"].as_array().context("the page has no items")? {
                keys.insert(item["key"].as_str().context("the item has no key")?.to_owned());
            }
            let Some(next) = page["next"].as_str() else { return Ok(keys) };
            cursor = format!("&cursor={next}");
        }
    }

    async fn call(
        self,
        method: &str,
        rest: &str,
        body: Option<&str>,
    ) -> anyhow::Result<TimedResponse> {
        let path = format!("{}/items{rest}", self.configuration.path());
        let request = http::request(self.api, method, &path, body);
        let mut connection = KeepAliveConnection::open(self.api).await?;
        let sent = Instant::now();
        let answer = timeout(ANSWER_TIMEOUT, connection.exchange(request.as_bytes())).await;
        let answer = answer.with_context(|| format!("no answer to {method} {path}"))??;
        Ok(TimedResponse {
            received: Instant::now(),
            sent,
            status: answer.status(),
            body: serde_json::from_slice(answer.body())
                .with_context(|| format!("the response to {method} {path} is not JSON"))?,
            session: answer.header("tombolo-session").unwrap_or_default().to_owned(),
        })
    }
}
