//! A million sessions have a million deadlines, and only the next ones matter. The schedule holds those before a bound.
//! Writes keep them exact, and a page from storage moves the bound on.
//!
//! A timer for each key would take too much memory, and the expiry sweep comes too late, because it waits for all
//! regions.
//!
//! ```text
//! storage, writes ─▶ upcoming ─ its time comes ─▶ passed ─ no renewal is on its way ─▶ announced
//! ```

use core::ops::Range;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_region::{DeadlineEntry, DeadlinePage};

/// A page reaches this far into the future. The next is read when half of that is left.
const LOOKAHEAD_MS: u64 = 20_000;

#[derive(Debug)]
pub(super) struct ExpirySchedule {
    upcoming: BTreeSet<DeadlineEntry>,
    upcoming_bytes: usize,
    /// Each has the time at which it was noticed.
    passed: BTreeMap<DeadlineEntry, u64>,
    passed_bytes: usize,
    /// Every deadline before it is upcoming, passed or announced.
    bound: DeadlineEntry,
    /// No later deadline has been announced.
    announced: DeadlineEntry,
    loading: Option<LoadingPage>,
    /// The limit of the upcoming deadlines, and that of the passed ones.
    bytes_max: usize,
    /// The late deadlines that had no room.
    pub(super) dropped: u64,
}

#[derive(Debug)]
struct LoadingPage {
    end: DeadlineEntry,
    /// The deadlines that writes have ended. The page may still list them.
    removed: BTreeSet<DeadlineEntry>,
}

impl ExpirySchedule {
    /// Creates the schedule of the deadlines after `now_ms`.
    pub(super) fn new(now_ms: u64, bytes_max: usize) -> Self {
        Self {
            upcoming: BTreeSet::new(),
            upcoming_bytes: 0,
            passed: BTreeMap::new(),
            passed_bytes: 0,
            bound: DeadlineEntry::start_of(now_ms + 1),
            announced: DeadlineEntry::start_of(now_ms),
            loading: None,
            bytes_max,
            dropped: 0,
        }
    }

    /// Forgets all that is not announced, so that it is read again.
    pub(super) fn restart(&mut self, now_ms: u64) {
        let first_ms = self.next_ms().min(self.first_passed_ms().unwrap_or(now_ms));
        *self = Self::new(first_ms.saturating_sub(1).max(self.announced.at_ms), self.bytes_max);
    }

    pub(super) fn insert(&mut self, entry: DeadlineEntry) {
        let end = self.loading.as_ref().map_or(&self.bound, |page| &page.end);
        let bytes = entry.bytes();
        if entry < *end && !self.passed.contains_key(&entry) && self.upcoming.insert(entry) {
            self.upcoming_bytes += bytes;
        }
        while self.upcoming_bytes > self.bytes_max
            && let Some(last) = self.upcoming.pop_last()
        {
            self.upcoming_bytes -= last.bytes();
            // A page from there on would repeat deadlines that have passed.
            let is_late = self.passed.last_key_value().is_some_and(|(passed, _)| last < *passed);
            if is_late || last <= self.announced {
                self.dropped += 1;
                continue;
            }
            if let Some(page) = self.loading.as_mut().filter(|page| last < page.end) {
                page.end = last.clone();
            }
            if last < self.bound {
                self.bound = last;
            }
        }
    }

    /// True if a key's current deadline has yet to be announced.
    pub(super) fn is_pending(&self, entry: &DeadlineEntry) -> bool {
        *entry >= self.bound || self.upcoming.contains(entry) || self.passed.contains_key(entry)
    }

    pub(super) fn remove(&mut self, entry: DeadlineEntry) {
        if self.upcoming.remove(&entry) {
            self.upcoming_bytes -= entry.bytes();
        } else if self.passed.remove(&entry).is_some() {
            self.passed_bytes -= entry.bytes();
        }
        if let Some(page) = self.loading.as_mut().filter(|page| entry < page.end) {
            page.removed.insert(entry);
        }
    }

    /// Returns the range and the size of the next page, if it is due. Its view must be taken after this call.
    pub(super) fn begin_page(&mut self, now_ms: u64) -> Option<(Range<DeadlineEntry>, usize)> {
        let has_room = self.upcoming_bytes <= self.bytes_max / 2;
        if self.loading.is_some() || !has_room || self.bound.at_ms > now_ms + LOOKAHEAD_MS / 2 {
            return None;
        }
        let end = DeadlineEntry::start_of(now_ms + LOOKAHEAD_MS);
        self.loading = Some(LoadingPage { end: end.clone(), removed: BTreeSet::new() });
        Some((self.bound.clone()..end, self.bytes_max - self.upcoming_bytes))
    }

