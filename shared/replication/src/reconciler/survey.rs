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
pub enum Ended {
    /// Both regions now hold the same data.
    Level,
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
    ended: Vec<Ended>,
    /// The number of peers that have had a second round or need none.
    again: usize,
}

impl Survey {
    /// Creates a survey in which `own` visits `peers` in order.
    pub fn new(own: RegionId, peers: Vec<RegionId>) -> Self {
        Self { own, peers, ended: Vec::new(), again: 0 }
    }

    /// Returns the next peer and the regions that back this one against it.
    pub fn next_peer(&mut self) -> Option<(RegionId, Vec<RegionId>)> {
        if let Some(peer) = self.peers.get(self.ended.len()) {
            let agree = self.who_agree();
            // Claiming the peer's own authority leaves every dispute open.
            let alone = if self.peers.len() == 1 { self.own } else { *peer };
            return Some((*peer, if agree.len() > 1 { agree } else { vec![alone] }));
        }
        if self.peers.len() == 1 {
            return None;
        }
        let left = self.ended.iter().skip(self.again);
        self.again += left.take_while(|ended| **ended != Ended::Different).count();
        let peer = *self.peers.get(self.again)?;
        let different = self.ended.iter().filter(|ended| **ended == Ended::Different).count();
        let agree = self.who_agree();
        let is_alone = agree.len() == 1 && different > 1;
        Some((peer, if is_alone { Vec::new() } else { agree }))
    }

    /// Records the outcome for the peer that [`Self::next_peer`] returned.
    pub fn ended(&mut self, ended: Ended) {
        if self.ended.len() < self.peers.len() {
            self.ended.push(ended);
        } else {
            self.again += 1;
        }
    }

    /// Returns this region and the peers that hold the same data.
    fn who_agree(&self) -> Vec<RegionId> {
        let level = self.peers.iter().zip(&self.ended).filter(|(_, ended)| **ended == Ended::Level);
        core::iter::once(self.own).chain(level.map(|(peer, _)| *peer)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    /// Returns the peer and authority of each round of `a`, given the first-round outcomes.
    fn turns(ends: &[(&str, Ended)]) -> Vec<String> {
        let peers = ends.iter().map(|(name, _)| region(name)).collect();
        let mut survey = Survey::new(region("a"), peers);
        let mut turns = Vec::new();
        while let Some((peer, speaks_for)) = survey.next_peer() {
            let names: Vec<_> = speaks_for.iter().map(RegionId::to_string).collect();
            turns.push(format!("{peer} for {}", names.join("")));
            survey.ended(ends.get(turns.len() - 1).map_or(Ended::Different, |(_, ended)| *ended));
        }
        turns
    }

    #[test]
    fn those_who_agree_are_spoken_for_and_who_is_alone_settles_nothing_of_its_own() {
        use Ended::{Different, Incomplete, Level};
        assert_eq!(turns(&[("b", Different)]), ["b for a"]);
        assert_eq!(turns(&[("b", Level), ("c", Level)]), ["b for b", "c for ab"]);
        let ends = [("b", Different), ("c", Level), ("d", Incomplete)];
        assert_eq!(turns(&ends), ["b for b", "c for c", "d for ac", "b for ac"]);
        // An incomplete comparison leaves the same authority as a single peer does.
        let ends = [("b", Different), ("c", Incomplete)];
        assert_eq!(turns(&ends), ["b for b", "c for c", "b for a"]);
        let ends = [("b", Different), ("c", Different)];
        assert_eq!(turns(&ends), ["b for b", "c for c", "b for ", "c for "]);
    }
}
