//! A replicator pulls many revisions with their attachments in one `_bulk_get`, which may not fit into memory.
//!
//! So the answer is rendered one revision at a time.

use std::vec::IntoIter;

use actix_web::HttpResponse;
use serde::Deserialize;
use serde_json::json;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{RevisionId, RevisionsState};
use tombolo_replication::access::Scope;

use crate::body;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::query::{CouchQuery, revisions};
use crate::render::{self, RenderOptions, StoredRevision};
use crate::reply::{self, JSON, JsonList, Remaining};

#[derive(Deserialize)]
#[serde(expecting = "an object with `docs`")]
struct BulkGetBody {
    docs: Vec<WantedDocument>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `id`")]
struct WantedDocument {
    id: String,
    rev: Option<String>,
    atts_since: Option<Vec<String>>,
}

struct BulkGetAnswer {
    db: CouchDatabase,
    options: RenderOptions,
    /// True if each named revision stands for the leaves that descend from it.
    is_latest: bool,
    wanted: IntoIter<WantedDocument>,
    list: JsonList,
    /// The last entry that was found. The next one often names the same document.
    entry: Option<FoundRevisions>,
}

struct FoundRevisions {
    id: String,
    tree: RevisionsState,
    options: RenderOptions,
    /// The revisions that are still to be written.
    revs: IntoIter<RevisionId>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.meet_read_level().await?;
    let BulkGetBody { docs } = body::json(request).await?;
    request.admit_entries(docs.len())?;
    db.fetch(&mut docs.iter().map(|wanted| wanted.id.as_str())).await?;
    let mut results = BulkGetAnswer {
        db,
        options: RenderOptions::of(query)?,
        is_latest: query.flag("latest")?,
        wanted: docs.into_iter(),
        list: JsonList::new(r#"{"results":["#, "]}\n"),
        entry: None,
    };
    reply::chunked(JSON, move |out| results.write_next(out))
}

impl BulkGetAnswer {
    /// Appends the next revision of the current entry, or else begins the next entry.
    fn write_next(&mut self, out: &mut Vec<u8>) -> Result<Remaining, CouchError> {
        if let Some(FoundRevisions { id, tree, options, revs }) = &mut self.entry
            && let Some(rev) = revs.next()
        {
            out.extend_from_slice(br#"{"ok":"#);
            StoredRevision::find(id, tree, Some(&rev))?.json(out, options)?;
            out.extend_from_slice(if revs.len() > 0 { b"}," } else { b"}]}" });
            self.db.metrics.read.inc();
            return Ok(Remaining::More);
        }
        let Some(wanted) = self.wanted.next() else {
            self.list.close(out);
            return Ok(Remaining::Nothing);
        };
        self.list.separate(out);
        out.push(b'{');
        reply::member(out, "id", &wanted.id);
        out.extend_from_slice(br#","docs":["#);
        match self.find(&wanted) {
            Ok(entry) => self.entry = Some(entry),
            // After an error in a row, a replicator would skip the document for good.
            Err(error) if error.status.is_server_error() => return Err(error),
            Err(CouchError { error, reason, .. }) => {
                let rev = wanted.rev.as_deref().unwrap_or("undefined");
                let failure =
                    json!({"id": wanted.id, "rev": rev, "error": error, "reason": reason});
                reply::push(out, &json!({"error": failure}));
                out.extend_from_slice(b"]}");
            }
        }
        Ok(Remaining::More)
    }

    /// Returns an entry with at least one revision.
    fn find(
        &mut self,
        WantedDocument { id, rev, atts_since }: &WantedDocument,
    ) -> Result<FoundRevisions, CouchError> {
        let tree = match self.entry.take() {
            Some(last) if last.id == *id => last.tree,
            _ => self.db.tree(&self.db.latest_view(Scope::Read)?, id)?,
        };
        let revs = match rev {
            Some(rev) if self.is_latest => render::latest(&tree, rev.parse()?),
            Some(rev) => vec![rev.parse()?],
            None => tree.winner().iter().map(|leaf| leaf.id.clone()).collect(),
        };
        if revs.first().is_none_or(|rev| tree.body(rev).is_none()) {
            return Err(CouchError::missing());
        }
        let mut options = self.options.clone();
        if let Some(known) = &mut options.attachments_since
            && let Some(sent) = atts_since
        {
            *known = revisions(sent)?;
        }
        Ok(FoundRevisions { id: id.clone(), tree, options, revs: revs.into_iter() })
    }
}
