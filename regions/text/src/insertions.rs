//! This module finds the characters that one update has inserted, wherever later edits have moved them.
//!
//! yrs compares the text with a snapshot in which those characters are deleted, and marks them as added.

use core::ops::Range;

use tombolo_resolvers::TextError;
use yrs::types::text::YChange;
use yrs::{Any, ClientID, ID, Out, ReadTxn, Text, TextRef, TransactionMut};

use crate::document::invalid_update;
use crate::lib0::utf16_length;
use crate::update_reader::UpdateReader;
use crate::validate::ContentRules;
use crate::validate::content::STRING;

/// Returns the positions of the visible characters that `update` has inserted, ascending.
pub(crate) fn locate(
    text: &TextRef,
    transaction: &mut TransactionMut<'_>,
    update: &[u8],
) -> Result<Vec<Range<u32>>, TextError> {
    let narrow = |number: u64| u32::try_from(number).map_err(invalid_update);
    let now = transaction.snapshot();
    let mut without = now.clone();
    let mut reader = UpdateReader::new(update, ContentRules::Extent).map_err(invalid_update)?;
    while let Some(block) = reader.next_block().map_err(invalid_update)? {
        let client = ClientID::new(block.id.client);
        // A text that was deleted and created again may lack the block.
        if block.kind == STRING && narrow(block.end)? <= now.state_map.get(&client) {
            let start = ID::new(client, narrow(block.id.clock)?);
            without.delete_set.insert(start, narrow(block.count())?);
        }
    }
    let mut spans = Vec::new();
    let mut at = 0;
    for chunk in text.diff_range(transaction, Some(&now), Some(&without), YChange::identity) {
        let Out::Any(Any::String(string)) = &chunk.insert else { continue };
        let end = at + narrow(utf16_length(string) as u64)?;
        spans.extend(chunk.ychange.map(|_| at..end));
        at = end;
    }
    Ok(spans)
}
