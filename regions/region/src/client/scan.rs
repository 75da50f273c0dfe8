//! A table may not fit one response, so a scan lists its items a page at a time, by key or by an index.
//!
//! There is no query planner. The client names the range or the index, and `examined` shows what that has cost.
//!
//! A page is read from one view, on a blocking thread unless it is short. It ends at the requested limit, at
//! [`PAGE_BYTES_MAX`], or when it has examined enough, so only a missing cursor marks the last page. The region
//! keeps no state between pages, so any region can continue a scan. Each page reads the current view.
//!
//! A cursor carries the first page's changes that some region may lack, and later pages wait a while for them.
//! Otherwise a page could miss an item that the feed from the first page's position has passed. A page is never refused
//! for lack of those changes, because a scan without a session must work in a region that is cut off.

mod budget;
mod builder;
mod reader;
mod search;

use std::sync::Arc;

use tombolo_actors::RequestError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_causality::VersionVector;
use tombolo_protocol::{ItemRequest, ItemResponse, Page, ScanCursor, ScanRange};
use tombolo_replication::access::Scope;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::Guarantees;
use tombolo_storage::{KeyRange, View};

use self::budget::ScanStage;
use self::builder::{PageBuilder, PageTotals};
use self::reader::{PageReader, StageEnd};
use super::call::Served;
use super::{Client, find_table};

/// The largest page, unless its first item alone is larger.
const PAGE_BYTES_MAX: usize = 4 << 20;
/// A plain page of up to this many items is first tried on the worker.
const SHORT_PAGE_ITEMS: usize = 100;

impl Client<'_> {
    /// Reads one page of the items in `range`.
    pub async fn scan(
        &mut self,
        table: &str,
        range: &ScanRange,
        guarantees: Guarantees,
    ) -> Result<Page, RequestError> {
        self.metered(PAGE_BYTES_MAX, async |client| client.try_scan(table, range, guarantees).await)
            .await
    }

    async fn try_scan(
        &mut self,
        table: &str,
        range: &ScanRange,
        guarantees: Guarantees,
    ) -> Result<Page, RequestError> {
        self.grants()?.check_some_key(Scope::Read, table)?;
        let typed =
            || ItemRequest::Scan { table: table.to_owned(), range: range.clone(), guarantees };
        let first_position = match &range.cursor {
            Some(cursor) => Some(self.reach_first_page(cursor, guarantees).await?),
            None => None,
        };
        let view = match self.call(guarantees, Some(&typed))?.read(Some(table), None, None).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |response| match response {
                    ItemResponse::Page(page) => Some(page),
                    _ => None,
                });
            }
        };
        self.check_caught_up()?;
        let table = Arc::clone(find_table(&view, table)?);
        // The session records the whole view, so that deleted items cannot reappear.
        self.context.session.record_read(view.vector());
        let required = self.required_of_next_page(&view, first_position.as_ref());
        let now_ms = self.context.expiry_ms(self.region);
        let readable = self.context.grants().prefixes(Scope::Read, table.name.as_str());
        let granted = KeyRange::all().among(readable);
        let position = (**view.vector()).clone();
        let stage = if range.is_query() {
            ScanStage::Brief
        } else if range.index.is_none() && range.limit <= SHORT_PAGE_ITEMS && !view.is_remote() {
            ScanStage::Worker
        } else {
            ScanStage::Last
        };
        let page = PageBuilder::new(table, range.clone(), now_ms, self.meter());
        let reader = Box::new(PageReader::new(view, granted, page));
        let order = reader.key_order();
        let owner = self.context.filter_owner(range.filter.as_ref());
        let (page, next) = self.read_in_stages(reader, stage, owner).await?;
        let page = self.resolve_page(page).await?;
        // A table with a function or with texts has no index, so a page that is cut is in key order.
        let cut = page.cut_after.map(|last| ScanCursor::after(&order, last.as_str().as_bytes()));
        let PageTotals { examined, count } = page.totals;
        self.region.metrics().examined_rows.inc_by(examined as u64);
        Ok(Page {
            examined,
            count,
            items: page.items,
            next: cut.or(next).map(|next| next.requiring(required)),
            position,
        })
    }

    /// Returns the page, and the cursor of the next one. It releases the permit and the view, before functions run.
    async fn read_in_stages(
        &self,
        mut reader: Box<PageReader>,
        mut stage: ScanStage,
        owner: &str,
    ) -> Result<(PageBuilder, Option<ScanCursor>), RequestError> {
        let mut is_long_query = false;
        loop {
            let permit = if is_long_query {
                self.region.0.filter_permits.acquire(owner).await?
            } else {
                self.region.0.scan_permits.acquire().await?
            };
            let read = move || (reader.read(stage), reader);
            let end;
            (end, reader) = if stage == ScanStage::Worker {
                read()
            } else {
                run_blocking(permit, read).await?
            };
            if let StageEnd::Done(next) = end? {
                return Ok((reader.into_page(), next));
            }
            is_long_query = stage == ScanStage::Brief;
            stage = ScanStage::Last;
        }
    }

    /// Gives texts and folded items their values, and lets a query judge those.
    async fn resolve_page(&mut self, mut page: PageBuilder) -> Result<PageBuilder, RequestError> {
        let renderings = core::mem::take(&mut page.renderings);
        let items = page.items.iter_mut().enumerate();
        if let Some(end) = renderings.resolve(self, items, 1, usize::MAX).await? {
            page.cut(end);
        }
        if !page.has_candidates() {
            return Ok(page);
        }
        let owner = self.context.filter_owner(page.range.filter.as_ref());
        let permit = self.region.0.filter_permits.acquire(owner).await?;
        Box::pin(run_blocking(permit, move || page.judge_candidates().map(|()| page))).await?
    }

    /// Waits a while for the changes that the scan's first page has seen. Returns those that later pages still need.
    async fn reach_first_page(
        &self,
        cursor: &ScanCursor,
        guarantees: Guarantees,
    ) -> Result<VersionVector, RequestError> {
        let mut position = cursor.required().clone();
        let mut router =
            self.region.peers().router(position.clone(), guarantees.wait, Hop::Forwarded);
        if self.region.peers().route(&mut router, self.context.user()).await.is_err() {
            self.region.health().require_links()?;
            // A cursor promises no freshness, so only a session or a read level refuses the page.
            return Ok(VersionVector::new());
        }
        position.truncate(router.last_seqs());
        Ok(position)
    }

    /// Returns the first page's changes that some region may lack. Without `first_position`, `view` is that page's.
    fn required_of_next_page(
        &self,
        view: &View,
        first_position: Option<&VersionVector>,
    ) -> VersionVector {
        let position = first_position.unwrap_or(view.vector());
        let everywhere = self.region.peers().applied_everywhere();
        position.iter().filter(|(replica, seq)| *seq > everywhere.get(replica)).collect()
    }
}
