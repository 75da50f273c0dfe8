//! A comparison's conclusion depends on its findings, and on each side's visible and quarantined changes.

use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};

use super::ComparisonOutcome;
use crate::Exceptions;

/// The vectors and quarantines of both sides during one comparison.
#[derive(Debug)]
pub struct ComparisonContext {
    /// The changes visible here at the start.
    vector: Arc<VersionVector>,
    /// The changes quarantined here at the start.
    exceptions: Arc<Exceptions>,
    /// The peer's quarantined changes at the start. Its quarantine only grows.
    peer_quarantined: Vec<Dot>,
    peer_visible: VersionVector,
}

/// The result of a full comparison with one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conclusion {
    /// The changes visible here at the start. The result holds as of this vector.
    pub vector: VersionVector,
    /// The counts of the comparison.
    pub findings: Findings,
    /// The number of changes in the vector that one side quarantined and the other applied.
    pub differing_exceptions: usize,
    /// True if the peer had not reached the vector by the end.
    pub is_behind: bool,
}

impl ComparisonContext {
    /// Starts from the local and the peer's visible and quarantined changes.
    pub fn new(
        (vector, exceptions): (&Arc<VersionVector>, &Arc<Exceptions>),
        (peer_visible, peer_quarantined): (VersionVector, Vec<Dot>),
    ) -> Self {
        let vector = Arc::clone(vector);
        let exceptions = Arc::clone(exceptions);
        Self { vector, exceptions, peer_quarantined, peer_visible }
    }

    /// Returns the peer's quarantined changes.
    pub fn peer_quarantined(&self) -> &[Dot] {
        &self.peer_quarantined
    }

    /// Returns the changes that only the peer has quarantined. It joins no state that may include them.
    pub fn peer_only_quarantined(&self) -> Vec<Dot> {
        self.peer_quarantined.iter().filter(|dot| !self.exceptions.contains(dot)).copied().collect()
    }

    /// Records that the peer has applied `vector`.
    pub fn record_peer_vector(&mut self, vector: &VersionVector) {
        self.peer_visible.join(vector);
    }

    /// Ends the comparison. The peer's `peer_quarantined` must be requested last, so that it covers every
    /// vector reported meanwhile.
    pub fn conclude(self, findings: Findings, peer_quarantined: &[Dot]) -> Conclusion {
        let Self { vector, exceptions, peer_visible, .. } = self;
        let of_both =
            vector.iter().map(|(replica, seq)| (replica, seq.min(peer_visible.get(&replica))));
        let differing_exceptions = exceptions.differing(peer_quarantined, &of_both.collect());
        let is_behind = findings.spans > 0 && !peer_visible.descends(&vector);
        let vector = VersionVector::clone(&vector);
        Conclusion { vector, findings, differing_exceptions, is_behind }
    }
}

impl Conclusion {
    /// Returns true if both sides held the same data before any repair.
    pub fn is_identical(&self) -> bool {
        !self.is_behind && self.differing_exceptions == 0 && self.findings.is_identical()
    }

    /// Returns the outcome for the survey.
    pub fn outcome(&self) -> ComparisonOutcome {
        let Findings { differing_items, repaired_items, missing_tables, .. } = self.findings;
        let is_converged = differing_items == repaired_items && missing_tables == 0;
        if self.is_behind {
            ComparisonOutcome::Incomplete
        } else if is_converged && self.differing_exceptions == 0 {
            ComparisonOutcome::Converged
        } else {
            ComparisonOutcome::Different
        }
    }
}

/// The counts of one comparison with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Findings {
    /// Spans that were compared.
    pub spans: u64,
    /// Items that were compared, of either region.
    pub compared_items: u64,
    /// Items that were different.
    pub differing_items: u64,
    /// Differing items that were repaired.
    pub repaired_items: u64,
    /// Differing items that were too large to send.
    pub oversized_items: u64,
    /// Items that had changes in flight in every round.
    pub in_flight_items: u64,
    /// Tables that the peer lacks although it has applied their definitions.
    pub missing_tables: u64,
}

impl Findings {
    /// Returns true if both regions held the same data, apart from changes in flight.
    pub fn is_identical(&self) -> bool {
        self.differing_items == 0 && self.missing_tables == 0
    }
}
