//! A bitmap has a million bits, and each needs a counter that is nearly always 0 or 1.
//!
//! So the counters, or *levels*, are stored in planes: the first holds the lowest bit of each level, and so on.
//! A block whose levels are all 0 or 1 has one plane, and is as large as its part of the bitmap.

/// Numbers that only rise, one for each *slot*. Slot 0 is the highest bit of each plane's first byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    width: usize,
    planes: Box<[u8]>,
}

impl Levels {
    /// Rebuilds levels from their stored parts. Returns `None` unless the planes are whole.
    pub fn from_parts(width: usize, planes: &[u8]) -> Option<Self> {
        planes.len().is_multiple_of(width).then(|| Self { width, planes: planes.into() })
    }

    /// Returns the levels of bits that were set at most once.
    pub(super) fn of_bits(bytes: &[u8]) -> Self {
        Self { width: bytes.len(), planes: bytes.into() }
    }

    /// Returns the bytes of one plane. Later slots have the level 0.
    pub fn width(&self) -> usize {
        self.width
    }

    /// Returns the planes, the lowest first.
    pub fn planes(&self) -> &[u8] {
        &self.planes
    }

    /// Returns the number of planes.
    pub(super) fn depth(&self) -> usize {
        self.planes.len().checked_div(self.width).unwrap_or(0)
    }

    pub(super) fn get(&self, slot: usize) -> u64 {
        let bit = |plane| u64::from(self.byte(plane, slot / 8) & mask(slot) != 0);
        (0..self.depth()).map(|plane| bit(plane) << plane).sum()
    }

    /// Returns the levels of the eight slots of one byte. They must be below 256.
    pub(super) fn eight(&self, column: usize) -> [u8; 8] {
        let mut levels = 0;
        for plane in 0..self.depth() {
            // The product has each bit at the top of a byte of its own.
            let spread = u64::from(self.byte(plane, column)).wrapping_mul(0x8040_2010_0804_0201);
            levels |= ((spread >> 7) & 0x0101_0101_0101_0101) << plane;
        }
        levels.to_le_bytes()
    }

    pub(super) fn set(&mut self, slot: usize, level: u64) {
        self.grow(slot / 8 + 1, (u64::BITS - level.leading_zeros()) as usize);
        for (plane, bytes) in self.planes.chunks_mut(self.width).enumerate() {
            bytes[slot / 8] &= !mask(slot);
            if (level >> plane) & 1 == 1 {
                bytes[slot / 8] |= mask(slot);
            }
        }
    }

    /// Takes the higher level of each slot.
    pub(super) fn join(&mut self, other: &Self) {
        self.grow(other.width, other.depth());
        let depth = self.depth();
        for column in 0..other.width {
            // The highest plane in which two levels differ decides between them.
            let mut undecided = u8::MAX;
            let mut taken = 0;
            for plane in (0..depth).rev() {
                let ours = &mut self.planes[plane * self.width + column];
                let theirs = other.byte(plane, column);
                taken |= undecided & theirs & !*ours;
                undecided &= !(*ours ^ theirs);
                *ours = (*ours & !taken) | (theirs & taken);
            }
        }
    }

    /// Writes the slots from the byte `first` on over `bytes`: an odd level as 1, and an even one as 0. The level 0
    /// leaves its bit as it is.
    pub(super) fn write_over(&self, first: usize, bytes: &mut [u8]) {
        if first >= self.width {
            return;
        }
        let mut planes = self.planes.chunks(self.width).map(|plane| &plane[first..]);
        let odd = planes.next().unwrap_or_default();
        for plane in planes {
            bytes.iter_mut().zip(plane).for_each(|(byte, raised)| *byte &= !raised);
        }
        bytes.iter_mut().zip(odd).for_each(|(byte, odd)| *byte |= odd);
    }

    fn byte(&self, plane: usize, column: usize) -> u8 {
        let at = plane * self.width + column;
        if column < self.width && at < self.planes.len() { self.planes[at] } else { 0 }
    }

    /// Adds zeros up to this width and depth.
    fn grow(&mut self, width: usize, depth: usize) {
        if width <= self.width && depth <= self.depth() {
            return;
        }
        let width = width.max(self.width);
        let mut planes = vec![0; width * depth.max(self.depth())];
        for (new, old) in planes.chunks_mut(width).zip(self.planes.chunks(self.width.max(1))) {
            new[..old.len()].copy_from_slice(old);
        }
        *self = Self { width, planes: planes.into() };
    }
}

/// Returns the bit of a slot within its byte.
pub(super) fn mask(slot: usize) -> u8 {
    0x80 >> (slot % 8)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn levels_of(numbers: &[u8]) -> Levels {
        let mut levels = Levels::default();
        for (slot, number) in numbers.iter().enumerate() {
            levels.set(slot, u64::from(*number));
        }
        levels
    }

    proptest! {
        #[test]
        fn a_join_takes_the_higher_level_of_each_slot(one in vec(0..40_u8, 0..24), other in vec(0..9_u8, 0..24)) {
            let mut joined = levels_of(&one);
            joined.join(&levels_of(&other));
            let mut reversed = levels_of(&other);
            reversed.join(&levels_of(&one));
            prop_assert_eq!(&joined, &reversed);
            for slot in 0..32 {
                let higher = one.get(slot).max(other.get(slot)).copied().unwrap_or(0);
                prop_assert_eq!(joined.get(slot), u64::from(higher));
                prop_assert_eq!(joined.eight(slot / 8)[slot % 8], higher);
            }
        }
    }
}
