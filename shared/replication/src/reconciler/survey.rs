//! A survey compares with each peer in sequence and tracks this region's merge authority.
//!
//! In a dispute, two agreeing regions outvote a third. Between two single regions, the write's author wins.
//! This region may itself be the damaged one, even in its own writes, so it settles nothing until a peer
//! agrees with it or all are compared.
//!
//! Peers with remaining differences get a second round, with this authority:
//!
//! - all agreeing regions, if any peer agrees;
//! - this region alone, if only one peer disagrees;
//! - none, if several disagree, so that each of them wins for its own writes.
//!
//! A comparison started in another region can settle any remaining dispute.

use tombolo_causality::RegionId;

/// The outcome of a comparison with one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparisonOutcome {
    /// Both regions now hold the same data.
    Converged,
    /// Some differences remain.
    Different,
    /// Not everything was compared.
    Incomplete,
}

/// The schedule of comparisons with all peers.
#[derive(Debug)]
pub struct Survey {
    own: RegionId,
    peers: Vec<RegionId>,
    /// The outcome of each peer's first round.
    outcomes: Vec<ComparisonOutcome>,
    /// The number of peers that have had a second round or need none.
    revisited: usize,
}

impl Survey {
    /// Creates a survey in which `own` visits `peers` in order.
    pub fn new(own: RegionId, peers: Vec<RegionId>) -> Self {
        Self { own, peers, outcomes: Vec::new(), revisited: 0 }
    }

    /// Returns the next peer and the regions that back this one against it.
    pub fn next_peer(&mut self) -> Option<(RegionId, Vec<RegionId>)> {
        if let Some(peer) = self.peers.get(self.outcomes.len()) {
            let agree = self.agreeing_regions();
            // Claiming the peer's own authority leaves every dispute open.
            let alone = if self.peers.len() == 1 { self.own } else { *peer };
            return Some((*peer, if agree.len() > 1 { agree } else { vec![alone] }));
        }
        if self.peers.len() == 1 {
            return None;
        }
        let left = self.outcomes.iter().skip(self.revisited);
        self.revisited +=
            left.take_while(|outcome| **outcome != ComparisonOutcome::Different).count();
        let peer = *self.peers.get(self.revisited)?;
        let different = self
            .outcomes
            .iter()
            .filter(|outcome| **outcome == ComparisonOutcome::Different)
            .count();
        let agree = self.agreeing_regions();
        let is_alone = agree.len() == 1 && different > 1;
        Some((peer, if is_alone { Vec::new() } else { agree }))
    }

    /// Records the outcome for the peer that [`Self::next_peer`] returned.
    pub fn record_outcome(&mut self, outcome: ComparisonOutcome) {
        if self.outcomes.len() < self.peers.len() {
            self.outcomes.push(outcome);
        } else {
            self.revisited += 1;
        }
    }

    fn agreeing_regions(&self) -> Vec<RegionId> {
        let converged = self
            .peers
            .iter()
            .zip(&self.outcomes)
            .filter(|(_, outcome)| **outcome == ComparisonOutcome::Converged);
        core::iter::once(self.own).chain(converged.map(|(peer, _)| *peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::region;

    /// Returns the peer and authority of each round of `a`, given the first-round outcomes.
    fn rounds(outcomes: &[(&str, ComparisonOutcome)]) -> Vec<String> {
        let peers = outcomes.iter().map(|(name, _)| region(name)).collect();
        let mut survey = Survey::new(region("a"), peers);
        let mut rounds = Vec::new();
        while let Some((peer, authority)) = survey.next_peer() {
            let names: Vec<_> = authority.iter().map(RegionId::to_string).collect();
            rounds.push(format!("{peer} for {}", names.join("")));
            survey.record_outcome(
                outcomes
                    .get(rounds.len() - 1)
                    .map_or(ComparisonOutcome::Different, |(_, outcome)| *outcome),
            );
        }
        rounds
    }

    #[test]
    fn authority_comes_from_agreeing_peers() {
        use ComparisonOutcome::{Converged, Different, Incomplete};
        assert_eq!(rounds(&[("b", Different)]), ["b for a"]);
        assert_eq!(rounds(&[("b", Converged), ("c", Converged)]), ["b for b", "c for ab"]);
        let outcomes = [("b", Different), ("c", Converged), ("d", Incomplete)];
        assert_eq!(rounds(&outcomes), ["b for b", "c for c", "d for ac", "b for ac"]);
        // An incomplete comparison leaves the same authority as a single peer does.
        let outcomes = [("b", Different), ("c", Incomplete)];
        assert_eq!(rounds(&outcomes), ["b for b", "c for c", "b for a"]);
        let outcomes = [("b", Different), ("c", Different)];
        assert_eq!(rounds(&outcomes), ["b for b", "c for c", "b for ", "c for "]);
    }
}
