//! A watcher keeps the result of a filtered scan as the clients' `watch` does, and gets each result from another region.
//!
//! It scans in short pages, applies the filtered feed, drops items by the feed's time, and scans again when a gap opens
//! below its limit. In the end it must show what the query finds in every region.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::sleep;
use tombolo_causality::{StartTags, TaggedVector};
use tombolo_datatypes::Selector;
use tombolo_protocol::ScanRange;
use tombolo_replication::feed::{FeedPage, FeedQuery, OneEntry, Since};
use tombolo_replication::request::{ErrorCode, Guarantees, Item};
use tombolo_replication::{Key, StartRecords};

use super::profiles::{LOGINS, PROFILES};
use super::{Application, tagged, values};
use crate::Random;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const SELECTORS: [&str; 3] =
    [r#"{"tags":{"$in":[0,1]}}"#, r#"{"address":{"$exists":false}}"#, r#"{"name":{"$mod":[2,0]}}"#];
const PAGE_ITEMS: usize = 2;

type Shown = Vec<(Key, Vec<serde_json::Value>)>;

pub(super) struct Watcher<'a> {
    application: Application<'a>,
    random: Random,
    table: &'static str,
    filter: Selector,
    limit: usize,
    /// `None` while it must scan.
    list: Option<LiveList>,
}

struct LiveList {
    items: BTreeMap<Key, Item>,
    /// True if the limit may hide further items.
    is_cut: bool,
    position: TaggedVector,
}

/// The end of a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Current,
    Behind,
    Failed,
}

impl<'a> Watcher<'a> {
    /// Returns a watcher for each selector.
    pub(super) fn all(application: Application<'a>) -> [Self; 3] {
        let mut random = Random::new(application.0.plan.seed ^ 0x3a7c_4e25);
        SELECTORS.map(|selector| {
            let Ok(filter) = Selector::parse(selector) else { unreachable!("a constant") };
            Self {
                application,
                random: Random::new(random.next_u64()),
                table: random.pick([PROFILES, PROFILES, PROFILES, LOGINS]),
                filter,
                limit: random.pick([2, usize::MAX, usize::MAX]),
                list: None,
            }
        })
    }

    /// Watches until the world heals.
    pub(super) async fn follow(&mut self) {
        while !self.application.0.is_healed() {
            let region = self.random.index(self.application.0.plan.regions);
            self.catch_up(region).await;
            sleep(Duration::from_millis(1 + self.random.below(1_000))).await;
        }
    }

    /// Compares the result with the query's in every region.
    pub(super) async fn finish(&mut self) -> Result<(), Violation> {
        let workload = self.application.0;
        for region in self.application.living_regions() {
            let (watched, scanned) = loop {
                // The watcher polls last, so it has dropped whatever had expired for the scan.
                let scanned = self.scan(region).await;
                let step = self.catch_up(region).await;
                match (&self.list, scanned, step) {
                    (Some(list), Some(scanned), Step::Current)
                        if list.position.vector == scanned.position.vector =>
                    {
                        break list.beside(&scanned);
                    }
                    _ => workload.wait_to_retry("of the watcher", region).await?,
                }
            };
            if watched != scanned {
                let name = workload.names[region];
                let filter = self.filter.as_str();
                let detail =
                    format!("{name} finds {scanned:?} for {filter}, the watcher {watched:?}");
                return Err(Invariant::Fed.violated(detail));
            }
        }
        Ok(())
    }

    /// Takes steps until the list is current, or one fails.
    async fn catch_up(&mut self, region: RegionIndex) -> Step {
        let mut step = self.step(region).await;
        while step == Step::Behind {
            step = self.step(region).await;
            if step == Step::Failed {
                // The list may show writes beyond its position, which could be lost with their region.
                self.list = None;
            }
        }
        step
    }

