//! A document keeps the bodies of revisions that it has replaced, and they take space.
//!
//! `_compact` drops them from the caller's documents, in all regions. The revisions' ids stay.

use tombolo_actors::KeyRange;
use tombolo_actors::host::blocking;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{Revise, RevisionsState};
use tombolo_replication::Key;
use tombolo_replication::access::Scope;
use tombolo_replication::request::ENTRIES_MAX;

use crate::database::CouchDatabase;
use crate::error::CouchError;

/// Compacts one batch of documents after the other, and returns when all are done.
pub(crate) async fn run(
    mut db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<(), CouchError> {
    db.caller.check_scope(Scope::Write)?;
    let mut rest = Some(KeyRange::all());
    while let Some(range) = rest {
        db.caller.check_running()?;
        request.check_credential()?;
        let reader = db.clone();
        let read = blocking(move || page(&reader, range));
        let (keys, unread) = read.await.map_err(CouchError::internal)??;
        rest = unread;
        for result in db.write(keys.into_iter().map(|key| (key, Revise::Compact))).await {
            result?;
        }
    }
    Ok(())
}

/// Returns the keys to compact at the start of `range`, and the rest of the range.
fn page(db: &CouchDatabase, range: KeyRange) -> Result<(Vec<Key>, Option<KeyRange>), CouchError> {
    let view = db.latest_view(Scope::Write)?;
    let mut keys = Vec::new();
    let mut last = None;
    for entry in view.scan(&db.table, &range)?.take(ENTRIES_MAX) {
        let (key, state) = entry?;
        if state.revisions().is_some_and(RevisionsState::has_replaced_bodies) {
            keys.push(key.clone());
        }
        last = Some(key);
    }
    Ok((keys, last.map(|key| range.after(key))))
}
