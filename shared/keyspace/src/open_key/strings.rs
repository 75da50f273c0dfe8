//! One `SETBIT` makes a string of a megabyte, which is stored in a few bytes and built for each reader. So a command
//! pays for the part of a string that it reads, and for the blocks that it writes.

use core::ops::Range;

use tombolo_datatypes::redis::{BlockKind, HyperLogLog, Kind, Register, StringParts};
use tombolo_resp::Bytes;

use super::OpenKey;
use crate::budget::STEP_BYTES;
use crate::fault::Outcome;

/// Composing this many bytes or registers from blocks costs one step.
const COMPOSED_STEP_BYTES: usize = 64;

/// The steps of finding one block, and changing it.
const BLOCK_STEPS: usize = 8;

impl OpenKey<'_> {
    /// Returns the whole string, if the key is one.
    pub(crate) fn string(&mut self) -> Outcome<Option<Bytes>> {
        if self.kind == Kind::String { self.value(b"") } else { Ok(None) }
    }

    /// Returns the value of an element. A string has the empty name.
    pub(crate) fn value(&mut self, name: &[u8]) -> Outcome<Option<Bytes>> {
        if self.has_blocks() {
            let bytes = self.string_len()?;
            self.pay_for_reading(bytes)?;
            self.budget.check_built(bytes)?;
        }
        Ok(self.get(name))
    }

    pub(crate) fn string_len(&mut self) -> Outcome<usize> {
        Ok(self.pay_for_reading(0)?.bytes())
    }

    /// Returns these bytes of the string. Those beyond its end are 0.
    pub(crate) fn substring(&mut self, range: Range<usize>) -> Outcome<Vec<u8>> {
        Ok(self.pay_for_reading(range.len())?.read(range))
    }

    /// Returns the earlier bit.
    pub(crate) fn set_bit(&mut self, offset: usize, bit: bool) -> Outcome<bool> {
        self.budget.check_value(offset / 8 + 1)?;
        self.pay_for_reading(1)?;
        self.write(BlockKind::Bits.slots() / 8, |draft| draft.set_bit(offset, bit))
    }

    pub(crate) fn hyperloglog(&mut self) -> Outcome<HyperLogLog> {
        self.pay_for_parsing()?;
        Ok(self.pay_for_reading(HyperLogLog::REGISTERS)?.hyperloglog()?)
    }

    /// Returns true if a register rose, or the key is new.
    pub(crate) fn raise_registers(&mut self, registers: &[Register]) -> Outcome<bool> {
        self.pay_for_parsing()?;
        self.budget.spend_steps(BLOCK_STEPS + registers.len())?;
        let bytes = HyperLogLog::REGISTERS.min(registers.len() * BlockKind::Registers.slots());
        Ok(self.write(bytes, |draft| draft.raise_registers(registers))??)
    }

    /// Pays for reading a HyperLogLog from the bytes that `SET` or `SETBIT` have written.
    fn pay_for_parsing(&mut self) -> Outcome<()> {
        let bytes = self.string_parts().bytes_without_registers();
        self.budget.check_room(bytes)?;
        Ok(self.budget.spend_steps(bytes / COMPOSED_STEP_BYTES)?)
    }

    fn pay_for_reading(&mut self, bytes: usize) -> Outcome<StringParts<'_>> {
        let string = self.draft.string_parts();
        let steps = if string.has(BlockKind::Registers) {
            (HyperLogLog::REGISTERS + bytes) / COMPOSED_STEP_BYTES
        } else if string.has(BlockKind::Bits) {
            BLOCK_STEPS + bytes / COMPOSED_STEP_BYTES
        } else {
            bytes / STEP_BYTES
        };
        self.budget.check_room(bytes)?;
        self.budget.spend_steps(steps)?;
        Ok(string)
    }
}
