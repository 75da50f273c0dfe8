//! The writer encodes blocks as an update. It copies their content, and never decodes it.
//!
//! Counts come before what they count. So it writes that first, and then moves the count in front of it.

use crate::block::{Block, Id};
use crate::lib0::write_integers;
use crate::validate::content::SKIP;

#[derive(Debug, Default)]
pub(crate) struct UpdateWriter<'a> {
    out: Vec<u8>,
    lists: u64,
    list: Option<OpenList>,
    /// The last block, which may still grow, and the position of its content.
    block: Option<(Block<'a>, usize)>,
}

/// The blocks of the client that is being written.
#[derive(Debug)]
struct OpenList {
    position: usize,
    first: Id,
    count: u64,
    /// The clock after the last block.
    end: u64,
}

impl<'a> UpdateWriter<'a> {
    /// Returns about the size so far.
    pub(crate) fn bytes(&self) -> usize {
        self.out.len()
    }

    /// Returns the clock after the last block if that is by `client`, and otherwise 0.
    pub(crate) fn end(&self, client: u64) -> u64 {
        self.list.as_ref().filter(|list| list.first.client == client).map_or(0, |list| list.end)
    }

    /// Adds a block of its own, unless it is empty.
    pub(crate) fn push(&mut self, block: &Block<'_>) {
        if block.count() > 0 {
            self.begin_block(block);
            block.write(&mut self.out);
        }
    }

    /// Adds a block, as part of the one that was joined last if it continues that.
    pub(crate) fn join(&mut self, block: &Block<'a>) {
        if let (Some(list), Some((last, _))) = (&mut self.list, &mut self.block)
            && last.is_continued_by(block)
        {
            last.end = block.end;
            list.end = block.end;
        } else {
            self.begin_block(block);
            self.block = Some((*block, self.out.len()));
        }
        block.write_content(&mut self.out);
    }

    /// Ends the last block, so that no other joins it.
    pub(crate) fn end_block(&mut self) {
        if let Some((block, position)) = self.block.take() {
            block.insert_header(&mut self.out, position);
        }
    }

    /// Returns the update, which ends with this encoded delete set.
    pub(crate) fn finish(mut self, delete_set: &[u8]) -> Vec<u8> {
        self.end_block();
        self.end_list();
        self.insert(0, &[self.lists]);
        self.out.extend_from_slice(delete_set);
        self.out
    }

    fn begin_block(&mut self, &Block { id, end, .. }: &Block<'_>) {
        self.end_block();
        if let Some(list) = &mut self.list
            && list.first.client == id.client
            && list.end <= id.clock
        {
            if list.end < id.clock {
                write_integers(&mut self.out, &[SKIP.into(), id.clock - list.end]);
                list.count += 1;
            }
            list.count += 1;
            list.end = end;
        } else {
            self.end_list();
            self.list = Some(OpenList { position: self.out.len(), first: id, count: 1, end });
        }
    }

    fn end_list(&mut self) {
        if let Some(OpenList { position, first, count, .. }) = self.list.take() {
            self.insert(position, &[count, first.client, first.clock]);
            self.lists += 1;
        }
    }

    fn insert(&mut self, position: usize, integers: &[u64]) {
        let moved = self.out.len() - position;
        write_integers(&mut self.out, integers);
        self.out[position..].rotate_left(moved);
    }
}
