//! A room stores its editors' updates, sends them the item's changes, and answers their state vectors.
//!
//! It stores only what is new and has its dependencies. An editor that has just moved from another region may
//! build on edits that have not arrived. The room then asks it for all that it has.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::web::Bytes;
use futures_util::FutureExt;

use super::Room;
use super::document::Stored;
use crate::close::Close;
use crate::inbox::EditorId;
use crate::message::Message;

/// The requests of one round. An editor that repeats a question gets one answer.
#[derive(Default)]
pub(super) struct Round {
    pub(super) edits: Vec<Edit>,
    pub(super) vectors: BTreeMap<EditorId, Bytes>,
    pub(super) queries: BTreeSet<EditorId>,
}

pub(super) struct Edit {
    pub(super) id: EditorId,
    pub(super) update: Bytes,
    /// True if it answers the room's state vector. Asking again would then bring nothing more.
    pub(super) is_answer: bool,
}

impl Room {
    pub(super) async fn sync(
        &mut self,
        Round { edits, vectors, queries }: Round,
    ) -> Result<(), Close> {
        if !edits.is_empty() {
            if self.document.changed().now_or_never().is_some() {
                self.follow(self.document.read()?).await?;
            }
            self.store(edits).await?;
        }
        if !vectors.is_empty() {
            let stored = self.document.load().await?;
            self.follow(stored.clone()).await?;
            for (id, vector) in vectors {
                let Some(editor) = self.editors.get(&id) else { continue };
                match self.document.missing(&stored, vector).await {
                    Ok(update) => editor.outbox.send(&Message::Difference(update)),
                    Err(close) => self.remove(id, close),
                }
            }
        }
        for id in queries {
            self.introduce(id);
        }
        Ok(())
    }

    /// Sends the editors what `stored` adds to the document.
    pub(super) async fn follow(&mut self, stored: Stored) -> Result<(), Close> {
        if let Some(update) = self.document.advance(&stored).await?
            && !self.editors.is_empty()
        {
            self.broadcast(&Message::Update(update));
        }
        Ok(())
    }

    /// Asks an editor for what the room lacks.
    pub(super) fn ask(&mut self, id: EditorId) {
        if let Some(editor) = self.editors.get_mut(&id).filter(|it| it.may_write && !it.is_asked) {
            editor.is_asked = true;
            editor.outbox.send(&Message::StateVector(self.document.state_vector()));
        }
    }

    async fn store(&mut self, mut edits: Vec<Edit>) -> Result<(), Close> {
        self.rooms.metrics.updates.inc_by(edits.len() as u64);
        let mut refused = BTreeMap::new();
        let difference = loop {
            let updates = edits.iter().map(|edit| edit.update.clone()).collect();
            let difference = self.document.difference(updates).await?;
            let Some((&at, &error)) = difference.invalid.first_key_value() else {
                break difference;
            };
            // An editor's earlier updates count. A second flaw drops them all, which bounds the attempts.
            let id = edits[at].id;
            let rest =
                edits.split_off(if refused.insert(id, error.into()).is_some() { 0 } else { at });
            edits.extend(rest.into_iter().filter(|edit| edit.id != id));
        };
        let incomplete = difference.incomplete.iter().map(|at| &edits[*at]);
        let ahead: Vec<_> = incomplete.filter(|edit| !edit.is_answer).map(|edit| edit.id).collect();
        if !difference.is_empty()
            && let Some(author) = edits.first().and_then(|edit| self.editors.get_mut(&edit.id))
        {
            match self.document.write(&mut author.caller, difference).await {
                Ok(update) => self.broadcast(&Message::Update(update)),
                Err(close) => refused.extend(edits.iter().map(|edit| (edit.id, close.clone()))),
            }
        }
        for (id, close) in refused {
            self.remove(id, close);
        }
        for id in ahead {
            self.ask(id);
        }
        Ok(())
    }
}
