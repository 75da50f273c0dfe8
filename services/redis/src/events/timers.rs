//! A session is renewed in Dublin just before its deadline, and Virginia learns of that just after. `expired` would
//! end the session there for nothing.
//!
//! So a deadline has two moments. Caches are invalidated at once, because readers no longer see the key. `expired`
//! waits until the earlier writes of this region and of the others have arrived, but only briefly for a lost region.

use core::future::pending;
use core::time::Duration;
use std::collections::VecDeque;

use futures_util::future::LocalBoxFuture;
use tokio::time::{sleep, timeout};
use tombolo_region::{DeadlinePage, RestrictedRegion};

use super::schedule::ExpirySchedule;
use super::{DatabaseTables, memory_share};
use crate::tracking::DatabaseKey;

/// The memory of the deadlines that are read ahead.
const EXPIRY_SCHEDULE_BYTES_MAX: usize = 16 << 20;

/// The time for which `expired` waits for the writes of other regions.
const EXPIRED_WAIT_MAX: Duration = Duration::from_secs(1);

/// The time for which it waits for a leader that cannot commit.
const LEADER_WAIT: Duration = Duration::from_secs(5);

/// If deadlines pass this much too late, all caches are invalidated.
const LATE_MS: u64 = 1_000;

/// The shortest and the longest sleep.
const TICK: Duration = Duration::from_millis(5);
const IDLE: Duration = Duration::from_secs(1);

/// The keys that expire in one turn, between which writes get theirs.
pub(super) const TURN_KEYS: usize = 1_024;

pub(super) struct ExpiryTimers {
    region: RestrictedRegion,
    pub(super) schedule: ExpirySchedule,
    page: Option<LocalBoxFuture<'static, Option<DeadlinePage>>>,
    /// A future that yields the next value of `committed_ms`.
    commit: Option<LocalBoxFuture<'static, u64>>,
    /// The notifier has this region's writes from before this time.
    committed_ms: u64,
    /// The notifier has the writes of all regions from before this time.
    complete_ms: u64,
    /// The keys to invalidate once more, each with its time. A home with a slower clock may still have served them.
    repeats: VecDeque<(u64, DatabaseKey)>,
    repeats_bytes: usize,
    bytes_max: usize,
    late_at_ms: u64,
}

/// The results of a wait. They hold only once the writes that are queued by then are applied.
#[derive(Default)]
pub(super) struct TimerFindings {
    page: Option<PageOutcome>,
    committed_ms: u64,
    complete_ms: u64,
}

enum PageOutcome {
    Read(DeadlinePage),
    Failed,
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

/// Waits for the future in `slot`, if there is one, and then removes it.
async fn finish<T>(slot: &mut Option<LocalBoxFuture<'static, T>>) -> T {
    let Some(future) = slot else { return pending().await };
    let output = future.await;
    *slot = None;
    output
}

impl ExpiryTimers {
    pub(super) fn new(region: &RestrictedRegion, now_ms: u64) -> Self {
        let bytes_max = memory_share(region, EXPIRY_SCHEDULE_BYTES_MAX);
        Self {
            region: region.clone(),
            schedule: ExpirySchedule::new(now_ms, bytes_max),
            page: None,
            commit: None,
            committed_ms: 0,
            complete_ms: 0,
            repeats: VecDeque::new(),
            repeats_bytes: 0,
            bytes_max,
            late_at_ms: 0,
        }
    }

    /// Reads the deadlines again, because writes were missed.
    pub(super) fn restart(&mut self) {
        self.page = None;
        self.schedule.restart(self.region.expiry_ms());
    }

    /// Waits for `writes`, or until a deadline may need work.
    pub(super) async fn wait(&mut self, writes: impl Future<Output = ()>) -> TimerFindings {
        let now_ms = self.region.expiry_ms();
        self.begin_reads(now_ms);
        let repeat_ms = self.repeats.front().map_or(u64::MAX, |(at_ms, _)| *at_ms);
        let next_ms = self.schedule.first_passed_ms().unwrap_or(self.schedule.next_ms());
        let pause = Duration::from_millis(next_ms.min(repeat_ms).saturating_sub(now_ms));
        let mut findings = TimerFindings::default();
        tokio::select! {
            biased;
            page = finish(&mut self.page) => {
                findings.page = Some(page.map_or(PageOutcome::Failed, PageOutcome::Read));
            }
            committed_ms = finish(&mut self.commit) => findings.committed_ms = committed_ms,
            () = writes => {}
            () = sleep(pause.clamp(TICK, IDLE)) => {}
        }
        if self.schedule.first_passed_ms().is_some_and(|at_ms| at_ms > self.complete_ms) {
            findings.complete_ms = self.region.complete_until_ms();
        }
        findings
    }

