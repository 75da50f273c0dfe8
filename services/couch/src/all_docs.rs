//! Applications list a database by id, as in `_all_docs?startkey="a"&endkey="c"`, or name documents in `keys`.
//!
//! Ids sort by code point. A long list is no snapshot, and `offset` only repeats the value of `skip`.

use core::ops::{ControlFlow, Range};

use actix_web::HttpResponse;
use actix_web::http::Method;
use serde::Serialize;
use serde_json::value::RawValue;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{ItemState, RevisionsState};
use tombolo_region::KeyRange;
use tombolo_replication::Key;
use tombolo_replication::index::Direction;

use crate::body;
use crate::changes::{DatabaseSummary, Feeds};
use crate::chunk::AnswerChunk;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::query::CouchQuery;
use crate::raw;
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
    Keys(NamedKeys),
}

/// The JSON of the wanted keys, each after a zero byte, which no JSON has. A list would take ten times the memory.
struct NamedKeys {
    text: String,
    unread: Range<usize>,
    direction: Direction,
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
    let mut selection = DocumentSelection::of(&db, None);
    let wanted = if request.method() == Method::POST {
        let read = body::list(&db, request, |body| {
            raw::members(serde_json::from_slice(body)?, "The body", |name, json| {
                query.add(name, json.get().to_owned());
                Ok(())
            })?;
            Ok((WantedIds::of(&query)?, query))
        });
        let ((wanted, extended), memory) = read.await?;
        query = extended;
        selection = selection.with_memory(memory);
        wanted
    } else {
        WantedIds::of(&query)?
    };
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
    selection.answer(Box::new(listing)).await
}

impl WantedIds {
    fn of(query: &CouchQuery) -> Result<Self, CouchError> {
        let start = bound(query, ["startkey", "start_key", "key"])?;
        let end = bound(query, ["endkey", "end_key", "key"])?;
        let is_descending = query.flag("descending")?;
        if let Some(keys) = query.json::<Box<RawValue>>("keys")? {
            if start.is_some() || end.is_some() {
                let reason = "`keys` is incompatible with `key`, `start_key` and `end_key`";
                return Err(CouchError::invalid("query_parse_error", reason));
            }
            let direction =
                if is_descending { Direction::Descending } else { Direction::Ascending };
            return Ok(Self::Keys(NamedKeys::new(&keys, direction)?));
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

impl NamedKeys {
    fn new(array: &RawValue, direction: Direction) -> Result<Self, CouchError> {
        let mut text = String::with_capacity(array.get().len());
        raw::elements(array, "`keys`", |key| {
            text.extend(["\0", key.get()]);
            Ok(())
        })?;
        Ok(Self { unread: 0..text.len(), text, direction })
    }

    /// Returns the next key, and what is unread after it.
    fn peek(&self) -> Option<(&str, Range<usize>)> {
        let Range { start, end } = self.unread;
        let mut keys = self.text[start..end].strip_prefix('\0')?.split('\0');
        match self.direction {
            Direction::Ascending => keys.next().map(|key| (key, start + 1 + key.len()..end)),
            Direction::Descending => keys.next_back().map(|key| (key, start..end - 1 - key.len())),
        }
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
    let Some(json) = query.json::<Box<RawValue>>(name)? else { return Ok(None) };
    match json.get().as_bytes() {
        [b'"', ..] => query.json(name),
        [b'[' | b'{', ..] => Ok(Some(char::MAX.to_string().repeat(Key::BYTES_MAX))),
        _ => Ok(Some(String::new())),
    }
}

impl SlicedAnswer for AllDocs {
    fn fill(
        &mut self,
        slice: &SelectionSlice<'_>,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        let Self { wanted, rows } = self;
        let remaining = match wanted {
            WantedIds::Range(range) => rows.add_range(slice, range, out, memory)?,
            WantedIds::Keys(keys) => rows.add_keys(slice, keys, out, memory)?,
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
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        let mut last = None;
        for (read, document) in (1..).zip(slice.documents(range.clone())?) {
            let (head, item) = document?;
            let id = head.key.as_str();
            let has_room =
                head.is_deleted || self.add_row(out, memory, id, id, Some(&item))?.is_continue();
            if has_room {
                last = Some(head.key);
            }
            if !has_room || self.is_slice_full(read, out) {
                if let Some(last) = last {
                    *range = range.clone().after(last);
                }
                return Ok(Remaining::More);
            }
        }
        Ok(Remaining::Nothing)
    }

    /// Appends the rows of the next `keys`. A key that is no valid id gets the row of a missing document.
    fn add_keys(
        &mut self,
        slice: &SelectionSlice<'_>,
        keys: &mut NamedKeys,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
    ) -> Result<Remaining, CouchError> {
        let mut read = 0;
        while let Some((json, unread)) = keys.peek() {
            let id: String = serde_json::from_str(json).unwrap_or_default();
            let item = match Key::new(&id) {
                Ok(key) if self.skip == 0 => slice.item(&key)?,
                _ => None,
            };
            let json: &RawValue = serde_json::from_str(json)?;
            if self.add_row(out, memory, json, &id, item.as_deref())?.is_break() {
                return Ok(Remaining::More);
            }
            keys.unread = unread;
            read += 1;
            if self.is_slice_full(read, out) {
                return Ok(Remaining::More);
            }
        }
        Ok(Remaining::Nothing)
    }

    fn is_slice_full(&self, documents: usize, out: &AnswerChunk) -> bool {
        self.limit == 0 || documents == SLICE_DOCUMENTS || out.length() >= CHUNK_BYTES
    }

    /// Appends a row, unless `skip` or `limit` leaves it out. It breaks, and changes nothing, if `memory` has no room.
    fn add_row(
        &mut self,
        out: &mut AnswerChunk,
        memory: &mut RequestMemory,
        key: &(impl Serialize + ?Sized),
        id: &str,
        item: Option<&ItemState>,
    ) -> Result<ControlFlow<()>, CouchError> {
        if self.skip > 0 || self.limit == 0 {
            self.skip = self.skip.saturating_sub(1);
            return Ok(ControlFlow::Continue(()));
        }
        let mut row = AnswerChunk::default();
        self.end(&mut row, id, item)?;
        if memory.try_hold(out.length() + row.length()).is_err() {
            return Ok(ControlFlow::Break(()));
        }
        self.limit -= 1;
        out.extend(self.opening.take().as_deref().unwrap_or(",").bytes());
        out.extend(b"\n{\"key\":");
        push(out, key);
        out.add(row);
        Ok(ControlFlow::Continue(()))
    }

    /// Appends the rest of a row after its key.
    fn end(
        &self,
        out: &mut AnswerChunk,
        id: &str,
        item: Option<&ItemState>,
    ) -> Result<(), CouchError> {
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
