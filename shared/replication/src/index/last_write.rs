//! A table with `bytes_max` has an index without fields or a name, which orders its keys for eviction.
//!
//! An entry's value is the time of the key's last write, in hexadecimal digits. A tombstone has no entry.

use super::{Index, entry};
use crate::{IndexDefinition, TableDefinition};

/// The digits of a stamp's milliseconds.
const DIGITS: usize = 12;

impl Index {
    /// Returns the index by last write, if `table` has a bound.
    pub fn by_last_write(table: &TableDefinition) -> Option<Self> {
        let definition = IndexDefinition { fields: Vec::new() };
        table.shape.schema.bytes_max.map(|_| Self::new(table, &definition))
    }

    /// Returns the time in one of its entries, or 0 for the position before the first.
    pub fn last_write_of(entry: &[u8]) -> u64 {
        let digits = entry.iter().take(DIGITS).filter_map(|digit| char::from(*digit).to_digit(16));
        digits.fold(0, |ms, digit| ms << 4 | u64::from(digit))
    }

    pub(crate) fn last_write_entry(written_ms: u64, key: &[u8]) -> Box<[u8]> {
        entry(&[format!("{written_ms:0DIGITS$x}").as_bytes()], key)
    }
}
