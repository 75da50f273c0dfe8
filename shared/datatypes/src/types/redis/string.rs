//! `GETBIT` must not build a megabyte, but a string's bytes lie in several cells. So readers compose what they need.
//!
//! The parts apply in one order, as if the commands had run in it: the winning `SET`, the increments, the registers of
//! `PFADD`, and the bits of `SETBIT`. Registers that meet a value which is no HyperLogLog have lost. Once a key has
//! bits, a command that would change an earlier part sets the whole string instead.
//!
//! Bitmaps and HyperLogLogs are no kinds of their own, because clients also apply `GET` and `SETRANGE` to them.

use core::iter::successors;
use core::ops::Range;
use std::collections::BTreeMap;

use super::elements::Elements;
use super::{Block, BlockId, BlockKind, Bytes, HyperLogLog, HyperLogLogError, Levels, RedisState};

const BLOCK_BYTES: usize = Block::STRING_BYTES;

/// A reader of a long bitmap takes this many bytes at a time.
const CHUNK_BYTES: usize = 32 * BLOCK_BYTES;

/// The parts of a string. A missing string is empty.
#[derive(Clone, Debug)]
pub struct StringParts<'a> {
    /// The winning `SET` with the increments.
    pub(super) plain: Option<Bytes>,
    pub(super) stored: Option<&'a Elements>,
    /// The blocks that a draft has written.
    pub(super) edited: &'a BTreeMap<BlockId, Levels>,
}

impl RedisState {
    pub(super) fn string_parts(&self) -> StringParts<'_> {
        static UNEDITED: BTreeMap<BlockId, Levels> = BTreeMap::new();
        StringParts { plain: self.plain_string(), stored: Some(&self.elements), edited: &UNEDITED }
    }

    /// True if its registers have met a value that is no HyperLogLog.
    pub(super) fn has_lost_registers(&self) -> bool {
        self.elements.has_registers
            && self.plain_string().is_some_and(|plain| HyperLogLog::check(&plain).is_err())
    }
}

