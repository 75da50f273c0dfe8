//! This module writes the feed's JSON: one object with all rows, or a line for each.

use serde_json::Value;
use tombolo_datatypes::RevisionsState;
use tombolo_replication::Key;

use crate::error::CouchError;
use crate::query::Query;
use crate::render;
use crate::reply::push;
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
        let document = query.flag("include_docs")?.then_some(render::Options::of(query)?);
        Ok(Self { mode, count: 0, codec, selector, shows_all_leaves, document })
    }

    /// Returns the revisions that the document's row names. It has no row if the selector matches none.
    pub(super) fn revisions(
        &self,
        key: &Key,
        tree: &RevisionsState,
    ) -> Result<Vec<String>, CouchError> {
        let mut revisions = Vec::new();
        for (nth, leaf) in
            tree.leaves().take(if self.shows_all_leaves { usize::MAX } else { 1 }).enumerate()
        {
            if let Some(selector) = &self.selector {
                let options = render::Options { conflicts: nth == 0, ..render::Options::default() };
                let mut json = Vec::new();
                render::Document::find(key.as_str(), tree, Some(&leaf.id))?
                    .json(&mut json, &options)?;
                // A document that cannot be tested, such as one with the number 1e999, is listed.
                if !serde_json::from_slice::<Value>(&json)
                    .map_or(Ok(true), |it| selector.matches(&it))?
                {
                    continue;
                }
            }
            revisions.push(leaf.id.to_string());
        }
        Ok(revisions)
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
            out.extend(if self.count == 0 { OPENING } else { ",\n" }.as_bytes());
        }
        self.count += 1;
        out.extend(b"{\"id\":");
        push(out, key.as_str());
        for (nth, revision) in revisions.iter().enumerate() {
            out.extend(if nth == 0 { r#","changes":[{"rev":"# } else { r#"},{"rev":"# }.as_bytes());
            push(out, revision);
        }
        out.extend(b"}]");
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
        out.extend(if self.mode == Mode::Continuous { "}\n" } else { "}" }.as_bytes());
        Ok(())
    }

    /// Returns the text that would end the answer now.
    pub(super) fn ending(&self, last: &Sequence, pending: u64) -> Result<String, CouchError> {
        let (opening, closing) = match (self.mode, self.count) {
            (Mode::Continuous, _) => ("{", ""),
            (_, 0) => (OPENING, "],\n"),
            _ => ("", "\n],\n"),
        };
        let last = self.codec.encode(last)?;
        Ok(format!("{opening}{closing}\"last_seq\":\"{last}\",\"pending\":{pending}}}\n"))
    }
}
