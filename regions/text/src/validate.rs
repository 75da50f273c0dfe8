//! The validator reads an update (Yjs's encoding 1) before yrs or an editor does.
//!
//! Both trust their input, and a stored update reaches all of them for ever. So it refuses whatever would make
//! one of them allocate by a declared count, recurse deeply, overflow or throw, and what they read differently.
//! It judges one update's syntax. [`Outline`](crate::Outline) judges how blocks fit into a document.

pub(crate) mod block;
pub(crate) mod content;
#[cfg(test)]
mod tests;

use core::ops::Range;
use std::collections::BTreeSet;

use self::block::{Block, Id};
use self::content::SKIP;
use crate::lib0::Reader;

/// The deepest nesting of shared types, and of the arrays and objects in a value.
pub(crate) const YJS_NESTING_MAX: u8 = 100;

/// The reason why bytes from an editor are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUpdate {
    /// The bytes end before a declared length or count.
    #[error("unexpected end of data")]
    Truncated,
    /// Bytes follow the end.
    #[error("trailing bytes")]
    TrailingBytes,
    /// An integer exceeds 53 bits, or a clock 31.
    #[error("integer out of range")]
    OutOfRange,
    /// A string is not UTF-8.
    #[error("invalid UTF-8")]
    Utf8,
    /// An embed, a format or an awareness state is not JSON.
    #[error("invalid JSON")]
    Json,
    /// A tag is unknown, or Yjs and yrs read it differently.
    #[error("unsupported {what} {tag}")]
    Unsupported {
        /// The tag's meaning.
        what: &'static str,
        /// The tag.
        tag: u64,
    },
    /// A block, a list of blocks or a deleted range is empty.
    #[error("empty block or range")]
    Empty,
    /// A client is listed twice, or its deleted ranges do not ascend.
    #[error("repeated client or unordered ranges")]
    Unordered,
    /// A block names itself or a later block of its client.
    #[error("a block depends on itself")]
    SelfReference,
    /// A value would replace an object's prototype in JavaScript.
    #[error("a value sets __proto__")]
    Prototype,
    /// Types or values are nested too deeply.
    #[error("nesting exceeds {YJS_NESTING_MAX} levels")]
    TooDeep,
    /// A block's parent is not a shared type, or its neighbours have different parents.
    #[error("a block has an invalid parent")]
    Parent,
}

/// Checks an update's syntax, in time that is linear in its size.
pub fn validate(update: &[u8]) -> Result<(), InvalidUpdate> {
    read_update(update, |_| {}, |_, _| {})
}

/// Validates `update`, and reports its blocks and each client's deleted ranges.
pub(crate) fn read_update<'a>(
    update: &'a [u8],
    on_block: impl FnMut(&Block<'a>),
    on_deleted: impl FnMut(u64, Range<u64>),
) -> Result<(), InvalidUpdate> {
    let mut reader = Reader(update);
    read_blocks(&mut reader, on_block)?;
    read_delete_set(&mut reader, on_deleted)?;
    reader.finish()
}

fn read_blocks<'a>(
    reader: &mut Reader<'a>,
    mut on_block: impl FnMut(&Block<'a>),
) -> Result<(), InvalidUpdate> {
    let mut clients = BTreeSet::new();
    for _ in 0..reader.integer()? {
        let count = reader.integer()?;
        let mut id = Id::read(reader)?;
        require(clients.insert(id.client), InvalidUpdate::Unordered)?;
        let mut ends_in_skip = false;
        for _ in 0..count {
            let block = Block::read(reader, id)?;
            if block.kind != SKIP {
                on_block(&block);
            } else if ends_in_skip {
                // yrs recurses once for each of several skips in a row.
                return Err(InvalidUpdate::Empty);
            }
            ends_in_skip = block.kind == SKIP;
            id.clock = block.end;
        }
        require(count > 0 && !ends_in_skip, InvalidUpdate::Empty)?;
    }
    Ok(())
}

fn read_delete_set(
    reader: &mut Reader<'_>,
    mut on_deleted: impl FnMut(u64, Range<u64>),
) -> Result<(), InvalidUpdate> {
    let mut clients = BTreeSet::new();
    for _ in 0..reader.integer()? {
        let client = reader.integer()?;
        let mut end = 0;
        require(clients.insert(client), InvalidUpdate::Unordered)?;
        for _ in 0..reader.integer()? {
            let start = reader.integer()?;
            require(start >= end, InvalidUpdate::Unordered)?;
            end = end_of(start, reader.integer()?)?;
            on_deleted(client, start..end);
        }
    }
    Ok(())
}

fn end_of(start: u64, length: u64) -> Result<u64, InvalidUpdate> {
    require(length > 0, InvalidUpdate::Empty)?;
    clock(start + length)
}

/// Checks the range of a clock. yrs subtracts clocks as `i32`.
fn clock(value: u64) -> Result<u64, InvalidUpdate> {
    require(i32::try_from(value).is_ok(), InvalidUpdate::OutOfRange)?;
    Ok(value)
}

fn unsupported(what: &'static str, tag: u8) -> InvalidUpdate {
    InvalidUpdate::Unsupported { what, tag: tag.into() }
}

fn require(holds: bool, error: InvalidUpdate) -> Result<(), InvalidUpdate> {
    if holds { Ok(()) } else { Err(error) }
}
