//! These types serialize a conflict record. Values keep the text in which they were sent.

use serde::Serialize;
use serde_json::value::RawValue;
use tombolo_datatypes::JsonText;
use tombolo_replication::{ConflictRecord, RecordedWrite, TableDefinition};

use super::page::FoundConflict;
use crate::data::form::{Form, ValueBody};
use crate::http::rfc3339;

#[derive(Debug, Serialize)]
pub(crate) struct ConflictBody<'a> {
    pub(crate) id: String,
    pub(crate) table: &'a str,
    pub(crate) key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key_base64: Option<String>,
    pub(crate) path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) revision: Option<String>,
    pub(crate) kept: ConflictSideBody<'a>,
    pub(crate) lost: ConflictSideBody<'a>,
    pub(crate) resolver: &'static str,
    pub(crate) reason: &'static str,
    pub(crate) state: &'static str,
}

/// The kept or the lost write.
#[derive(Debug, Serialize)]
pub(crate) struct ConflictSideBody<'a> {
    #[serde(flatten)]
    pub(crate) value: Option<ValueBody<'a>>,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    pub(crate) deleted: bool,
    pub(crate) region: &'a str,
    pub(crate) written_at: String,
}

impl FoundConflict {
    pub(super) fn record(&self) -> ConflictBody<'_> {
        ConflictBody::new(&self.table, self.key.as_str(), &self.record)
    }
}

impl<'a> ConflictBody<'a> {
    pub(crate) fn new(
        table: &'a TableDefinition,
        key: &'a str,
        record: &'a ConflictRecord,
    ) -> Self {
        let form = Form::of(table);
        Self {
            id: record.id.to_string(),
            table: table.name.as_str(),
            key,
            key_base64: form.key_base64(key),
            path: &record.path,
            revision: record.revision().map(|id| id.to_string()),
            kept: ConflictSideBody::new(&record.kept, form),
            lost: ConflictSideBody::new(&record.lost, form),
            resolver: record.resolver.name(),
            reason: record.reason.name(),
            state: record.outcome.name(),
        }
    }
}

impl<'a> ConflictSideBody<'a> {
    pub(crate) fn new(RecordedWrite { value, written }: &'a RecordedWrite, form: Form) -> Self {
        Self {
            value: value.as_ref().and_then(|value| form.value(value)),
            deleted: value.is_none(),
            region: written.dot.replica.region.as_str(),
            written_at: rfc3339::text(written.stamp.millis()),
        }
    }
}

/// Borrows the value's text, which was validated on arrival.
pub(crate) fn raw(value: &JsonText) -> Option<&RawValue> {
    serde_json::from_str(value.as_str()).ok()
}
