//! The crate reads its clocks and random numbers only through this module.

use core::sync::atomic::{AtomicI64, Ordering};
use core::time::Duration;
use std::sync::OnceLock;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

use crate::host;

/// Returns the current instant, for measuring durations.
pub fn instant() -> Instant {
    tokio::time::Instant::now().into_std()
}

/// Returns the time for which this thread has run on a processor. It stands still while the thread waits or is stopped.
pub fn thread_time() -> Duration {
    // The clock is never negative.
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

/// The offset added to the wall clock, for the whole process.
static OFFSET_MS: AtomicI64 = AtomicI64::new(0);

/// Sets the wall clock's offset. A negative offset puts it behind.
pub(crate) fn shift(offset_ms: i64) {
    if OFFSET_MS.swap(offset_ms, Ordering::Relaxed) != offset_ms {
        tracing::warn!(offset_ms, "the clock is shifted by the setting clock.offset_ms");
    }
}

/// Wall time, in ms since 1970.
pub fn wall_ms() -> u64 {
    wall_us() / 1_000
}

/// Wall time, in µs since 1970.
pub(crate) fn wall_us() -> u64 {
    let now_us = host::with_simulated(|host| host.wall_us()).unwrap_or_else(|| {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    });
    now_us.saturating_add_signed(OFFSET_MS.load(Ordering::Relaxed).saturating_mul(1_000))
}

/// Monotonic time since the first call, in µs.
pub(crate) fn monotonic_us() -> u64 {
    static BEGAN: OnceLock<Instant> = OnceLock::new();
    host::with_simulated(|host| host.monotonic_us()).unwrap_or_else(|| {
        let since = BEGAN.get_or_init(Instant::now).elapsed();
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    })
}

/// Monotonic time since the first call, in ms.
pub fn monotonic_ms() -> u64 {
    monotonic_us() / 1_000
}

pub(crate) fn ms(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Returns 64 random bits.
pub fn random() -> std::io::Result<u64> {
    host::with_simulated(|host| host.random())
        .map_or_else(|| getrandom::u64().map_err(std::io::Error::other), Ok)
}
