//! An editor keeps deleted content for its undo. If a user pastes too large an image and deletes it again, the editor
//! still sends that image on every connection.
//!
//! So the content that an update itself deletes is taken out before the item's limit is checked. An update lists its
//! deletions last, so the whole message must be in memory first, and has a larger limit of its own.

use crate::InvalidUpdate;
use crate::block::Block;
use crate::delete_set::DeleteSet;
use crate::update_reader::UpdateReader;
use crate::update_writer::UpdateWriter;
use crate::validate::ContentRules;
use crate::validate::content::{COLLECTED, DELETED};

/// One range is remembered for this many bytes of the limit. The content of further ranges stays.
const BYTES_PER_RANGE: usize = 16;

/// The result of [`without_deleted_content`].
#[derive(Debug, PartialEq, Eq)]
pub enum Reduced {
    /// The update fits as it is, and has nothing to gain.
    Unchanged,
    /// This update has the same effect, and fits.
    To(Vec<u8>),
    /// The update exceeds the limit, even without the deleted content that can be removed.
    TooLarge,
}

/// Takes the content out of `update` that it deletes itself. Its memory depends on `bytes_max`, not on the update.
pub fn without_deleted_content(update: &[u8], bytes_max: usize) -> Result<Reduced, InvalidUpdate> {
    let ranges_max = bytes_max / BYTES_PER_RANGE;
    let as_it_is = if update.len() <= bytes_max { Reduced::Unchanged } else { Reduced::TooLarge };
    let mut reader = UpdateReader::new(update, ContentRules::Extent)?;
    let mut deleted = DeleteSet::default();
    reader.finish(|client, range| {
        if deleted.len() < ranges_max {
            deleted.insert(client, range);
        }
    })?;
    if deleted.len() == 0 {
        return Ok(as_it_is);
    }
    // Many short deletions split blocks, and can add more than they save.
    let bytes_max = bytes_max.min(2 * update.len());
    let mut collected = DeleteSet::default();
    let mut writer = UpdateWriter::default();
    while let Some(mut block) = reader.next_block()? {
        if collected.len() < ranges_max && is_in_deleted_type(&block, &deleted, &collected) {
            collected.insert(block.id.client, block.id.clock..block.end);
            block = block.collected();
        }
        while block.count() > 0 {
            let mut part = block.split_to(deleted.next_boundary(block.id))?;
            if part.has_content() && deleted.contains(part.id) {
                part = part.with_content(DELETED, &[]);
            }
            let names = [part.root, part.key].into_iter().flatten().map(str::len);
            if writer.bytes() + part.content.len() + names.sum::<usize>() > bytes_max {
                return Ok(as_it_is);
            }
            if part.has_content() { writer.push(&part) } else { writer.join(&part) }
        }
    }
    if writer.bytes() + reader.rest().len() > bytes_max {
        return Ok(as_it_is);
    }
    Ok(Reduced::To(writer.finish(reader.rest())))
}

/// Returns true if the blocks so far show that `block` lies within a deleted type.
fn is_in_deleted_type(block: &Block<'_>, deleted: &DeleteSet, collected: &DeleteSet) -> bool {
    if let Some(parent) = block.parent {
        return deleted.contains(parent) || collected.contains(parent);
    }
    let mut neighbours = [block.left, block.right].into_iter().flatten();
    block.kind == COLLECTED || block.root.is_none() && neighbours.all(|id| collected.contains(id))
}
