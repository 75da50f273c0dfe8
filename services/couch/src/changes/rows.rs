//! A feed's JSON is sent before its end is known, so it is written row by row.
//!
//! A row looks like `{"id":"a","changes":[{"rev":"1-x"}],"seq":"…"}`. A continuous feed has a line for each. The others
//! put all rows into one object.

use serde_json::Value;
use tombolo_datatypes::{RevisionId, RevisionsState, Selector};
use tombolo_replication::Key;

use super::sequences::ClientSequences;
use crate::chunk::AnswerChunk;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::query::CouchQuery;
use crate::render::{self, RenderOptions, StoredRevision};
use crate::reply::{JsonList, push};
use crate::selection::SelectionSlice;
use crate::selector;
use crate::sequence::Sequence;

const OPENING: &str = "{\"results\":[\n";

/// The memory of a parsed object, and of any other value.
const OBJECT_BYTES: usize = 640;
const VALUE_BYTES: usize = 64;

/// The value of `feed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FeedMode {
    Normal,
    LongPoll,
    Continuous,
}

/// The outcome of reading one document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowOutcome {
    Listed,
    LeftOut,
    /// Nothing has changed. The slice must end before this document.
    NeedsMemory,
}

/// The writer of one answer.
pub(super) struct FeedRows {
    pub(super) mode: FeedMode,
    /// The number of rows so far.
    pub(super) count: usize,
    pub(super) sequences: ClientSequences,
    selector: Option<Selector>,
    pub(super) shows_all_leaves: bool,
    /// The form of `doc`, if rows have one.
    document: Option<RenderOptions>,
}

impl FeedMode {
    pub(super) fn of(query: &CouchQuery) -> Result<Self, CouchError> {
        match query.text("feed") {
            None | Some("normal") => Ok(Self::Normal),
            Some("longpoll") => Ok(Self::LongPoll),
            Some("continuous" | "live") => Ok(Self::Continuous),
            Some(_) => Err(CouchError::bad_request(
                "Supported `feed` types: normal, continuous, live, longpoll",
            )),
        }
    }
}

impl FeedRows {
    pub(super) fn new(
        query: &CouchQuery,
        mode: FeedMode,
        sequences: ClientSequences,
        selector: Option<Selector>,
    ) -> Result<Self, CouchError> {
        let shows_all_leaves = match query.text("style") {
            None | Some("main_only") => false,
            Some("all_docs") => true,
            Some(_) => {
                return Err(CouchError::bad_request("`style` must be main_only or all_docs"));
            }
        };
        let document = RenderOptions::of_included_documents(query)?;
        Ok(Self { mode, count: 0, sequences, selector, shows_all_leaves, document })
    }

    /// Finds out whether a document has a row.
    pub(super) fn test(
        &self,
        memory: &mut RequestMemory,
        slice: &SelectionSlice<'_>,
        key: &Key,
    ) -> Result<RowOutcome, CouchError> {
        let item = slice.item(key)?;
        let Some(tree) = item.as_ref().and_then(|item| item.revisions()) else {
            return Ok(RowOutcome::LeftOut);
        };
        if memory.try_hold(self.selector_bytes(tree)).is_err() {
            return Ok(RowOutcome::NeedsMemory);
        }
        Ok(if self.revisions(key, tree)?.is_empty() {
            RowOutcome::LeftOut
        } else {
            RowOutcome::Listed
        })
    }

    /// Estimates the memory of the largest body that the selector parses.
    fn selector_bytes(&self, tree: &RevisionsState) -> usize {
        if self.selector.is_none() {
            return 0;
        }
        let bodies = tree.leaves().map(|leaf| leaf.body.json.as_str());
        bodies
            .map(|json| {
                OBJECT_BYTES * json.matches('{').count()
                    + VALUE_BYTES * json.matches([',', '[']).count()
            })
            .max()
            .unwrap_or(0)
    }

