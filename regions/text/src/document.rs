//! A document wraps one of yrs, which sees only what an [`Outline`] lets through. None of its panics escapes.

use core::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tombolo_datatypes::TextEdit;
use tombolo_resolvers::{Edited, TextDocument, TextError};
use yrs::updates::decoder::Decode;
use yrs::updates::encoder::Encode;
use yrs::{
    ClientID, Doc, GetString, IdSet, OffsetKind, Options, ReadTxn, StateVector, TextRef, Transact,
    TransactionMut, Update,
};

use crate::editor::Editor;
use crate::{Outline, validate};

/// The name of the `Y.Text` that is the item's value.
const ROOT: &str = "text";

#[derive(Debug)]
pub(crate) struct Document {
    doc: Doc,
    text: TextRef,
    outline: Outline,
    /// The updates of which a part waits for insertions that the document lacks.
    pending: Vec<Vec<u8>>,
    /// It serves until an update changes the document.
    editor: Option<Editor>,
}

impl Document {
    pub(crate) fn load(updates: &[&[u8]], random: u64) -> Result<Self, TextError> {
        // Yjs 13 draws its own ids from 32 bits. Ours have 42, which take one byte more.
        let client = ClientID::new(random >> 22);
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            // A cleanup would delete what no stored update deletes.
            cleanup_formatting: false,
            ..Options::with_guid_and_client_id(ROOT.into(), client)
        });
        let text = doc.get_or_insert_text(ROOT);
        let outline = Outline::default();
        let mut document = Self { doc, text, outline, pending: Vec::new(), editor: None };
        document.apply(updates).map(|()| document)
    }

    /// Returns the whole document as one update, and checks that it loads again with nothing missing.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, TextError> {
        guarded(|| {
            let mut whole = self.doc.transact().encode_state_as_update_v1(&StateVector::default());
            if !self.pending.is_empty() {
                whole = self.with_pending(whole)?;
            }
            let copy = Self::load(&[&whole], 0)?;
            let is_complete = validate(&whole).is_ok()
                && copy.doc.transact().snapshot() == self.doc.transact().snapshot()
                && copy.outline.state_vector() == self.outline.state_vector()
                && copy.string()? == self.string()?;
            if is_complete { Ok(whole) } else { Err(TextError::Incomplete) }
        })
    }

    /// Adds the waiting insertions and deletions to the encoding of all others.
    fn with_pending(&self, applied: Vec<u8>) -> Result<Vec<u8>, TextError> {
        let known = self.outline.state_vector();
        let mut parts = vec![applied];
        let mut inserted = IdSet::new();
        let mut deleted = IdSet::new();
        for bytes in &self.pending {
            let update = decode(bytes)?;
            inserted.merge_with(update.insertions(true));
            deleted.merge_with(update.delete_set().clone());
            parts.push(yrs::diff_updates_v1(bytes, &known).or(Err(TextError::InvalidUpdate))?);
        }
        let whole = yrs::merge_updates_v1(parts).or(Err(TextError::InvalidUpdate))?;
        let kept = decode(&whole)?;
        let missing = [inserted.diff(&kept.insertions(true)), deleted.diff(kept.delete_set())];
        if missing.iter().all(IdSet::is_empty) { Ok(whole) } else { Err(TextError::Incomplete) }
    }
}

impl TextDocument for Document {
    fn string(&self) -> Result<String, TextError> {
        guarded(|| Ok(self.text.get_string(&self.doc.transact())))
    }

    fn apply(&mut self, updates: &[&[u8]]) -> Result<(), TextError> {
        if updates.is_empty() {
            return Ok(());
        }
        transact(&self.doc, |transaction| {
            let all: Vec<_> =
                self.pending.iter().map(Vec::as_slice).chain(updates.iter().copied()).collect();
            let difference = self.outline.difference(&all);
            self.pending = difference.incomplete.iter().map(|at| all[*at].to_vec()).collect();
            self.editor.take_if(|_| !difference.is_empty());
            let update = decode(&self.outline.apply(difference))?;
            transaction.apply_update(update).or(Err(TextError::InvalidUpdate))
        })
    }

    fn edit(&mut self, edits: &[&TextEdit]) -> Result<Edited, TextError> {
        transact(&self.doc, |transaction| {
            let editor = self.editor.get_or_insert_with(|| Editor::new(&self.text, transaction));
            let length = editor.length();
            let results = edits.iter().map(|edit| editor.edit(transaction, edit)).collect();
            editor.flush(transaction);
            let difference = self.outline.difference(&[&transaction.encode_update_v1()]);
            if !difference.invalid.is_empty() || !difference.incomplete.is_empty() {
                return Err(TextError::InvalidUpdate);
            }
            let is_shorter = editor.length() < length;
            Ok(Edited { update: self.outline.apply(difference), results, is_shorter })
        })
    }

    fn replace(&mut self, update: &[u8]) -> Result<Vec<u8>, TextError> {
        let others = guarded(|| {
            let clocks = self.doc.transact().state_vector();
            let all = IdSet::from_iter(clocks.iter().map(|(client, end)| (*client, Some(0..*end))));
            Ok(all.diff(&decode(update)?.insertions(true)))
        })?;
        // This update has the insertions of no client, and then its delete set.
        let deletion = [vec![0], others.encode_v1()].concat();
        self.pending.clear();
        self.apply(&[&deletion, update])?;
        self.encode()
    }
}

fn decode(update: &[u8]) -> Result<Update, TextError> {
    validate(update).or(Err(TextError::InvalidUpdate))?;
    Update::decode_v1(update).or(Err(TextError::InvalidUpdate))
}

fn guarded<T>(work: impl FnOnce() -> Result<T, TextError>) -> Result<T, TextError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(TextError::Panicked))
}

fn transact<T>(
    doc: &Doc,
    work: impl FnOnce(&mut TransactionMut<'_>) -> Result<T, TextError>,
) -> Result<T, TextError> {
    guarded(|| {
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
        let Document { doc, text, .. } = Document::load(&[], 1).unwrap();
        let beyond_the_end = transact(&doc, |transaction| {
            text.insert(transaction, 0, "a");
            text.remove_range(transaction, 0, 2);
            Ok(())
        });
        assert_eq!(beyond_the_end, Err(TextError::Panicked));
    }
}
