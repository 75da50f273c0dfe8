//! One user can fill a disk, and so stop all others. A quota bounds the bytes below each prefix, such as `acme/`.
//!
//! A stored counter would need its own replication, repair and recovery, while a scan is right after any crash,
//! failover or restore. So a region scans a prefix, and then adds the writes of its own users. It misses other writes
//! until its next scan, so a quota is exact only to within a tenth.

use core::fmt;
use core::str::FromStr;
use core::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};

use tombolo_datatypes::ItemState;

use crate::Key;
use crate::access::TablePattern;
use crate::index::Index;

/// The size that counts for an item beside its key and its state.
const ITEM_BYTES: usize = 64;
/// The size that counts for an index entry beside its text.
const ENTRY_BYTES: usize = 16;
/// A prefix is scanned again once users have added this fraction of its quota.
const RESCAN_DIVISOR: u64 = 10;

/// A bound on the bytes of each prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quota {
    /// The tables over which it sums.
    pub tables: Vec<TablePattern>,
    /// The form of the prefixes.
    pub per: PrefixPattern,
    /// The bytes of each prefix.
    pub bytes_max: u64,
}

/// The form of key prefixes, such as `orgs/*/`. A `*` ends at the character after it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrefixPattern(String);

/// A text whose `*` has no end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("put a separator such as / after each *")]
pub struct PrefixPatternError;

/// The bytes of one prefix of one quota, as this region knows them. The leader and the scans share it.
#[derive(Debug)]
pub struct QuotaUse {
    prefix: String,
    bytes_max: u64,
    used_bytes: AtomicI64,
    /// The growth by users' writes since the last scan began. Deletions do not lower it.
    added_bytes: AtomicU64,
}

/// The use of a prefix when a scan began.
#[derive(Clone, Copy, Debug)]
pub struct ScanStart {
    used_bytes: i64,
    added_bytes: u64,
}

/// The reason why a client may only delete.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StorageRefusal {
    /// A prefix has reached its quota.
    #[error(
        "the quota of {bytes_max} bytes is used up{}; delete items, or raise it in jwt.quotas",
        if prefix.is_empty() { String::new() } else { format!(" for the keys that begin with {prefix:?}") }
    )]
    Quota {
        /// The prefix.
        prefix: String,
        /// Its quota.
        bytes_max: u64,
    },
    /// Only the reserve of the disk is left.
    #[error(
        "the disk is nearly full (jwt.disk_reserve_bytes); users may only delete until space is freed"
    )]
    DiskReserve,
    /// A cache exceeds its bound, and may evict none of the keys that fill it.
    #[error(
        "the keys without a TTL exceed the table's `bytes_max`; delete keys, give them a TTL, or raise the bound"
    )]
    TableFull,
}

impl Quota {
    /// Returns the prefix against which an item counts, if any.
    pub fn prefix_of<'k>(&self, table: &str, key: &'k str) -> Option<&'k str> {
        self.covers(table).then(|| self.per.prefix_of(key)).flatten()
    }

    /// Returns true if it sums over `table`.
    pub fn covers(&self, table: &str) -> bool {
        self.tables.iter().any(|pattern| pattern.matches(table))
    }
}

impl PrefixPattern {
    /// Returns the start of `key` that fits.
    fn prefix_of<'k>(&self, key: &'k str) -> Option<&'k str> {
        let mut texts = self.0.split('*');
        let mut rest = key.strip_prefix(texts.next()?)?;
        for text in texts {
            let star_end = rest.find(text.chars().next()?)?;
            rest = rest[star_end..].strip_prefix(text)?;
        }
        Some(&key[..key.len() - rest.len()])
    }
}

impl FromStr for PrefixPattern {
    type Err = PrefixPatternError;

    fn from_str(text: &str) -> Result<Self, PrefixPatternError> {
        let has_ends = text.split('*').skip(1).all(|after| !after.is_empty());
        has_ends.then(|| Self(text.to_owned())).ok_or(PrefixPatternError)
    }
}

impl fmt::Display for PrefixPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl QuotaUse {
    /// Creates the use of a prefix that has not been scanned.
    pub fn new(quota: &Quota, prefix: &str) -> Self {
        Self {
            prefix: prefix.to_owned(),
            bytes_max: quota.bytes_max,
            used_bytes: AtomicI64::new(0),
            added_bytes: AtomicU64::new(0),
        }
    }

