//! A device that was offline asks what it has missed, as in `_changes?since=42-AQEB&limit=100`.
//!
//! The answer lists the documents that have changed since that [sequence](crate::sequence). Only the last page has
//! fewer rows than its limit, because clients stop at a short page.

mod counts;
mod descending;
mod filter;
mod live;
mod page;
mod rows;
mod sequences;
mod watcher;

use std::collections::BTreeSet;
use std::sync::Arc;

use actix_web::HttpResponse;
use tombolo_api::mount::MountRequest;
use tombolo_causality::VersionVector;
use tombolo_replication::TableId;
use tombolo_replication::access::KeyPrefixes;

pub(crate) use self::counts::DatabaseSummary;
use self::counts::DocumentCounts;
use self::descending::DescendingFeed;
use self::live::LiveFeed;
use self::page::ChangesPage;
use self::rows::{FeedMode, FeedRows};
use self::sequences::ClientSequences;
use self::watcher::Watcher;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::query::CouchQuery;
use crate::selection::DocumentSelection;
use crate::sequence::Sequence;

/// The documents of one table that some callers may read. Those share one count.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReadableDocuments {
    table: TableId,
    prefixes: KeyPrefixes,
}

impl ReadableDocuments {
    fn of(db: &CouchDatabase) -> Self {
        Self { table: db.table_id(), prefixes: db.prefixes.readable.clone() }
    }
}

/// The state that the feeds of all databases share.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feeds {
    counts: Arc<DocumentCounts>,
    watcher: Arc<Watcher>,
}

impl Feeds {
    /// Counts the documents that the caller may read.
    pub(crate) async fn summary(&self, db: &CouchDatabase) -> Result<DatabaseSummary, CouchError> {
        self.counts.summary(db).await
    }

    /// Returns the table and the prefix of the local documents of each live feed.
    pub(crate) fn live_prefixes(&self) -> BTreeSet<(TableId, String)> {
        self.watcher.prefixes()
    }
}

pub(crate) async fn answer(
    db: CouchDatabase,
    query: CouchQuery,
    request: &mut MountRequest<'_>,
    feeds: &Feeds,
) -> Result<HttpResponse, CouchError> {
    let now = VersionVector::clone(db.view().await?.vector());
    let all = DocumentSelection::of(&db, feeds.counts.last_size(&db));
    let (mut selection, selector) = filter::apply(all, &db, &query, request).await?;
    let mode = FeedMode::of(&query)?;
    let mut rows = FeedRows::new(&query, mode, ClientSequences::new(&db), selector)?;
    let limit = query.number("limit")?.unwrap_or(u64::MAX);
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if query.flag("descending")? {
        return selection.answer(Box::new(DescendingFeed::new(rows, now, limit))).await;
    }
    let since = match query.text("since").map(|text| text.trim_matches('"')) {
        None | Some("") => Sequence::default(),
        Some("now") => Sequence::at(now.clone()),
        Some(text) => rows.sequences.resume(text).await?,
    };
    let backlog = since.backlog(&now);
    if backlog > 0 && !since.is_first() && !selection.has_ids() {
        // The size tells which costs less: a scan of the caller's documents, or a read of all users' changes.
        selection.estimate(feeds.counts.size(&db, backlog).await?);
    }
    let page = Box::new(ChangesPage::new(rows, since, limit));
    match mode {
        FeedMode::Normal => selection.answer(page).await,
        FeedMode::LongPoll | FeedMode::Continuous => {
            LiveFeed::new(db, selection, &query, &feeds.watcher)?.answer(page).await
        }
    }
}
