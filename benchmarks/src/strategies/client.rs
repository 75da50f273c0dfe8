//! Reads and writes one table in one region. Latency excludes connecting.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use anyhow::Context as _;

use super::configuration::{Configuration, STALENESS_BOUND_MS};
use crate::http::{ConnectionPool, TimedResponse};

/// The `timeout_ms` of every write.
pub(super) const WRITE_TIMEOUT_MS: u32 = 2_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct TableClient {
    pub(super) api: SocketAddr,
    pub(super) configuration: Configuration,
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
        let mut keys = BTreeSet::new();
        let mut cursor = String::new();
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
        ConnectionPool::new(self.api).send(method, &path, body).await
    }
}
