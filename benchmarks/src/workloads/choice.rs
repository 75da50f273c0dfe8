//! Chooses records with the distributions of YCSB.

use anyhow::Context as _;
use clap::ValueEnum;
use rand::distr::Distribution as _;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use rand_distr::Zipf;
use serde::Serialize;

/// The exponent of Zipf's law in all workloads.
const EXPONENT: f64 = 0.99;
/// The fixed number of ranks that are hashed onto the records, as in YCSB's `ScrambledZipfianGenerator`.
const RANKS: f64 = 1e10;

/// The distribution of requests over records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Popularity {
    /// All records are equally likely.
    Uniform,
    /// A few scattered records get most requests, by Zipf's law.
    Zipfian,
    /// The newest records get most requests, by Zipf's law.
    Latest,
}

/// A client's draws.
#[derive(Debug)]
pub(super) struct KeyChooser {
    popularity: Popularity,
    /// The key space, including future inserts, so that an insert does not change which records are popular.
    key_space: u64,
    ranks: Zipf<f64>,
    random: SmallRng,
}

impl KeyChooser {
    /// Creates a seeded generator for `records` initial records.
    pub(super) fn new(popularity: Popularity, records: u64, seed: u64) -> anyhow::Result<Self> {
        Ok(Self {
            popularity,
            // YCSB reserves twice the expected inserts. A timed run does not know their number.
            key_space: records + records / 10,
            ranks: Zipf::new(RANKS, EXPONENT)?,
            random: SmallRng::seed_from_u64(seed),
        })
    }

    /// Draws the index of one of the existing `records`.
    pub(super) fn record(&mut self, records: u64) -> anyhow::Result<u64> {
        match self.popularity {
            Popularity::Uniform => Ok(self.below(records)),
            Popularity::Zipfian => loop {
                let record = scatter(rank(&self.ranks, &mut self.random)) % self.key_space;
                if record < records {
                    return Ok(record);
                }
            },
            Popularity::Latest => {
                #[expect(clippy::cast_precision_loss, reason = "far fewer than 2^53")]
                let ranks = Zipf::new(records as f64, EXPONENT)?;
                let newest = records.checked_sub(1).context("there are no records")?;
                Ok(newest.saturating_sub(rank(&ranks, &mut self.random)))
            }
        }
    }

    /// Draws a uniform number below `end`.
    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.random.random_range(0..end.max(1))
    }

    /// Draws a uniform number.
    pub(super) fn number(&mut self) -> u64 {
        self.random.random()
    }
}

/// Draws a rank. Rank 0 is the most popular.
fn rank(ranks: &Zipf<f64>, random: &mut SmallRng) -> u64 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a whole number from 1 to the number of ranks"
    )]
    let rank = ranks.sample(random) as u64;
    rank - 1
}

/// YCSB's `fnvhash64`: FNV-1a over the eight bytes, the lowest first, without its sign.
pub(super) fn scatter(number: u64) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 1_099_511_628_211;
    let bytes = number.to_le_bytes().into_iter();
    let hash = bytes.fold(OFFSET_BASIS, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME));
    hash.cast_signed().unsigned_abs()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const DRAWS: u32 = 1_000_000;

    /// Counts the draws of each record.
    fn drawn(popularity: Popularity, records: u64) -> BTreeMap<u64, u32> {
        let mut choice = KeyChooser::new(popularity, records, 7).unwrap();
        let mut times = BTreeMap::new();
        for _ in 0..DRAWS {
            *times.entry(choice.record(records).unwrap()).or_insert(0) += 1;
        }
        assert!(times.keys().all(|record| *record < records));
        times
    }

    /// Fails unless `times` is within five standard deviations of the expected `share`.
    fn assert_expected(times: u32, share: f64, what: &str) {
        let expected = f64::from(DRAWS) * share;
        let deviation = (expected * (1.0 - share)).sqrt();
        let off = (f64::from(times) - expected).abs() / deviation;
        assert!(
            off < 5.0,
            "{what}: {times} times, {expected:.0} expected, {off:.1} deviations off"
        );
    }

    #[test]
    fn the_newest_are_drawn_as_often_as_zipfs_law_says() {
        let records = 1_000_u32;
        let sum: f64 = (1..=records).map(|rank| f64::from(rank).powf(-EXPONENT)).sum();
        let times = drawn(Popularity::Latest, records.into());
        for rank in 1..=records {
            let record = u64::from(records - rank);
            let share = f64::from(rank).powf(-EXPONENT) / sum;
            let times = times.get(&record).copied().unwrap_or(0);
            assert_expected(times, share, &format!("rank {rank}"));
        }
    }

    #[test]
    fn the_most_popular_are_scattered_and_drawn_as_often_as_zipfs_law_says() {
        /// The sum of `rank^-0.99` over 10^10 ranks: `ZETAN` in YCSB's generator.
        const SUM: f64 = 26.469_028_201_783_02;
        let records = 100_000_000;
        let times = drawn(Popularity::Zipfian, records);
        // A draw of a future record is repeated. That is computed for the first ranks, and is one in eleven
        // for the rest.
        let key_space = records + records / 10;
        let share = |rank: u32| (f64::from(rank) + 1.0).powf(-EXPONENT) / SUM;
        let first = (0..10).map(|rank| (rank, scatter(rank.into()) % key_space));
        let (existing, future): (Vec<_>, Vec<_>) = first.partition(|(_, record)| *record < records);
        let first: f64 = (0..10).map(share).sum();
        let repeated: f64 = future.iter().map(|(rank, _)| share(*rank)).sum();
        let answered = 1.0 - repeated - (1.0 - first) / 11.0;
        assert!(existing.len() > 5);
        for (rank, record) in existing {
            let times = times.get(&record).copied().unwrap_or(0);
            assert_expected(times, share(rank) / answered, &format!("rank {rank}"));
        }
    }

    #[test]
    fn all_are_drawn_alike_where_none_is_more_popular() {
        for (record, times) in drawn(Popularity::Uniform, 100) {
            assert_expected(times, 0.01, &format!("record {record}"));
        }
    }

    #[test]
    fn an_insert_changes_nobodys_popularity() {
        let mut before = KeyChooser::new(Popularity::Zipfian, 1_000, 3).unwrap();
        let mut after = KeyChooser::new(Popularity::Zipfian, 1_000, 3).unwrap();
        let mut same = 0;
        let mut new = 0;
        for _ in 0..1_000 {
            let (old, now) = (before.record(1_000).unwrap(), after.record(1_001).unwrap());
            if now == 1_000 {
                new += 1;
                // The other client drew again, so this one must too.
                assert_eq!(after.record(1_001).unwrap(), old);
            } else {
                same += usize::from(old == now);
            }
        }
        assert_eq!(same + new, 1_000);
    }

    #[test]
    fn records_are_scattered_by_the_hash_of_ycsb() {
        // The inputs are eight zero bytes, and a one followed by seven zeros.
        assert_eq!(scatter(0), 0xa8c7_f832_281a_39c5_u64.cast_signed().unsigned_abs());
        assert_eq!(scatter(1), 0x89cd_3129_1d2a_efa4_u64.cast_signed().unsigned_abs());
    }
}
