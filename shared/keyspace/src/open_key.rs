//! A command that forgets to pay for its work could hold up the leader. So commands use a key through an [`OpenKey`],
//! which pays from the transaction's budget for the bytes that it writes and the ranges that it copies.

use core::ops::{Deref, Range};

use tombolo_datatypes::redis::{
    Block, BlockKind, Draft, Element, HyperLogLog, Kind, Register, StringParts,
};
use tombolo_resp::{Bytes, Reply};

use crate::arguments::ListEnd;
use crate::budget::{STEP_BYTES, TransactionBudget};
use crate::fault::Outcome;
use crate::random::Random;

/// From this many elements on, a removal need not name each.
const BULK_ELEMENTS: usize = 1024;

/// The steps that the leader takes to name one element of a deleted key.
const DELETION_STEPS: usize = 4;

/// The memory of a written element beside its bytes: in the draft, the change and the key.
const WRITTEN_ELEMENT_BYTES: usize = 640;

/// The memory of each write in a draft, even to the same element.
const WRITE_BYTES: usize = 64;

/// Composing this many bytes or registers from blocks costs one step.
const COMPOSED_STEP_BYTES: usize = 64;

/// The steps of finding one block, and changing it.
const BLOCK_STEPS: usize = 8;

pub(crate) struct OpenKey<'a> {
    pub(crate) draft: &'a mut Draft,
    /// The kind that the key has, or gets with its first element.
    pub(crate) kind: Kind,
    pub(crate) budget: &'a mut TransactionBudget,
    pub(crate) random: &'a mut Random,
    pub(crate) now_ms: u64,
}

impl Deref for OpenKey<'_> {
    type Target = Draft;

    fn deref(&self) -> &Draft {
        self.draft
    }
}