    /// Returns the start of the keys.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns true if a scan should precede the next write: a tenth has been added, or the write would be refused.
    pub fn needs_scan(&self) -> bool {
        self.added_bytes.load(Relaxed) >= self.tenth() || self.check(0).is_err()
    }

    /// Notes the beginning of a scan. Its view must then get all writes that were counted so far.
    pub fn begin_scan(&self) -> ScanStart {
        let used_bytes = self.used_bytes.load(Relaxed);
        ScanStart { used_bytes, added_bytes: self.added_bytes.load(Relaxed) }
    }

    /// Takes the sum of a scan. The writes since its `start` still count.
    pub fn finish_scan(&self, start: ScanStart, scanned_bytes: u64) {
        self.used_bytes.fetch_add(scanned_bytes.cast_signed() - start.used_bytes, Relaxed);
        self.added_bytes.fetch_sub(start.added_bytes, Relaxed);
    }

    pub(crate) fn tenth(&self) -> u64 {
        self.bytes_max / RESCAN_DIVISOR
    }

    /// Refuses a write if the quota and `grace_bytes` are used up.
    pub(crate) fn check(&self, grace_bytes: u64) -> Result<(), StorageRefusal> {
        let Self { prefix, bytes_max, used_bytes, .. } = self;
        if used_bytes.load(Relaxed) < (bytes_max + grace_bytes).cast_signed() {
            return Ok(());
        }
        Err(StorageRefusal::Quota { prefix: prefix.clone(), bytes_max: *bytes_max })
    }

    /// Counts a write that takes an item from one [size](item_bytes) to another. The request's size would not do,
    /// because `SETRANGE` or an indexed array can store far more than it sends.
    pub(crate) fn count(&self, before_bytes: u64, after_bytes: u64) {
        self.used_bytes.fetch_add(after_bytes.cast_signed() - before_bytes.cast_signed(), Relaxed);
        self.added_bytes.fetch_add(after_bytes.saturating_sub(before_bytes), Relaxed);
    }
}

/// Returns the size that counts for an item until it expires: its key, its state, and its entries in `indexes`.
pub fn item_bytes(key: &Key, state: &ItemState, indexes: &[Index], now_ms: u64) -> u64 {
    if state.context().is_empty() || state.collectable_at().is_some_and(|at_ms| at_ms <= now_ms) {
        return 0;
    }
    let key = key.as_str().as_bytes();
    let entries = indexes.iter().flat_map(|index| index.entries(key, state));
    let index_bytes: usize = entries.map(|entry| ENTRY_BYTES + entry.len()).sum();
    (ITEM_BYTES + key.len() + state.stored_bytes() + index_bytes) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_ends_at_the_character_after_it() {
        for (pattern, key, prefix) in [
            ("", "a/b", Some("")),
            ("*/", "acme/ann/1", Some("acme/")),
            ("*/", "/1", Some("/")),
            ("*/", "acme", None),
            ("*/*/", "acme/ann/1", Some("acme/ann/")),
            ("orgs/*/", "orgs/é/1", Some("orgs/é/")),
            ("orgs/*/", "users/ann/1", None),
            ("*/files/", "a/b/files/1", None),
            ("public/", "public/1", Some("public/")),
        ] {
            assert_eq!(
                pattern.parse::<PrefixPattern>().unwrap().prefix_of(key),
                prefix,
                "{pattern} {key}"
            );
        }
        for bad in ["*", "a/*", "**/"] {
            assert_eq!(bad.parse::<PrefixPattern>(), Err(PrefixPatternError));
        }
    }

    #[test]
    fn writes_during_a_scan_count_after_it() {
        let quota = Quota { tables: Vec::new(), per: PrefixPattern::default(), bytes_max: 1_000 };
        let used = QuotaUse::new(&quota, "");
        used.count(0, 99);
        assert!(!used.needs_scan());
        used.count(99, 100);
        used.count(100, 0);
        assert!(used.needs_scan());

        let start = used.begin_scan();
        used.count(0, 50);
        used.finish_scan(start, 949);
        assert!(!used.needs_scan());
        used.count(0, 1);
        assert!(used.needs_scan() && used.check(0).is_err() && used.check(1).is_ok());
    }
}
