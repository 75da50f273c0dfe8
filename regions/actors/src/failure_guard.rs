//! A failure guard stops the region when an essential task ends.
//!
//! A panic ends only its own actor, so the process would keep running and never be restarted. Each essential
//! actor therefore holds a [`FailureGuard`].

use crate::watch;

/// Marks the region as failed, at the latest when dropped.
#[derive(Debug)]
pub(crate) struct FailureGuard(watch::Sender<bool>);

impl FailureGuard {
    pub(crate) fn new(failed: &watch::Sender<bool>) -> Self {
        Self(failed.clone())
    }

    pub(crate) fn fail(&self) {
        self.0.send_replace(true);
    }
}

impl Drop for FailureGuard {
    fn drop(&mut self) {
        self.fail();
    }
}
