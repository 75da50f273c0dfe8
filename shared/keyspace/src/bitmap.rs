//! One `SETBIT` can make a string of 512 MiB, which is stored in a few bytes. `BITOP` and `RENAME` must not build it.
//!
//! So they work on the blocks that hold a 1. Their result is a plain string if it fits one, and blocks otherwise. A
//! plain string is one `SET`, so the results of concurrent commands do not mix.

use std::collections::BTreeMap;

use tombolo_datatypes::redis::Block;

use crate::budget::TransactionBudget;
use crate::fault::Outcome;
use crate::open_key::OpenKey;

const BLOCK_BYTES: usize = Block::STRING_BYTES;
const ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// A command holds two bitmaps, and the nodes of their maps are half empty.
const HELD_PER_BYTE: usize = 4;

/// A string without its blocks of zeros.
#[derive(Debug)]
pub(crate) struct Bitmap {
    pub(crate) bytes: usize,
    /// The blocks by number. The last one is filled up with zeros.
    blocks: BTreeMap<usize, [u8; BLOCK_BYTES]>,
}

impl Bitmap {
    pub(crate) fn read(key: &mut OpenKey<'_>) -> Outcome<Self> {
        let mut bitmap = Self { bytes: key.string_len()?, blocks: BTreeMap::new() };
        let mut start = 0;
        while let Some(chunk) = key.next_chunk(start..bitmap.bytes)? {
            start = chunk.end;
            let numbers = chunk.start / BLOCK_BYTES..;
            for (number, bytes) in numbers.zip(key.substring(chunk)?.chunks(BLOCK_BYTES)) {
                if *bytes != ZEROS[..bytes.len()] {
                    bitmap.block(number)[..bytes.len()].copy_from_slice(bytes);
                }
            }
            check_memory(bitmap.blocks.len(), key.budget)?;
        }
        Ok(bitmap)
    }

    /// Replaces a key of any kind. An empty string deletes it.
    pub(crate) fn write(mut self, key: &mut OpenKey<'_>, deadline: Option<u64>) -> Outcome<()> {
        if self.bytes == 0 {
            return key.delete().map(drop);
        }
        let count = self.bytes.div_ceil(BLOCK_BYTES);
        if key.budget.fits_value(self.bytes) {
            key.budget.check_room(self.bytes)?;
            let mut string = vec![0; count * BLOCK_BYTES];
            for (number, block) in self.blocks {
                string[number * BLOCK_BYTES..][..BLOCK_BYTES].copy_from_slice(&block);
            }
            return key.set(string[..self.bytes].into(), deadline);
        }
        self.blocks.retain(|_, block| *block != ZEROS);
        // The last block tells the length.
        self.block(count - 1);
        key.delete()?;
        for (number, block) in self.blocks {
            key.append_block(number, &block[..BLOCK_BYTES.min(self.bytes - number * BLOCK_BYTES)])?;
        }
        key.expire(deadline);
        Ok(())
    }

    pub(crate) fn invert(&mut self, budget: &mut TransactionBudget) -> Outcome<()> {
        let count = self.bytes.div_ceil(BLOCK_BYTES);
        check_memory(count, budget)?;
        budget.spend_steps(count)?;
        for number in 0..count {
            let bytes = BLOCK_BYTES.min(self.bytes - number * BLOCK_BYTES);
            self.block(number)[..bytes].iter_mut().for_each(|byte| *byte = !*byte);
        }
        Ok(())
    }

    /// Combines each byte with that of `other`. `operator` must give 0 for two zeros.
    pub(crate) fn combine(
        &mut self,
        other: &Self,
        operator: impl Fn(u8, u8) -> u8,
        budget: &mut TransactionBudget,
    ) -> Outcome<()> {
        self.bytes = self.bytes.max(other.bytes);
        for number in other.blocks.keys() {
            self.block(*number);
        }
        check_memory(self.blocks.len(), budget)?;
        budget.spend_steps(self.blocks.len())?;
        self.blocks.retain(|number, block| {
            let others = other.blocks.get(number).unwrap_or(&ZEROS);
            block.iter_mut().zip(others).for_each(|(byte, other)| *byte = operator(*byte, *other));
            *block != ZEROS
        });
        Ok(())
    }

    fn block(&mut self, number: usize) -> &mut [u8; BLOCK_BYTES] {
        self.blocks.entry(number).or_insert(ZEROS)
    }
}

fn check_memory(blocks: usize, budget: &TransactionBudget) -> Outcome<()> {
    budget.check_room(blocks * BLOCK_BYTES)?;
    Ok(budget.cover(HELD_PER_BYTE * blocks * BLOCK_BYTES)?)
}
