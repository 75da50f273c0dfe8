//! A replicator should push only what the database lacks. So it first offers its revisions to `_revs_diff`.
//!
//! For `{"a":["1-x","2-y"]}` the answer may be `{"a":{"missing":["2-y"],"possible_ancestors":["1-x"]}}`.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use serde::{Deserialize, Serialize};
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{RevisionId, RevisionsState};
use tombolo_replication::access::Scope;

use crate::body;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::query::revisions;
use crate::reply::{self, JSON, JsonList, Remaining};

#[derive(Deserialize)]
#[serde(try_from = "Vec<String>")]
struct OfferedRevisions(Vec<RevisionId>);

impl TryFrom<Vec<String>> for OfferedRevisions {
    type Error = String;

    fn try_from(texts: Vec<String>) -> Result<Self, String> {
        revisions(&texts).map(Self).map_err(|error| error.reason)
    }
}

#[derive(Serialize)]
struct MissingRevisions {
    missing: Vec<String>,
    /// The leaves whose attachments the replicator need not send again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    possible_ancestors: Vec<String>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.meet_read_level().await?;
    let offered: BTreeMap<String, OfferedRevisions> = body::json(request).await?;
    request.admit_entries(offered.len())?;
    db.fetch(&mut offered.keys().map(String::as_str)).await?;
    let mut offered = offered.into_iter();
    let mut list = JsonList::new("{", "}\n");
    reply::chunked(JSON, move |out| {
        let Some((id, OfferedRevisions(revs))) = offered.next() else {
            list.close(out);
            return Ok(Remaining::Nothing);
        };
        let tree = match db.tree(&db.latest_view(Scope::Read)?, &id) {
            // A foreign or invalid id counts as missing, which reveals nothing.
            // The client learns the cause when it writes.
            Err(error) if error.status.is_client_error() => RevisionsState::default(),
            found => found?,
        };
        if let Some(difference) = difference(&tree, revs) {
            list.separate(out);
            reply::push(out, &id);
            out.push(b':');
            reply::push(out, &difference);
        }
        Ok(Remaining::More)
    })
}

/// Returns `None` if `tree` has all of `revs`.
fn difference(tree: &RevisionsState, mut revs: Vec<RevisionId>) -> Option<MissingRevisions> {
    revs.retain(|rev| !tree.contains(rev));
    let newest = revs.iter().map(RevisionId::generation).max()?;
    let older = tree.leaves().filter(|leaf| leaf.id.generation() < newest);
    Some(MissingRevisions {
        missing: revs.iter().map(RevisionId::to_string).collect(),
        possible_ancestors: older.map(|leaf| leaf.id.to_string()).collect(),
    })
}
