//! Waits for observable conditions instead of fixed times.

use std::time::{Duration, Instant};

/// The default timeout, after which a test fails.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls until the check succeeds. Panics with its last error after `within`.
#[track_caller]
pub fn until<T>(within: Duration, what: &str, mut check: impl FnMut() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        let late = started.elapsed() > within;
        match check() {
            Ok(seen) => return seen,
            Err(error) if late => panic!("not within {within:?}: {what}: {error}"),
            Err(_) => throttle(POLL_INTERVAL),
        }
    }
}

/// Polls until the check holds. Panics after [`WAIT_TIMEOUT`].
#[track_caller]
pub fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    until(WAIT_TIMEOUT, what, || if check() { Ok(()) } else { Err("it does not hold".into()) });
}

/// Sleeps between polls, so that polling does not overload the region.
pub fn throttle(pause: Duration) {
    std::thread::sleep(pause);
}
