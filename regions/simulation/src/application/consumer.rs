//! A consumer keeps a copy of the tables from the change feed, and turns to another region for each call.

use core::slice;
use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::{Instant, sleep};
use tombolo_causality::{StartTags, TaggedVector, VersionVector};
use tombolo_protocol::ScanRange;
use tombolo_replication::feed::{FeedPage, FeedQuery, OneEntry, Since};
use tombolo_replication::request::{ErrorCode, Guarantees, Item};
use tombolo_replication::{ItemKey, StartRecords};

use super::bank::{ACCOUNTS, SAVINGS};
use super::profiles::{LOGINS, PROFILES};
use super::{Application, tagged, values};
use crate::Random;
use crate::bug::Bug;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const TABLES: [&str; 4] = [ACCOUNTS, SAVINGS, PROFILES, LOGINS];

/// The most items of a table. A scan reads one page.
pub(super) const SCANNED_ITEMS_MAX: usize = 100;

/// The values of the items that do not expire. The feed does not report expiry.
type Items = BTreeMap<ItemKey, Vec<serde_json::Value>>;

pub(super) struct Consumer<'a> {
    application: Application<'a>,
    random: Random,
    /// The tables that it copies. With several, it reads the feed of all tables.
    tables: &'static [&'static str],
    items: Items,
    /// `None` while it must scan.
    position: Option<TaggedVector>,
    /// The time from which a fault excuses an expired position, if any does.
    pub(super) may_expire_from: Option<Instant>,
}

impl<'a> Consumer<'a> {
    pub(super) fn new(application: Application<'a>, seed: u64) -> Self {
        Self {
            application,
            random: Random::new(seed),
            tables: &TABLES,
            items: Items::new(),
            position: None,
            may_expire_from: Some(Instant::now()),
        }
    }

    /// Returns a consumer of one table's feed, whose position must not expire.
    pub(super) fn of_table(
        application: Application<'a>,
        table: &'static &'static str,
        seed: u64,
    ) -> Self {
        Self {
            tables: slice::from_ref(table),
            may_expire_from: None,
            ..Self::new(application, seed)
        }
    }

    /// Follows the feed until the world heals.
    pub(super) async fn follow(&mut self) -> Result<(), Violation> {
        while !self.application.0.is_healed() {
            self.advance().await?;
            sleep(Duration::from_millis(1 + self.random.below(200))).await;
        }
        Ok(())
    }

    /// Reads on until it has the position of every region, and compares its copy with theirs.
    pub(super) async fn finish(&mut self) -> Result<(), Violation> {
        let workload = self.application.0;
        for region in self.application.living_regions() {
            let items = loop {
                while self.advance().await? {}
                match self.scan(region).await {
                    Some((items, position)) if self.is_at(&position.vector) => {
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

    fn is_at(&self, position: &VersionVector) -> bool {
        self.position.as_ref().is_some_and(|own| own.vector == *position)
    }

    /// Makes one call to any region. Returns true if the position has moved.
    async fn advance(&mut self) -> Result<bool, Violation> {
        let region = self.random.index(self.application.0.plan.regions);
        self.advance_in(region).await
    }

    /// Makes one call to `region`. Returns true if the position has moved.
    pub(super) async fn advance_in(&mut self, region: RegionIndex) -> Result<bool, Violation> {
        let workload = self.application.0;
        let Some(since) = self.position.clone() else {
            let Some((items, position)) = self.scan(region).await else { return Ok(false) };
            (self.items, self.position) = (items, Some(position));
            return Ok(true);
        };
        let query = FeedQuery {
            table: if let [table] = self.tables { Some((*table).to_owned()) } else { None },
            since: Since::After(since.clone()),
            limit: self.random.pick([1, 4, 100]),
            wait: Duration::from_millis(self.random.pick([0, 100])),
            one_entry: self.random.pick([OneEntry::PerText, OneEntry::PerItem]),
            ..FeedQuery::default()
        };
        let read = self.application.call_tagging(region, async move |client| {
            client.changes(&query, Guarantees::default()).await
        });
        match read.await {
            Some(Ok((page, starts))) => {
                self.consume(page, &since.vector, &starts);
                Ok(!self.is_at(&since.vector))
            }
            Some(Err(failure)) if failure.code == ErrorCode::PositionExpired => {
                if self.may_expire_from.is_none_or(|from| Instant::now() < from) {
                    return Err(Invariant::Uninterrupted.violated(format!(
                        "at {} ms, {} answers the feed of {:?} after {since:?} with 410: {}",
                        workload.now_ms(),
                        workload.names[region],
                        self.tables,
                        failure.detail
                    )));
                }
                workload.record_path(PathKind::PositionExpired);
                self.position = None;
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    /// Applies the page that follows `since`, or its first entries.
    fn consume(&mut self, mut page: FeedPage, since: &VersionVector, starts: &StartRecords) {
        let workload = self.application.0;
        if !page.next.descends(since) {
            workload.log(format!("a position is taken back from {since:?} to {:?}", page.next));
            workload.record_path(PathKind::PositionTakenBack);
        }
        // A consumer may stop after any entry, also within a transaction.
        if page.entries.len() > 1 && self.random.one_in(3) {
            page.entries.truncate(1 + self.random.index(page.entries.len()));
            page.next = page.entries[page.entries.len() - 1].position.clone();
        }
        let entries =
            page.entries.into_iter().filter(|it| self.tables.contains(&it.table.as_str()));
        for item in entries.filter_map(|entry| entry.item) {
            keep(&mut self.items, &item);
            workload.record_path(PathKind::ChangeConsumed);
        }
        if workload.plan.bug == Some(Bug::StrandedChangesSkipped) {
            page.next.join(since);
        }
        self.position = Some(tagged(page.next, &page.stranded, starts));
    }

    /// Scans all tables, and returns them with the position of the first page.
    async fn scan(&self, region: RegionIndex) -> Option<(Items, TaggedVector)> {
        let tables = self.tables;
        let scanned = self.application.call_tagging(region, async move |client| {
            let range = ScanRange { limit: SCANNED_ITEMS_MAX, ..ScanRange::default() };
            let mut pages = Vec::new();
            for table in tables {
                pages.push(client.scan(table, &range, Guarantees::default()).await?);
            }
            Ok(pages)
        });
        let (pages, starts) = scanned.await?.ok()?;
        let mut items = Items::new();
        let position = tagged(pages.first()?.position.clone(), &StartTags::default(), &starts);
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
