//! A document keeps the bodies of revisions that it has replaced, and they take space.
//!
//! `_compact` drops them from the caller's documents, in all regions. The revisions' ids stay.
//! If a document has many replaced attachments, the call also waits for their collection.

use core::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_api::mount::MountRequest;
use tombolo_causality::VersionVector;
use tombolo_datatypes::{Revise, RevisionsState};
use tombolo_region::KeyRange;
use tombolo_region::host::blocking;
use tombolo_replication::Key;
use tombolo_replication::access::Scope;
use tombolo_replication::request::ENTRIES_MAX;

use crate::database::CouchDatabase;
use crate::error::CouchError;

/// The longest wait for a collection. None comes while a member is away.
const COLLECTION_WAIT_MAX: Duration = Duration::from_secs(12);
const HORIZON_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The work at the start of a range.
#[derive(Default)]
struct CompactionPage {
    /// The documents with replaced bodies.
    keys: Vec<Key>,
    /// The changes of the documents that need a collection.
    uncollected: VersionVector,
    rest: Option<KeyRange>,
}

/// Compacts one batch of documents after the other, and returns when all are done.
pub(crate) async fn run(
    mut db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<(), CouchError> {
    db.check_writable()?;
    let mut rest = Some(KeyRange::all());
    let mut uncollected = VersionVector::new();
    while let Some(range) = rest {
        db.caller.check_running()?;
        request.check_credential()?;
        let reader = db.clone();
        let read = blocking(move || page(&reader, range));
        let page = read.await.map_err(CouchError::internal)??;
        rest = page.rest;
        uncollected.join(&page.uncollected);
        for result in db.write(page.keys.into_iter().map(|key| (key, Revise::Compact))).await {
            result?;
        }
    }
    let deadline = Instant::now() + COLLECTION_WAIT_MAX;
    while !db.latest_view(Scope::Write)?.catalog().horizon().descends(&uncollected)
        && Instant::now() < deadline
    {
        db.caller.check_running()?;
        sleep(HORIZON_POLL_INTERVAL).await;
    }
    Ok(())
}

fn page(db: &CouchDatabase, range: KeyRange) -> Result<CompactionPage, CouchError> {
    let view = db.latest_view(Scope::Write)?;
    let mut page = CompactionPage::default();
    let mut last = None;
    for entry in view.scan(&db.table, &range)?.take(ENTRIES_MAX) {
        let (key, state) = entry?;
        if state.revisions().is_some_and(RevisionsState::has_replaced_bodies) {
            page.keys.push(key.clone());
        }
        if state.needs_collection() {
            page.uncollected.join(state.context());
        }
        last = Some(key);
    }
    page.rest = last.map(|key| range.after(key));
    Ok(page)
}
