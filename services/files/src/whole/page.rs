//! One Redis list can hold 256 MiB, so a page must be able to end within an item.
//!
//! It does so only for an item that fills a page alone. Every smaller item is read at one moment.
//!
//! A streamed answer would hold such a list for as long as its client reads. A page holds nothing afterwards, and can
//! be asked for again.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use tombolo_bodies::whole::OmissionBody;
use tombolo_datatypes::{DataType, ItemState};
use tombolo_memory::{Meter, NoMemory};
use tombolo_replication::text_compaction::deleted_content;
use tombolo_replication::{Key, TableShape};
use tombolo_text::InvalidUpdate;

use crate::whole::line::LineJson;
use crate::whole::redis::NextElement;

/// A page ends within an item once that has this much on it.
pub(crate) const EXPORT_ITEM_BYTES_MAX: usize = 4 << 20;
/// A page of this size begins no further item.
const FULL_PAGE_BYTES: usize = 1 << 20;
/// Content is held as its encoding, and in a buffer that doubles.
const ENCODING_COPIES: usize = 5;

/// Consecutive lines of an export.
#[derive(Debug, Default)]
pub struct ExportPage {
    /// The lines.
    pub lines: Vec<Box<RawValue>>,
    /// The omissions from the lines.
    pub omitted: Vec<OmissionBody>,
    pub(crate) bytes: usize,
    meter: Option<Meter>,
}

/// The place at which the next page begins.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ExportCursor {
    /// The first key.
    pub key: String,
    pub(crate) element: Option<NextElement>,
    pub(crate) revision: Option<String>,
}

/// The reason why an item cannot be exported.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ExportError {
    #[error(transparent)]
    Memory(#[from] NoMemory),
    #[error("an attachment of {key:?} is damaged; run `tombolo verify`")]
    DamagedAttachment { key: String },
    #[error(
        "the value of {key:?} has the reserved name \"$serde_json::private::RawValue\"; rename that member"
    )]
    ReservedName { key: String },
    #[error("a stored value is no JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("a stored Yjs update is invalid: {0}")]
    Update(#[from] InvalidUpdate),
}

/// Returns true if a put of the value that REST shows cannot make an item of this type again.
pub fn is_more_than_value(data_type: DataType) -> bool {
    data_type.is_synced() || data_type.is_redis()
}

impl ExportCursor {
    /// Returns the place before the item `key`.
    pub fn before(key: &Key) -> Self {
        Self { key: key.as_str().to_owned(), ..Self::default() }
    }

    /// Returns the text that a client sends back.
    pub fn encode(&self) -> Result<String, ExportError> {
        Ok(BASE64_STANDARD.encode(serde_json::to_vec(self)?))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(text: &str) -> Option<Self> {
        serde_json::from_slice(&BASE64_STANDARD.decode(text).ok()?).ok()
    }
}

impl ExportPage {
    pub(crate) const LOSING_VALUES: &str = "the losing values of items with open conflicts";

    /// Creates a page that reserves its memory before it takes it.
    pub fn metered(meter: Meter) -> Self {
        Self { meter: Some(meter), ..Self::default() }
    }

    /// Returns true if the next item belongs on another page.
    pub fn is_full(&self) -> bool {
        self.bytes >= FULL_PAGE_BYTES
    }

    /// Adds an item that is [more than its value](is_more_than_value), from `start` on if that lies within it.
    /// Returns the place of its rest, if any.
    pub fn add_state(
        &mut self,
        key: &Key,
        state: &Arc<ItemState>,
        shape: &TableShape,
        start: &ExportCursor,
        now_ms: u64,
    ) -> Result<Option<ExportCursor>, ExportError> {
        let start = (start.key == key.as_str()).then_some(start);
        if let Some(tree) = state.revisions() {
            let first = start.and_then(|start| start.revision.as_deref());
            return self.add_revisions(key, tree, first);
        }
        if state.text().is_some() {
            return self.add_text(key, state, deleted_content(shape)).map(|()| None);
        }
        let first = start.and_then(|start| start.element.as_ref());
        if first.is_none() && shape.resolver.resolver().conflict_count(state) > 0 {
            self.omit(Self::LOSING_VALUES, key);
        }
        self.add_redis_key(key, state, first, now_ms)
    }

    /// Records that the item `key` loses something.
    pub fn omit(&mut self, what: &str, key: &Key) {
        self.omitted.push(OmissionBody { key: key.as_str().to_owned(), what: what.to_owned() });
    }

    /// Reserves memory that is free again before the next call.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<(), NoMemory> {
        self.meter.as_ref().map_or(Ok(()), |meter| meter.fit(bytes))
    }

    pub(crate) fn push(
        &mut self,
        key: &Key,
        line: LineJson<'_>,
        content_bytes: usize,
    ) -> Result<(), ExportError> {
        self.reserve(ENCODING_COPIES * content_bytes)?;
        let line = to_raw_value(&LineJson { key: key.as_str().to_owned(), ..line })?;
        if let Some(meter) = &self.meter {
            meter.add(line.get().len())?;
        }
        self.bytes += line.get().len();
        self.lines.push(line);
        Ok(())
    }
}
