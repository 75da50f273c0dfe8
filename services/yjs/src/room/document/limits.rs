//! An editor repeats a refused update on every connection, and all its later typing waits behind it.
//!
//! So the user must have a way out: content that is deleted counts against no limit, unless the table keeps history.
//!
//! If the item is full, the room tries a compaction with the update, and writes the update if that fits. Writing its
//! deletions first would lose an image whose replacement is then refused.

use actix_web::web::Bytes;
use tombolo_region::memory::Account;
use tombolo_replication::text_compaction::deleted_content;
use tombolo_text::{DeletedContent, Reduced, compact, without_deleted_content};

use super::{TextSource, slices, total_bytes};
use crate::close::CloseCause;
use crate::memory::{StepMemory, StepSize};

impl TextSource {
    pub(in crate::room) fn item_bytes_max(&self) -> usize {
        self.rooms.region.settings().items.item_bytes_max
    }

    /// Reads the table's present option, which may have changed since the room opened.
    pub(in crate::room) fn deleted_content(&self) -> Result<DeletedContent, CloseCause> {
        let view = self.rooms.region.view();
        let table = view.catalog().by_id(&self.table.id).ok_or(CloseCause::Dropped)?;
        Ok(deleted_content(&table.shape))
    }

    /// Returns an editor's update as it is to be stored. Fails if that is larger than an item.
    pub(in crate::room) async fn reduce(
        &self,
        update: Bytes,
        deleted: DeletedContent,
    ) -> Result<Bytes, CloseCause> {
        let bytes_max = self.item_bytes_max();
        let too_large = CloseCause::TooLarge { what: "message", bytes_max };
        if deleted == DeletedContent::Kept {
            return if update.len() <= bytes_max { Ok(update) } else { Err(too_large) };
        }
        let reduced = self.rooms.compute(update.len(), move || {
            match without_deleted_content(&update, bytes_max)? {
                Reduced::Unchanged => Ok(update),
                Reduced::To(reduced) => Ok(reduced.into()),
                Reduced::TooLarge => Err(too_large),
            }
        });
        reduced.await?
    }

    /// Returns true if the item with `update` fits or shrinks at its next compaction, as when one image replaces another.
    pub(super) async fn fits_when_compacted(
        &self,
        update: Bytes,
        account: &Account,
    ) -> Result<bool, CloseCause> {
        let deleted = self.deleted_content()?;
        let read_bytes = self.load().await?.bytes() + update.len();
        let mut memory = StepMemory::new(account);
        memory.cover(StepSize { read_bytes, sent_bytes: 0 }).await?;
        let mut updates = self.load().await?.updates();
        let bytes_max = self.item_bytes_max().max(total_bytes(&updates));
        updates.push(update);
        let fits = self.rooms.compute(read_bytes, move || {
            // The compactor reports a stored update that is invalid.
            compact(&slices(&updates), deleted).is_ok_and(|compacted| compacted.len() <= bytes_max)
        });
        fits.await
    }
}
