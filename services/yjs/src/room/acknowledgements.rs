//! An application shows "saved" when the `unsyncedChanges` of Hocuspocus's provider reach zero.
//!
//! The provider sets that count to one when it sends its state vector, and adds one for each update. Its room counts
//! along. It acknowledges them after the round's write, and only while it expects no missing edits from that editor.
//!
//! The provider takes its last acknowledgement for `synced`, and many applications then fill an empty document with a
//! template. So no acknowledgement may overtake the answer to a state vector.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::web::Bytes;

use super::Room;
use crate::close::CloseCause;
use crate::inbox::{EditorId, EditorRole};
use crate::memory::{StepMemory, StepSize};
use crate::message::YjsMessage;

/// The messages of one round that providers want acknowledged.
#[derive(Default)]
pub(super) struct RoundReceipts {
    senders: BTreeSet<EditorId>,
    /// The readers' replies to the room's state vector. They are acknowledged if they hold nothing new.
    reader_replies: BTreeMap<EditorId, Bytes>,
}

impl Room {
    pub(super) fn note_receipt(
        &mut self,
        id: EditorId,
        message: &YjsMessage,
        receipts: &mut RoundReceipts,
    ) {
        let Some(editor) = self.editors.get_mut(&id).filter(|editor| editor.sender.is_hocuspocus())
        else {
            return;
        };
        let is_reader = editor.role == EditorRole::Reader;
        match message {
            YjsMessage::StateVector(_) => {
                editor.unacknowledged = 1;
                editor.is_asked = true;
            }
            YjsMessage::Update(_) => {
                editor.unacknowledged += 1;
                editor.has_refused_edits |= is_reader;
            }
            YjsMessage::Difference(update) => {
                editor.is_asked = false;
                editor.has_refused_edits = false;
                if is_reader {
                    receipts.reader_replies.insert(id, update.clone());
                }
            }
            _ => return,
        }
        receipts.senders.insert(id);
    }

    /// Follows the round's write, which has removed the editors whose updates it could not store.
    pub(super) async fn acknowledge(&mut self, receipts: RoundReceipts) -> Result<(), CloseCause> {
        for (id, update) in receipts.reader_replies {
            if !self.has_all_of(update).await?
                && let Some(editor) = self.editors.get_mut(&id)
            {
                editor.has_refused_edits = true;
                editor.sender.send(&YjsMessage::SyncStatus { is_stored: false });
                // Its token may have changed in this round.
                self.request_updates(id);
            }
        }
        for id in receipts.senders {
            let Some(editor) = self.editors.get_mut(&id) else { continue };
            if editor.is_asked || editor.has_refused_edits {
                continue;
            }
            while editor.unacknowledged > 0 && editor.sender.is_open() {
                editor.unacknowledged -= 1;
                editor.sender.send(&YjsMessage::SyncStatus { is_stored: true });
            }
        }
        Ok(())
    }

    /// Returns true if the document already has all of `update`. Returns false if there is no memory to find out,
    /// because a reader must not hold up the room.
    async fn has_all_of(&mut self, update: Bytes) -> Result<bool, CloseCause> {
        let mut memory = StepMemory::new(&self.account);
        if memory.try_cover(StepSize { read_bytes: update.len(), sent_bytes: 0 }).is_err() {
            return Ok(false);
        }
        let difference = self.document.difference(vec![update]).await?;
        Ok(difference
            .is_some_and(|difference| difference.is_empty() && difference.invalid.is_empty()))
    }
}
