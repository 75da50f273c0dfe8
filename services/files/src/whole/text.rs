//! A text has one line: its compacted Yjs update.
//!
//! A load stores the part that the item lacks, as a room does. Both copy blocks as bytes, and neither runs yrs.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::{ItemState, Operation, TextOperation, TextState};
use tombolo_replication::Key;
use tombolo_text::{DeletedContent, Outline, compact, merge, validate};

use crate::whole::bytes::Base64Bytes;
use crate::whole::line::{LineError, LineJson, LineWrite};
use crate::whole::page::{ExportError, ExportPage};

/// The memory of each byte of updates that are compared with an outline.
const WORK_PER_BYTE: usize = 12;

impl ExportPage {
    pub(crate) fn add_text(
        &mut self,
        key: &Key,
        state: &ItemState,
        deleted: DeletedContent,
    ) -> Result<(), ExportError> {
        let Some(text) = existing(Some(state)) else { return Ok(()) };
        self.reserve(work_bytes(Some(state), 0))?;
        // No editor gets the parts that wait for lost updates, and no load would take them.
        let readable = merge(&updates(text));
        let yjs = Some(Base64Bytes(compact(&[&readable], deleted)?.into()));
        self.push(key, LineJson { yjs, ..LineJson::default() }, text.updates.bytes())
    }
}

pub(crate) fn parse(Base64Bytes(update): Base64Bytes) -> Result<Arc<[u8]>, LineError> {
    validate(&update)?;
    Ok(update)
}

pub(crate) fn work_bytes(stored: Option<&ItemState>, update_bytes: usize) -> usize {
    WORK_PER_BYTE
        * (update_bytes + stored.and_then(ItemState::text).map_or(0, |text| text.updates.bytes()))
}

pub(crate) fn write(update: &[u8], stored: Option<&ItemState>) -> Result<LineWrite, LineError> {
    let text = existing(stored);
    let mut outline = Outline::default();
    if let Some(text) = text {
        outline.apply(outline.difference(&updates(text)));
    }
    let difference = outline.difference(&[update]);
    if let Some(error) = difference.invalid.get(&0) {
        return Err((*error).into());
    }
    if !difference.incomplete.is_empty() {
        return Err(LineError::Malformed("the Yjs update builds on edits that it lacks"));
    }
    let operation = match text {
        Some(_) if difference.is_empty() => return Ok(LineWrite::Needless),
        Some(_) => TextOperation::Append(difference.update.into()),
        None => {
            let update = outline.apply(difference);
            // A text that is created again inherits the deletions of the one before it.
            let earlier = stored.and_then(ItemState::text).map(updates).unwrap_or_default();
            if outline.difference(&earlier).deletes_from(&outline) {
                return Err(LineError::DeletedLater);
            }
            TextOperation::Create(update.into())
        }
    };
    Ok(LineWrite::One(Operation::Text(operation), None))
}

fn existing(state: Option<&ItemState>) -> Option<&TextState> {
    state?.text().filter(|text| text.exists())
}

fn updates(text: &TextState) -> Vec<&[u8]> {
    let all = text.updates_after(&VersionVector::new());
    all.into_iter().map(|update| &*update.bytes).collect()
}
