//! A consumer keeps a copy of the tables from the change feed, and turns to another region for each call.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::sleep;
use tombolo_causality::VersionVector;
use tombolo_protocol::ScanRange;
use tombolo_replication::ItemKey;
use tombolo_replication::feed::{FeedQuery, OneEntry, Since};
use tombolo_replication::request::{ErrorCode, Guarantees, Item};

use super::bank::{ACCOUNTS, SAVINGS};
use super::profiles::{LOGINS, PROFILES};
use super::{Application, values};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const TABLES: [&str; 4] = [ACCOUNTS, SAVINGS, PROFILES, LOGINS];

/// The values of the items that do not expire. The feed does not report expiry.
type Items = BTreeMap<ItemKey, Vec<serde_json::Value>>;

pub(super) struct Consumer<'a> {
    application: Application<'a>,
    random: Random,
    items: Items,
    /// `None` while it must scan.
    position: Option<VersionVector>,
}

impl<'a> Consumer<'a> {
    pub(super) fn new(application: Application<'a>, seed: u64) -> Self {
        Self { application, random: Random::new(seed), items: Items::new(), position: None }
    }

    /// Follows the feed until the world heals.
    pub(super) async fn follow(&mut self) -> Result<(), Violation> {
        while !self.application.0.is_healed() {
            self.advance().await;
            sleep(Duration::from_millis(1 + self.random.below(200))).await;
        }
        Ok(())
    }

    /// Reads on until it has the position of every region, and compares its copy with theirs.
    pub(super) async fn finish(&mut self) -> Result<(), Violation> {
        let workload = self.application.0;
        for region in self.application.living_regions() {
            let items = loop {
                while self.advance().await {}
                match self.scan(region).await {
                    Some((items, position)) if self.position.as_ref() == Some(&position) => {
                        break items;
                    }
                    _ => workload.wait_to_retry("of the consumer", region).await?,
                }
            };
            if items != self.items {
                let name = workload.names[region];
                let detail = format!("{name} shows {items:?}, the consumer {:?}", self.items);
                return Err(Invariant::Fed.violated(detail));
            }
        }
        Ok(())
    }

    /// Makes one call to any region. Returns true if the position has moved.
    async fn advance(&mut self) -> bool {
        let region = self.random.index(self.application.0.plan.regions);
        let Some(since) = self.position.clone() else {
            let Some((items, position)) = self.scan(region).await else { return false };
            (self.items, self.position) = (items, Some(position));
            return true;
        };
        let query = FeedQuery {
            since: Since::After(since.clone().into()),
            limit: self.random.pick([1, 4, 100]),
            wait: Duration::from_millis(self.random.pick([0, 100])),
            one_entry: self.random.pick([OneEntry::PerText, OneEntry::PerItem]),
            ..FeedQuery::default()
        };
        let read = self
            .application
            .call(region, async move |client| client.changes(&query, Guarantees::default()).await);
        match read.await {
            Some(Ok(mut page)) => {
                // A consumer may stop after any entry, also within a transaction.
                if page.entries.len() > 1 && self.random.one_in(3) {
                    page.entries.truncate(1 + self.random.index(page.entries.len()));
                    page.next = page.entries[page.entries.len() - 1].position.clone();
                }
                let entries =
                    page.entries.into_iter().filter(|it| TABLES.contains(&it.table.as_str()));
                for item in entries.filter_map(|entry| entry.item) {
                    keep(&mut self.items, &item);
                    self.application.0.record_path(PathKind::ChangeConsumed);
                }
                self.position.insert(page.next) != &since
            }
            Some(Err(failure)) if failure.code == ErrorCode::PositionExpired => {
                self.application.0.record_path(PathKind::PositionExpired);
                self.position = None;
                true
            }
            _ => false,
        }
    }

    /// Scans all tables, and returns them with the position of the first page.
    async fn scan(&self, region: RegionIndex) -> Option<(Items, VersionVector)> {
        let scanned = self.application.call(region, async move |client| {
            let range = ScanRange { limit: 100, ..ScanRange::default() };
            let mut pages = Vec::new();
            for table in TABLES {
                pages.push(client.scan(table, &range, Guarantees::default()).await?);
            }
            Ok(pages)
        });
        let pages = scanned.await?.ok()?;
        let mut items = Items::new();
        let position = pages.first()?.position.clone();
        pages.into_iter().flat_map(|page| page.items).for_each(|item| keep(&mut items, &item));
        Some((items, position))
    }
}

fn keep(items: &mut Items, item: &Item) {
    if item.value.is_some() && item.expires_at_ms.is_none() {
        items.insert(item.id.clone(), values(item));
    } else {
        items.remove(&item.id);
    }
}
