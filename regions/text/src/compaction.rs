//! A document that passes through yrs comes out changed: `1250n` becomes `1250`, and an object's members are shuffled.
//!
//! So a compaction works on the encoding alone. It joins the blocks that continue each other, such as keystrokes, and
//! takes out deleted content. All other content is copied byte for byte.

#[cfg(test)]
mod tests;

use core::cmp::Reverse;

use tombolo_resolvers::DeletedContent;

use crate::block::Id;
use crate::delete_set::DeleteSet;
use crate::update_reader::UpdateReader;
use crate::update_writer::UpdateWriter;
use crate::validate::ContentRules;
use crate::validate::content::{COLLECTED, DELETED};
use crate::{InvalidUpdate, Outline, merge, validate};

/// Merges a document's updates, in any order, into one. It keeps the parts that wait for missing updates.
pub fn compact(updates: &[&[u8]], deleted: DeletedContent) -> Result<Vec<u8>, InvalidUpdate> {
    // A difference skips the rest of an invalid update, which would be lost.
    updates.iter().try_for_each(|update| validate(update))?;
    let mut outline = Outline::default();
    let difference = outline.difference(updates);
    let incomplete: Vec<_> = difference.incomplete.iter().map(|&index| updates[index]).collect();
    let merged = outline.apply(difference);
    let compacted = rewrite(&merged, &outline, deleted)?;
    if incomplete.is_empty() {
        return Ok(compacted);
    }
    with_waiting_parts(&compacted, &outline, &incomplete)
}

/// Returns one update with `new`, and with all other insertions of `old` as deleted ones without content.
pub(crate) fn replace(
    old: &[&[u8]],
    new: &[u8],
    deleted: DeletedContent,
) -> Result<Vec<u8>, InvalidUpdate> {
    let mut outline = Outline::default();
    outline.apply(outline.difference(&[new]));
    let old = merge(old);
    let mut replaced = DeleteSet::default();
    let mut reader = UpdateReader::new(&old, ContentRules::Extent)?;
    while let Some(block) = reader.next_block()? {
        let kept_end = outline.end(block.id.client).unwrap_or(0);
        if kept_end < block.end {
            replaced.insert(block.id.client, kept_end..block.end);
        }
    }
    let deletion = UpdateWriter::default().finish(&replaced.encode());
    let remains = compact(&[&old, &deletion], DeletedContent::Discarded)?;
    compact(&[&remains, new], deleted)
}

/// Writes the blocks of a whole document anew. `outline` is that of `merged`.
fn rewrite(
    merged: &[u8],
    outline: &Outline,
    deleted: DeletedContent,
) -> Result<Vec<u8>, InvalidUpdate> {
    let discards = deleted == DeletedContent::Discarded;
    let mut delete_set = outline.deleted().clone();
    let splits = split_points(merged)?;
    let mut reader = UpdateReader::new(merged, ContentRules::Extent)?;
    let mut writer = UpdateWriter::default();
    while let Some(mut block) = reader.next_block()? {
        if block.kind == COLLECTED || discards && outline.is_in_deleted_type(block.id) {
            delete_set.insert(block.id.client, block.id.clock..block.end);
            writer.join(&block.collected());
            continue;
        }
        let mut ahead = &splits[splits.partition_point(|split| *split < block.id)..];
        while block.count() > 0 {
            if let Some(rest) = ahead.strip_prefix(&[block.id]) {
                ahead = rest;
                writer.end_block();
            }
            let next = ahead.first().filter(|split| split.client == block.id.client);
            let part = block.split_to(next.map_or(block.end, |split| split.clock))?;
            if discards && delete_set.contains(part.id) {
                writer.join(&part.with_content(DELETED, &[]));
            } else {
                writer.join(&part);
            }
        }
    }
    Ok(writer.finish(&delete_set.encode()))
}

/// Returns the ascending ids before which every reader splits a block: for a neighbour, or for a deletion.
///
/// A reader copies a block to split it. So a long paste with many later edits would load in quadratic time.
fn split_points(merged: &[u8]) -> Result<Vec<Id>, InvalidUpdate> {
    let mut splits = Vec::new();
    let mut reader = UpdateReader::new(merged, ContentRules::Extent)?;
    let mut previous_right = None;
    while let Some(block) = reader.next_block()? {
        let after_left = block.left.map(Id::successor);
        splits.extend(after_left.filter(|id| *id != block.id));
        if block.right != after_left && block.right != previous_right {
            splits.extend(block.right);
        }
        previous_right = block.right;
    }
    reader.finish(|client, range| {
        splits.extend([range.start, range.end].map(|clock| Id { client, clock }));
    })?;
    splits.sort_unstable();
    splits.dedup();
    Ok(splits)
}

/// Adds the insertions and deletions of `incomplete` that `outline` lacks.
fn with_waiting_parts(
    compacted: &[u8],
    outline: &Outline,
    incomplete: &[&[u8]],
) -> Result<Vec<u8>, InvalidUpdate> {
    let mut delete_set = DeleteSet::default();
    let mut waiting = Vec::new();
    for update in incomplete {
        let mut reader = UpdateReader::new(update, ContentRules::Extent)?;
        while let Some(block) = reader.next_block()? {
            if outline.end(block.id.client) < Some(block.end) {
                waiting.push(block);
            }
        }
        reader.finish(|client, range| delete_set.insert(client, range))?;
    }
    // An update lists its clients in descending order. The next block to write comes last here.
    waiting.sort_unstable_by_key(|block| (block.id.client, Reverse(block.id.clock)));
    let mut reader = UpdateReader::new(compacted, ContentRules::Extent)?;
    let mut writer = UpdateWriter::default();
    loop {
        let next = reader.next_block()?;
        let next_client = next.map(|block| block.id.client);
        while let Some(mut block) = waiting.pop_if(|block| Some(block.id.client) > next_client) {
            let _written = block.split_to(writer.end(block.id.client))?;
            writer.push(&block);
        }
        let Some(block) = next else { break };
        writer.push(&block);
    }
    reader.finish(|client, range| delete_set.insert(client, range))?;
    Ok(writer.finish(&delete_set.encode()))
}
