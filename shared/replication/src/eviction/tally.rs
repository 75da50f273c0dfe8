//! A key expires without a write, so a sum of writes would count it for ever. A list of all deadlines would grow with
//! the table.
//!
//! So a tally sums its keys by spans of deadlines. The first spans are single milliseconds. Further ones are as wide as
//! a thousandth of their distance, so their number grows only with the logarithm of the longest TTL.

use std::collections::BTreeMap;

use tombolo_datatypes::redis::KeySize;

use crate::{EvictionPolicy, Schema};

/// Up to this many spans, each new deadline gets its own.
const EXACT_SPANS: usize = 4_096;

/// The time until a deadline, divided by the width of its span.
const SPAN_DIVISOR: u64 = 1_024;

/// Sums over keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyTotals {
    /// The keys that exist.
    pub keys: u64,
    /// The keys with a deadline.
    pub expiring: u64,
    /// The size, as `bytes_max` counts it.
    pub bytes: u64,
    /// The part of that size which has no deadline.
    pub persistent_bytes: u64,
    deadline_sum_ms: u128,
}

impl KeyTotals {
    fn of(size: KeySize) -> Self {
        let deadline = size.deadline.filter(|_| size.exists);
        Self {
            keys: size.exists.into(),
            expiring: deadline.is_some().into(),
            bytes: size.bytes,
            persistent_bytes: if size.deadline.is_none() { size.bytes } else { 0 },
            deadline_sum_ms: deadline.unwrap_or(0).into(),
        }
    }

    /// Returns the size to which evictions shrink these keys: the bound, or the keys that the policy spares if they are
    /// more. Returns `None` without a bound.
    pub fn eviction_target(&self, schema: &Schema) -> Option<u64> {
        let spared_bytes = match schema.eviction {
            EvictionPolicy::AllKeys => 0,
            EvictionPolicy::Volatile => self.persistent_bytes,
        };
        schema.bytes_max.map(|bytes_max| bytes_max.max(spared_bytes))
    }

    /// Returns the mean time that the expiring keys have left.
    pub fn mean_ttl_ms(&self, now_ms: u64) -> u64 {
        let deadline = self.deadline_sum_ms.checked_div(self.expiring.into()).unwrap_or(0);
        u64::try_from(deadline).unwrap_or(u64::MAX).saturating_sub(now_ms)
    }

    fn add(&mut self, part: Self) {
        self.keys += part.keys;
        self.expiring += part.expiring;
        self.bytes += part.bytes;
        self.persistent_bytes += part.persistent_bytes;
        self.deadline_sum_ms += part.deadline_sum_ms;
    }

    fn subtract(&mut self, part: Self) {
        self.keys = self.keys.saturating_sub(part.keys);
        self.expiring = self.expiring.saturating_sub(part.expiring);
        self.bytes = self.bytes.saturating_sub(part.bytes);
        self.persistent_bytes = self.persistent_bytes.saturating_sub(part.persistent_bytes);
        self.deadline_sum_ms = self.deadline_sum_ms.saturating_sub(part.deadline_sum_ms);
    }
}

#[derive(Clone, Copy, Debug)]
struct DeadlineSpan {
    first_ms: u64,
    totals: KeyTotals,
}

/// The totals of a table's keys that have not expired.
#[derive(Debug, Default)]
pub struct KeyTally {
    totals: KeyTotals,
    /// Disjoint spans, by their last deadline.
    spans: BTreeMap<u64, DeadlineSpan>,
    now_ms: u64,
}

impl KeyTally {
    /// Returns the totals at [`Self::now_ms`].
    pub fn totals(&self) -> KeyTotals {
        self.totals
    }

    /// Returns the latest time that it was advanced to.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Drops the spans that have passed, and returns the number of their keys.
    pub fn advance(&mut self, now_ms: u64) -> u64 {
        self.now_ms = self.now_ms.max(now_ms);
        let before = self.totals.keys;
        while let Some(first) = self.spans.first_entry().filter(|first| *first.key() <= now_ms) {
            self.totals.subtract(first.remove().totals);
        }
        before - self.totals.keys
    }

