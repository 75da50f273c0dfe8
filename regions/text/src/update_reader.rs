//! An update has a list of blocks for each client, and then its deleted ranges.
//!
//! The reader goes through them in constant memory. It leaves out gaps, and blocks and ranges that are empty.

use core::ops::Range;

use crate::InvalidUpdate;
use crate::block::{Block, Id};
use crate::lib0::Reader;
use crate::validate::content::SKIP;
use crate::validate::{ContentRules, clock};

#[derive(Clone, Copy, Debug)]
pub(crate) struct UpdateReader<'a> {
    reader: Reader<'a>,
    rules: ContentRules,
    unread_lists: u64,
    /// The blocks that are left in the current list.
    unread_blocks: u64,
    next: Id,
    /// The update from the block that was read last on.
    from_block: &'a [u8],
}

impl<'a> UpdateReader<'a> {
    pub(crate) fn new(update: &'a [u8], rules: ContentRules) -> Result<Self, InvalidUpdate> {
        let mut reader = Reader(update);
        let unread_lists = reader.integer()?;
        let next = Id::default();
        Ok(Self { reader, rules, unread_lists, unread_blocks: 0, next, from_block: &[] })
    }

    pub(crate) fn next_block(&mut self) -> Result<Option<Block<'a>>, InvalidUpdate> {
        loop {
            while self.unread_blocks == 0 {
                if self.unread_lists == 0 {
                    return Ok(None);
                }
                self.unread_lists -= 1;
                self.unread_blocks = self.reader.integer()?;
                self.next = Id::read(&mut self.reader)?;
            }
            self.unread_blocks -= 1;
            self.from_block = self.reader.0;
            let block = Block::read(&mut self.reader, self.next, self.rules)?;
            self.next.clock = block.end;
            if block.kind != SKIP && block.count() > 0 {
                return Ok(Some(block));
            }
        }
    }

    /// Returns the update from the start of the block that was read last.
    pub(crate) fn onward(&self) -> &'a [u8] {
        self.from_block
    }

    /// Returns the unread bytes. After the last block they are the delete set.
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.reader.0
    }

    /// Reads to the end, and reports each client's deleted ranges.
    pub(crate) fn finish(
        mut self,
        mut on_deleted: impl FnMut(u64, Range<u64>),
    ) -> Result<(), InvalidUpdate> {
        while self.next_block()?.is_some() {}
        let mut reader = self.reader;
        for _ in 0..reader.integer()? {
            let client = reader.integer()?;
            for _ in 0..reader.integer()? {
                let start = reader.integer()?;
                let end = clock(start + reader.integer()?)?;
                if start < end {
                    on_deleted(client, start..end);
                }
            }
        }
        reader.finish()
    }
}
