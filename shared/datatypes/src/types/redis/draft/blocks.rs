//! These methods read a draft's string in parts, and write its blocks. The key must be a string, or be missing.

use super::Draft;
use crate::redis::levels::mask;
use crate::redis::{
    BlockId, BlockKind, HyperLogLog, HyperLogLogError, Kind, Levels, Register, StringParts,
};

impl Draft {
    /// True if the key is a string that has blocks, so that [`Self::get`] must build it.
    pub fn has_blocks(&self) -> bool {
        self.kind() == Some(Kind::String)
            && (!self.edit.blocks.is_empty()
                || self.key().is_some_and(|key| key.elements.has_blocks()))
    }

    /// Returns the parts of the string.
    pub fn string_parts(&self) -> StringParts<'_> {
        let stored = self.key().map(|key| &*key.elements);
        StringParts { plain: self.element(b""), stored, edited: &self.edit.blocks }
    }

    /// Sets a bit, and extends the string up to it. Returns the earlier bit. Its block must be among the
    /// [numbers](BlockKind::numbers).
    pub fn set_bit(&mut self, offset: usize, bit: bool) -> bool {
        let string = self.string_parts();
        let byte = offset / 8;
        let old = string.read(byte..byte + 1)[0] & mask(offset) != 0;
        if old == bit && byte < string.bytes() {
            return old;
        }
        let id = BlockKind::Bits.block_of(offset);
        let slot = offset - id.start();
        let mut levels = self.levels(id);
        let level = match levels.get(slot) {
            level if old == bit => level,
            // The 1 comes from beneath these levels.
            0 if old => 2,
            level => level.saturating_add(1),
        };
        levels.set(slot, level);
        self.write_block(id, levels);
        old
    }

    /// Extends the string by a block of bits, with at most [`Block::STRING_BYTES`](crate::redis::Block). Its number must be among the
    /// [numbers](BlockKind::numbers), and it must begin at or after the string's end.
    pub fn append_block(&mut self, number: usize, bytes: &[u8]) {
        self.write_block(BlockId { kind: BlockKind::Bits, number }, Levels::of_bits(bytes));
    }

    /// Raises registers of a HyperLogLog, which should ascend. Returns true if one rose, or the key is new.
    pub fn raise_registers(&mut self, registers: &[Register]) -> Result<bool, HyperLogLogError> {
        let mut string = self.string_parts();
        if string.has(BlockKind::Bits) {
            // Bits show over the registers, so they must become a part of the value first.
            let value = string.hyperloglog()?.to_bytes();
            self.set(value.into(), self.deadline());
            string = self.string_parts();
        }
        let base = string.plain.as_deref().map(HyperLogLog::parse).transpose()?;
        let block_of = |register: &Register| BlockKind::Registers.block_of(register.index);
        let mut is_changed = false;
        for neighbours in registers.chunk_by(|one, next| block_of(one) == block_of(next)) {
            let id = block_of(&neighbours[0]);
            let mut levels = self.levels(id);
            let mut has_risen = false;
            for &Register { index, rank } in neighbours {
                let slot = index - id.start();
                let is_in_base = base.as_ref().is_some_and(|base| base.rank(index) >= rank);
                if !is_in_base && levels.get(slot) < u64::from(rank) {
                    levels.set(slot, rank.into());
                    has_risen = true;
                }
            }
            if has_risen {
                self.write_block(id, levels);
                is_changed = true;
            }
        }
        if self.is_empty() {
            self.write_block(BlockKind::Registers.block_of(0), Levels::default());
            is_changed = true;
        }
        Ok(is_changed)
    }

    /// Returns the levels from which a write to a block goes on.
    fn levels(&self, id: BlockId) -> Levels {
        let stored = || self.key()?.current_block(id).map(|(_, levels)| levels.into_owned());
        self.edit.blocks.get(&id).cloned().or_else(stored).unwrap_or_default()
    }

    fn write_block(&mut self, id: BlockId, levels: Levels) {
        debug_assert!(self.kind().is_none_or(|kind| kind == Kind::String));
        self.edit.kind = Some(Kind::String);
        self.edit.blocks.insert(id, levels);
        self.is_changed = true;
        self.len = 1;
    }
}
