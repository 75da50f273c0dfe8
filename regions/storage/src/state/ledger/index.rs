//! The index finds the stamps of a key's records. It is a buffer tree over the bits of the key, which is a hash.
//!
//! A plain tree would rewrite a page for each new key, and sorted runs would need filters that grow with the keys.
//! Here new entries join the buckets of the top level, and a full bucket moves its entries to its 16 children, which
//! share a few pages. A lookup reads one bucket of each level in use ("LSM-trie", Wu et al., 2015).
//!
//! Nothing removes an entry when its record expires. It is dropped with the next write of its bucket.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::HybridTimestamp;
use tombolo_replication::idempotency::IdempotencyKeyHash;

use super::Stamps;
use super::update::{LedgerEdit, NewRecord, Sink};
use crate::StorageError;
use crate::keys::byte_range::ByteRange;
use crate::state::{EngineSnapshot, StateSource};

const PREFIX: u8 = b'b';

/// The leading bits of a key that name its bucket, on each level. The last has room for a billion keys, and its
/// buckets only grow beyond that.
const LEVEL_BITS: [u8; 4] = [12, 16, 20, 24];

/// The entries of the largest bucket. PostgreSQL would move a longer row out of its page.
const BUCKET_ENTRIES_MAX: usize = 104;

/// The top buckets that are updated together. Their subtrees' edits are in memory at once.
const GROUP_BITS: u8 = 6;

const KEY_BYTES: usize = 6;
const STAMP_END: usize = KEY_BYTES + size_of::<u64>();
const ENTRY_BYTES: usize = STAMP_END + size_of::<u32>();

/// The start of a key, the stamp of its record, and its deadline.
type IndexEntry = [u8; ENTRY_BYTES];

/// [`PREFIX`], the number of leading bits, and those bits.
type BucketKey = [u8; 6];

fn entry(new: &NewRecord) -> IndexEntry {
    let mut entry = [0; ENTRY_BYTES];
    entry[..KEY_BYTES].copy_from_slice(&new.record.record.request.key.0[..KEY_BYTES]);
    entry[KEY_BYTES..STAMP_END].copy_from_slice(&new.record.stamp.to_bits().to_be_bytes());
    entry[STAMP_END..].copy_from_slice(&new.deadline_s.to_be_bytes());
    entry
}

fn stamp(entry: &IndexEntry) -> HybridTimestamp {
    let bits = u64::from_be_bytes(core::array::from_fn(|at| entry[KEY_BYTES + at]));
    HybridTimestamp::from_bits(bits)
}

fn deadline_s(entry: &IndexEntry) -> u32 {
    u32::from_be_bytes(core::array::from_fn(|at| entry[STAMP_END + at]))
}

/// Returns the first `bits` bits of a key, or of its entry.
fn leading(key: &[u8], bits: u8) -> u32 {
    u32::from_be_bytes(core::array::from_fn(|at| key[at])) >> (32 - bits)
}

fn bucket_key(key: &[u8], bits: u8) -> BucketKey {
    let [a, b, c, d] = leading(key, bits).to_be_bytes();
    [PREFIX, bits, a, b, c, d]
}

/// Returns the entries at which a bucket is full. Buckets fill at one pace, so equal sizes would move a whole level at
/// once.
fn capacity(bucket: BucketKey) -> usize {
    let [.., high, low] = bucket;
    BUCKET_ENTRIES_MAX - usize::from(u16::from_be_bytes([high, low])) % (BUCKET_ENTRIES_MAX / 2)
}

fn entries(row: &[u8]) -> Result<&[IndexEntry], StorageError> {
    let (entries, []) = row.as_chunks() else { return Err(StorageError::StateDamaged) };
    Ok(entries)
}

