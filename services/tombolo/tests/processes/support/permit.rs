//! A global permit lets only one test run processes at a time.

use std::sync::{Mutex, MutexGuard, PoisonError};

static PERMIT: Mutex<()> = Mutex::new(());

/// The permit to run processes. Poisoning is ignored, because a failed test leaves none running.
#[derive(Debug)]
pub(crate) struct TestPermit(
    #[expect(dead_code, reason = "held, not read")] MutexGuard<'static, ()>,
);

impl TestPermit {
    pub(crate) fn acquire() -> Self {
        Self(PERMIT.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
