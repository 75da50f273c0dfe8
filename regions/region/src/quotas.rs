//! The leader refuses a write whose prefix has used up its [quota](tombolo_replication::quota), and it cannot wait for
//! a scan. So the write first gets the use of its prefixes here, and has them scanned if that is due.
//!
//! A prefix is scanned at most a tenth of the time. A write waits briefly for that, and then goes by the last sum.
//! Unlike the count of `/v1/counts`, a scan reads one view without a pause, because later writes are added to its sum.

use core::num::NonZeroUsize;
use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::{Instant, sleep_until, timeout_at};
use tombolo_actors::host::DutyCycle;
use tombolo_actors::host::permits::{FairPermits, run_blocking};
use tombolo_actors::{Actors, RequestError, SubmitError};
use tombolo_replication::Key;
use tombolo_replication::index::Index;
use tombolo_replication::leader::QuotaTerms;
use tombolo_replication::quota::{Quota, QuotaUse, item_bytes};
use tombolo_storage::{KeyRange, StorageError, View};

/// The most prefixes whose use is remembered. The one that was idle for longest is scanned again.
const PREFIXES_MAX: NonZeroUsize = NonZeroUsize::new(20_000).unwrap();
const SCAN_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(10);
/// The longest wait for scans of prefixes that have a sum.
const RESCAN_WAIT_MAX: Duration = Duration::from_secs(1);
/// The longest wait for first scans.
const FIRST_SCAN_WAIT_MAX: Duration = Duration::from_secs(10);

/// The prefixes that users have written lately, by the number of their quota.
#[derive(Debug)]
pub(crate) struct QuotaCache(Mutex<LruCache<(usize, String), Arc<CachedPrefix>>>);

#[derive(Debug)]
struct CachedPrefix {
    quota: Arc<Quota>,
    used: Arc<QuotaUse>,
    /// A scan holds this lock from its beginning to its end.
    scanning: Arc<AsyncMutex<()>>,
    last_scan: Mutex<Option<ScanTimes>>,
}

#[derive(Clone, Copy, Debug)]
struct ScanTimes {
    began: Instant,
    next_allowed: Instant,
}

/// A key that a user's command may write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct QuotaKey<'a> {
    pub(crate) table: &'a str,
    pub(crate) key: &'a Key,
    /// False if no quota can refuse the write, so that it needs no scan.
    pub(crate) may_grow: bool,
}

/// The means to scan for one user, who takes turns with others for the permits.
#[derive(Clone, Copy)]
pub(crate) struct Scanner<'a> {
    pub(crate) actors: &'a Actors,
    pub(crate) permits: &'a FairPermits,
    pub(crate) user: &'a str,
}

impl Default for QuotaCache {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(PREFIXES_MAX)))
    }
}

impl QuotaCache {
    /// Returns each quota with the use of the prefixes of `keys`.
    pub(crate) async fn terms(
        &self,
        scanner: Scanner<'_>,
        keys: &[QuotaKey<'_>],
    ) -> Result<Vec<QuotaTerms>, RequestError> {
        let arrival = Instant::now();
        let mut terms = Vec::new();
        for (number, quota) in scanner.actors.settings().jwt.quotas.0.iter().enumerate() {
            let mut prefixes = BTreeMap::new();
            for QuotaKey { table, key, may_grow } in keys {
                if let Some(prefix) = quota.prefix_of(table, key.as_str()) {
                    *prefixes.entry(prefix).or_insert(false) |= may_grow;
                }
            }
            let mut known = Vec::with_capacity(prefixes.len());
            for (prefix, may_grow) in prefixes {
                let cached = self.get(number, quota, prefix);
                if may_grow {
                    cached.refresh(scanner, arrival).await?;
                }
                known.push(Arc::clone(&cached.used));
            }
            terms.push(QuotaTerms { quota: Arc::clone(quota), uses: known });
        }
        Ok(terms)
    }

    fn get(&self, number: usize, quota: &Arc<Quota>, prefix: &str) -> Arc<CachedPrefix> {
        let new = || {
            Arc::new(CachedPrefix {
                quota: Arc::clone(quota),
                used: Arc::new(QuotaUse::new(quota, prefix)),
                scanning: Arc::default(),
                last_scan: Mutex::default(),
            })
        };
        let mut prefixes = self.0.lock();
        Arc::clone(prefixes.get_or_insert((number, prefix.to_owned()), new))
    }
}

impl CachedPrefix {
    fn last_scan(&self) -> Option<ScanTimes> {
        *self.last_scan.lock()
    }

    /// Scans the prefix for a write that came at `arrival`, if that is due.
    async fn refresh(
        self: &Arc<Self>,
        scanner: Scanner<'_>,
        arrival: Instant,
    ) -> Result<(), RequestError> {
        let Some(last) = self.last_scan() else {
            let first = timeout_at(arrival + FIRST_SCAN_WAIT_MAX, self.scan(scanner, arrival));
            return first.await.map_err(|_| SubmitError::Overloaded)?;
        };
        let deadline = arrival + RESCAN_WAIT_MAX;
        if !self.used.needs_scan() || last.next_allowed >= deadline {
            return Ok(());
        }
        // A scan that reads already goes on after the deadline, for later writes.
        timeout_at(deadline, self.scan(scanner, arrival)).await.unwrap_or(Ok(()))
    }

    /// Returns once a scan has served a write that came at `arrival`. Concurrent calls share one.
    async fn scan(
        self: &Arc<Self>,
        scanner: Scanner<'_>,
        arrival: Instant,
    ) -> Result<(), RequestError> {
        let scanning = Arc::clone(&self.scanning).lock_owned().await;
        if let Some(last) = self.last_scan() {
            if last.began > arrival || !self.used.needs_scan() {
                return Ok(());
            }
            sleep_until(last.next_allowed).await;
        }
        let permit = scanner.permits.acquire(scanner.user).await?;
        let began = Instant::now();
        let start = self.used.begin_scan();
        scanner.actors.data().await_durable().await?;
        let view = scanner.actors.data().complete_view()?;
        let now_ms = scanner.actors.data().expiry_ms();
        let this = Arc::clone(self);
        let scan = move || {
            let reading = Instant::now();
            this.used.finish_scan(start, this.sum(&view, now_ms)?);
            let next_allowed = Instant::now() + SCAN_DUTY_CYCLE.pause_after(reading.elapsed());
            *this.last_scan.lock() = Some(ScanTimes { began, next_allowed });
            Ok::<_, StorageError>(())
        };
        Ok(run_blocking((permit, scanning), scan).await??)
    }

    /// Sums up the items of the prefix. Expired items and collected tombstones do not count.
    fn sum(&self, view: &View, now_ms: u64) -> Result<u64, StorageError> {
        let range = KeyRange::all().with_prefix(self.used.prefix());
        let mut bytes = 0;
        for table in view.catalog().iter().filter(|table| self.quota.covers(table.name.as_str())) {
            let indexes = Index::all(table);
            let horizon = view.catalog().horizon_in(&table.id);
            for row in view.scan(&table.id, &range)? {
                let (key, state) = row?;
                if let Some(state) = state.without_tombstones(horizon) {
                    bytes += item_bytes(&key, &state, &indexes, now_ms);
                }
            }
        }
        Ok(bytes)
    }
}