/// Returns the number of levels down to the last that has a bucket.
fn depth(snapshot: &dyn StateSource) -> Result<usize, StorageError> {
    // A database reads all levels in one query.
    if matches!(snapshot.engine(), EngineSnapshot::Database(_)) {
        return Ok(LEVEL_BITS.len());
    }
    let known = &snapshot.ledger().depth;
    if let Some(depth) = known.get() {
        return Ok(*depth);
    }
    let mut depth = 0;
    for (level, bits) in (1..).zip(LEVEL_BITS) {
        let mut buckets = snapshot.ledger_range(&ByteRange::with_prefix(&[PREFIX, bits]))?;
        if buckets.next().transpose()?.is_some() {
            depth = level;
        }
    }
    Ok(*known.get_or_init(|| depth))
}

/// Returns the stamps at which `keys` may have records. Keys without any are left out.
pub(super) fn stamps(
    snapshot: &dyn StateSource,
    keys: &[IdempotencyKeyHash],
) -> Result<BTreeMap<IdempotencyKeyHash, Stamps>, StorageError> {
    let levels = &LEVEL_BITS[..depth(snapshot)?];
    let mut wanted = Vec::with_capacity(levels.len() * keys.len());
    for bits in levels {
        wanted.extend(keys.iter().map(|key| (bucket_key(&key.0, *bits), *key)));
    }
    wanted.sort_unstable();
    let mut buckets: Vec<_> = wanted.iter().map(|(bucket, _)| &bucket[..]).collect();
    buckets.dedup();
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    snapshot.ledger_rows(&buckets, &mut |bucket, row| {
        let first = wanted.partition_point(|(other, _)| other[..] < *bucket);
        for (_, key) in wanted[first..].iter().take_while(|(other, _)| other == bucket) {
            let matches = entries(row)?.iter().filter(|it| it[..KEY_BYTES] == key.0[..KEY_BYTES]);
            for entry in matches {
                found.entry(*key).or_default().insert(stamp(entry));
            }
        }
        Ok(())
    })?;
    Ok(found.into_iter().map(|(key, stamps)| (key, stamps.into_iter().collect())).collect())
}

/// Adds `records`. Drops the entries that have expired at `clock_s` from the buckets that it writes.
pub(super) fn add(
    snapshot: &dyn StateSource,
    records: &[NewRecord],
    clock_s: u32,
    sink: Sink<'_>,
) -> Result<(), StorageError> {
    let mut all: Vec<_> = records.iter().map(entry).collect();
    all.sort_unstable();
    for group in all.chunk_by(|one, other| leading(one, GROUP_BITS) == leading(other, GROUP_BITS)) {
        let mut arriving = group.to_vec();
        for bits in LEVEL_BITS {
            arriving = add_to_level(snapshot, &arriving, bits, clock_s, sink)?;
        }
    }
    Ok(())
}

/// Adds `arriving` to the buckets of one level. Returns the entries that go on to the next.
fn add_to_level(
    snapshot: &dyn StateSource,
    arriving: &[IndexEntry],
    bits: u8,
    clock_s: u32,
    sink: Sink<'_>,
) -> Result<Vec<IndexEntry>, StorageError> {
    let mut buckets = BTreeMap::<_, Vec<IndexEntry>>::new();
    for entry in arriving {
        buckets.entry(bucket_key(entry, bits)).or_default().push(*entry);
    }
    let keys: Vec<_> = buckets.keys().copied().collect();
    let keys: Vec<_> = keys.iter().map(|key| &key[..]).collect();
    snapshot.ledger_rows(&keys, &mut |key, row| {
        let live = entries(row)?.iter().filter(|entry| deadline_s(entry) > clock_s);
        if let Some(bucket) = buckets.get_mut(key) {
            bucket.extend(live);
        }
        Ok(())
    })?;
    let mut moved = Vec::new();
    for (key, bucket) in buckets {
        if bucket.len() <= capacity(key) || LEVEL_BITS.last() == Some(&bits) {
            sink(LedgerEdit::Row(key.into(), Some(bucket.into_flattened())))?;
        } else {
            sink(LedgerEdit::Row(key.into(), None))?;
            moved.extend(bucket);
        }
    }
    Ok(moved)
}
