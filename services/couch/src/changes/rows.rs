//! A feed's JSON is sent before its end is known, so it is written row by row.
//!
//! A row looks like `{"id":"a","changes":[{"rev":"1-x"}],"seq":"…"}`. A continuous feed has a line for each. The others
//! put all rows into one object.

use serde_json::Value;
use tombolo_datatypes::{RevisionId, RevisionsState};
use tombolo_replication::Key;

use crate::error::CouchError;
use crate::query::Query;
use crate::render;
use crate::reply::{List, push};
use crate::selection::Slice;
use crate::selector::Selector;
use crate::sequence::{Codec, Sequence};

const OPENING: &str = "{\"results\":[\n";

/// The value of `feed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Normal,
    LongPoll,
    Continuous,
}

/// The writer of one answer.
pub(super) struct Rows {
    pub(super) mode: Mode,
    /// The number of rows so far.
    pub(super) count: usize,
    codec: Codec,
    selector: Option<Selector>,
    shows_all_leaves: bool,
    /// The form of `doc`, if rows have one.
    document: Option<render::Options>,
}

impl Mode {
    pub(super) fn of(query: &Query) -> Result<Self, CouchError> {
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

impl Rows {
    pub(super) fn new(
        query: &Query,
        mode: Mode,
        codec: Codec,
        selector: Option<Selector>,
    ) -> Result<Self, CouchError> {
        let shows_all_leaves = match query.text("style") {
            None | Some("main_only") => false,
            Some("all_docs") => true,
            Some(_) => {
                return Err(CouchError::bad_request("`style` must be main_only or all_docs"));
            }
        };
        let document = render::Options::of_included_documents(query)?;
        Ok(Self { mode, count: 0, codec, selector, shows_all_leaves, document })
    }

    pub(super) fn has_row(&self, slice: &Slice<'_>, key: &Key) -> Result<bool, CouchError> {
        let item = slice.item(key)?;
        let Some(tree) = item.as_ref().and_then(|item| item.revisions()) else { return Ok(false) };
        Ok(!self.revisions(key, tree)?.is_empty())
    }

    /// Returns the revisions that the document's row names. It has no row if the selector matches none.
    fn revisions(&self, key: &Key, tree: &RevisionsState) -> Result<Vec<String>, CouchError> {
        let mut revisions = Vec::new();
        let leaves_max = if self.shows_all_leaves { usize::MAX } else { 1 };
        for (rank, leaf) in tree.leaves().take(leaves_max).enumerate() {
            // The selector sees `_conflicts` only in the winner.
            let options = render::Options { conflicts: rank == 0, ..render::Options::default() };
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
        options: &render::Options,
    ) -> Result<bool, CouchError> {
        let Some(selector) = &self.selector else { return Ok(true) };
        let mut json = Vec::new();
        render::Document::find(key.as_str(), tree, Some(rev))?.json(&mut json, options)?;
        match serde_json::from_slice::<Value>(&json) {
            Ok(document) => selector.matches(&document),
            // A document that cannot be tested, such as one with the number 1e999, is listed.
            Err(_) => Ok(true),
        }
    }

    /// Appends a document's row up to its sequence, which [`Self::end_row`] adds. Returns false if it has no row.
    pub(super) fn begin_row(
        &mut self,
        out: &mut Vec<u8>,
        slice: &Slice<'_>,
        key: &Key,
    ) -> Result<bool, CouchError> {
        let item = slice.item(key)?;
        let Some(tree) = item.as_ref().and_then(|item| item.revisions()) else { return Ok(false) };
        let revisions = self.revisions(key, tree)?;
        if revisions.is_empty() {
            return Ok(false);
        }
        if self.mode != Mode::Continuous {
            let separator = if self.count == 0 { OPENING } else { ",\n" };
            out.extend(separator.as_bytes());
        }
        self.count += 1;
        out.extend(b"{\"id\":");
        push(out, key.as_str());
        let mut changes = List::new(r#","changes":["#, "]");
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
        Ok(true)
    }

    pub(super) fn end_row(&self, out: &mut Vec<u8>, sequence: &Sequence) -> Result<(), CouchError> {
        out.extend(b",\"seq\":");
        push(out, &self.codec.encode(sequence)?);
        out.push(b'}');
        if self.mode == Mode::Continuous {
            out.push(b'\n');
        }
        Ok(())
    }

    /// Returns the text that would end the answer now.
    pub(super) fn ending(&self, last: &Sequence, pending: u64) -> Result<String, CouchError> {
        let start = if self.mode == Mode::Continuous {
            "{".to_owned()
        } else if self.count == 0 {
            format!("{OPENING}],\n")
        } else {
            "\n],\n".to_owned()
        };
        let last = self.codec.encode(last)?;
        Ok(format!("{start}\"last_seq\":\"{last}\",\"pending\":{pending}}}\n"))
    }
}
