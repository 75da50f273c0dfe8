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
mod watcher;

use std::collections::BTreeSet;
use std::sync::Arc;

use actix_web::HttpResponse;
use tombolo_api::mount::MountRequest;
use tombolo_causality::VersionVector;
use tombolo_replication::TableId;

use self::counts::Counts;
pub(crate) use self::counts::Summary;
use self::descending::Descending;
use self::live::Live;
use self::page::Page;
use self::rows::{Mode, Rows};
use self::watcher::Watcher;
use crate::database::Database;
use crate::error::CouchError;
use crate::query::Query;
use crate::selection::Selection;
use crate::sequence::Sequence;

/// The documents of one table whose ids have one prefix. Their callers share one count.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Subject {
    pub(crate) table: TableId,
    pub(crate) prefix: String,
}

impl Subject {
    fn of(db: &Database) -> Self {
        Self { table: db.table_id(), prefix: db.key_prefix().to_owned() }
    }
}

/// The state that the feeds of all databases share.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feeds {
    counts: Arc<Counts>,
    watcher: Arc<Watcher>,
}

impl Feeds {
    /// Counts the documents that the caller may read.
    pub(crate) async fn summary(&self, db: &Database) -> Result<Summary, CouchError> {
        self.counts.summary(db).await
    }

    /// Returns the subjects that have a live feed.
    pub(crate) fn live_subjects(&self) -> BTreeSet<Subject> {
        self.watcher.subjects()
    }
}

pub(crate) async fn answer(
    db: Database,
    query: Query,
    request: &mut MountRequest<'_>,
    feeds: &Feeds,
) -> Result<HttpResponse, CouchError> {
    let now = VersionVector::clone(db.view().await?.vector());
    let all = Selection::of(&db, feeds.counts.last_size(&db));
    let (mut selection, selector) = filter::apply(all, &db, &query, request).await?;
    let mode = Mode::of(&query)?;
    let codec = db.codec();
    let rows = Rows::new(&query, mode, codec, selector)?;
    let limit = query.number("limit")?.unwrap_or(u64::MAX);
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if query.flag("descending")? {
        return selection.answer(Box::new(Descending::new(rows, now, limit))).await;
    }
    let since = match query.text("since").map(|text| text.trim_matches('"')) {
        None | Some("") => Sequence::default(),
        Some("now") => Sequence::at(now.clone()),
        Some(text) => codec.decode(text)?,
    };
    let backlog = since.backlog(&now);
    if backlog > 0 && !since.is_first() && !selection.has_ids() {
        // The size tells which costs less: a scan of the caller's documents, or a read of all users' changes.
        selection.estimate(feeds.counts.size(&db, backlog).await?);
    }
    let page = Box::new(Page::new(rows, since, limit));
    match mode {
        Mode::Normal => selection.answer(page).await,
        Mode::LongPoll | Mode::Continuous => {
            Live::new(db, selection, &query, &feeds.watcher)?.answer(page).await
        }
    }
}
