//! Three regions see a cache 10 MB above its bound. If each evicted that, the cache would lose 30 MB.
//!
//! So a region evicts its *debt*: the excess that its own clients have added. Its writers wait while that is large.
//! Some excess is nobody's debt, as after a lowered bound. The regions take turns at that, the latest writers first,
//! and each stands back while an earlier one evicts.
//!
//! All writers see the same oldest keys, and three evictions of one key free its space once. So each prefers a share of
//! the keys, by hash. Fixed shares would let an idle region evict what the others read.

use std::collections::BTreeMap;

use tombolo_causality::RegionId;

use super::name_hash;
use crate::Key;

/// The bound, divided by the sum of all debts at which writers wait.
const SLACK_DIVISOR: u64 = 10;

/// A region evicts this part of the bound beyond its duty, so that not every write needs an eviction.
const AHEAD_DIVISOR: u64 = 100;
const AHEAD_BYTES: u64 = 256 << 10;

/// A region counts as a writer until another has written this much later.
const WRITER_MS: u64 = 5_000;

/// The wait of the first region, in which the evictions of others may arrive.
const FIRST_TURN_MS: u64 = 300;
/// The further wait of each next region.
const TURN_MS: u64 = 1_500;

/// After this time without an eviction, a debt no longer holds writers back.
const STALL_MS: u64 = 5_000;

/// The size of a cache.
#[derive(Clone, Copy, Debug)]
pub struct CacheFill {
    /// The size, unless the keys are still being counted.
    pub bytes: Option<u64>,
    /// The bound.
    pub bytes_max: u64,
    /// The number of regions that may write: 1 with a home.
    pub regions: usize,
}

impl CacheFill {
    /// Returns the debt at which a region's writers wait.
    pub fn slack(self) -> u64 {
        (self.bytes_max / SLACK_DIVISOR / self.regions.max(1) as u64).max(1)
    }

    /// Returns the size beyond the bound. An unknown size may have any.
    pub fn excess(self) -> u64 {
        self.bytes.map_or(u64::MAX, |bytes| bytes.saturating_sub(self.bytes_max))
    }

    /// Returns the excess that the debts of all regions do not explain.
    fn overflow(self) -> u64 {
        self.bytes.map_or(0, |_| self.excess().saturating_sub(self.bytes_max / SLACK_DIVISOR))
    }
}

/// The keys that a region evicts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyShare {
    place: usize,
    writers: usize,
}

impl KeyShare {
    pub(super) const ALL: Self = Self { place: 0, writers: 1 };

    pub(super) fn contains(self, key: &Key) -> bool {
        name_hash(key.as_str()) % self.writers as u64 == self.place as u64
    }
}

/// One region's part in keeping a table within its bound. Its times come from a monotonic clock.
#[derive(Debug)]
pub struct EvictionDuty {
    own: RegionId,
    debt: u64,
    /// The overflow that other regions' writes have added, as when a cut heals. It waits for no turn.
    overflow: u64,
    /// The last time at which the region evicted, or owed nothing.
    progress_ms: u64,
    /// The start of the wait for a turn.
    exceeded_ms: Option<u64>,
    written_ms: BTreeMap<RegionId, u64>,
    evicted_ms: BTreeMap<RegionId, u64>,
}

impl EvictionDuty {
    /// Creates the duty of the region `own`.
    pub fn new(own: RegionId) -> Self {
        Self {
            own,
            debt: 0,
            overflow: 0,
            progress_ms: 0,
            exceeded_ms: None,
            written_ms: BTreeMap::new(),
            evicted_ms: BTreeMap::new(),
        }
    }

    /// Records a change that has grown the table by `growth` bytes, to `fill` if it has a bound.
    pub fn record_write(
        &mut self,
        author: RegionId,
        growth: u64,
        fill: Option<CacheFill>,
        now_ms: u64,
    ) {
        self.written_ms.insert(author, now_ms);
        let Some(fill) = fill else { return };
        if self.owed() == 0 {
            self.progress_ms = now_ms;
        }
        // A lone writer, or the author of a huge write, is about to evict for it.
        let may_go_unpaid = self.written_ms.len() > 1 && growth <= fill.bytes_max / SLACK_DIVISOR;
        if author == self.own {
            // Far above a lowered bound, a write pays twice. Fast writers would otherwise refill all that is evicted.
            let must_shrink = fill.overflow() > self.owed() + growth;
            self.debt += if must_shrink { 2 * growth } else { growth };
        } else if may_go_unpaid {
            self.overflow += growth;
        }
        self.follow(fill, now_ms);
    }