impl StringParts<'_> {
    /// True if it has blocks of `kind`.
    pub fn has(&self, kind: BlockKind) -> bool {
        let is_stored = self.stored.is_some_and(|stored| match kind {
            BlockKind::Bits => stored.has_bits,
            BlockKind::Registers => stored.has_registers,
        });
        is_stored || self.edited(kind, kind.numbers()).next().is_some()
    }

    /// Returns the length of the string.
    pub fn bytes(&self) -> usize {
        self.without_bits().map_or(0, |bytes| bytes.len()).max(self.end_of_bits())
    }

    /// Returns the length that it would have without its blocks of registers.
    pub fn bytes_without_registers(&self) -> usize {
        self.plain.as_ref().map_or(0, |plain| plain.len()).max(self.end_of_bits())
    }

    /// Returns these bytes of the string. Those beyond its end are 0.
    pub fn read(&self, range: Range<usize>) -> Vec<u8> {
        let mut bytes = vec![0; range.len()];
        if let Some(rest) = self.without_bits().as_deref().and_then(|all| all.get(range.start..)) {
            let shared = rest.len().min(bytes.len());
            bytes[..shared].copy_from_slice(&rest[..shared]);
        }
        let numbers = range.start / BLOCK_BYTES..range.end.div_ceil(BLOCK_BYTES);
        self.visit(BlockKind::Bits, numbers, &mut |id, levels| {
            let start = id.number * BLOCK_BYTES;
            let first = start.max(range.start);
            levels.write_over(first - start, &mut bytes[first - range.start..]);
        });
        bytes
    }

    /// Returns the first short range within `bytes` that may hold a 1. Only zeros precede it there.
    pub fn next_chunk(&self, bytes: Range<usize>) -> Option<Range<usize>> {
        let mut start = bytes.start;
        if start >= self.estimated_bytes_without_bits() {
            let kind = BlockKind::Bits;
            let numbers = start / BLOCK_BYTES..bytes.end.max(start).div_ceil(BLOCK_BYTES);
            let stored = self.stored.and_then(|stored| {
                stored.cells.blocks(kind, numbers.clone()).find_map(|(path, _)| path.block())
            });
            let edited = self.edited(kind, numbers).next().map(|(id, _)| *id);
            start = start.max(stored.into_iter().chain(edited).min()?.number * BLOCK_BYTES);
        }
        (start < bytes.end).then(|| start..bytes.end.min(start + CHUNK_BYTES))
    }

    /// Returns the numbers and bytes of the string's blocks, from the number `first` on. It skips those without a 1,
    /// except the last, which tells the length.
    pub fn blocks(&self, first: usize) -> impl Iterator<Item = (usize, Bytes)> {
        let end = self.bytes();
        let chunks =
            successors(self.next_chunk(first.saturating_mul(BLOCK_BYTES)..end), move |chunk| {
                self.next_chunk(chunk.end..end)
            });
        chunks.flat_map(move |chunk| {
            let bytes = self.read(chunk.clone());
            let is_needed = |(number, block): &(usize, &[u8])| {
                (number + 1) * BLOCK_BYTES >= end || block.iter().any(|byte| *byte != 0)
            };
            let blocks = (chunk.start / BLOCK_BYTES..).zip(bytes.chunks(BLOCK_BYTES));
            blocks
                .filter(is_needed)
                .map(|(number, block)| (number, block.into()))
                .collect::<Vec<_>>()
        })
    }

    /// Reads the string as a HyperLogLog. A missing string is an empty one.
    pub fn hyperloglog(&self) -> Result<HyperLogLog, HyperLogLogError> {
        if self.has(BlockKind::Bits) {
            return HyperLogLog::parse(&self.read(0..self.bytes()));
        }
        self.registers()
    }

    /// Returns all its bytes, unless it is missing.
    pub(super) fn whole(&self) -> Option<Bytes> {
        if self.has(BlockKind::Bits) {
            return Some(self.read(0..self.bytes()).into());
        }
        self.without_bits()
    }

    /// Estimates its length from above, without reading its registers.
    pub(super) fn estimated_bytes(&self) -> usize {
        self.estimated_bytes_without_bits().max(self.end_of_bits())
    }

    fn estimated_bytes_without_bits(&self) -> usize {
        let registers = if self.has(BlockKind::Registers) { HyperLogLog::DENSE_BYTES } else { 0 };
        self.plain.as_ref().map_or(0, |plain| plain.len()).max(registers)
    }

    fn without_bits(&self) -> Option<Bytes> {
        if self.has(BlockKind::Registers)
            && let Ok(registers) = self.registers()
        {
            return Some(registers.to_bytes().into());
        }
        self.plain.clone()
    }

    fn registers(&self) -> Result<HyperLogLog, HyperLogLogError> {
        let kind = BlockKind::Registers;
        let mut all =
            self.plain.as_deref().map(HyperLogLog::parse).transpose()?.unwrap_or_default();
        self.visit(kind, kind.numbers(), &mut |id, levels| all.merge_block(id, levels));
        Ok(all)
    }

    /// Returns the length that the last block of bits gives the string.
    fn end_of_bits(&self) -> usize {
        let kind = BlockKind::Bits;
        let end = |id: BlockId, levels: &Levels| id.number * BLOCK_BYTES + levels.width();
        let stored = self.stored.filter(|stored| stored.has_bits).and_then(|stored| {
            let (path, cell) = stored.cells.blocks(kind, kind.numbers()).next_back()?;
            let id = path.block()?;
            cell.block_writes().map(|block| end(id, &block.levels)).max()
        });
        let edited = self.edited(kind, kind.numbers()).next_back();
        stored.max(edited.map(|(id, levels)| end(*id, levels))).unwrap_or(0)
    }

    /// Passes `visit` the levels of these blocks. Later levels of a block show over earlier ones.
    fn visit(
        &self,
        kind: BlockKind,
        numbers: Range<usize>,
        visit: &mut dyn FnMut(BlockId, &Levels),
    ) {
        let stored =
            self.stored.iter().flat_map(|stored| stored.cells.blocks(kind, numbers.clone()));
        for (id, cell) in stored.filter_map(|(path, cell)| Some((path.block()?, cell))) {
            cell.generations().values().for_each(|levels| visit(id, levels));
        }
        self.edited(kind, numbers).for_each(|(id, levels)| visit(*id, levels));
    }

    fn edited(
        &self,
        kind: BlockKind,
        numbers: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&BlockId, &Levels)> {
        self.edited
            .range(BlockId { kind, number: numbers.start }..BlockId { kind, number: numbers.end })
    }
}
