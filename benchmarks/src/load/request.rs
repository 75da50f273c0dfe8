//! Request templates are encoded once. Keys and write numbers have a fixed width and are patched in place.

use std::fmt;

use anyhow::Context as _;
use memchr::memmem;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use super::order;

/// The table of all benchmarks.
pub(crate) const TABLE_PATH: &str = "/v1/tables/bench";
/// The path prefix of its items.
pub(crate) const ITEMS_PATH: &str = "/v1/tables/bench/items/";
pub(crate) const VALUE_BYTES: usize = 100;

pub(crate) const KEY_BYTES: usize = 1 + KEY_DIGITS;
/// The most items that keys can number: their letter runs from `k` to `z`.
pub(crate) const KEYS_MAX: u32 = 16 * KEYS_PER_LETTER;

/// Stands for the idempotency key in a template. A write gets as many hex digits, which follow from its number.
pub(super) const REQUEST_KEY: &str = "________________________________";

const KEYS_PER_LETTER: u32 = 10_000_000;
const KEY_DIGITS: usize = 7;
const STAMP_DIGITS: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyNumber(pub(crate) u32);

/// The number of a write, unique within a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WriteNumber(pub(crate) u64);

/// The most writes per client and load that a write number has digits for.
const WRITES_MAX: u64 = 100_000_000;
/// The most clients per load, for the same reason.
const CLIENTS_MAX: u64 = 10_000;

impl WriteNumber {
    /// Returns the number before a client's first write in a load.
    pub(crate) fn before(trial: u32, client: u32) -> Self {
        Self((u64::from(trial) * CLIENTS_MAX + u64::from(client)) * WRITES_MAX)
    }

    pub(crate) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl KeyNumber {
    fn letter(self) -> u8 {
        b'k' + (self.0 / KEYS_PER_LETTER % 16) as u8
    }
}

impl fmt::Display for KeyNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:0KEY_DIGITS$}", char::from(self.letter()), self.0 % KEYS_PER_LETTER)
    }
}

/// Returns the value of write `stamp`: a JSON object of [`VALUE_BYTES`].
pub(crate) fn value(stamp: WriteNumber) -> String {
    const TEXT: &str = "the quick brown fox jumps over the lazy dog and runs off";
    format!("{{\"text\":\"{TEXT}\",\"stamp\":\"{:0STAMP_DIGITS$}\",\"n\":1}}", stamp.0)
}

pub(crate) fn parsed_value(stamp: WriteNumber) -> anyhow::Result<Value> {
    serde_json::from_str(&value(stamp)).context("a value of the load is not JSON")
}

/// An encoded request with the offsets to patch.
#[derive(Debug, Default)]
pub(super) struct Template {
    bytes: Vec<u8>,
    keys_at: Vec<usize>,
    stamps_at: Vec<usize>,
    request_key_at: Option<usize>,
    order_at: Option<usize>,
}

impl Template {
    /// Takes a request encoded for [`KeyNumber`] 0 and, if it writes, [`WriteNumber`] 0.
    pub(super) fn new(bytes: impl Into<Vec<u8>>) -> Self {
        let bytes = bytes.into();
        let [keys_at, stamps_at] = [KeyNumber(0).to_string(), "0".repeat(STAMP_DIGITS)]
            .map(|text| memmem::find_iter(&bytes, &text).collect());
        let request_key_at = memmem::find(&bytes, REQUEST_KEY.as_bytes());
        let order_at = memmem::find(&bytes, order::placeholder().as_bytes());
        Self { bytes, keys_at, stamps_at, request_key_at, order_at }
    }

    /// Returns the number of items that the request names.
    pub(super) fn items(&self) -> usize {
        self.keys_at.len()
    }

    pub(super) fn patch(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.patch_all(&[(key, stamp)])
    }

    pub(super) fn patch_all(&mut self, writes: &[(KeyNumber, WriteNumber)]) -> &[u8] {
        for (at, (key, _)) in self.keys_at.iter().zip(writes) {
            self.bytes[*at] = key.letter();
            write_digits(&mut self.bytes[at + 1..][..KEY_DIGITS], key.0.into());
        }
        for (at, (_, stamp)) in self.stamps_at.iter().zip(writes) {
            write_digits(&mut self.bytes[*at..][..STAMP_DIGITS], stamp.0);
        }
        if let (Some(at), [(_, stamp), ..]) = (self.request_key_at, writes) {
            let random = SmallRng::seed_from_u64(stamp.0).random();
            write_hex_digits(&mut self.bytes[at..][..REQUEST_KEY.len()], random);
        }
        if let (Some(at), [(key, stamp), ..]) = (self.order_at, writes) {
            let order = order::json(*key, *stamp);
            self.bytes[at..][..order::BYTES].copy_from_slice(order.as_bytes());
        }
        &self.bytes
    }
}

fn write_digits(place: &mut [u8], mut number: u64) {
    for digit in place.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

fn write_hex_digits(place: &mut [u8], mut number: u128) {
    for digit in place {
        *digit = b"0123456789abcdef"[(number % 16) as usize];
        number /= 16;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_value_is_json_of_the_stated_length() {
        for stamp in [0, 9_999_999_999_999_999] {
            let value = value(WriteNumber(stamp));
            assert_eq!(value.len(), VALUE_BYTES);
            serde_json::from_str::<Value>(&value).unwrap();
        }
    }

    #[test]
    fn a_patched_request_is_the_one_written_out() {
        let written_out = |key, stamp| format!("PUT {key} HTTP\r\n\r\n{}", value(stamp));
        let mut put = Template::new(written_out(KeyNumber(0), WriteNumber(0)));
        let key = KeyNumber(90_417);
        let stamp = WriteNumber(12_000_300_000_045);
        put.patch(KeyNumber(KEYS_MAX - 1), WriteNumber(u64::MAX));
        assert_eq!(put.patch(key, stamp), written_out(key, stamp).as_bytes());
        let mut get = Template::new("k0000000 k0000000");
        let last = KeyNumber(KEYS_MAX - 1);
        assert_eq!(get.patch_all(&[(key, stamp), (last, stamp)]), b"k0090417 z9999999");
        assert_eq!(last.to_string(), "z9999999");
    }
}
