//! Two regions run `SETBIT` or `PFADD` on one string at once. Both writes must stay, and neither may copy the string.
//!
//! So such a write changes a *block*: a leaf with [`Levels`], which merge by their maximum. A register of a HyperLogLog
//! is such a level. A bit's level rises with each flip, and is odd while the bit is 1, as in "A Low-Cost Set CRDT Based
//! on Causal Lengths" (Yu, Rostad, 2020). If blocks merged by "or", no bit could be cleared while another region writes
//! its block.
//!
//! A write carries its whole block, and replaces the writes that it has merged. So it survives a concurrent `DEL` with
//! the block's earlier levels. Levels begin again after the `DEL`, and must not lose to those: they get a later
//! *generation*, whose bits show over those of earlier ones. A generation never absorbs an earlier one, or it would
//! hide that one's concurrent flips.
//!
//! An exact `DEL` would need a leaf for each bit, or a record of the whole bitmap that later writes pass on. A `DEL`
//! that always wins would discard acknowledged writes for as long as a link is cut.

use core::ops::Range;
use std::borrow::Cow;
use std::collections::BTreeMap;

use tombolo_causality::HybridTimestamp;

use super::{ElementWrite, HyperLogLog, Kind, LeafRole, Levels, RedisState};
use crate::{CellDelta, CellMap, Delta, DeltaBody, Live, Path};

/// The start of each block's path. The letter of its kind follows, and then its number.
const PREFIX: &str = r#"{"n"#;

/// The decimal digits of a block's number. Leading zeros make the paths sort by it.
const DIGITS: usize = 6;

/// A longer number follows this mark, which sorts after the digits.
const LONG_NUMBER: char = '_';

/// The blocks of bits that every protocol with blocks reads. They cover 16 MiB.
const FIRST_BLOCKS: usize = 1 << 17;

/// The meaning of a block's levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BlockKind {
    /// The flips of a bitmap's bits.
    Bits,
    /// The registers of a HyperLogLog.
    Registers,
}

/// The place of a block in its string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlockId {
    /// The meaning of its levels.
    pub kind: BlockKind,
    /// Its number among the blocks of that kind, from 0.
    pub number: usize,
}

/// One change's write to a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The stamp of the key's latest write when the levels began. Registers have 0, so they always merge.
    pub generation: HybridTimestamp,
    /// The levels after the change.
    pub levels: Levels,
}

impl BlockKind {
    /// Returns the bits or the registers of one block.
    ///
    /// A leaf takes a few hundred bytes of memory, so smaller blocks would cost mostly that. Larger ones would lengthen
    /// each change, and keep more through a concurrent `DEL`.
    pub const fn slots(self) -> usize {
        match self {
            Self::Bits => 1024,
            Self::Registers => 256,
        }
    }

    /// Returns the numbers of its blocks. Those of bits cover Redis's offsets, which have 32 bits.
    pub const fn numbers(self) -> Range<usize> {
        match self {
            Self::Bits => 0..u32::MAX as usize / self.slots() + 1,
            Self::Registers => 0..HyperLogLog::REGISTERS / self.slots(),
        }
    }

    /// Returns the block of a bit or a register.
    pub(super) fn block_of(self, slot: usize) -> BlockId {
        BlockId { kind: self, number: slot / self.slots() }
    }
}