    /// Scans, or polls once.
    async fn step(&mut self, region: RegionIndex) -> Step {
        let Some(list) = &self.list else {
            self.list = self.scan(region).await;
            return if self.list.is_some() { Step::Behind } else { Step::Failed };
        };
        let query = FeedQuery {
            table: Some(self.table.to_owned()),
            since: Since::After(list.position.clone()),
            limit: self.random.pick([2, 100]),
            wait: Duration::from_millis(self.random.pick([0, 100])),
            one_entry: OneEntry::PerItem,
            filter: Some(self.filter.clone()),
            ..FeedQuery::default()
        };
        let read = self.application.call_tagging(region, async move |client| {
            client.changes(&query, Guarantees::default()).await
        });
        match read.await {
            Some(Ok((page, starts))) => {
                if page.entries.iter().any(|entry| entry.is_unmatched) {
                    self.application.0.record_path(PathKind::UnmatchedWatched);
                }
                let has_more = page.has_more;
                self.list = self.list.take().and_then(|list| list.apply(page, &starts, self.limit));
                if has_more || self.list.is_none() { Step::Behind } else { Step::Current }
            }
            Some(Err(failure)) if failure.code == ErrorCode::PositionExpired => {
                self.list = None;
                Step::Behind
            }
            _ => Step::Failed,
        }
    }

    async fn scan(&self, region: RegionIndex) -> Option<LiveList> {
        let table = self.table;
        let limit = self.limit;
        let all = ScanRange { filter: Some(self.filter.clone()), ..ScanRange::default() };
        let scanned = self.application.call_tagging(region, async move |client| {
            let mut range = all.clone();
            let mut items = BTreeMap::new();
            let mut first_position = None;
            loop {
                range.limit = PAGE_ITEMS.min(limit - items.len());
                let page = client.scan(table, &range, Guarantees::default()).await?;
                let position = first_position.get_or_insert(page.position).clone();
                items.extend(page.items.into_iter().map(|item| (item.id.key.clone(), item)));
                if page.next.is_none() || items.len() == limit {
                    return Ok((items, page.next.is_some(), position));
                }
                range.cursor = page.next;
            }
        });
        let ((items, is_cut, position), starts) = scanned.await?.ok()?;
        Some(LiveList { items, is_cut, position: tagged(position, &StartTags::default(), &starts) })
    }
}

impl LiveList {
    /// Returns the list after `page`, or `None` if the query must run again.
    fn apply(mut self, page: FeedPage, starts: &StartRecords, limit: usize) -> Option<Self> {
        let last = self.last_key().cloned();
        for entry in page.entries {
            let item = entry.item?;
            let key = item.id.key.clone();
            if item.value.is_none() {
                self.items.remove(&key);
            } else if last.as_ref().is_none_or(|last| key <= *last) {
                self.items.insert(key, item);
            }
        }
        if let Some(now_ms) = page.time_ms {
            self.items.retain(|_, item| item.expires_at_ms.is_none_or(|end_ms| end_ms > now_ms));
        }
        if self.is_cut && self.items.len() < limit {
            return None;
        }
        while self.items.len() > limit {
            self.items.pop_last();
            self.is_cut = true;
        }
        Some(Self { position: tagged(page.next, &page.stranded, starts), ..self })
    }

    /// Returns the key beyond which the limit hides items.
    fn last_key(&self) -> Option<&Key> {
        self.items.keys().next_back().filter(|_| self.is_cut)
    }

    /// Returns the items of both lists, without those that a later or a wrong clock has expired for this one.
    fn beside(&self, scanned: &Self) -> (Shown, Shown) {
        let show = |item: &Item| (item.id.key.clone(), values(item));
        let is_kept =
            |item: &&Item| item.expires_at_ms.is_none() || self.items.contains_key(&item.id.key);
        let found: Shown = scanned.items.values().filter(is_kept).map(show).collect();
        let mut watched: Shown = self.items.values().map(show).collect();
        if let Some(last) = scanned.last_key()
            && found.len() < scanned.items.len()
        {
            // Later items have taken the places of the expired ones.
            watched.retain(|(key, _)| key <= last);
        }
        (watched, found)
    }
}
