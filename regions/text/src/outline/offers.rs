//! Several updates may offer one insertion: one with its content, and one from an editor that has discarded it.
//!
//! A table that keeps history must not lose that content. So the offers of a client are handed out in the order of
//! their clocks, and a block without content fills only what no other block has.

use core::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::InvalidUpdate;
use crate::block::{Block, Id};
use crate::lib0::Reader;
use crate::validate::ContentRules;

/// Consecutive valid blocks of one update. A million keystrokes thus take one entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BlockRun<'a> {
    pub(super) clock: u64,
    /// The update's position in the input.
    pub(super) update: usize,
    /// The clock after the last block.
    pub(super) end: u64,
    /// The update from the first block on.
    pub(super) bytes: &'a [u8],
}

/// The blocks of one client that are not yet taken.
#[derive(Default)]
pub(super) struct Offers<'a> {
    /// The earliest run is on top.
    runs: BinaryHeap<Reverse<BlockRun<'a>>>,
    /// Single blocks without content, by their kind. A deleted block still has its place, so it ranks above a collected one.
    fillers: BinaryHeap<(u8, BlockRun<'a>)>,
}

/// A part of a block that has been handed out.
pub(super) struct Offer<'a> {
    pub(super) block: Block<'a>,
    /// The whole block. Add it again if the part is not taken.
    pub(super) source: BlockRun<'a>,
}

impl<'a> Offers<'a> {
    pub(super) fn add(&mut self, run: BlockRun<'a>) {
        // Most clients have one run, and a heap would begin with room for four.
        self.runs.reserve_exact(usize::from(self.runs.is_empty()));
        self.runs.push(Reverse(run));
    }

    /// Returns the updates of the blocks that are left.
    pub(super) fn updates(&self) -> impl Iterator<Item = usize> {
        let fillers = self.fillers.iter().map(|(_, run)| run.update);
        self.runs.iter().map(|Reverse(run)| run.update).chain(fillers)
    }

    /// Hands out the insertions from `next` on, as far as one block has them. An error comes with its update.
    pub(super) fn take(&mut self, next: Id) -> Result<Option<Offer<'a>>, (usize, InvalidUpdate)> {
        while self.next_run_clock() <= next.clock
            && let Some(Reverse(run)) = self.runs.pop()
        {
            let (offer, rest) = run.split_first(next).map_err(|error| (run.update, error))?;
            if rest.clock < rest.end {
                self.add(rest);
            }
            if offer.block.count() == 0 {
                continue;
            }
            let is_alone = self.fillers.is_empty() && offer.block.end <= self.next_run_clock();
            if offer.block.has_content() || is_alone {
                return Ok(Some(offer));
            }
            self.fillers.push((offer.block.kind, offer.source));
        }
        while let Some(&(_, run)) = self.fillers.peek() {
            if next.clock < run.end {
                let (mut offer, _) = run.split_first(next).map_err(|error| (run.update, error))?;
                offer.block.end = run.end.min(self.next_run_clock());
                return Ok(Some(offer));
            }
            self.fillers.pop();
        }
        self.fillers.shrink_to_fit();
        Ok(None)
    }

    fn next_run_clock(&self) -> u64 {
        self.runs.peek().map_or(u64::MAX, |Reverse(run)| run.clock)
    }
}

impl<'a> BlockRun<'a> {
    /// Returns the part of the first block from `next` on, and the other blocks.
    fn split_first(self, next: Id) -> Result<(Offer<'a>, Self), InvalidUpdate> {
        let mut reader = Reader(self.bytes);
        let id = Id { clock: self.clock, ..next };
        let mut block = Block::read(&mut reader, id, ContentRules::Extent)?;
        let _known = block.split_to(next.clock)?;
        let offer = Offer { block, source: Self { end: block.end, ..self } };
        Ok((offer, Self { clock: block.end, bytes: reader.0, ..self }))
    }
}
