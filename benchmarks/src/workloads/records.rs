//! Generates the records' keys and fields, and tracks the records that a region's clients may read.

use std::collections::BTreeSet;

use super::choice::{KeyChooser, scatter};

const FIELDS: u64 = 10;
/// The length of a field's value.
const FIELD_BYTES: usize = 100;
/// A lower bound on a record's JSON length.
pub(super) const RECORD_BYTES_MIN: usize = 1_000;

/// The records that one region's clients may read: preloaded ones and the region's acknowledged inserts.
///
/// Each region numbers its own inserts, so they never collide and no client reads one still in flight.
#[derive(Debug)]
pub(super) struct ReadableRecords {
    loaded: u64,
    region: u64,
    regions: u64,
    inserts_started: u64,
    /// All inserts below this index are acknowledged.
    acknowledged: u64,
    /// Inserts acknowledged out of order.
    ahead: BTreeSet<u64>,
}

impl ReadableRecords {
    /// Starts with `loaded` records, for region number `region` of `regions`.
    pub(super) fn new(loaded: u64, region: u64, regions: u64) -> Self {
        Self {
            loaded,
            region,
            regions,
            inserts_started: 0,
            acknowledged: 0,
            ahead: BTreeSet::new(),
        }
    }

    pub(super) fn count(&self) -> u64 {
        self.loaded + self.acknowledged
    }

    /// Returns the key of a readable record or a pending insert.
    pub(super) fn key(&self, index: u64) -> String {
        match index.checked_sub(self.loaded) {
            None => key(index),
            Some(new) => key(self.loaded + new * self.regions + self.region),
        }
    }

    /// Reserves the index of a new record.
    pub(super) fn begin_insert(&mut self) -> u64 {
        self.inserts_started += 1;
        self.loaded + self.inserts_started - 1
    }

    /// Marks an insert as acknowledged.
    pub(super) fn end_insert(&mut self, index: u64) {
        self.ahead.insert(index - self.loaded);
        while self.ahead.remove(&self.acknowledged) {
            self.acknowledged += 1;
        }
    }
}

/// Returns the key of record `number`. Keys are hashed, so they sort differently.
pub(super) fn key(number: u64) -> String {
    format!("user{}", scatter(number))
}

/// Generates a record as JSON.
pub(super) fn record(chooser: &mut KeyChooser) -> String {
    let mut text = String::with_capacity(1_200);
    for field in 0..FIELDS {
        let before = if field == 0 { '{' } else { ',' };
        let name = format!("{before}\"field{field}\":\"");
        text.push_str(&name);
        push_value(&mut text, chooser);
        text.push('"');
    }
    text.push('}');
    text
}

/// Returns a random field's name and a new value for it.
pub(super) fn field(chooser: &mut KeyChooser) -> (String, String) {
    let name = format!("field{}", chooser.below(FIELDS));
    let mut value = String::with_capacity(FIELD_BYTES);
    push_value(&mut value, chooser);
    (name, value)
}

/// Appends a field value of random letters, which compress to three quarters at best.
fn push_value(text: &mut String, chooser: &mut KeyChooser) {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const LETTERS_PER_DRAW: usize = 10;
    for _ in 0..FIELD_BYTES / LETTERS_PER_DRAW {
        let number = chooser.number();
        // Each letter takes six bits of the number.
        let bytes = (0..LETTERS_PER_DRAW).map(|index| (number >> (6 * index)).to_le_bytes()[0]);
        text.extend(bytes.map(|byte| char::from(LETTERS[usize::from(byte % 64)])));
    }
}

#[cfg(test)]
mod tests {
    use super::super::choice::Popularity;
    use super::*;

    #[test]
    fn a_record_has_ten_fields_of_a_hundred_bytes() {
        let mut chooser = KeyChooser::new(Popularity::Uniform, 1, 1).unwrap();
        let text = record(&mut chooser);
        let record: serde_json::Map<_, _> = serde_json::from_str(&text).unwrap();
        assert_eq!(record.len(), 10);
        assert!(record.values().all(|value| value.as_str().unwrap().len() == 100));
        assert!(text.len() >= RECORD_BYTES_MIN);
        let (name, value) = field(&mut chooser);
        assert!(record.contains_key(&name));
        assert_eq!(value.len(), 100);
    }

    #[test]
    fn a_record_may_be_asked_for_once_it_and_all_before_it_are_there() {
        let mut records = ReadableRecords::new(10, 0, 1);
        let places = [records.begin_insert(), records.begin_insert(), records.begin_insert()];
        assert_eq!(places, [10, 11, 12]);
        records.end_insert(11);
        assert_eq!(records.count(), 10);
        records.end_insert(10);
        assert_eq!(records.count(), 12);
        records.end_insert(12);
        assert_eq!(records.count(), 13);
    }

    #[test]
    fn no_two_regions_insert_the_same() {
        let mut keys = BTreeSet::new();
        for region in 0..3 {
            let mut records = ReadableRecords::new(5, region, 3);
            assert_eq!(records.key(4), key(4));
            for _ in 0..100 {
                let index = records.begin_insert();
                assert!(keys.insert(records.key(index)));
            }
        }
        assert!((0..5).all(|number| !keys.contains(&key(number))));
    }
}
