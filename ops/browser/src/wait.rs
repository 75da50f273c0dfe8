//! Waiting for conditions.

use std::time::{Duration, Instant};

/// A condition that does not hold after this time fails the test.
pub(crate) const PATIENCE: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Repeats `attempt` until it succeeds. The last attempt begins after the deadline.
#[track_caller]
pub(crate) fn until<T>(what: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        let is_last = started.elapsed() > PATIENCE;
        match attempt() {
            Ok(value) => return value,
            Err(reason) if is_last => panic!("not within {PATIENCE:?}: {what}: {reason}"),
            Err(_) => std::thread::park_timeout(POLL_INTERVAL),
        }
    }
}

/// Waits until `holds` is true.
#[track_caller]
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    until(what, || holds().then_some(()).ok_or_else(|| "it does not hold".to_owned()));
}