impl BlockId {
    /// Returns the path of its leaf.
    pub fn path(self) -> Path {
        let letter = if self.kind == BlockKind::Bits { 'b' } else { 'r' };
        let number = self.number;
        Path::from_checked(&if has_short_form(number) {
            format!(r#"{PREFIX}{letter}{number:0DIGITS$}":0}}"#)
        } else {
            format!(r#"{PREFIX}{letter}{LONG_NUMBER}{number}":0}}"#)
        })
    }

    /// Returns its first bit or register.
    pub fn start(self) -> usize {
        self.number * self.kind.slots()
    }
}

fn has_short_form(number: usize) -> bool {
    number < 1_000_000
}

/// Reads a block's number, which has only one spelling.
fn parse_number(text: &str) -> Option<usize> {
    let long = text.strip_prefix(LONG_NUMBER);
    let digits = long.unwrap_or(text);
    let number = digits.parse().ok()?;
    let is_canonical = has_short_form(number) == long.is_none()
        && digits.len() == DIGITS + usize::from(long.is_some())
        && !digits.starts_with('+');
    is_canonical.then_some(number)
}

impl Block {
    /// The bytes of a string that one block of bits covers.
    pub const STRING_BYTES: usize = BlockKind::Bits.slots() / 8;

    /// Returns the offsets in the string to which it writes `bit`, as the block `id`.
    pub fn offsets_of(&self, id: BlockId, bit: bool) -> Vec<usize> {
        let writes_bit = |level: u64| level > 0 && level % 2 == u64::from(bit);
        let slots = (0..8 * self.levels.width()).filter(|slot| writes_bit(self.levels.get(*slot)));
        slots.map(|slot| id.start() + slot).collect()
    }

    /// True if a block of `kind` can hold it.
    pub fn fits(&self, kind: BlockKind) -> bool {
        let depth = self.levels.depth();
        let has_valid_levels = match kind {
            BlockKind::Bits => depth <= u64::BITS as usize,
            BlockKind::Registers => {
                depth <= HyperLogLog::RANK_BITS && self.generation == HybridTimestamp::ZERO
            }
        };
        has_valid_levels && self.levels.width() <= kind.slots() / 8
    }
}

impl Path {
    /// Returns the block that this leaf of a Redis key holds, if it holds one.
    pub fn block(&self) -> Option<BlockId> {
        let name = self.stem().strip_prefix(PREFIX)?.strip_suffix('"')?;
        let (kind, digits) = match name.split_at_checked(1)? {
            ("b", digits) => (BlockKind::Bits, digits),
            ("r", digits) => (BlockKind::Registers, digits),
            _ => return None,
        };
        let number = parse_number(digits)?;
        (self.role() == LeafRole::Values && kind.numbers().contains(&number))
            .then_some(BlockId { kind, number })
    }
}

impl Delta {
    /// True if the delta writes or removes a block of a Redis string.
    pub fn touches_blocks(&self) -> bool {
        let DeltaBody::Redis(delta) = &self.body else { return false };
        delta.touched.keys().any(|path| path.block().is_some())
    }

    /// True if it writes or removes a block that needs [`ItemLimits::LONG_STRINGS_PROTOCOL_MIN`](crate::ItemLimits).
    pub fn touches_late_blocks(&self) -> bool {
        let DeltaBody::Redis(delta) = &self.body else { return false };
        delta.touched.keys().filter_map(Path::block).any(|id| id.number >= FIRST_BLOCKS)
    }
}

impl CellMap<ElementWrite> {
    /// Returns the leaves of the blocks with these numbers, in order.
    pub(super) fn blocks(
        &self,
        kind: BlockKind,
        numbers: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&Path, &Live<ElementWrite>)> {
        let start = BlockId { kind, number: numbers.start };
        let end = BlockId { kind, number: numbers.end };
        self.present_between(move |path| precedes(path, start), move |path| precedes(path, end))
    }

    /// True if a write to a block of `kind` is in effect.
    pub(super) fn has_blocks(&self, kind: BlockKind) -> bool {
        self.blocks(kind, kind.numbers()).any(|(_, cell)| !cell.is_empty())
    }
}

/// True if `path` sorts before that of the block `id`. A string's only other leaf, that of its increments, does.
fn precedes(path: &Path, id: BlockId) -> bool {
    if path.kind() == Kind::String { path.block() < Some(id) } else { path.stem() < PREFIX }
}

impl Live<ElementWrite> {
    /// Returns the writes to a block that are in effect.
    pub(super) fn block_writes(&self) -> impl Iterator<Item = &Block> {
        self.iter().filter_map(|entry| entry.value.block())
    }

    /// Returns the merged levels of each generation.
    pub(super) fn generations(&self) -> BTreeMap<HybridTimestamp, Cow<'_, Levels>> {
        let mut merged = BTreeMap::<_, Cow<'_, Levels>>::new();
        for Block { generation, levels } in self.block_writes() {
            merged
                .entry(*generation)
                .and_modify(|others| others.to_mut().join(levels))
                .or_insert(Cow::Borrowed(levels));
        }
        merged
    }
}

impl RedisState {
    /// Passes the levels of all blocks to a digest.
    pub(super) fn digest_blocks(&self, part: &mut dyn FnMut(&[u8])) {
        for kind in [BlockKind::Bits, BlockKind::Registers] {
            for (path, cell) in self.elements.cells.blocks(kind, kind.numbers()) {
                for levels in cell.generations().values() {
                    part(path.stem().as_bytes());
                    part(&(levels.width() as u64).to_be_bytes());
                    part(levels.planes());
                }
            }
        }
    }

    /// Returns the generation and the levels from which a write to a block goes on. Bits do not go on from before a
    /// `DEL` or a `SET`: that may have removed higher levels, which a concurrent write can bring back.
    pub(super) fn current_block(&self, id: BlockId) -> Option<(HybridTimestamp, Cow<'_, Levels>)> {
        let (generation, levels) = self.elements.cells.get(&id.path())?.generations().pop_last()?;
        let cleared = self.winner().map_or_else(|| self.deleted(), |winner| winner.stamp);
        (id.kind == BlockKind::Registers || generation >= cleared).then_some((generation, levels))
    }

    /// Returns the write that gives a block these levels. Unless the string is `kept`, it removes all others.
    pub(super) fn write_block(
        &self,
        id: BlockId,
        levels: &Levels,
        kept: Option<Kind>,
    ) -> CellDelta<ElementWrite> {
        let empty = Live::default();
        let cell = self.elements.cells.get(&id.path()).unwrap_or(&empty);
        let current = kept.and_then(|_| self.current_block(id)).map(|(generation, _)| generation);
        let generation = match (id.kind, self.root.all().next_back()) {
            (BlockKind::Bits, Some(latest)) => current.unwrap_or(latest.stamp),
            _ => HybridTimestamp::ZERO,
        };
        let replaced = match kept {
            Some(_) => cell.dots(|write| write.block().map(|block| block.generation) == current),
            None => cell.dots_of(&|_| true),
        };
        let block = Block { generation, levels: levels.clone() };
        CellDelta { replaced, content: Some(ElementWrite::Block(block.into())) }
    }
}
