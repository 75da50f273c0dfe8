//! A replicator pulls many revisions with their attachments in one `_bulk_get`, which may not fit into memory.
//!
//! So the answer is rendered one revision at a time.

use std::collections::BTreeSet;
use std::vec::IntoIter;

use actix_web::HttpResponse;
use actix_web::web::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{RevisionId, RevisionsState};
use tombolo_region::memory::Purpose;
use tombolo_replication::access::Scope;

use crate::body;
use crate::chunk::AnswerChunk;
use crate::database::{CouchDatabase, FETCHED_DOCUMENTS};
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::query::CouchQuery;
use crate::raw::{self, JsonValues};
use crate::render::{self, RenderOptions, StoredRevision};
use crate::reply::{self, JSON, JsonList, Remaining};

#[derive(Deserialize)]
#[serde(expecting = "an object with `docs`")]
struct BulkGetBody<'a> {
    #[serde(borrow)]
    docs: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `id`")]
struct WantedDocument {
    /// The id and the revision keep their text, so that a row can repeat invalid ones.
    id: Box<RawValue>,
    rev: Option<Box<RawValue>>,
    atts_since: Option<Box<RawValue>>,
}

impl WantedDocument {
    /// Returns the empty id, which is invalid too, for one that is no Unicode text.
    fn id(&self) -> Result<String, CouchError> {
        Ok(raw::string(&self.id, "`id`")?.unwrap_or_default())
    }

    fn rev(&self) -> Result<Option<String>, CouchError> {
        let Some(rev) = &self.rev else { return Ok(None) };
        Ok(Some(raw::string(rev, "`rev`")?.unwrap_or_default()))
    }
}

struct BulkGetAnswer {
    db: CouchDatabase,
    options: RenderOptions,
    /// True if each named revision stands for the leaves that descend from it.
    is_latest: bool,
    wanted: JsonValues,
    /// The number of entries so far.
    answered: usize,
    _wanted_memory: RequestMemory,
    entry_memory: RequestMemory,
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
    let ((wanted, count), memory) = body::list(&db, request, parse).await?;
    request.admit_entries(count)?;
    let mut results = BulkGetAnswer {
        entry_memory: db.memory(Purpose::Unsent),
        _wanted_memory: memory,
        db,
        options: RenderOptions::of(query)?,
        is_latest: query.flag("latest")?,
        wanted,
        answered: 0,
        list: JsonList::new(r#"{"results":["#, "]}\n"),
        entry: None,
    };
    reply::chunked(JSON, async move |out| results.write_next(out).await).await
}

/// Checks and counts the entries. They stay text, which takes a tenth of the memory.
fn parse(body: &Bytes) -> Result<(JsonValues, usize), CouchError> {
    let BulkGetBody { docs } = serde_json::from_slice(body)?;
    let mut count = 0;
    raw::elements(docs, "`docs`", |entry| {
        count += 1;
        let wanted = WantedDocument::deserialize(entry)?;
        wanted.id()?;
        wanted.rev()?;
        let Some(known) = wanted.atts_since else { return Ok(()) };
        raw::elements(&known, "`atts_since`", |rev| raw::string(rev, "A revision").map(drop))
    })?;
    Ok((JsonValues::of(body, docs), count))
}

impl BulkGetAnswer {
    /// Appends the next revision of the current entry, or else begins the next entry.
    async fn write_next(&mut self, out: &mut AnswerChunk) -> Result<Remaining, CouchError> {
        if let Some(FoundRevisions { id, tree, options, revs }) = &mut self.entry
            && let Some(rev) = revs.next()
        {
            out.extend_from_slice(br#"{"ok":"#);
            StoredRevision::find(id, tree, Some(&rev))?.json(out, options)?;
            out.extend_from_slice(if revs.len() > 0 { b"}," } else { b"}]}" });
            self.db.metrics.read.inc();
            return Ok(Remaining::More);
        }
        if self.answered.is_multiple_of(FETCHED_DOCUMENTS) {
            let next = self
                .wanted
                .clone()
                .take(FETCHED_DOCUMENTS)
                .flat_map(|text| serde_json::from_slice(&text));
            self.db.fetch(next.flat_map(|wanted: WantedDocument| wanted.id())).await?;
        }
        self.answered += 1;
        let Some(wanted) = self.wanted.next() else {
            self.list.close(out);
            return Ok(Remaining::Nothing);
        };
        let wanted: WantedDocument = serde_json::from_slice(&wanted)?;
        self.list.separate(out);
        out.push(b'{');
        reply::member(out, "id", &wanted.id);
        out.extend_from_slice(br#","docs":["#);
        match self.find(&wanted).await {
            Ok(entry) => self.entry = Some(entry),
            // After an error in a row, a replicator would skip the document for good.
            Err(error) if error.status.is_server_error() => return Err(error),
            Err(CouchError { error, reason, .. }) => {
                out.extend_from_slice(br#"{"error":{"#);
                reply::member(out, "id", &wanted.id);
                match &wanted.rev {
                    Some(rev) => reply::member(out, "rev", rev),
                    None => reply::member(out, "rev", "undefined"),
                }
                reply::member(out, "error", error);
                reply::member(out, "reason", &reason);
                out.extend_from_slice(b"}}]}");
            }
        }
        Ok(Remaining::More)
    }

    /// Returns an entry with at least one revision.
    async fn find(&mut self, wanted: &WantedDocument) -> Result<FoundRevisions, CouchError> {
        let id = wanted.id()?;
        let tree = match self.entry.take().filter(|last| last.id == id) {
            Some(last) => last.tree,
            None => self.db.load_into(&mut self.entry_memory, Scope::Read, &id).await?,
        };
        let revs = match wanted.rev()? {
            Some(rev) if self.is_latest => render::latest(&tree, rev.parse()?),
            Some(rev) => vec![rev.parse()?],
            // couchbackup names no revision, and would otherwise lose every conflict.
            None => tree.leaves().map(|leaf| leaf.id.clone()).collect(),
        };
        if revs.first().is_none_or(|rev| tree.body(rev).is_none()) {
            return Err(CouchError::missing());
        }
        let mut options = self.options.clone();
        if let Some(known) = &mut options.attachments_since
            && let Some(sent) = &wanted.atts_since
        {
            let sent = sent.clone();
            let tree = tree.clone();
            *known = body::compute(sent.get().len(), move || known_revisions(&tree, &sent)).await?;
        }
        Ok(FoundRevisions { id, tree, options, revs: revs.into_iter() })
    }
}

/// Returns the distinct revisions of `atts_since` that `tree` has. Only those can be ancestors.
fn known_revisions(
    tree: &RevisionsState,
    atts_since: &RawValue,
) -> Result<Vec<RevisionId>, CouchError> {
    let mut known = BTreeSet::new();
    raw::elements(atts_since, "`atts_since`", |rev| {
        let rev = String::deserialize(rev)?.parse()?;
        if tree.contains(&rev) {
            known.insert(rev);
        }
        Ok(())
    })?;
    Ok(known.into_iter().collect())
}
