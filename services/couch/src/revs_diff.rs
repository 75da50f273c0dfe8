//! A replicator should push only what the database lacks. So it first offers its revisions to `_revs_diff`.
//!
//! For `{"a":["1-x","2-y"]}` the answer may be `{"a":{"missing":["2-y"],"possible_ancestors":["1-x"]}}`.

use actix_web::HttpResponse;
use actix_web::web::Bytes;
use serde_json::value::RawValue;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{RevisionId, RevisionsState};
use tombolo_replication::access::Scope;

use crate::body;
use crate::chunk::AnswerChunk;
use crate::database::{CouchDatabase, FETCHED_DOCUMENTS};
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::raw::{self, JsonValues};
use crate::reply::{self, JSON, JsonList, Remaining};

struct RevsDiffAnswer {
    db: CouchDatabase,
    /// Ids and their lists of revisions in turn. They stay text, which takes a tenth of the memory.
    offered: JsonValues,
    _offered_memory: RequestMemory,
    /// The number of ids so far.
    answered: usize,
    list: JsonList,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.meet_read_level().await?;
    let ((offered, count), memory) = body::list(&db, request, parse).await?;
    request.admit_entries(count)?;
    let list = JsonList::new("{", "}\n");
    let mut answer = RevsDiffAnswer { db, offered, _offered_memory: memory, answered: 0, list };
    reply::chunked(JSON, async move |out| answer.write_next(out).await).await
}

/// Checks and counts the entries.
fn parse(body: &Bytes) -> Result<(JsonValues, usize), CouchError> {
    let offered = serde_json::from_slice(body)?;
    let mut count = 0;
    raw::undecoded_members(offered, "The body", |_, revs| {
        count += 1;
        visit_revisions(revs, |_, _| {})
    })?;
    Ok((JsonValues::of(body, offered), count))
}

/// Calls `visit` with the text of each revision, and its id if that is valid.
fn visit_revisions(
    revs: &RawValue,
    mut visit: impl FnMut(&RawValue, Option<RevisionId>),
) -> Result<(), CouchError> {
    raw::elements(revs, "A document's list of revisions", |rev| {
        visit(rev, raw::string(rev, "A revision")?.and_then(|text| text.parse().ok()));
        Ok(())
    })
}

impl RevsDiffAnswer {
    async fn write_next(&mut self, out: &mut AnswerChunk) -> Result<Remaining, CouchError> {
        if self.answered.is_multiple_of(FETCHED_DOCUMENTS) {
            let ids = self.offered.clone().step_by(2).take(FETCHED_DOCUMENTS);
            self.db.fetch(ids.flat_map(|id| serde_json::from_slice::<String>(&id))).await?;
        }
        self.answered += 1;
        let Some((id, revs)) = self.offered.next().zip(self.offered.next()) else {
            self.list.close(out);
            return Ok(Remaining::Nothing);
        };
        let decoded = raw::string(serde_json::from_slice(&id)?, "An id")?.unwrap_or_default();
        let tree = match self.db.load(Scope::Read, &decoded).await {
            Err(error) if error == CouchError::no_database() => return Err(error),
            // A foreign or invalid id counts as missing, which reveals nothing.
            // The client learns the cause when it writes.
            Err(error) if error.status.is_client_error() => RevisionsState::default(),
            found => found?,
        };
        if let Some(difference) =
            body::compute(revs.len(), move || difference(&tree, &revs)).await?
        {
            self.list.separate(out);
            out.extend_from_slice(&id);
            out.push(b':');
            out.extend(difference);
        }
        Ok(Remaining::More)
    }
}

/// Returns a document's entry in the answer, or `None` if `tree` has all of `revs`.
fn difference(tree: &RevisionsState, revs: &[u8]) -> Result<Option<Vec<u8>>, CouchError> {
    let mut out = Vec::new();
    let mut missing = JsonList::new(r#"{"missing":["#, "]");
    let mut newest = None;
    visit_revisions(serde_json::from_slice(revs)?, |text, rev| {
        // An invalid revision is missing too, so that the push refuses its document alone.
        if !rev.as_ref().is_some_and(|rev| tree.contains(rev)) {
            newest = newest.max(Some(rev.map_or(0, |rev| rev.generation())));
            missing.separate(&mut out);
            reply::push(&mut out, text);
        }
    })?;
    let Some(newest) = newest else { return Ok(None) };
    missing.close(&mut out);
    // The replicator need not send the attachments of these leaves again.
    let older = tree.leaves().filter(|leaf| leaf.id.generation() < newest);
    let older: Vec<_> = older.map(|leaf| leaf.id.to_string()).collect();
    if !older.is_empty() {
        reply::member(&mut out, "possible_ancestors", &older);
    }
    out.push(b'}');
    Ok(Some(out))
}