    /// Returns the revisions that the document's row names. It has no row if the selector matches none.
    fn revisions(&self, key: &Key, tree: &RevisionsState) -> Result<Vec<String>, CouchError> {
        let mut revisions = Vec::new();
        let leaves_max = if self.shows_all_leaves { usize::MAX } else { 1 };
        for (rank, leaf) in tree.leaves().take(leaves_max).enumerate() {
            // The selector sees `_conflicts` only in the winner.
            let options = RenderOptions { conflicts: rank == 0, ..RenderOptions::default() };
            if self.is_selected(key, tree, &leaf.id, &options)? {
                revisions.push(leaf.id.to_string());
            }
        }
        Ok(revisions)
    }

    fn is_selected(
        &self,
        key: &Key,
        tree: &RevisionsState,
        rev: &RevisionId,
        options: &RenderOptions,
    ) -> Result<bool, CouchError> {
        let Some(selector) = &self.selector else { return Ok(true) };
        let mut json = AnswerChunk::default();
        StoredRevision::find(key.as_str(), tree, Some(rev))?.json(&mut json, options)?;
        match serde_json::from_slice::<Value>(&json) {
            Ok(document) => selector::matches(selector, &document),
            // A document that cannot be tested, such as one with the number 1e999, is listed.
            Err(_) => Ok(true),
        }
    }

    /// Appends a document's row up to its sequence, which [`Self::end_row`] adds.
    pub(super) fn begin_row(
        &mut self,
        chunk: &mut AnswerChunk,
        memory: &mut RequestMemory,
        slice: &SelectionSlice<'_>,
        key: &Key,
    ) -> Result<RowOutcome, CouchError> {
        let item = slice.item(key)?;
        let Some(tree) = item.as_ref().and_then(|item| item.revisions()) else {
            return Ok(RowOutcome::LeftOut);
        };
        if memory.try_hold(self.selector_bytes(tree)).is_err() {
            return Ok(RowOutcome::NeedsMemory);
        }
        let revisions = self.revisions(key, tree)?;
        if revisions.is_empty() {
            return Ok(RowOutcome::LeftOut);
        }
        let mut row = AnswerChunk::default();
        let out = &mut row;
        if self.mode != FeedMode::Continuous {
            let separator = if self.count == 0 { OPENING } else { ",\n" };
            out.extend(separator.as_bytes());
        }
        out.extend(b"{\"id\":");
        push(out, key.as_str());
        let mut changes = JsonList::new(r#","changes":["#, "]");
        for revision in &revisions {
            changes.separate(out);
            out.extend(br#"{"rev":"#);
            push(out, revision);
            out.push(b'}');
        }
        changes.close(out);
        if tree.winner().is_some_and(|leaf| leaf.body.is_deleted) {
            out.extend(b",\"deleted\":true");
        }
        if let Some(options) = &self.document {
            out.extend(b",\"doc\":");
            render::winner(out, key.as_str(), tree, options)?;
        }
        if memory.try_hold(chunk.length() + row.length()).is_err() {
            return Ok(RowOutcome::NeedsMemory);
        }
        chunk.add(row);
        self.count += 1;
        Ok(RowOutcome::Listed)
    }

    pub(super) fn end_row(&self, out: &mut Vec<u8>, sequence: &Sequence) -> Result<(), CouchError> {
        out.extend(b",\"seq\":");
        push(out, &self.sequences.encode(sequence)?);
        out.push(b'}');
        if self.mode == FeedMode::Continuous {
            out.push(b'\n');
        }
        Ok(())
    }

    /// Returns the text that would end the answer now.
    pub(super) fn ending(&self, last: &Sequence, pending: u64) -> Result<String, CouchError> {
        let start = if self.mode == FeedMode::Continuous {
            "{".to_owned()
        } else if self.count == 0 {
            format!("{OPENING}],\n")
        } else {
            "\n],\n".to_owned()
        };
        let last = self.sequences.encode(last)?;
        Ok(format!("{start}\"last_seq\":\"{last}\",\"pending\":{pending}}}\n"))
    }
}
