//! A piece is named `changes.NUMBER.CLOSED.EARLIEST`, so that a listing alone tells what an archive can restore.
//!
//! Both times are in ms since 1970. A piece without frames has `empty` in place of the second.
//!
//! The manifest cannot hold the range, because it is written once and refuses unknown fields. A listing of a bucket
//! costs one request for a thousand pieces. `EARLIEST` lets a restore skip most later pieces without opening them.

use core::fmt;
use std::io;

use super::FILE_PREFIX;
use crate::disk::Disk;

const EMPTY: &str = "empty";

/// The name of a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PieceName {
    /// The number of pieces with frames before it.
    pub number: u64,
    /// The time at which it was closed.
    pub closed_ms: u64,
    /// A time that no stamp of its changes precedes, or `None` if it has no frames.
    pub earliest_ms: Option<u64>,
}

impl PieceName {
    /// Returns `None` for a name that no archive gives.
    pub fn parse(file: &str) -> Option<Self> {
        let mut parts = file.strip_prefix(FILE_PREFIX)?.split('.');
        let number = parts.next()?.parse().ok()?;
        let closed_ms = parts.next()?.parse().ok()?;
        let earliest_ms = parts.next()?.parse().ok();
        let name = Self { number, closed_ms, earliest_ms };
        (name.to_string() == file).then_some(name)
    }

    /// Returns all pieces on `disk`.
    pub fn list(disk: &dyn Disk) -> io::Result<Vec<Self>> {
        Ok(disk.list("")?.iter().filter_map(|file| Self::parse(file)).collect())
    }

    /// Returns true if the piece only shows that nothing had happened when it was closed.
    pub fn is_empty(self) -> bool {
        self.earliest_ms.is_none()
    }

    /// Returns the pieces of one folder that form its archive, in order: without replaced ones, and up to the first
    /// that is missing. The archive reaches the time at which the last was closed.
    pub fn chain(names: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut names = Vec::from_iter(names);
        names.sort_unstable_by_key(|name| (name.number, !name.is_empty(), name.closed_ms));
        let numbers = names.chunk_by(|one, other| one.number == other.number);
        let mut chain = Vec::new();
        for (number, name) in (0..).zip(numbers.filter_map(<[Self]>::last)) {
            if name.number != number {
                break;
            }
            chain.push(*name);
            if name.is_empty() {
                break;
            }
        }
        chain
    }

    /// Returns the pieces of `chain` that were closed by `until_ms`. Its backup was taken at `taken_at_ms`.
    ///
    /// Say that pieces are dated 10:00, tomorrow, and 10:05. The second was closed by 10:05, because a clock was ahead
    /// and has been corrected. That holds only if the misdated pieces fit between their neighbours. Otherwise the clock
    /// may have fallen behind, and the first piece after the time ends the result.
    pub fn closed_by(chain: &[Self], taken_at_ms: u64, until_ms: u64) -> &[Self] {
        let mut count = 0;
        let mut last_ms = taken_at_ms;
        for (index, piece) in chain.iter().enumerate().filter(|(_, it)| it.closed_ms <= until_ms) {
            if index > count {
                let span_ms = chain[index - 1].closed_ms.saturating_sub(chain[count].closed_ms);
                if piece.closed_ms < last_ms.saturating_add(span_ms) {
                    break;
                }
            }
            count = index + 1;
            last_ms = piece.closed_ms;
        }
        &chain[..count]
    }
}

impl fmt::Display for PieceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{FILE_PREFIX}{:08}.{}.", self.number, self.closed_ms)?;
        match self.earliest_ms {
            Some(earliest_ms) => write!(f, "{earliest_ms}"),
            None => f.write_str(EMPTY),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(files: &[&str]) -> Vec<u64> {
        let names = files.iter().map(|file| PieceName::parse(&format!("changes.0000000{file}")));
        PieceName::chain(names.map(Option::unwrap)).iter().map(|name| name.closed_ms).collect()
    }

    #[test]
    fn only_an_archives_own_names_are_pieces() {
        let name = PieceName { number: 7, closed_ms: 1_790, earliest_ms: Some(1_780) };
        assert_eq!(PieceName::parse("changes.00000007.1790.1780"), Some(name));
        for other in [
            "next",
            "7.1790.1780",
            "00000007.1790.1780.bak",
            "00000007.+1790.empty",
            "00000007.1790.x",
        ] {
            assert_eq!(PieceName::parse(&format!("changes.{other}")), None, "{other}");
        }
    }

    #[test]
    fn a_piece_that_is_dated_later_counts_only_if_it_fits_between_earlier_ones() {
        let count = |dates_ms: &[u64], until_ms| {
            let name = |(number, &closed_ms)| PieceName { number, closed_ms, earliest_ms: Some(0) };
            let chain: Vec<_> = (0..).zip(dates_ms).map(name).collect();
            PieceName::closed_by(&chain, 100, until_ms).len()
        };
        let ahead = [110, 9_120, 9_130, 140, 150];
        assert_eq!(
            [109, 110, 139, 140, 150].map(|until_ms| count(&ahead, until_ms)),
            [0, 1, 1, 4, 5]
        );
        assert_eq!(count(&[9_110, 120], 120), 2);
        // These clocks have fallen behind.
        assert_eq!(count(&[110, 120, 30, 40], 115), 1);
        assert_eq!(count(&[110, 120, 130, 112], 115), 1);
        assert_eq!(count(&[110, 20, 130], 130), 3);
    }

    #[test]
    fn an_archive_ends_before_its_first_missing_piece() {
        assert_eq!(chain(&["1.30.empty", "0.15.empty", "1.20.empty", "0.10.5"]), [10, 30]);
        assert_eq!(chain(&["0.10.5", "2.30.25"]), [10]);
        assert_eq!(chain(&["0.10.5", "1.15.empty", "2.30.25"]), [10, 15]);
        assert_eq!(chain(&["1.20.15"]), [0; 0]);
    }
}
