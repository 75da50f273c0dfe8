//! Applications list a database by id, as in `_all_docs?startkey="a"&endkey="c"`, or name documents in `keys`.
//!
//! Ids sort by code point. A long list is no snapshot, and `offset` only repeats the value of `skip`.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use serde_json::Value;
use serde_json::value::RawValue;
use tombolo_actors::KeyRange;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{ItemState, RevisionsState};
use tombolo_replication::Key;
use tombolo_replication::index::Direction;

use crate::body;
use crate::changes::{DatabaseSummary, Feeds};
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::query::CouchQuery;
use crate::render::{self, RenderOptions};
use crate::reply::{CHUNK_BYTES, Remaining, push};
use crate::selection::{DocumentSelection, SelectionSlice, SlicedAnswer};

/// The documents that one slice reads, deleted and skipped ones included.
const SLICE_DOCUMENTS: usize = 1_024;

struct AllDocs {
    wanted: WantedIds,
    rows: AllDocsRows,
}

/// The documents that are left to read.
enum WantedIds {
    Range(KeyRange),
    Keys(std::vec::IntoIter<Box<RawValue>>),
}

struct AllDocsRows {
    /// The text before the first row, until it is written.
    opening: Option<String>,
    /// The rows that are still to be left out.
    skip: u64,
    /// The most rows that may still be written.
    limit: u64,
    /// The form of `doc`, if rows have one.
    document: Option<RenderOptions>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    mut query: CouchQuery,
    request: &mut MountRequest<'_>,
    feeds: &Feeds,
) -> Result<HttpResponse, CouchError> {
    if request.method() == Method::POST {
        let posted: BTreeMap<String, Box<RawValue>> = body::json(request).await?;
        query.extend(posted.into_iter().map(|(name, json)| (name, json.get().to_owned())));
    }
    let wanted = WantedIds::of(&query)?;
    let skip = query.number("skip")?.unwrap_or(0);
    let limit = query.number("limit")?.unwrap_or(u64::MAX);
    let document = RenderOptions::of_included_documents(&query)?;
    let DatabaseSummary { live, update_seq, .. } = feeds.summary(&db).await?;
    let sequence = if query.flag("update_seq")? {
        format!(r#""update_seq":"{update_seq}","#)
    } else {
        String::new()
    };
    let opening = Some(format!(r#"{{"total_rows":{live},"offset":{skip},{sequence}"rows":["#));
    let listing = AllDocs { wanted, rows: AllDocsRows { opening, skip, limit, document } };
    DocumentSelection::of(&db, None).answer(Box::new(listing)).await
}

impl WantedIds {
    fn of(query: &CouchQuery) -> Result<Self, CouchError> {
        let start = bound(query, ["startkey", "start_key", "key"])?;
        let end = bound(query, ["endkey", "end_key", "key"])?;
        let is_descending = query.flag("descending")?;
        if let Some(mut keys) = query.json::<Vec<_>>("keys")? {
            if start.is_some() || end.is_some() {
                let reason = "`keys` is incompatible with `key`, `start_key` and `end_key`";
                return Err(CouchError::invalid("query_parse_error", reason));
            }
            if is_descending {
                keys.reverse();
            }
            return Ok(Self::Keys(keys.into_iter()));
        }
        let includes_end = query.flag_or("inclusive_end", true)?;
        // A range includes its lower bound and excludes its upper one, whatever its direction.
        let range = if is_descending {
            let lower = if includes_end { end } else { end.map(successor) };
            between(lower, start.map(successor)).in_order(Direction::Descending)
        } else {
            let upper = if includes_end { end.map(successor) } else { end };
            between(start, upper).in_order(Direction::Ascending)
        };
        Ok(Self::Range(range))
    }
}

/// Returns the first id that sorts after `id`.
fn successor(id: String) -> String {
    id + "\0"
}

fn between(lower: Option<String>, upper: Option<String>) -> KeyRange {
    let range = KeyRange::all().starting_at(lower.unwrap_or_default());
    match upper {
        Some(upper) => range.before(upper),
        None => range,
    }
}

/// Reads the first parameter of `names` that is given. Other values than strings sort before or after all ids.
fn bound(query: &CouchQuery, names: [&str; 3]) -> Result<Option<String>, CouchError> {
    let Some(name) = names.into_iter().find(|name| query.text(name).is_some()) else {
        return Ok(None);
    };
    Ok(query.json(name)?.map(|value| match value {
        Value::String(id) => id,
        Value::Array(_) | Value::Object(_) => char::MAX.to_string().repeat(Key::BYTES_MAX),
        _ => String::new(),
    }))
}

impl SlicedAnswer for AllDocs {
    fn fill(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut Vec<u8>,
    ) -> Result<Remaining, CouchError> {
        let Self { wanted, rows } = self;
        let remaining = match wanted {
            WantedIds::Range(range) => rows.add_range(slice, range, out)?,
            WantedIds::Keys(keys) => rows.add_keys(slice, keys, out)?,
        };
        if remaining == Remaining::More && rows.limit > 0 {
            return Ok(Remaining::More);
        }
        out.extend(rows.opening.take().unwrap_or_default().bytes());
        out.extend(b"\n]}\n");
        Ok(Remaining::Nothing)
    }
}

impl AllDocsRows {
    /// Appends the rows at the start of `range`, and leaves the rest in it.
    fn add_range(
        &mut self,
        slice: &SelectionSlice<'_>,
        range: &mut KeyRange,
        out: &mut Vec<u8>,
    ) -> Result<Remaining, CouchError> {
        for (read, document) in (1..).zip(slice.documents(range.clone())?) {
            let (head, item) = document?;
            if !head.is_deleted && self.take_row() {
                self.begin(out);
                push(out, head.key.as_str());
                self.end(out, head.key.as_str(), Some(&item))?;
            }
            if self.is_slice_full(read, out) {
                *range = range.clone().after(head.key);
                return Ok(Remaining::More);
            }
        }
        Ok(Remaining::Nothing)
    }

    /// Appends the rows of the next `keys`. A key that is no valid id gets the row of a missing document.
    fn add_keys(
        &mut self,
        slice: &SelectionSlice<'_>,
        keys: impl Iterator<Item = Box<RawValue>>,
        out: &mut Vec<u8>,
    ) -> Result<Remaining, CouchError> {
        for (read, json) in (1..).zip(keys) {
            if self.take_row() {
                let id: String = serde_json::from_str(json.get()).unwrap_or_default();
                let item = match Key::new(&id) {
                    Ok(key) => slice.item(&key)?,
                    Err(_) => None,
                };
                self.begin(out);
                push(out, &json);
                self.end(out, &id, item.as_deref())?;
            }
            if self.is_slice_full(read, out) {
                return Ok(Remaining::More);
            }
        }
        Ok(Remaining::Nothing)
    }

    fn is_slice_full(&self, documents: usize, out: &[u8]) -> bool {
        self.limit == 0 || documents == SLICE_DOCUMENTS || out.len() >= CHUNK_BYTES
    }

    /// Counts a row. Returns false if `skip` or `limit` leaves it out.
    fn take_row(&mut self) -> bool {
        if self.skip > 0 || self.limit == 0 {
            self.skip = self.skip.saturating_sub(1);
            return false;
        }
        self.limit -= 1;
        true
    }

    /// Appends a row up to its key.
    fn begin(&mut self, out: &mut Vec<u8>) {
        out.extend(self.opening.take().as_deref().unwrap_or(",").bytes());
        out.extend(b"\n{\"key\":");
    }

    /// Appends the rest of a row after its key.
    fn end(&self, out: &mut Vec<u8>, id: &str, item: Option<&ItemState>) -> Result<(), CouchError> {
        let tree = item.and_then(ItemState::revisions);
        let winner = tree.and_then(RevisionsState::winner);
        let Some((tree, winner)) = tree.zip(winner) else {
            out.extend(br#","error":"not_found"}"#);
            return Ok(());
        };
        out.extend(br#","id":"#);
        push(out, id);
        out.extend(br#","value":{"rev":"#);
        push(out, &winner.id.to_string());
        if winner.body.is_deleted {
            out.extend(br#","deleted":true"#);
        }
        out.push(b'}');
        match &self.document {
            Some(_) if winner.body.is_deleted => out.extend(br#","doc":null"#),
            Some(options) => {
                out.extend(br#","doc":"#);
                render::winner(out, id, tree, options)?;
            }
            None => {}
        }
        out.push(b'}');
        Ok(())
    }
}
