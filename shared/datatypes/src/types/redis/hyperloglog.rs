//! A HyperLogLog counts distinct elements in 12 KiB. An element's hash picks a register, which keeps the longest run
//! of zeros that such a hash has had.
//!
//! Clients move HyperLogLogs between servers as strings, so the hash, the estimator and the bytes are those of Redis.
//! The estimator is algorithm 6 of "New cardinality estimation algorithms for HyperLogLog sketches" (Ertl, 2017).

mod encoding;

use core::f64::consts::LN_2;

pub use self::encoding::HyperLogLogError;
use super::{BlockId, Levels};

/// The bits of a hash that pick the register.
const INDEX_BITS: usize = 14;

/// The bits of a hash that remain beside `INDEX_BITS`. The run of zeros is counted in them.
const RUN_BITS: usize = 64 - INDEX_BITS;

/// All registers of a HyperLogLog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HyperLogLog {
    ranks: Vec<u8>,
}

/// One register with a rank: the length of a run of zeros, plus 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Register {
    pub(super) index: usize,
    pub(super) rank: u8,
}

impl Register {
    /// Returns the register that an element raises.
    #[expect(clippy::cast_possible_truncation, reason = "the index has 14 bits, and the rank 6")]
    pub fn of(element: &[u8]) -> Self {
        let hash = murmur64a(element);
        let zeros = ((hash >> INDEX_BITS) | (1 << RUN_BITS)).trailing_zeros();
        Self { index: hash as usize % HyperLogLog::REGISTERS, rank: zeros as u8 + 1 }
    }
}

impl Default for HyperLogLog {
    fn default() -> Self {
        Self { ranks: vec![0; Self::REGISTERS] }
    }
}

impl HyperLogLog {
    /// The number of registers.
    pub const REGISTERS: usize = 1 << INDEX_BITS;

    /// The bits of one register.
    pub(super) const RANK_BITS: usize = 6;

    /// Returns the HyperLogLog that has only the registers of one block.
    pub(super) fn of_block(id: BlockId, levels: &Levels) -> Self {
        let mut only = Self::default();
        only.merge_block(id, levels);
        only
    }

    /// Adds an element.
    pub fn add(&mut self, element: &[u8]) {
        let Register { index, rank } = Register::of(element);
        raise(&mut self.ranks[index..], &[rank]);
    }

    /// Adds the elements of `other`.
    pub fn merge(&mut self, other: &Self) {
        raise(&mut self.ranks, &other.ranks);
    }

    pub(super) fn merge_block(&mut self, id: BlockId, levels: &Levels) {
        for column in 0..levels.width() {
            raise(&mut self.ranks[id.start() + 8 * column..], &levels.eight(column));
        }
    }

    pub(super) fn rank(&self, index: usize) -> u8 {
        self.ranks[index]
    }

    /// Returns its registers that exceed those of `other`, in order.
    pub fn beyond(&self, other: &Self) -> Vec<Register> {
        let all = self.ranks.iter().enumerate().map(|(index, &rank)| Register { index, rank });
        all.filter(|register| register.rank > other.rank(register.index)).collect()
    }

    /// Estimates the number of distinct elements.
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub fn count(&self) -> i64 {
        let mut histogram = [0_u32; 1 << Self::RANK_BITS];
        for rank in &self.ranks {
            histogram[usize::from(*rank)] += 1;
        }
        let histogram = histogram.map(f64::from);
        let registers = f64::from(1_u32 << INDEX_BITS);
        let mut sum = registers * tau(1.0 - histogram[RUN_BITS + 1] / registers);
        for count in histogram[1..=RUN_BITS].iter().rev() {
            sum = f64::midpoint(sum, *count);
        }
        sum += registers * sigma(histogram[0] / registers);
        (0.5 / LN_2 * registers * registers / sum).round() as i64
    }
}

fn raise(ranks: &mut [u8], others: &[u8]) {
    for (rank, other) in ranks.iter_mut().zip(others) {
        *rank = (*rank).max(*other);
    }
}

/// Returns the correction for the share of registers that are still 0.
fn sigma(share: f64) -> f64 {
    if share >= 1.0 {
        return f64::INFINITY;
    }
    let mut power = share;
    let mut weight = 0.5;
    series(share, || {
        power *= power;
        weight *= 2.0;
        power * weight
    })
}

/// Returns the correction for the share of registers that are not yet full.
fn tau(share: f64) -> f64 {
    if share <= 0.0 {
        return 0.0;
    }
    let mut root = share;
    let mut weight = -1.0;
    let sum = series(1.0 - share, || {
        root = root.sqrt();
        weight *= 0.5;
        (1.0 - root) * (1.0 - root) * weight
    });
    sum / 3.0
}

/// Adds terms to `sum` until one is too small to change it.
fn series(mut sum: f64, mut term: impl FnMut() -> f64) -> f64 {
    loop {
        let next = sum + term();
        if next.total_cmp(&sum).is_eq() {
            return sum;
        }
        sum = next;
    }
}

/// Computes Austin Appleby's `MurmurHash64A`, with the seed that Redis uses.
fn murmur64a(bytes: &[u8]) -> u64 {
    const SEED: u64 = 0xadc8_3b19;
    let multiply = |word: u64| word.wrapping_mul(0xc6a4_a793_5bd1_e995);
    let fold = |word: u64| word ^ (word >> 47);
    let mut hash = SEED ^ multiply(bytes.len() as u64);
    let (words, tail) = bytes.as_chunks();
    for word in words {
        hash = multiply(hash ^ multiply(fold(multiply(u64::from_le_bytes(*word)))));
    }
    if !tail.is_empty() {
        hash = multiply(hash ^ tail.iter().rfold(0, |word, byte| (word << 8) | u64::from(*byte)));
    }
    fold(multiply(fold(hash)))
}
