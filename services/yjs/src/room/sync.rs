//! An editor that has just moved from another region may build on edits that have not arrived here.
//!
//! So a room stores only the updates that are new and have their dependencies, and asks such an editor for all that
//! it has. It also sends the item's changes to its editors, and answers their state vectors.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::web::Bytes;
use futures_util::FutureExt;
use tombolo_text::Difference;

use super::Room;
use super::document::StoredText;
use crate::close::CloseCause;
use crate::inbox::{EditorId, EditorRole};
use crate::message::YjsMessage;

/// The requests of one round. An editor that repeats a question gets one answer.
#[derive(Default)]
pub(super) struct RoundRequests {
    pub(super) edits: Vec<EditorUpdate>,
    /// The state vectors of the editors that ask what they lack.
    pub(super) vectors: BTreeMap<EditorId, Bytes>,
    /// The editors that ask who is present.
    pub(super) queries: BTreeSet<EditorId>,
}

pub(super) struct EditorUpdate {
    pub(super) id: EditorId,
    pub(super) update: Bytes,
    /// True if it answers the room's state vector. Asking again would then bring nothing more.
    pub(super) is_answer: bool,
}

impl Room {
    pub(super) async fn sync(
        &mut self,
        RoundRequests { edits, vectors, queries }: RoundRequests,
    ) -> Result<(), CloseCause> {
        if !edits.is_empty() {
            let has_item_changed = self.document.changed().now_or_never().is_some();
            if has_item_changed {
                self.broadcast_changes(self.document.read()?).await?;
            }
            self.store(edits).await?;
        }
        if !vectors.is_empty() {
            self.answer_vectors(vectors).await?;
        }
        for id in queries {
            self.send_present(id);
        }
        Ok(())
    }

    async fn answer_vectors(
        &mut self,
        vectors: BTreeMap<EditorId, Bytes>,
    ) -> Result<(), CloseCause> {
        let stored = self.document.load().await?;
        self.broadcast_changes(stored.clone()).await?;
        for (id, vector) in vectors {
            let Some(editor) = self.editors.get(&id) else { continue };
            match self.document.missing(&stored, vector).await {
                Ok(update) => editor.outbox.send(&YjsMessage::Difference(update)),
                Err(close) => self.remove(id, close),
            }
        }
        Ok(())
    }

    /// Sends the editors what `stored` adds to the document.
    pub(super) async fn broadcast_changes(&mut self, stored: StoredText) -> Result<(), CloseCause> {
        if let Some(update) = self.document.advance(&stored).await?
            && !self.editors.is_empty()
        {
            self.broadcast(&YjsMessage::Update(update));
        }
        Ok(())
    }

    /// Asks an editor for what the room lacks.
    pub(super) fn request_updates(&mut self, id: EditorId) {
        let Some(editor) = self.editors.get_mut(&id) else { return };
        if editor.role == EditorRole::Writer && !editor.is_asked {
            editor.is_asked = true;
            editor.outbox.send(&YjsMessage::StateVector(self.document.state_vector()));
        }
    }

    /// Stores all updates in one write, which the first of their editors makes.
    async fn store(&mut self, mut edits: Vec<EditorUpdate>) -> Result<(), CloseCause> {
        self.rooms.metrics.updates.inc_by(edits.len() as u64);
        let mut refused = BTreeMap::new();
        let difference = self.valid_difference(&mut edits, &mut refused).await?;
        let incomplete = difference.incomplete.iter().map(|&index| &edits[index]);
        let ahead: Vec<_> = incomplete.filter(|edit| !edit.is_answer).map(|edit| edit.id).collect();
        if !difference.is_empty()
            && let Some(author) = edits.first().and_then(|edit| self.editors.get_mut(&edit.id))
        {
            match self.document.write(&mut author.caller, difference).await {
                Ok(update) => self.broadcast(&YjsMessage::Update(update)),
                Err(close) => refused.extend(edits.iter().map(|edit| (edit.id, close.clone()))),
            }
        }
        for (id, close) in refused {
            self.remove(id, close);
        }
        for id in ahead {
            self.request_updates(id);
        }
        Ok(())
    }

    /// Returns what `edits` add to the document. It removes the invalid ones, and adds their editors to `refused`.
    async fn valid_difference(
        &mut self,
        edits: &mut Vec<EditorUpdate>,
        refused: &mut BTreeMap<EditorId, CloseCause>,
    ) -> Result<Difference, CloseCause> {
        loop {
            let updates = edits.iter().map(|edit| edit.update.clone()).collect();
            let difference = self.document.difference(updates).await?;
            let Some((&invalid, &error)) = difference.invalid.first_key_value() else {
                return Ok(difference);
            };
            let editor = edits[invalid].id;
            let was_refused = refused.insert(editor, error.into()).is_some();
            // The editor's earlier updates stay. If one of them fails too, all go, which bounds the attempts.
            let kept = if was_refused { 0 } else { invalid };
            let rest = edits.split_off(kept);
            edits.extend(rest.into_iter().filter(|edit| edit.id != editor));
        }
    }
}
