//! The items of a load follow from their numbers, so any of them can be written again or read back.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::cluster::retry;
use crate::http::{self, KeepAliveConnection};

const KEY_BYTES: usize = 32;
const BATCH_ITEMS_MAX: u64 = 1_000;
const BATCH_BYTES_MAX: u64 = 1 << 20;
const CONNECTIONS: usize = 4;
const OVERLOAD_PAUSE: Duration = Duration::from_millis(50);
const PAGE_TIMEOUT: Duration = Duration::from_mins(30);

#[derive(Clone, Copy, Debug)]
pub(super) enum KeyOrder {
    Ascending,
    Random,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ItemShape {
    pub(super) table: &'static str,
    pub(super) order: KeyOrder,
    pub(super) value_bytes: usize,
    /// True if the table has an index on a random field.
    pub(super) has_index: bool,
}

impl ItemShape {
    fn definition(self) -> Value {
        let mut definition = json!({"type": "register"});
        if self.has_index {
            definition["indexes"] = json!({"by_owner": {"fields": ["/owner"]}});
        }
        definition
    }

    pub(super) fn bytes(self) -> u64 {
        (KEY_BYTES + self.value_bytes) as u64
    }

    /// Returns the numbers of the items of a batch.
    fn numbers(self, batch: u64) -> Range<u64> {
        let items = (BATCH_BYTES_MAX / self.bytes()).min(BATCH_ITEMS_MAX);
        batch * items..(batch + 1) * items
    }

    /// Returns the key and the JSON value of an item. Each key ends with the item's number, so no two are equal.
    fn item(self, number: u64) -> (String, String) {
        let mut random = SmallRng::seed_from_u64(number);
        let head: u64 = match self.order {
            KeyOrder::Ascending => 0,
            KeyOrder::Random => random.random(),
        };
        let start = format!(r#"{{"owner":"{:016x}","text":""#, random.random::<u64>());
        let text = "x".repeat(self.value_bytes - start.len() - 2);
        (format!("{head:016x}{number:016x}"), format!("{start}{text}\"}}"))
    }
}

/// A writer of new items, in numbered batches.
#[derive(Debug)]
pub(super) struct ItemLoad {
    server: SocketAddr,
    pub(super) shape: ItemShape,
    next_batch: Cell<u64>,
    /// The batches that were sent and not acknowledged.
    unanswered: RefCell<BTreeSet<u64>>,
}

impl ItemLoad {
    /// Defines the table.
    pub(super) async fn start(server: SocketAddr, shape: ItemShape) -> anyhow::Result<Self> {
        let path = format!("/v1/tables/{}", shape.table);
        http::call(server, "PUT", &path, Some(&shape.definition().to_string())).await?;
        Ok(Self { server, shape, next_batch: Cell::default(), unanswered: RefCell::default() })
    }

    /// Returns the number of items that were sent.
    pub(super) fn items(&self) -> u64 {
        self.shape.numbers(self.next_batch.get()).start
    }

    /// Writes batches over several connections until `is_done`.
    pub(super) async fn write_until(&self, is_done: impl Fn() -> bool) -> anyhow::Result<()> {
        let connections = (0..CONNECTIONS).map(|_| async {
            while !is_done() {
                self.write_batch().await?;
            }
            anyhow::Ok(())
        });
        try_join_all(connections).await.map(drop)
    }

    pub(super) async fn write_batch(&self) -> anyhow::Result<()> {
        self.send(self.next_batch.replace(self.next_batch.get() + 1)).await
    }

    /// Sends the batches again that a kill has left unanswered.
    pub(super) async fn repeat_unanswered(&self) -> anyhow::Result<()> {
        for batch in self.unanswered.take() {
            self.send(batch).await?;
        }
        Ok(())
    }

    /// Fails unless the last `batches` have their values.
    pub(super) async fn read_back(&self, batches: u64) -> anyhow::Result<()> {
        for batch in self.next_batch.get().saturating_sub(batches)..self.next_batch.get() {
            let items: Vec<_> =
                self.shape.numbers(batch).map(|number| self.shape.item(number)).collect();
            let reads: Vec<_> = items
                .iter()
                .map(|(key, _)| json!({"table": self.shape.table, "key": key}))
                .collect();
            let body = json!({"reads": reads}).to_string();
            let found = http::call(self.server, "POST", "/v1/reads", Some(&body)).await?;
            for (nth, (key, value)) in items.iter().enumerate() {
                let value: Value = serde_json::from_str(value)?;
                ensure!(found["items"][nth]["value"] == value, "the item {key} is lost");
            }
        }
        Ok(())
    }

    /// Fails unless all items are stored. It counts them, with one scan for each first digit of a key.
    pub(super) async fn check_count(&self) -> anyhow::Result<()> {
        let table = self.shape.table;
        let scans = (0..16).map(async |digit| {
            let first = format!("/v1/tables/{table}/items?count=true&prefix={digit:x}");
            let mut next = Some(first.clone());
            let mut count = 0;
            while let Some(path) = next {
                // The scans of long values wait for each other, and may get 503.
                let read = async || http::call(self.server, "GET", &path, None).await;
                let page = retry(OVERLOAD_PAUSE, PAGE_TIMEOUT, read).await?;
                count += page["count"].as_u64().context("a page has no count")?;
                next = page["next"].as_str().map(|cursor| format!("{first}&cursor={cursor}"));
            }
            anyhow::Ok(count)
        });
        let stored: u64 = try_join_all(scans).await?.into_iter().sum();
        let items = self.items();
        ensure!(stored == items, "{table} has {stored} of {items} acknowledged items");
        Ok(())
    }

    /// Sends a batch until the region has room for it.
    async fn send(&self, batch: u64) -> anyhow::Result<()> {
        self.unanswered.borrow_mut().insert(batch);
        let table = self.shape.table;
        let entry = |(key, value)| format!(r#"{{"table":"{table}","key":"{key}","put":{value}}}"#);
        let entries: Vec<_> =
            self.shape.numbers(batch).map(|number| entry(self.shape.item(number))).collect();
        let body = format!(r#"{{"writes":[{}]}}"#, entries.join(","));
        let request = http::request(self.server, "POST", "/v1/batch", Some(&body));
        let mut connection = KeepAliveConnection::open(self.server).await?;
        loop {
            let answer = connection.exchange(request.as_bytes()).await?;
            let text = String::from_utf8_lossy(answer.body());
            if !text.contains(r#""overloaded""#) {
                answer.check()?;
                ensure!(!text.contains(r#""code""#), "a write was refused: {text:.400}");
                self.unanswered.borrow_mut().remove(&batch);
                return Ok(());
            }
            sleep(OVERLOAD_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_have_the_stated_size_and_order() {
        for (order, is_sorted) in [(KeyOrder::Ascending, true), (KeyOrder::Random, false)] {
            let shape = ItemShape { table: "t", order, value_bytes: 100, has_index: false };
            let items: Vec<_> = shape.numbers(3).map(|number| shape.item(number)).collect();
            assert_eq!(items.is_sorted(), is_sorted);
            for (key, value) in items {
                assert_eq!((key.len() + value.len()) as u64, shape.bytes());
                assert!(serde_json::from_str::<Value>(&value).unwrap()["owner"].is_string());
            }
        }
    }
}
