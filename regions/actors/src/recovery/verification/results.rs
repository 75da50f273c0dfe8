//! The history keeps the latest verification results, in memory only.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use super::PeerVerification;

/// The number of results that are kept. Each comparison has one for each peer.
const RESULTS_MAX: usize = 128;

/// A finished comparison with one peer.
#[derive(Clone, Debug)]
pub struct Verification {
    /// The time at which it ended, in ms since 1970.
    pub at_ms: u64,
    /// Its result.
    pub verified: PeerVerification,
}

/// A bounded list of results, newest first. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub(super) struct VerificationHistory(Arc<Mutex<VecDeque<Verification>>>);

impl VerificationHistory {
    pub(super) fn record(&self, at_ms: u64, results: &[PeerVerification]) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for verified in results.iter().rev().cloned() {
            kept.push_front(Verification { at_ms, verified });
        }
        kept.truncate(RESULTS_MAX);
    }

    pub(super) fn newest_first(&self) -> Vec<Verification> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }
}