    /// Takes the page, or `None` if it could not be read.
    pub(super) fn end_page(&mut self, page: Option<DeadlinePage>) {
        let Some(loading) = self.loading.take() else { return };
        let mut entries = Vec::new();
        if let Some(page) = page {
            self.bound = page.end.min(loading.end);
            entries = page.entries;
        }
        // These would take the room of the next page, which lists them again.
        let beyond = self.upcoming.split_off(&self.bound);
        self.upcoming_bytes -= beyond.iter().map(DeadlineEntry::bytes).sum::<usize>();
        for entry in entries.into_iter().filter(|entry| !loading.removed.contains(entry)) {
            self.insert(entry);
        }
    }

    /// Returns the time before which all deadlines have passed.
    pub(super) fn next_ms(&self) -> u64 {
        self.upcoming.first().map_or(self.bound.at_ms, |first| first.at_ms.min(self.bound.at_ms))
    }

    pub(super) fn first_passed_ms(&self) -> Option<u64> {
        self.passed.first_key_value().map(|(entry, _)| entry.at_ms)
    }

    /// Returns the next deadline whose time has come.
    pub(super) fn pass(&mut self, now_ms: u64) -> Option<DeadlineEntry> {
        let first = self.upcoming.first()?;
        if first.at_ms > now_ms || *first >= self.bound || self.passed_bytes > self.bytes_max {
            return None;
        }
        let entry = self.upcoming.pop_first()?;
        self.upcoming_bytes -= entry.bytes();
        self.passed_bytes += entry.bytes();
        self.passed.insert(entry.clone(), now_ms);
        Some(entry)
    }

    /// Takes the first passed deadline, if `is_final` holds for its time and the time at which it was noticed.
    pub(super) fn announce(
        &mut self,
        is_final: impl Fn(u64, u64) -> bool,
    ) -> Option<DeadlineEntry> {
        let first = self.passed.first_entry()?;
        if !is_final(first.key().at_ms, *first.get()) {
            return None;
        }
        let (entry, _) = first.remove_entry();
        self.passed_bytes -= entry.bytes();
        if entry > self.announced {
            self.announced = entry.clone();
        }
        Some(entry)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId};
    use tombolo_replication::{ItemKey, Key, TableId};

    use super::*;

    fn entry(at_ms: u64, key: &str) -> DeadlineEntry {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let table = TableId(Dot::new(replica, 1));
        DeadlineEntry::new(at_ms, &ItemKey { table, key: Key::new(key).unwrap() })
    }

    fn page(stored: &[DeadlineEntry], range: Range<DeadlineEntry>) -> DeadlinePage {
        let entries = stored.iter().filter(|entry| range.contains(entry)).cloned().collect();
        DeadlinePage { entries, end: range.end, is_incomplete: false }
    }

    fn announced(schedule: &mut ExpirySchedule, now_ms: u64) -> Vec<DeadlineEntry> {
        while schedule.pass(now_ms).is_some() {}
        core::iter::from_fn(|| schedule.announce(|_, _| true)).collect()
    }

    #[test]
    fn a_renewal_during_a_read_beats_the_page() {
        let mut schedule = ExpirySchedule::new(0, 1 << 20);
        let (range, _) = schedule.begin_page(0).unwrap();
        schedule.remove(entry(5, "a"));
        schedule.insert(entry(9, "a"));
        schedule.insert(entry(6, "b"));
        assert_eq!(announced(&mut schedule, 7), []);
        schedule.end_page(Some(page(&[entry(5, "a"), entry(6, "b")], range)));
        assert_eq!(announced(&mut schedule, 7), [entry(6, "b")]);
        assert!(!schedule.is_pending(&entry(6, "b")) && schedule.is_pending(&entry(9, "a")));
        assert_eq!(announced(&mut schedule, 9), [entry(9, "a")]);
    }

    #[test]
    fn deadlines_beyond_the_memory_are_read_again_and_announced_once() {
        let stored: Vec<_> = (10..50).map(|nth| entry(5, &nth.to_string())).collect();
        let mut schedule = ExpirySchedule::new(0, 3 * stored[0].bytes());
        let mut all = Vec::new();
        while let Some((range, _)) = schedule.begin_page(5) {
            schedule.end_page(Some(page(&stored, range)));
            assert!(schedule.upcoming.len() <= 3);
            all.extend(announced(&mut schedule, 5));
        }
        assert_eq!(all, stored);
    }

    #[test]
    fn a_restart_reads_only_what_is_not_announced() {
        let stored = [entry(5, "a"), entry(6, "b")];
        let mut schedule = ExpirySchedule::new(0, 1 << 20);
        for expected in stored.clone() {
            let (range, _) = schedule.begin_page(5).unwrap();
            schedule.end_page(Some(page(&stored, range)));
            assert_eq!(announced(&mut schedule, expected.at_ms), [expected]);
            schedule.restart(8);
        }
    }
}
