//! An index derives sorted entries from an item's visible values.
//!
//! ```text
//!   entry = the sort key of each field, cut to VALUES_BYTES_MAX │ 0 │ the item's key
//! ```
//!
//! An item has one entry for each combination of its fields' elements, in each sibling. It has none without
//! its first field. Entries depend only on the item's state, so every region derives the same ones.
//!
//! Both limits make an entry less precise, and neither removes it: an [`IndexSearch`] checks the item itself.
//! Refusing the write would not be enough, because a merge can exceed any limit.

mod combinations;
mod search;

use core::fmt;

use tombolo_datatypes::{ItemState, Pointer, VisibleValue};
use tombolo_resolvers::{ResolverKind, VisibleItem};

use self::combinations::Combinations;
pub use self::search::{Direction, IndexSearch};
use crate::{EvictionPolicy, IndexDefinition, Key, TableDefinition};

/// The most entries of one item in one index. An item with more has one entry without values instead.
const ITEM_ENTRIES_MAX: usize = 1_000;
/// The most that an item's entries may take for each byte of its sort keys, beyond [`FREE_BYTES`]. Arrays in
/// several fields multiply, so a small write could otherwise take much memory.
const GROWTH_MAX: usize = 64;
const FREE_BYTES: usize = 4 << 10;
/// The size that counts for an entry beside its values and its key.
const ENTRY_OVERHEAD_BYTES: usize = 64;
/// The most bytes of an entry's values. Entries that agree in all of them sort by key.
const VALUES_BYTES_MAX: usize = 512;
/// The byte between the values and the key. No sort key contains it.
const SEPARATOR: u8 = 0;
/// The sort key of a missing field. It precedes that of every value.
const MISSING: u8 = 1;

/// The digits of a stamp's milliseconds.
const LAST_WRITE_DIGITS: usize = 12;

/// The identity of an index: a hash of its table's id and its fields. It is equal in all regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndexId(pub [u8; 16]);

impl fmt::Display for IndexId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// An index of one table.
#[derive(Clone, Debug)]
pub struct Index {
    id: IndexId,
    /// The pointer of each field, split at each `*`.
    fields: Vec<Vec<Pointer>>,
    resolver: ResolverKind,
    /// The keys that an index by last write lists.
    eviction: EvictionPolicy,
}

impl Index {
    /// The longest entry.
    pub const ENTRY_BYTES: usize = VALUES_BYTES_MAX + 1 + Key::REDIS_BYTES_MAX;

    /// Returns the index `name` of `table`, if it has one.
    pub fn named(table: &TableDefinition, name: &str) -> Option<Self> {
        table.shape.schema.indexes.get(name).map(|definition| Self::new(table, definition))
    }

    /// Returns the indexes of `table`. Names with equal fields share one.
    pub fn all(table: &TableDefinition) -> Vec<Self> {
        let definitions = table.shape.schema.indexes.values();
        let mut all: Vec<_> = definitions.map(|definition| Self::new(table, definition)).collect();
        all.extend(Self::by_last_write(table));
        all.sort_unstable_by_key(Self::id);
        all.dedup_by_key(|index| index.id);
        all
    }

    fn new(table: &TableDefinition, IndexDefinition { fields }: &IndexDefinition) -> Self {
        let mut hasher = blake3::Hasher::new();
        let mut id = [0; 16];
        let eviction = table.shape.schema.eviction;
        // Each policy has its own index by last write. No other index has a policy.
        let policy = eviction.name_unless_default().filter(|_| fields.is_empty());
        let parts = fields.iter().map(Pointer::as_str).chain(policy);
        for part in [&*table.id.to_string()].into_iter().chain(parts) {
            hasher.update(&(part.len() as u64).to_be_bytes()).update(part.as_bytes());
        }
        hasher.finalize_xof().fill(&mut id);
        let fields = fields.iter().map(Pointer::split_at_wildcards).collect();
        Self { id: IndexId(id), fields, resolver: table.shape.resolver, eviction }
    }

    /// Returns the identity.
    pub fn id(&self) -> IndexId {
        self.id
    }

    /// Returns the number of fields.
    pub fn field_count(&self) -> usize {
        self.fields.len()
    }

    /// Returns the entries of the item `key`, sorted and distinct. Expiry does not affect them.
    pub fn entries(&self, key: &[u8], state: &ItemState) -> Vec<Box<[u8]>> {
        if self.fields.is_empty() {
            return state
                .last_write_ms()
                .filter(|_| self.eviction.allows(state.key_size(0)))
                .map(|ms| Self::last_write_entry(ms, key))
                .into_iter()
                .collect();
        }
        if let VisibleItem::Value(value, _) = self.resolver.resolver().visible(state)
            && let Some(entries) = self.entries_without_arrays(key, value)
        {
            return entries;
        }
        self.combined_entries(key, state)
    }

