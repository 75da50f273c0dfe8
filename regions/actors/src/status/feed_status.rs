//! The feed's status dates the journal's segments, and tells how far back the feed reaches.
//!
//! A feed that is set to keep a day keeps minutes if its bytes end first. The reach derives from the head of the
//! oldest segment, so it needs no record of its own, and holds right after a restart.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_causality::HybridTimestamp;
use tombolo_protocol::decode_position;
use tombolo_replication::retention::FeedAllowance;
use tombolo_settings::Settings;
use tombolo_storage::journal::JournalReader;

use crate::host::clock::{monotonic_ms, ms};
use crate::status::region_clock::RegionClock;

/// The part of the past that the change feed covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedExtent {
    /// The age of the oldest position from which the feed continues.
    pub reach: Duration,
    /// The size of the journal, including what only a peer still needs.
    pub bytes: u64,
    /// The most journal that is kept for the feed now.
    pub bytes_max: u64,
    /// True if `bytes_max` ends the feed before `changes.retention_s` does.
    pub is_cut_short: bool,
}

#[derive(Debug)]
pub(crate) struct FeedStatus {
    segment_bytes: u64,
    clock: Arc<RegionClock>,
    /// The monotonic time at which this run began.
    started_ms: u64,
    state: Mutex<FeedState>,
}

#[derive(Debug)]
struct FeedState {
    allowance: FeedAllowance,
    /// The last time at which each segment was seen open, in monotonic ms.
    open_at_ms: BTreeMap<u64, u64>,
    /// The time of the region's first change in ms since 1970, or `u64::MAX` if it is unknown.
    began_ms: u64,
    /// The last time at which a state transfer was seen running, in monotonic ms.
    transferred_at_ms: Option<u64>,
}

impl FeedStatus {
    pub(crate) fn new(
        Settings { changes, journal, .. }: &Settings,
        clock: Arc<RegionClock>,
    ) -> Self {
        let bytes_max = changes.bytes_max.unwrap_or(u64::MAX);
        let state = FeedState {
            allowance: FeedAllowance::new(
                ms(changes.retention),
                bytes_max,
                journal.journal_bytes_max,
            ),
            open_at_ms: BTreeMap::new(),
            began_ms: u64::MAX,
            transferred_at_ms: None,
        };
        let segment_bytes = journal.segment_bytes;
        Self { segment_bytes, clock, started_ms: monotonic_ms(), state: Mutex::new(state) }
    }

    pub(crate) fn allowance(&self) -> FeedAllowance {
        self.state.lock().allowance
    }

    /// Lowers the allowance, because the disk is full while the journal takes `kept_bytes`.
    pub(crate) fn give_way(&self, now_ms: u64, kept_bytes: u64) {
        self.state.lock().allowance.give_way(now_ms, kept_bytes);
    }

    /// Records that the journal has the segments from `first` to `open`.
    pub(crate) fn record_segments(&self, now_ms: u64, first: u64, open: u64) {
        let mut state = self.state.lock();
        state.open_at_ms.insert(open, now_ms);
        // The last released segment dates the start of the feed.
        state.open_at_ms = state.open_at_ms.split_off(&first.saturating_sub(1));
    }

    /// Records that a state transfer is running. It ends all earlier positions.
    pub(crate) fn record_transfer(&self, now_ms: u64) {
        self.state.lock().transferred_at_ms = Some(now_ms);
    }

    pub(crate) fn record_first_change(&self, stamp: HybridTimestamp) {
        let mut state = self.state.lock();
        state.began_ms = state.began_ms.min(stamp.millis());
    }

    /// Returns the time since the end of `segment`, whose highest stamp is `stamp`.
    pub(crate) fn age_ms(&self, now_ms: u64, segment: u64, stamp: HybridTimestamp) -> u64 {
        // Stamps date only the segments of earlier runs: a change may arrive long after its stamp.
        match self.state.lock().open_at_ms.range(..=segment).next_back() {
            Some((_, open_at_ms)) => now_ms.saturating_sub(*open_at_ms),
            None => self.age_before_start_ms(now_ms, stamp.millis()),
        }
    }

    /// Returns the age of what an earlier run has stamped at `stamp_ms`. A wrong stamp cannot make it younger than this run.
    fn age_before_start_ms(&self, now_ms: u64, stamp_ms: u64) -> u64 {
        self.clock.now_ms().saturating_sub(stamp_ms).max(now_ms.saturating_sub(self.started_ms))
    }

    pub(crate) fn extent(&self, journal: &JournalReader) -> FeedExtent {
        let now_ms = monotonic_ms();
        let bytes = journal.retained_bytes();
        let released_age_ms = self.released_age_ms(now_ms, journal);
        let state = self.state.lock();
        let journal_ms =
            released_age_ms.unwrap_or_else(|| self.age_before_start_ms(now_ms, state.began_ms));
        let transfer_ms = state.transferred_at_ms.map_or(u64::MAX, |at| now_ms.saturating_sub(at));
        FeedExtent {
            reach: Duration::from_millis(journal_ms.min(transfer_ms)),
            bytes,
            bytes_max: state.allowance.bytes(now_ms),
            is_cut_short: released_age_ms.is_some_and(|age_ms| {
                state.allowance.is_cut_short(now_ms, age_ms, bytes, self.segment_bytes)
            }),
        }
    }

    /// Returns the age of the last released segment, or `None` if the journal is whole.
    fn released_age_ms(&self, now_ms: u64, journal: &JournalReader) -> Option<u64> {
        let first = journal.segments().into_iter().next().filter(|first| first.number > 1)?;
        // No feed starts at an unreadable head.
        let Ok(head) = decode_position(&first.head) else { return Some(0) };
        Some(self.age_ms(now_ms, first.number - 1, head.stamp_floor))
    }
}
