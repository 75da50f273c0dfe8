//! Waits for observable conditions instead of fixed times.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// The default timeout, after which a test fails.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Polls until the check succeeds. Panics with its last error after `within`.
pub(crate) fn until<T>(
    within: Duration,
    what: &str,
    mut look: impl FnMut() -> Result<T, String>,
) -> T {
    let started = Instant::now();
    loop {
        let late = started.elapsed() > within;
        match look() {
            Ok(seen) => return seen,
            Err(objection) if late => panic!("not within {within:?}: {what}: {objection}"),
            Err(_) => rarely(LOOK_EVERY),
        }
    }
}

/// Polls until the check holds. Panics after [`PATIENCE`].
pub(crate) fn eventually(what: &str, mut look: impl FnMut() -> bool) {
    until(PATIENCE, what, || look().then_some(()).ok_or_else(|| "it does not hold".to_owned()));
}

/// Sleeps between polls, so that polling does not overload the region.
pub(crate) fn rarely(pause: Duration) {
    let (_nobody, news) = channel::<()>();
    assert_eq!(news.recv_timeout(pause), Err(RecvTimeoutError::Timeout));
}
