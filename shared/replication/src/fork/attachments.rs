//! A revision names an attachment that its document already has only by a stub. After a fork, the peers may lack the
//! bytes. So a reauthored change takes them from the forked region's items.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_datatypes::ItemState;

use crate::{Body, Change, ItemKey};

/// The size that an item adds to a change beside its delta, from above.
const ITEM_BYTES: usize = 1 << 10;

/// An embedder adds each attachment of an item to the first change that needs it and has room.
#[derive(Debug)]
pub struct AttachmentEmbedder {
    change_bytes_max: usize,
    embedded: BTreeSet<(ItemKey, [u8; 32])>,
    /// The attachments that a change had no room for. Another change may carry them.
    skipped: BTreeSet<(ItemKey, [u8; 32])>,
}

impl AttachmentEmbedder {
    /// Creates an embedder that grows no change beyond `change_bytes_max`.
    pub fn new(change_bytes_max: usize) -> Self {
        Self { change_bytes_max, embedded: BTreeSet::new(), skipped: BTreeSet::new() }
    }

    /// Completes the next change. `state_of` reads an item as the forked region left it.
    pub fn embed<E>(
        &mut self,
        change: &mut Change,
        state_of: impl Fn(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<(), E> {
        let Body::Items(items) = &mut change.body else { return Ok(()) };
        let mut bytes: usize = items.iter().map(|write| ITEM_BYTES + write.delta.bytes()).sum();
        for write in items.iter_mut().filter(|write| write.delta.body.data_type().is_synced()) {
            let item = ItemKey { table: write.table, key: write.key.clone() };
            let state = state_of(&item)?;
            let Some(tree) = state.as_deref().and_then(ItemState::revisions) else { continue };
            tree.embed_blobs(&mut write.delta, |blob| {
                let attachment = (item.clone(), *blob.hash());
                if bytes + blob.length() > self.change_bytes_max {
                    self.skipped.insert(attachment);
                    return false;
                }
                let is_new = self.embedded.insert(attachment);
                if is_new {
                    bytes += blob.length();
                }
                is_new
            });
        }
        Ok(())
    }

    /// Returns the items with an attachment that no change carries. The peers may lack its bytes.
    pub fn incomplete_items(&self) -> BTreeSet<ItemKey> {
        self.skipped.difference(&self.embedded).map(|(item, _)| item.clone()).collect()
    }
}
