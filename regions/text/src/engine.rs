//! The engine loads a text's updates into a document, and merges them.

use tombolo_causality::VersionVector;
use tombolo_datatypes::TextState;
use tombolo_resolvers::{DeletedContent, TextDocument, TextEngine, TextError};

use crate::compaction::{compact, replace};
use crate::document::{YrsDocument, invalid_update};
use crate::update_reader::UpdateReader;
use crate::validate::ContentRules;
use crate::validate::content::{JSON_VALUES, VALUES};
use crate::{InvalidUpdate, Outline};

/// The memory of a block or a deleted range while it is loaded, beside its content.
const BLOCK_BYTES: usize = 256;
/// The memory of each byte of content: in the checked update, the document and the answer.
const CONTENT_COPIES: usize = 4;
/// The memory of a value's placeholder.
const VALUE_BYTES: usize = 24;

/// The text engine on yrs.
#[derive(Clone, Copy, Debug)]
pub struct Yrs;

impl TextEngine for Yrs {
    fn load(&self, text: &TextState, random: u64) -> Result<Box<dyn TextDocument>, TextError> {
        Ok(Box::new(YrsDocument::load(&updates(text), random)?))
    }

    fn memory_bytes(&self, text: &TextState) -> usize {
        let mut bytes = 0;
        for update in updates(text) {
            // Loading too uses an invalid update up to its error.
            measure(update, &mut bytes).ok();
        }
        bytes
    }

    fn compact(&self, text: &TextState, deleted: DeletedContent) -> Result<Vec<u8>, TextError> {
        let updates = updates(text);
        let compacted = compact(&updates, deleted).map_err(invalid_update)?;
        let mut outline = Outline::default();
        let difference = outline.difference(&[&compacted]);
        let is_valid = difference.invalid.is_empty();
        outline.apply(difference);
        let is_complete = is_valid && outline.difference(&updates).is_empty();
        if is_complete { Ok(compacted) } else { Err(TextError::Incomplete) }
    }

    fn replace(
        &self,
        text: &TextState,
        update: &[u8],
        deleted: DeletedContent,
    ) -> Result<Vec<u8>, TextError> {
        replace(&updates(text), update, deleted).map_err(invalid_update)
    }
}

/// Adds the memory that loading `update` takes to `bytes`.
fn measure(update: &[u8], bytes: &mut usize) -> Result<(), InvalidUpdate> {
    let mut reader = UpdateReader::new(update, ContentRules::Extent)?;
    while let Some(block) = reader.next_block()? {
        *bytes += BLOCK_BYTES + CONTENT_COPIES * block.content.len();
        if matches!(block.kind, VALUES | JSON_VALUES) {
            let values = usize::try_from(block.count()).map_err(|_| InvalidUpdate::OutOfRange)?;
            *bytes += VALUE_BYTES * values;
        }
    }
    reader.finish(|_, _| *bytes += BLOCK_BYTES)
}

fn updates(text: &TextState) -> Vec<&[u8]> {
    text.updates_after(&VersionVector::new()).into_iter().map(|update| &*update.bytes).collect()
}
