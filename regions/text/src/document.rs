//! yrs may panic, or corrupt a document, on an update such as an insertion whose parent is a string.
//!
//! So this wrapper shows yrs only what an [`Outline`] lets through, and turns each panic into an error.

use core::fmt::Display;
use core::mem::ManuallyDrop;
use core::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tombolo_datatypes::TextEdit;
use tombolo_resolvers::{Edited, TextDocument, TextError};
use yrs::updates::decoder::Decode;
use yrs::{
    ClientID, Doc, GetString, OffsetKind, Options, TextRef, Transact, TransactionMut, Update,
};

use crate::Outline;
use crate::editor::YrsEditor;
use crate::insertions::locate;
use crate::placeholders::with_placeholders;

/// The name of the `Y.Text` that is the item's value.
const ROOT: &str = "text";
/// Yjs 13 draws its client ids from 32 bits. Ours collide less often, and take one byte more.
const CLIENT_ID_BITS: u32 = 42;

#[derive(Debug)]
pub(crate) struct YrsDocument {
    doc: Doc,
    text: TextRef,
    outline: Outline,
    /// The updates of which a part waits for insertions that the document lacks.
    pending: Vec<Vec<u8>>,
    /// The editor caches positions. An update that changes the document drops it, and the next edit builds a new one.
    editor: Option<YrsEditor>,
}

impl YrsDocument {
    pub(crate) fn load(updates: &[&[u8]], random: u64) -> Result<Self, TextError> {
        let client = ClientID::new(random >> (u64::BITS - CLIENT_ID_BITS));
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            // A cleanup would delete what no stored update deletes.
            cleanup_formatting: false,
            ..Options::with_guid_and_client_id(ROOT.into(), client)
        });
        let text = doc.get_or_insert_text(ROOT);
        let outline = Outline::default();
        let mut document = Self { doc, text, outline, pending: Vec::new(), editor: None };
        document.apply(updates)?;
        Ok(document)
    }
}

impl TextDocument for YrsDocument {
    fn string(&self) -> Result<String, TextError> {
        catch_panic(|| Ok(self.text.get_string(&self.doc.transact())))
    }

    fn apply(&mut self, updates: &[&[u8]]) -> Result<(), TextError> {
        if updates.is_empty() {
            return Ok(());
        }
        transact(&self.doc, |transaction| {
            let all: Vec<_> =
                self.pending.iter().map(Vec::as_slice).chain(updates.iter().copied()).collect();
            let difference = self.outline.difference(&all);
            self.pending = difference.incomplete.iter().map(|&index| all[index].to_vec()).collect();
            if !difference.is_empty() {
                self.editor = None;
            }
            let update = decode(&self.outline.apply(difference))?;
            transaction.apply_update(update).map_err(invalid_update)
        })
    }

    fn edit(&mut self, edits: &[&TextEdit]) -> Result<Edited, TextError> {
        transact(&self.doc, |transaction| {
            let editor = self.editor.get_or_insert_with(|| YrsEditor::new(&self.text, transaction));
            let length_before = editor.length();
            let results = edits.iter().map(|edit| editor.edit(transaction, edit)).collect();
            editor.flush(transaction);
            let difference = self.outline.difference(&[&transaction.encode_update_v1()]);
            if let Some(cause) = difference.invalid.values().next() {
                return Err(invalid_update(cause));
            }
            if !difference.incomplete.is_empty() {
                return Err(invalid_update("an edit depends on unknown insertions"));
            }
            let is_shorter = editor.length() < length_before;
            Ok(Edited { update: self.outline.apply(difference), results, is_shorter })
        })
    }

    fn locate(&mut self, update: &[u8]) -> Result<Vec<Range<u32>>, TextError> {
        transact(&self.doc, |transaction| locate(&self.text, transaction, update))
    }
}

fn decode(update: &[u8]) -> Result<Update, TextError> {
    Update::decode_v1(&with_placeholders(update).map_err(invalid_update)?).map_err(invalid_update)
}

/// Logs `cause`. The error leaves it out, because it reaches clients.
pub(crate) fn invalid_update(cause: impl Display) -> TextError {
    tracing::debug!(%cause, "cannot use a Yjs update");
    TextError::InvalidUpdate
}

fn catch_panic<T>(work: impl FnOnce() -> Result<T, TextError>) -> Result<T, TextError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(TextError::Panicked))
}

fn transact<T>(
    doc: &Doc,
    work: impl FnOnce(&mut TransactionMut<'_>) -> Result<T, TextError>,
) -> Result<T, TextError> {
    catch_panic(|| {
        // A transaction commits when it is dropped. If that panicked during a panic, the process would abort.
        let mut transaction = ManuallyDrop::new(doc.transact_mut());
        let result = work(&mut transaction);
        drop(ManuallyDrop::into_inner(transaction));
        result
    })
}

#[cfg(test)]
mod tests {
    use yrs::Text;

    use super::*;

    #[test]
    fn a_panic_within_a_transaction_becomes_an_error() {
        let YrsDocument { doc, text, .. } = YrsDocument::load(&[], 1).unwrap();
        let beyond_the_end = transact(&doc, |transaction| {
            text.insert(transaction, 0, "a");
            text.remove_range(transaction, 0, 2);
            Ok(())
        });
        assert_eq!(beyond_the_end, Err(TextError::Panicked));
    }
}
