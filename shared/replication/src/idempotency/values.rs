//! A recorded response has a fixed part, which the ledger always keeps, and values, which it may omit.

use tombolo_datatypes::JsonText;

use super::{RecordedBody, RecordedConflict, RecordedResponse};

/// The size of one entry of a version.
const VERSION_ENTRY_BYTES: usize = 48;

/// The size of a table definition, including its name.
const TABLE_BYTES: usize = 256;

/// The overhead of a settled conflict.
const CONFLICT_BYTES: usize = 320;

/// The overhead of one sibling.
const SIBLING_BYTES: usize = 128;

impl RecordedResponse {
    /// Returns the approximate memory use without values.
    pub(super) fn fixed_bytes(&self) -> usize {
        let body_bytes = match &self.body {
            RecordedBody::Table(_) => TABLE_BYTES,
            RecordedBody::Refused(failure) => size_of_val(&**failure) + failure.detail.len(),
            RecordedBody::Items(items) => {
                items.iter().map(|item| size_of::<Self>() + item.fixed_bytes()).sum()
            }
            body => body.settled().map_or(0, |RecordedConflict { item, record }| {
                CONFLICT_BYTES + item.key.as_str().len() + 2 * record.path.len()
            }),
        };
        VERSION_ENTRY_BYTES * self.context.len() + body_bytes
    }

    /// Returns the approximate memory that [`Self::omit_values`] frees.
    pub(crate) fn value_bytes(&self) -> usize {
        let bytes = |value: &JsonText| value.as_str().len();
        match &self.body {
            RecordedBody::Value(value) | RecordedBody::Contested { visible: Some(value), .. } => {
                bytes(value)
            }
            RecordedBody::Siblings(register) => {
                let values = register.live.iter().filter_map(|write| write.value.value.as_ref());
                values.map(|value| SIBLING_BYTES + bytes(value)).sum()
            }
            RecordedBody::Settled(conflict) => {
                let writes = [&conflict.record.lost, &conflict.record.kept];
                writes.into_iter().filter_map(|write| write.value.as_ref()).map(bytes).sum()
            }
            RecordedBody::Items(items) => items.iter().map(Self::value_bytes).sum(),
            RecordedBody::Empty
            | RecordedBody::Clamped(_)
            | RecordedBody::Contested { visible: None, .. }
            | RecordedBody::Table(_)
            | RecordedBody::Refused(_)
            | RecordedBody::Omitted { .. }
            | RecordedBody::SettledOmitted(_) => 0,
        }
    }

    /// Drops the values, and records that there were some.
    pub(crate) fn omit_values(&mut self) {
        self.body = match core::mem::take(&mut self.body) {
            RecordedBody::Value(_) | RecordedBody::Siblings(_) => {
                RecordedBody::Omitted { conflicts: 0 }
            }
            RecordedBody::Contested { conflicts, visible: Some(_) } => {
                RecordedBody::Omitted { conflicts }
            }
            RecordedBody::Settled(mut conflict) => {
                for write in [&mut conflict.record.lost, &mut conflict.record.kept] {
                    write.value = write.value.as_ref().map(|_| JsonText::from_checked("null"));
                }
                RecordedBody::SettledOmitted(conflict)
            }
            RecordedBody::Items(mut items) => {
                items.iter_mut().for_each(Self::omit_values);
                RecordedBody::Items(items)
            }
            without_values => without_values,
        };
    }
}