    /// Records an eviction that has freed `freed` bytes here.
    pub fn record_eviction(&mut self, author: RegionId, freed: u64, now_ms: u64) {
        self.evicted_ms.insert(author, now_ms);
        if author == self.own {
            self.overflow = self.overflow.saturating_sub(freed.saturating_sub(self.debt));
            self.debt = self.debt.saturating_sub(freed);
            self.progress_ms = now_ms;
        }
    }

    /// Records that the region cannot evict now. Its wait for a turn begins again.
    pub fn postpone(&mut self) {
        self.exceeded_ms = None;
    }

    /// Returns the bytes to evict now. `members` are in the same order everywhere.
    pub fn due_bytes(&mut self, fill: CacheFill, members: &[RegionId], now_ms: u64) -> u64 {
        self.follow(fill, now_ms);
        if fill.bytes.is_none() || fill.excess() == 0 {
            return 0;
        }
        let takes_all = fill.regions == 1 || self.is_on_duty(members, now_ms);
        match if takes_all { fill.excess() } else { self.owed().min(fill.excess()) } {
            0 => 0,
            due => due + (fill.bytes_max / AHEAD_DIVISOR).min(AHEAD_BYTES),
        }
    }

    /// True if another write may begin, while writes of `admitted_bytes` are under way.
    pub fn has_room(&mut self, fill: CacheFill, admitted_bytes: u64, now_ms: u64) -> bool {
        self.follow(fill, now_ms);
        let free = fill.bytes.map_or(0, |bytes| fill.bytes_max.saturating_sub(bytes));
        self.is_stalled(now_ms) || self.owed() + admitted_bytes < fill.slack() + free
    }

    /// Returns the keys to evict first. All regions evict an overflow at once, so they then choose alike.
    pub fn share(&self, fill: CacheFill) -> KeyShare {
        match self.writers().position(|writer| writer == self.own) {
            Some(place) if fill.regions > 1 && fill.overflow() == 0 => {
                KeyShare { place, writers: self.writers().count() }
            }
            _ => KeyShare::ALL,
        }
    }

    fn owed(&self) -> u64 {
        self.debt + self.overflow
    }

    fn is_stalled(&self, now_ms: u64) -> bool {
        self.owed() > 0 && now_ms >= self.progress_ms + STALL_MS
    }

    /// Forgives what deletions, expiry and other regions have freed.
    fn follow(&mut self, fill: CacheFill, now_ms: u64) {
        // After a stall, writers must not wait for all that has piled up.
        let owed_max = if self.is_stalled(now_ms) { fill.slack() } else { u64::MAX };
        self.debt = self.debt.min(fill.excess()).min(owed_max);
        self.overflow = self.overflow.min(fill.overflow()).min(owed_max);
        if fill.excess() == 0 {
            self.exceeded_ms = None;
        }
    }

    fn writers(&self) -> impl Iterator<Item = RegionId> {
        let latest_ms = self.written_ms.values().copied().max().unwrap_or(0);
        let recent = self.written_ms.iter().filter(move |(_, ms)| **ms + WRITER_MS >= latest_ms);
        recent.map(|(region, _)| *region)
    }

    fn is_on_duty(&mut self, members: &[RegionId], now_ms: u64) -> bool {
        let mut quiet_since_ms = *self.exceeded_ms.get_or_insert(now_ms);
        let writers: Vec<_> = self.writers().collect();
        let others = members.iter().filter(|member| !writers.contains(member));
        // After a restart the latest writer is unknown, and may be taking its turn.
        let mut wait_ms = if writers.is_empty() { TURN_MS } else { FIRST_TURN_MS };
        for earlier in writers.iter().chain(others).take_while(|region| **region != self.own) {
            quiet_since_ms = quiet_since_ms.max(self.evicted_ms.get(earlier).copied().unwrap_or(0));
            wait_ms += TURN_MS;
        }
        now_ms >= quiet_since_ms + wait_ms
    }
}