    /// Returns the entry of `value`, if it has one. It returns `None` if a field is an array or lies under a `*`.
    ///
    /// Nearly all writes are such, and listing combinations would take them several times as long.
    fn entries_without_arrays(
        &self,
        key: &[u8],
        value: VisibleValue<'_>,
    ) -> Option<Vec<Box<[u8]>>> {
        let mut entry = Vec::with_capacity(ENTRY_OVERHEAD_BYTES + key.len());
        for field in &self.fields {
            let [pointer] = field.as_slice() else { return None };
            match value.at_most(pointer, 1) {
                Some(found) if matches!(found.as_str().as_bytes(), [b'[', ..]) => return None,
                Some(found) => found.push_sort_key(&mut entry),
                None if entry.is_empty() => return Some(Vec::new()),
                None => entry.push(MISSING),
            }
        }
        entry.truncate(VALUES_BYTES_MAX);
        entry.push(SEPARATOR);
        entry.extend_from_slice(key);
        Some(vec![entry.as_slice().into()])
    }

    /// Returns an entry for each combination of the fields' elements.
    fn combined_entries(&self, key: &[u8], state: &ItemState) -> Vec<Box<[u8]>> {
        // A container with more elements gives the same entry.
        let values = self.read(state, ITEM_ENTRIES_MAX + 1);
        if has_too_many(&values, key) {
            return vec![entry(&[], key)];
        }
        let mut entries: Vec<_> =
            values.iter().flat_map(Combinations::list).map(|values| entry(&values, key)).collect();
        entries.sort_unstable();
        entries.dedup();
        entries
    }

    /// Returns the item's key within an entry.
    pub fn key_of(entry: &[u8]) -> Option<&[u8]> {
        entry.splitn(2, |byte| *byte == SEPARATOR).nth(1)
    }

    /// Reads the fields of each visible value that has the first one. It may stop after `elements_max` elements.
    fn read(&self, state: &ItemState, elements_max: usize) -> Vec<Combinations> {
        let fields: Vec<_> = self.fields.iter().map(Vec::as_slice).enumerate().collect();
        let read = |value: VisibleValue<'_>| Combinations::read(value, &fields, elements_max);
        match self.resolver.resolver().visible(state) {
            VisibleItem::Absent => Vec::new(),
            VisibleItem::Value(value, _) => read(value).into_iter().collect(),
            VisibleItem::Siblings(siblings) => {
                siblings.values().filter_map(|(json, _)| read(VisibleValue::Json(json))).collect()
            }
        }
    }
}

fn has_too_many(values: &[Combinations], key: &[u8]) -> bool {
    if values.iter().map(Combinations::count).fold(0, usize::saturating_add) > ITEM_ENTRIES_MAX {
        return true;
    }
    let of_entries = values.iter().map(|value| {
        let mean_bytes = value.mean_bytes().min(VALUES_BYTES_MAX);
        value.count() * (ENTRY_OVERHEAD_BYTES + mean_bytes + key.len())
    });
    let value_bytes: usize = values.iter().map(Combinations::bytes).sum();
    of_entries.sum::<usize>() > FREE_BYTES + GROWTH_MAX * value_bytes
}

fn entry(sort_keys: &[&[u8]], key: &[u8]) -> Box<[u8]> {
    let values: Vec<_> =
        sort_keys.iter().copied().flatten().copied().take(VALUES_BYTES_MAX).collect();
    [&values[..], &[SEPARATOR], key].concat().into()
}

fn cut(values: &[u8]) -> &[u8] {
    &values[..values.len().min(VALUES_BYTES_MAX)]
}

/// A table with `bytes_max` has an index without fields or a name, which orders its keys for eviction.
///
/// An entry's value is the time of the key's last write, in hexadecimal digits. A tombstone has no entry, and
/// neither has a key that the policy spares. Otherwise the first eviction after each start would have to skip them all.
impl Index {
    /// Returns the index by last write, if `table` has a bound.
    pub fn by_last_write(table: &TableDefinition) -> Option<Self> {
        let definition = IndexDefinition { fields: Vec::new() };
        table.shape.schema.bytes_max.map(|_| Self::new(table, &definition))
    }

    /// Returns the time in one of its entries, or 0 for the position before the first.
    pub fn last_write_of(entry: &[u8]) -> u64 {
        let digits = entry
            .iter()
            .take(LAST_WRITE_DIGITS)
            .filter_map(|digit| char::from(*digit).to_digit(16));
        digits.fold(0, |ms, digit| ms << 4 | u64::from(digit))
    }

    pub(crate) fn last_write_entry(written_ms: u64, key: &[u8]) -> Box<[u8]> {
        entry(&[format!("{written_ms:0LAST_WRITE_DIGITS$x}").as_bytes()], key)
    }
}

#[cfg(test)]
mod tests;
