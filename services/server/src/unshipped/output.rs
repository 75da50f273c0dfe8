//! The output writes each effect as one line of JSON, and counts the lines.

use std::io::Write;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Serialize;
use tombolo_api::rfc3339;
use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::redis::key_bytes;
use tombolo_datatypes::{DataType, WriteId};

use crate::unshipped::UnshippedError;
use crate::unshipped::coverage::ExportCoverage;
use crate::unshipped::effect::ExportedEffect;

/// The counts of an export.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ExportSummary {
    /// The changes that the cluster lacks.
    pub changes: u64,
    /// The number of `changes` that the journal no longer holds.
    pub changes_not_in_journal: u64,
    /// The number of `changes` in the journal that hold no user's data, and so have no line.
    pub internal_changes: u64,
    /// The lines.
    pub writes: u64,
    /// The lines of void writes.
    pub void: u64,
    /// The lines that come from the state.
    pub from_state: u64,
    /// The lines that lack a value or an amount.
    pub incomplete: u64,
}

/// The part of the region's data that a line comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LineSource {
    Journal,
    State,
}

/// The place, the author and the status of a write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineHeader<'a> {
    pub(crate) table: Option<&'a str>,
    pub(crate) item: Option<(&'a str, DataType)>,
    pub(crate) change: Dot,
    /// The state does not keep the time of every write.
    pub(crate) stamp: Option<HybridTimestamp>,
    /// The number of items that its change writes.
    pub(crate) change_items: usize,
    pub(crate) source: LineSource,
    pub(crate) is_void: bool,
}

impl LineHeader<'_> {
    /// Creates the header of a change that names no table.
    pub(crate) fn new(source: LineSource, change: Dot) -> Self {
        Self {
            table: None,
            item: None,
            change,
            stamp: None,
            change_items: 0,
            source,
            is_void: false,
        }
    }

    #[must_use]
    pub(crate) fn written(self, written: WriteId) -> Self {
        Self { change: written.dot, stamp: Some(written.stamp), ..self }
    }
}

#[derive(Serialize)]
struct ExportLine<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    table: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    r#type: Option<&'static str>,
    #[serde(flatten)]
    effect: &'a ExportedEffect,
    void: bool,
    source: LineSource,
    #[serde(skip_serializing_if = "Option::is_none")]
    written_at: Option<String>,
    written_in: &'a str,
    change: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    change_items: Option<usize>,
}

pub(crate) struct ExportWriter<'a> {
    out: &'a mut dyn Write,
    pub(crate) summary: ExportSummary,
}

impl<'a> ExportWriter<'a> {
    pub(crate) fn new(out: &'a mut dyn Write, coverage: &ExportCoverage) -> Self {
        let summary = ExportSummary {
            changes: coverage.unshipped(),
            changes_not_in_journal: coverage.released(),
            ..ExportSummary::default()
        };
        Self { out, summary }
    }

    pub(crate) fn write(
        &mut self,
        header: LineHeader<'_>,
        effect: &ExportedEffect,
    ) -> Result<(), UnshippedError> {
        let (key, data_type) = header.item.unzip();
        let redis_key = key.filter(|_| data_type.is_some_and(DataType::is_redis));
        let line = ExportLine {
            table: header.table,
            key,
            key_base64: redis_key.and_then(base64_if_escaped),
            r#type: data_type.map(DataType::name),
            effect,
            void: header.is_void,
            source: header.source,
            written_at: header.stamp.map(|stamp| rfc3339(stamp.millis())),
            written_in: header.change.replica.region.as_str(),
            change: header.change.to_string(),
            change_items: Some(header.change_items).filter(|count| *count > 1),
        };
        let mut bytes = serde_json::to_vec(&line)?;
        bytes.push(b'\n');
        self.out.write_all(&bytes).map_err(UnshippedError::Output)?;

        self.summary.writes += 1;
        self.summary.void += u64::from(header.is_void);
        self.summary.from_state += u64::from(header.source == LineSource::State);
        self.summary.incomplete += u64::from(effect.incomplete.is_some());
        Ok(())
    }
}

/// Returns the bytes of a Redis key or field in base64, if its text has escapes.
pub(crate) fn base64_if_escaped(text: &str) -> Option<String> {
    let bytes = key_bytes(text);
    (*bytes != *text.as_bytes()).then(|| BASE64_STANDARD.encode(bytes))
}