impl OpenKey<'_> {
    pub(crate) fn set(&mut self, value: Bytes, deadline: Option<u64>) -> Outcome<()> {
        if self.is_past(deadline) {
            self.draft.delete();
        } else {
            self.budget.spend_written(value.len())?;
            self.draft.set(value, deadline);
        }
        Ok(())
    }

    /// Returns true if the key existed.
    pub(crate) fn delete(&mut self) -> Outcome<bool> {
        self.budget.spend_steps(DELETION_STEPS * self.draft.len().min(BULK_ELEMENTS))?;
        Ok(self.draft.delete())
    }

    pub(crate) fn expire(&mut self, deadline: Option<u64>) {
        if self.is_past(deadline) {
            self.draft.delete();
        } else if deadline.is_some() || self.deadline().is_some() {
            self.draft.set_deadline(deadline);
        }
    }

    fn is_past(&self, deadline: Option<u64>) -> bool {
        deadline.is_some_and(|at_ms| at_ms <= self.now_ms)
    }

    /// Returns true if the element is new.
    pub(crate) fn insert(&mut self, name: Bytes, value: Bytes) -> Outcome<bool> {
        let kind = self.kind;
        self.write(name.len() + value.len(), |draft| draft.insert(kind, name, value).is_none())
    }

    pub(crate) fn increment(&mut self, name: Bytes, result: Bytes) -> Outcome<()> {
        let kind = self.kind;
        self.write(name.len() + result.len(), |draft| draft.increment(kind, name, result))
    }

    /// Returns true if the element existed.
    pub(crate) fn remove(&mut self, name: &Bytes) -> Outcome<bool> {
        self.write(name.len(), |draft| draft.remove(name).is_some())
    }

    /// Pays for a write of `bytes` to one element, and makes it.
    fn write<T>(&mut self, bytes: usize, write: impl FnOnce(&mut Draft) -> T) -> Outcome<T> {
        self.budget.spend_written(bytes)?;
        let before = self.draft.written_elements();
        let result = write(self.draft);
        let added = self.draft.written_elements().saturating_sub(before);
        self.budget.hold(WRITE_BYTES + added * WRITTEN_ELEMENT_BYTES)?;
        Ok(result)
    }

    /// Pays for copies of `count` elements, before they are made.
    pub(crate) fn reserve(&mut self, count: usize) -> Outcome<()> {
        self.budget.check_room(count.saturating_mul(size_of::<Element>()))?;
        // Each may become two replies.
        self.budget.cover(count * (size_of::<Element>() + 2 * size_of::<Reply>()))?;
        Ok(self.budget.spend_steps(count)?)
    }

    pub(crate) fn at(&mut self, rank: usize) -> Option<Element> {
        self.draft.range(rank..rank + 1).next().cloned()
    }

    /// Returns the elements with these ranks, beginning at one end.
    pub(crate) fn elements(&mut self, ranks: Range<usize>, from: ListEnd) -> Outcome<Vec<Element>> {
        self.reserve(ranks.len())?;
        let mut elements: Vec<_> = self.draft.range(ranks).cloned().collect();
        if from == ListEnd::Back {
            elements.reverse();
        }
        Ok(elements)
    }

    pub(crate) fn all(&mut self) -> Outcome<Vec<Element>> {
        self.elements(0..self.len(), ListEnd::Front)
    }

    /// Removes and returns the elements with these ranks.
    pub(crate) fn drain(&mut self, ranks: Range<usize>, from: ListEnd) -> Outcome<Vec<Element>> {
        let elements = self.elements(ranks.clone(), from)?;
        if self.is_bulk(ranks.len()) {
            self.retain(&[0..ranks.start, ranks.end..self.len()])?;
        } else {
            self.remove_all(&elements)?;
        }
        Ok(elements)
    }

    /// Removes all elements but those with these ranks, which ascend. It visits either those that go or those that stay.
    pub(crate) fn retain(&mut self, kept: &[Range<usize>]) -> Outcome<()> {
        let count = kept.iter().map(Range::len).sum();
        if self.is_bulk(self.len() - count) {
            self.reserve(count)?;
            self.draft.retain(kept);
            return Ok(());
        }
        // Removing from the back keeps the ranks in front.
        let mut end = self.len();
        for ranks in kept.iter().rev().chain([&(0..0)]) {
            if ranks.end < end {
                let removed = self.elements(ranks.end..end, ListEnd::Front)?;
                self.remove_all(&removed)?;
            }
            end = ranks.start;
        }
        Ok(())
    }

    fn is_bulk(&self, removed: usize) -> bool {
        removed >= BULK_ELEMENTS && self.is_large_part(removed)
    }

    pub(crate) fn pop(&mut self, count: usize, from: ListEnd) -> Outcome<Vec<Element>> {
        self.drain(from.take(0..self.len(), 0, count), from)
    }

    pub(crate) fn remove_all(&mut self, elements: &[Element]) -> Outcome<()> {
        for element in elements {
            self.remove(&element.name)?;
        }
        Ok(())
    }
}

/// One `SETBIT` makes a string of many megabytes, which is stored in a few bytes and built for each reader. So a command
/// pays for the part of a string that it reads, and for the blocks that it writes.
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

    /// Returns the first short range within these bytes of the string that may hold a 1.
    pub(crate) fn next_chunk(&mut self, bytes: Range<usize>) -> Outcome<Option<Range<usize>>> {
        self.budget.spend_steps(1)?;
        Ok(self.string_parts().next_chunk(bytes))
    }

    pub(crate) fn append_block(&mut self, number: usize, bytes: &[u8]) -> Outcome<()> {
        self.budget.spend_steps(BLOCK_STEPS)?;
        self.write(bytes.len(), |draft| draft.append_block(number, bytes))
    }

    /// Returns the earlier bit.
    pub(crate) fn set_bit(&mut self, offset: usize, bit: bool) -> Outcome<bool> {
        self.pay_for_reading(1)?;
        self.write(Block::STRING_BYTES, |draft| draft.set_bit(offset, bit))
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
