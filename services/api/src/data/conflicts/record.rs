//! These functions turn a conflict record into its body. Values keep the text in which they were sent.

use serde_json::value::RawValue;
use tombolo_bodies::conflicts::{ConflictBody, ConflictSideBody};
use tombolo_datatypes::JsonText;
use tombolo_replication::{ConflictRecord, RecordedWrite, TableDefinition};

use super::page::FoundConflict;
use crate::data::form::Form;
use crate::http::rfc3339;

impl FoundConflict {
    pub(super) fn record(&self) -> ConflictBody<&RawValue> {
        conflict_body(&self.table, self.key.as_str(), &self.record)
    }
}

pub(crate) fn conflict_body<'a>(
    table: &TableDefinition,
    key: &str,
    record: &'a ConflictRecord,
) -> ConflictBody<&'a RawValue> {
    let form = Form::of(table);
    ConflictBody {
        id: record.id.to_string(),
        table: table.name.as_str().to_owned(),
        key: key.to_owned(),
        key_base64: form.key_base64(key),
        path: record.path.clone(),
        revision: record.revision().map(|id| id.to_string()),
        kept: side_body(&record.kept, form),
        lost: side_body(&record.lost, form),
        resolver: record.resolver.name().to_owned(),
        reason: record.reason.name().to_owned(),
        state: record.outcome.name().to_owned(),
    }
}

fn side_body(
    RecordedWrite { value, written }: &RecordedWrite,
    form: Form,
) -> ConflictSideBody<&RawValue> {
    let shown = value.as_ref().and_then(|value| form.value(value));
    ConflictSideBody {
        r#type: shown.and_then(|shown| shown.r#type).map(str::to_owned),
        encoding: shown.and_then(|shown| shown.encoding).map(str::to_owned),
        value: shown.map(|shown| shown.value),
        deleted: value.is_none(),
        region: written.dot.replica.region.as_str().to_owned(),
        written_at: rfc3339::text(written.stamp.millis()),
    }
}

/// Borrows the value's text, which was validated on arrival.
pub(crate) fn raw(value: &JsonText) -> Option<&RawValue> {
    serde_json::from_str(value.as_str()).ok()
}