    fn begin_reads(&mut self, now_ms: u64) {
        if let Some((range, bytes_max)) = self.schedule.begin_page(now_ms) {
            let region = self.region.clone();
            self.page = Some(Box::pin(async move {
                let page = region.deadlines(range, bytes_max).await;
                if let Err(error) = &page {
                    if !region.is_catching_up() {
                        tracing::warn!(%error, "cannot read the deadlines of Redis keys");
                    }
                    sleep(IDLE).await;
                }
                page.ok()
            }));
        }
        let first_ms = self.schedule.first_passed_ms();
        if self.commit.is_none()
            && first_ms.is_some_and(|at_ms| self.committed_ms < at_ms && at_ms <= now_ms)
        {
            let region = self.region.clone();
            self.commit = Some(Box::pin(async move {
                // A leader that refuses messages gets the time of a lost region.
                if let Ok(Err(_refused)) = timeout(LEADER_WAIT, region.await_durable()).await {
                    sleep(EXPIRED_WAIT_MAX).await;
                }
                now_ms
            }));
        }
    }

    /// Takes the findings of the last wait. Returns the number of deadlines or pages that were missed.
    pub(super) fn apply(&mut self, findings: TimerFindings) -> u64 {
        self.committed_ms = self.committed_ms.max(findings.committed_ms);
        self.complete_ms = self.complete_ms.max(findings.complete_ms);
        match findings.page {
            Some(PageOutcome::Read(page)) => {
                self.schedule.dropped += u64::from(page.is_incomplete);
                self.schedule.end_page(Some(page));
            }
            Some(PageOutcome::Failed) => self.schedule.end_page(None),
            None => {}
        }
        core::mem::take(&mut self.schedule.dropped)
    }

    /// Returns the next key that caches must drop.
    pub(super) fn next_stale(
        &mut self,
        tables: &DatabaseTables,
        now_ms: u64,
    ) -> Option<DatabaseKey> {
        let is_full = self.repeats_bytes > self.bytes_max;
        if let Some((_, key)) = self.repeats.pop_front_if(|(at_ms, _)| is_full || *at_ms <= now_ms)
        {
            self.repeats_bytes -= key.bytes();
            return Some(key);
        }
        let mut passed = core::iter::from_fn(|| self.schedule.pass(now_ms));
        let key = passed.find_map(|entry| tables.key_of(&entry))?;
        if tables.has_home(key.database) {
            let skew_ms = millis(self.region.settings().leader.clock_skew_max);
            self.repeats_bytes += key.bytes();
            self.repeats.push_back((now_ms + skew_ms, key.clone()));
        }
        Some(key)
    }

    /// True, at most once in a while, if deadlines have passed that the schedule has not reached.
    pub(super) fn take_lateness(&mut self, now_ms: u64) -> bool {
        let is_late = self.schedule.next_ms().max(self.late_at_ms) + LATE_MS < now_ms;
        if is_late {
            self.late_at_ms = now_ms;
        }
        is_late
    }

    /// Returns the next key that gets `expired`.
    pub(super) fn next_expired(
        &mut self,
        tables: &DatabaseTables,
        now_ms: u64,
    ) -> Option<DatabaseKey> {
        let is_final = |at_ms, noticed_ms| {
            let has_waited = noticed_ms + millis(EXPIRED_WAIT_MAX) <= now_ms;
            at_ms <= self.committed_ms && (at_ms <= self.complete_ms || has_waited)
        };
        let mut announced = core::iter::from_fn(|| self.schedule.announce(is_final));
        announced.find_map(|entry| tables.key_of(&entry))
    }
}