    /// Counts a key.
    pub fn add(&mut self, size: KeySize) {
        let part = KeyTotals::of(size);
        if let Some(at_ms) = size.deadline {
            if at_ms > self.now_ms && self.span_of(at_ms).is_none() {
                self.cover(at_ms);
            }
            let Some((_, span)) = self.span_of(at_ms) else { return };
            span.totals.add(part);
        }
        self.totals.add(part);
    }

    /// Takes back an earlier [`Self::add`].
    pub fn remove(&mut self, size: KeySize) {
        let part = KeyTotals::of(size);
        if let Some(at_ms) = size.deadline {
            let Some((&last_ms, span)) = self.span_of(at_ms) else { return };
            span.totals.subtract(part);
            if span.totals.bytes == 0 {
                self.spans.remove(&last_ms);
            }
        }
        self.totals.subtract(part);
    }

    fn span_of(&mut self, at_ms: u64) -> Option<(&u64, &mut DeadlineSpan)> {
        self.spans.range_mut(at_ms..).next().filter(|(_, span)| span.first_ms <= at_ms)
    }

    /// Widens a neighbouring span to a deadline, or begins a new one.
    fn cover(&mut self, at_ms: u64) {
        let is_exact = self.spans.len() < EXACT_SPANS;
        let width_ms = if is_exact { 0 } else { (at_ms - self.now_ms) / SPAN_DIVISOR };
        if let Some((&last_ms, &earlier)) = self.spans.range(..at_ms).next_back()
            && at_ms - earlier.first_ms <= width_ms
        {
            self.spans.remove(&last_ms);
            self.spans.insert(at_ms, earlier);
        } else if let Some((last_ms, later)) = self.spans.range_mut(at_ms..).next()
            && last_ms - at_ms <= width_ms
        {
            later.first_ms = at_ms;
        } else {
            self.spans
                .insert(at_ms, DeadlineSpan { first_ms: at_ms, totals: KeyTotals::default() });
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn many_deadlines_share_few_spans_and_count_a_thousandth_longer() {
        let size = |nth: u64| KeySize { exists: true, bytes: 1, deadline: Some(1_000_000 + nth) };
        let mut tally = KeyTally::default();
        (0..50_000).for_each(|nth| tally.add(size(nth * 7_919 % 50_000)));
        assert!(tally.spans.len() < EXACT_SPANS + 200);
        assert!((24_000..=25_001).contains(&tally.advance(1_025_000)));
        tally.add(KeySize { deadline: None, ..size(0) });
        (0..50_000).for_each(|nth| tally.remove(size(nth)));
        assert_eq!(
            tally.totals(),
            KeyTotals { keys: 1, bytes: 1, persistent_bytes: 1, ..KeyTotals::default() }
        );
        assert!(tally.spans.is_empty());
    }

    proptest! {
        #[test]
        fn a_tally_equals_a_count_of_the_unexpired_keys(
            writes in prop::collection::vec((0..6_usize, any::<bool>(), 1..99_u64, prop::option::of(0..60_u64)), 0..50),
        ) {
            let mut tally = KeyTally::default();
            let mut sizes = [KeySize::default(); 6];
            for (now_ms, (key, exists, bytes, deadline)) in (0..).zip(writes) {
                tally.advance(now_ms);
                tally.remove(sizes[key]);
                sizes[key] = KeySize { exists, bytes, deadline };
                tally.add(sizes[key]);
                let mut counted = KeyTotals::default();
                for size in sizes.iter().filter(|size| size.bytes_at(now_ms) > 0) {
                    counted.add(KeyTotals::of(*size));
                }
                prop_assert_eq!(tally.totals(), counted);
            }
        }
    }
}
