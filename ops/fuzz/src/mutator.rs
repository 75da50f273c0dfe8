//! The mutator derives corrupt inputs from seeds, deterministically. It knows neither formats nor coverage.
//!
//! The mutator and the shrinker are our own. Under `cargo test`, `bolero` replays a corpus without mutating it, and
//! seeds its other inputs from the operating system.

use tombolo_simulation::Random;

use crate::Seed;

/// The longest input. Mutated length fields cover the larger sizes.
const INPUT_BYTES_MAX: usize = 4 << 10;

/// The most mutations per input.
const MUTATIONS_MAX: u64 = 4;

/// Boundary values of comparisons and integer widths.
const BOUNDARY_BYTES: [u8; 10] = [0x00, 0x01, 0x02, 0x0f, 0x10, 0x3f, 0x7f, 0x80, 0xfe, 0xff];

/// Fragments that often break text and varint decoders.
const PIECES: [&[u8]; 20] = [
    &[0xff, 0xff, 0xff, 0xff, 0x0f],
    &[0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10],
    &[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01],
    &[0x80, 0x00],
    "é".as_bytes(),
    &[0xc3],
    b"\x1b[2J",
    b"\\u0000",
    b"\\ud83d",
    b"\"",
    b"\\",
    b"[",
    b"{\"a\":",
    b"}",
    b"-0",
    b"1e999",
    b"9223372036854775807",
    b"99999999999999999999",
    b"=",
    b"\n",
];

/// A stream of inputs.
#[derive(Debug)]
pub struct Mutator<'a> {
    seeds: &'a [Seed],
    random: Random,
}

impl<'a> Mutator<'a> {
    /// Creates a mutator that draws from `random`.
    pub fn new(seeds: &'a [Seed], random: Random) -> Self {
        Self { seeds, random }
    }

    /// Returns a seed's name and a mutation of that seed.
    pub fn next_input(&mut self) -> (&'a str, Vec<u8>) {
        let Some(seed) = self.seeds.get(self.below(self.seeds.len())) else {
            return ("nothing", Vec::new());
        };
        let mut bytes = seed.bytes.clone();
        for _ in 0..=self.random.below(MUTATIONS_MAX) {
            self.mutate(&mut bytes);
        }
        bytes.truncate(INPUT_BYTES_MAX);
        (&seed.name, bytes)
    }

    fn mutate(&mut self, bytes: &mut Vec<u8>) {
        match self.random.below(10) {
            0 | 1 => self.flip(bytes),
            2 => self.set_boundary(bytes),
            3 => bytes.truncate(self.below(bytes.len() + 1)),
            4 => self.remove(bytes),
            5 => self.duplicate(bytes),
            6 => self.splice(bytes),
            7 => self.write_length(bytes),
            8 => self.step_byte(bytes),
            _ => self.insert_piece(bytes),
        }
    }

    /// Flips one bit.
    fn flip(&mut self, bytes: &mut [u8]) {
        let at = self.below(bytes.len());
        let bit = self.random.below(8);
        if let Some(byte) = bytes.get_mut(at) {
            *byte ^= 1 << bit;
        }
    }

    /// Sets one byte to a boundary value.
    fn set_boundary(&mut self, bytes: &mut [u8]) {
        let (at, to) = (self.below(bytes.len()), self.below(BOUNDARY_BYTES.len()));
        if let (Some(byte), Some(to)) = (bytes.get_mut(at), BOUNDARY_BYTES.get(to)) {
            *byte = *to;
        }
    }

    fn remove(&mut self, bytes: &mut Vec<u8>) {
        let (from, to) = self.range(bytes.len());
        bytes.drain(from..to);
    }

    /// Repeats a range, sometimes many times.
    fn duplicate(&mut self, bytes: &mut Vec<u8>) {
        let (from, to) = self.range(bytes.len());
        let times = if self.random.one_in(4) { 1 + self.below(80) } else { 1 };
        let part = bytes[from..to].repeat(times);
        insert(bytes, to, &part);
    }

    /// Replaces the tail with that of another seed.
    fn splice(&mut self, bytes: &mut Vec<u8>) {
        let Some(other) = self.seeds.get(self.below(self.seeds.len())) else { return };
        let from = self.below(other.bytes.len() + 1);
        bytes.truncate(self.below(bytes.len() + 1));
        bytes.extend_from_slice(&other.bytes[from..]);
    }

    /// Writes a four-byte length that is correct, off by one, tiny or huge.
    fn write_length(&mut self, bytes: &mut [u8]) {
        let at = self.below(bytes.len());
        let follows = u32::try_from(bytes.len().saturating_sub(at + 4)).unwrap_or(u32::MAX);
        let lengths = [0, 1, follows.wrapping_sub(1), follows, follows + 1, 1 << 31, u32::MAX];
        let length = lengths.get(self.below(lengths.len())).copied().unwrap_or_default();
        if let Some(field) = bytes.get_mut(at..at + 4) {
            field.copy_from_slice(&length.to_le_bytes());
        }
    }

    /// Increments or decrements one byte.
    fn step_byte(&mut self, bytes: &mut [u8]) {
        let at = self.below(bytes.len());
        let up = self.random.one_in(2);
        if let Some(byte) = bytes.get_mut(at) {
            *byte = if up { byte.wrapping_add(1) } else { byte.wrapping_sub(1) };
        }
    }

    fn insert_piece(&mut self, bytes: &mut Vec<u8>) {
        let at = self.below(bytes.len() + 1);
        let piece = self.below(PIECES.len());
        insert(bytes, at, PIECES.get(piece).copied().unwrap_or_default());
    }

    fn range(&mut self, length: usize) -> (usize, usize) {
        let a = self.below(length + 1);
        let b = self.below(length + 1);
        (a.min(b), a.max(b))
    }

    fn below(&mut self, bound: usize) -> usize {
        let below = self.random.below(u64::try_from(bound).unwrap_or(u64::MAX));
        usize::try_from(below).unwrap_or_default()
    }
}

/// Inserts as much of `part` as fits.
fn insert(bytes: &mut Vec<u8>, at: usize, part: &[u8]) {
    let space = INPUT_BYTES_MAX.saturating_sub(bytes.len());
    bytes.splice(at..at, part.iter().take(space).copied());
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_same_generator_makes_the_same_inputs_and_another_makes_others() {
        let seeds = [Seed { name: "a".to_owned(), bytes: b"some bytes of a seed".to_vec() }];
        let inputs = |seed: u64| {
            let mut mutator = Mutator::new(&seeds, Random::new(seed));
            (0..500).map(|_| mutator.next_input().1).collect::<Vec<_>>()
        };
        let once = inputs(1);
        assert_eq!(inputs(1), once);
        assert_ne!(inputs(2), once);
        assert!(once.iter().collect::<BTreeSet<_>>().len() > 400);
        assert!(once.iter().all(|input| input.len() <= INPUT_BYTES_MAX));
    }

    #[test]
    fn missing_and_empty_seeds_are_handled() {
        assert_eq!(Mutator::new(&[], Random::new(1)).next_input(), ("nothing", vec![]));
        let empty = [Seed { name: "empty".to_owned(), bytes: vec![] }];
        let mut mutator = Mutator::new(&empty, Random::new(1));
        assert!((0..500).any(|_| !mutator.next_input().1.is_empty()));
    }
}
