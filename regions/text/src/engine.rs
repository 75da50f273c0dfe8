//! The engine loads a text's updates into a document, and merges them.

use tombolo_causality::VersionVector;
use tombolo_datatypes::TextState;
use tombolo_resolvers::{TextDocument, TextEngine, TextError};

use crate::document::{YrsDocument, invalid_update};
use crate::validate::block::Block;
use crate::validate::content::{BINARY, STRING};
use crate::validate::{read_update, validate};

/// The memory of a block or a deleted range while it is loaded, beside its content.
const BLOCK_BYTES: usize = 256;
/// The memory of each byte of a string: in the checked update, the document and the answer.
const STRING_COPIES: usize = 4;
/// The memory of each byte of other content. One byte can be a whole value.
const VALUE_BYTES: usize = 24;

/// The text engine on yrs.
#[derive(Clone, Copy, Debug)]
pub struct Yrs;

impl TextEngine for Yrs {
    fn load(&self, text: &TextState, random: u64) -> Result<Box<dyn TextDocument>, TextError> {
        Ok(Box::new(YrsDocument::load(&updates(text), random)?))
    }

    fn memory_bytes(&self, text: &TextState) -> usize {
        let mut inserted = 0;
        let mut deleted = 0;
        for update in updates(text) {
            let on_block = |block: &Block<'_>| {
                let content_bytes =
                    block.bytes.len() - (block.onward.len() - block.content.0.len());
                let factor =
                    if matches!(block.kind, STRING | BINARY) { STRING_COPIES } else { VALUE_BYTES };
                inserted += BLOCK_BYTES + factor * content_bytes;
            };
            // Loading too uses an invalid update up to its error.
            read_update(update, on_block, |_, _| deleted += BLOCK_BYTES).ok();
        }
        inserted + deleted
    }

    fn compact(&self, text: &TextState) -> Result<Vec<u8>, TextError> {
        let updates = updates(text);
        // Loading skips an invalid update, so a compaction would lose it.
        for update in &updates {
            validate(update).map_err(invalid_update)?;
        }
        YrsDocument::load(&updates, 0)?.encode()
    }
}

fn updates(text: &TextState) -> Vec<&[u8]> {
    text.updates_after(&VersionVector::new()).into_iter().map(|update| &*update.bytes).collect()
}
