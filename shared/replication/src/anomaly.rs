//! An anomaly is a wrong result that no region could prevent, because the regions acted without knowing of each other.
//!
//! A client adds 5 to a counter, gets no answer, and retries in another region before the first attempt is there. Both
//! attempts count: a [`Double`]. Or a region deletes an expired cart whose TTL another has extended: an [`EarlyExpiry`].
//!
//! ```text
//! applier ─ AnomalySign ─▶ (a task beside the leader: the ledger, the journal) ─ Candidate ─▶ AnomalyLog
//! ```
//!
//! Detection writes no item and sends no message. Each region reports what it has found itself, and corrects nothing:
//! a failover may still void an attempt, and the loss of an author would leave two regions to correct it, or none.

mod candidate;
mod double;
mod expiry;
mod log;
mod sign;

pub use self::candidate::Candidate;
pub use self::double::{AppliedAttempt, Double};
pub use self::expiry::EarlyExpiry;
pub use self::log::AnomalyLog;
pub use self::sign::{AnomalySign, Suspect};
use crate::ItemKey;

/// A wrong result in one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// The item.
    pub item: ItemKey,
    /// The time at which the region found it, or its latest attempt, in ms since 1970.
    pub found_at_ms: u64,
    /// The fault.
    pub kind: AnomalyKind,
}

/// The fault behind an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnomalyKind {
    /// Several regions executed one request.
    Double(Double),
    /// Content expired although its TTL was extended in time.
    EarlyExpiry(EarlyExpiry),
}

impl Anomaly {
    /// Returns the double, if it is one.
    pub fn double(&self) -> Option<&Double> {
        if let AnomalyKind::Double(double) = &self.kind { Some(double) } else { None }
    }
}
