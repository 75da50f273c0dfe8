//! The engine loads a text's updates into a document, and merges them.

use tombolo_causality::VersionVector;
use tombolo_datatypes::TextState;
use tombolo_resolvers::{TextDocument, TextEngine, TextError};

use crate::document::{YrsDocument, invalid_update};
use crate::validate;

/// The text engine on yrs.
#[derive(Clone, Copy, Debug)]
pub struct Yrs;

impl TextEngine for Yrs {
    fn load(&self, text: &TextState, random: u64) -> Result<Box<dyn TextDocument>, TextError> {
        Ok(Box::new(YrsDocument::load(&updates(text), random)?))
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
