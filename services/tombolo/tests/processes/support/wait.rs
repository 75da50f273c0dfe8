//! Waits for observable conditions instead of fixed times.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// The default timeout, after which a test fails.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Polls until the check succeeds. Panics with its last error after `within`.
pub(crate) fn until<T>(
    within: Duration,
    what: &str,
    mut check: impl FnMut() -> Result<T, String>,
) -> T {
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
pub(crate) fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    until(WAIT_TIMEOUT, what, || {
        check().then_some(()).ok_or_else(|| "it does not hold".to_owned())
    });
}

/// Sleeps between polls, so that polling does not overload the region.
pub(crate) fn throttle(pause: Duration) {
    let (_sender, receiver) = channel::<()>();
    assert_eq!(receiver.recv_timeout(pause), Err(RecvTimeoutError::Timeout));
}
