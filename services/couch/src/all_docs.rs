//! `_all_docs` lists the documents in a range of ids, or those that `keys` names.
//!
//! Ids sort by code point. A long list is no snapshot, and `offset` is only the value of `skip`.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use serde_json::Value;
use serde_json::value::RawValue;
use tombolo_actors::KeyRange;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::ItemState;
use tombolo_replication::Key;
use tombolo_replication::index::Direction;

use crate::changes::{Feeds, Summary};
use crate::database::Database;
use crate::error::CouchError;
use crate::query::Query;
use crate::reply::{CHUNK_BYTES, push};
use crate::selection::{Listing, Selection, Slice};
use crate::{body, render};

/// The documents that one slice reads, deleted and skipped ones included.
const SLICE_DOCUMENTS: usize = 1_024;

struct AllDocs {
    wanted: Wanted,
    rows: Rows,
}

/// The documents that are left to read.
enum Wanted {
    Range(KeyRange),
    Keys(std::vec::IntoIter<Box<RawValue>>),
}

struct Rows {
    /// The text before the first row, until it is written.
    opening: Option<String>,
    skip: u64,
    limit: u64,
    /// The form of `doc`, if rows have one.
    document: Option<render::Options>,
}

pub(crate) async fn answer(
    db: Database,
    mut query: Query,
    request: &mut MountRequest<'_>,
    feeds: &Feeds,
) -> Result<HttpResponse, CouchError> {
    if request.method() == Method::POST {
        let posted: BTreeMap<String, Box<RawValue>> = body::json(request).await?;
        query.extend(posted.into_iter().map(|(name, json)| (name, json.get().to_owned())));
    }
    let wanted = Wanted::of(&query)?;
    let skip = query.number("skip")?.unwrap_or(0);
    let limit = query.number("limit")?.unwrap_or(u64::MAX);
    let document = query.flag("include_docs")?.then_some(render::Options::of(&query)?);
    let Summary { live, update_seq, .. } = feeds.summary(&db).await?;
    let sequence = if query.flag("update_seq")? {
        format!(r#""update_seq":"{update_seq}","#)
    } else {
        String::new()
    };
    let opening = Some(format!(r#"{{"total_rows":{live},"offset":{skip},{sequence}"rows":["#));
    let listing = AllDocs { wanted, rows: Rows { opening, skip, limit, document } };
    Selection::of(&db, None).answer(Box::new(listing)).await
}

impl Wanted {
    fn of(query: &Query) -> Result<Self, CouchError> {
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
        let successor = |id: String| id + "\0";
        let (from, to) = match (is_descending, query.flag_or("inclusive_end", true)?) {
            (false, true) => (start, end.map(successor)),
            (false, false) => (start, end),
            (true, true) => (end, start.map(successor)),
            (true, false) => (end.map(successor), start.map(successor)),
        };
        let direction = if is_descending { Direction::Descending } else { Direction::Ascending };
        let range = KeyRange::all().starting_at(from.unwrap_or_default()).in_order(direction);
        Ok(Self::Range(to.into_iter().fold(range, KeyRange::before)))
    }
}

/// Reads the first parameter of `names` that is given. Other values than strings sort before or after all ids.
fn bound(query: &Query, names: [&str; 3]) -> Result<Option<String>, CouchError> {
    let value = names.into_iter().find_map(|name| query.json(name).transpose()).transpose()?;
    Ok(value.map(|value| match value {
        Value::String(id) => id,
        Value::Array(_) | Value::Object(_) => char::MAX.to_string().repeat(Key::BYTES_MAX),
        _ => String::new(),
    }))
}

impl Listing for AllDocs {
    fn fill(&mut self, slice: &Slice<'_>, out: &mut Vec<u8>) -> Result<bool, CouchError> {
        let Self { wanted, rows } = self;
        let is_full = |nth, rows: &Rows, out: &[u8]| {
            rows.limit == 0 || nth == SLICE_DOCUMENTS || out.len() >= CHUNK_BYTES
        };
        let mut has_more = false;
        match wanted {
            Wanted::Range(range) => {
                for (nth, document) in (1..).zip(slice.documents(range.clone())?) {
                    let (entry, item) = document?;
                    if !entry.is_deleted && rows.begin(out) {
                        push(out, entry.key.as_str());
                        rows.end(out, entry.key.as_str(), Some(&item))?;
                    }
                    if is_full(nth, rows, out) {
                        (*range, has_more) = (range.clone().after(entry.key), rows.limit > 0);
                        break;
                    }
                }
            }
            Wanted::Keys(keys) => {
                for (nth, json) in (1..).zip(keys) {
                    if rows.begin(out) {
                        let id: String = serde_json::from_str(json.get()).unwrap_or_default();
                        let item = Key::new(&id).map_or(Ok(None), |key| slice.item(&key))?;
                        push(out, &json);
                        rows.end(out, &id, item.as_deref())?;
                    }
                    if is_full(nth, rows, out) {
                        has_more = rows.limit > 0;
                        break;
                    }
                }
            }
        }
        if !has_more {
            out.extend(rows.opening.take().unwrap_or_default().bytes());
            out.extend(b"\n]}\n");
        }
        Ok(has_more)
    }
}

impl Rows {
    /// Appends a row up to its key. Returns false if `skip` or `limit` leaves it out.
    fn begin(&mut self, out: &mut Vec<u8>) -> bool {
        if self.skip > 0 || self.limit == 0 {
            self.skip = self.skip.saturating_sub(1);
            return false;
        }
        self.limit -= 1;
        out.extend(self.opening.take().as_deref().unwrap_or(",").bytes());
        out.extend(b"\n{\"key\":");
        true
    }

    fn end(&self, out: &mut Vec<u8>, id: &str, item: Option<&ItemState>) -> Result<(), CouchError> {
        let tree = item.and_then(ItemState::revisions);
        let Some((tree, winner)) = tree.and_then(|tree| Some((tree, tree.winner()?))) else {
            out.extend(br#","error":"not_found"}"#);
            return Ok(());
        };
        out.extend(br#","id":"#);
        push(out, id);
        out.extend(br#","value":{"rev":"#);
        push(out, &winner.id.to_string());
        out.extend(if winner.body.is_deleted { r#","deleted":true}"# } else { "}" }.bytes());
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
