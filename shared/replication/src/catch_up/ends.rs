//! Reports of truncated logs determine when a region needs a state transfer.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::course::{Here, Peer};

/// A peer no longer has the changes of `origin` after `after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndOfLog {
    /// The reporting peer.
    pub peer: RegionId,
    /// The stream.
    pub origin: ReplicaId,
    /// The sequence after which changes were requested.
    pub after: u64,
}

/// The truncation reports about changes that are still missing here.
#[derive(Debug, Default)]
pub(super) struct Ends {
    /// For each origin, a sequence and the peers whose logs lack the changes after it.
    not_held: BTreeMap<ReplicaId, (u64, BTreeSet<RegionId>)>,
}

impl Ends {
    /// Records a report. Only reports about the current position count, because a peer that lacks one range
    /// may hold another.
    pub(super) fn are_told(&mut self, end: EndOfLog, shown: &VersionVector, streams_max: usize) {
        self.forget_what_arrived(shown);
        let EndOfLog { peer, origin, after } = end;
        let is_new = !self.not_held.contains_key(&origin);
        if shown.get(&origin) > after || (is_new && self.not_held.len() >= streams_max) {
            return;
        }
        let (at, lack_it) = self.not_held.entry(origin).or_default();
        if *at != after {
            *at = after;
            lack_it.clear();
        }
        lack_it.insert(peer);
    }

    /// Returns a donor if no log can deliver some missing changes. A reachable author's report is final,
    /// because no other peer is asked for its changes. Otherwise all reachable peers that are ahead must lack
    /// the log.
    pub(super) fn leave_only(&mut self, here: &Here<'_>) -> Option<RegionId> {
        self.forget_what_arrived(here.shown);
        let usable = || here.peers.iter().filter(|peer| peer.is_usable);
        self.not_held.iter().find_map(|(origin, (after, lack_it))| {
            // A peer that has since lost its directory has nothing to donate.
            let shows_it = |peer: &&Peer| peer.has.get(origin) > *after;
            let lacks_it = |peer: &&Peer| lack_it.contains(&peer.region);
            let author = usable().find(|peer| peer.region == origin.region);
            let author = author.filter(shows_it).filter(lacks_it);
            let has_log = usable().filter(shows_it).any(|peer| !lacks_it(&peer));
            let other = || usable().filter(|_| !has_log).filter(shows_it).find(lacks_it);
            author.or_else(other).map(|peer| peer.region)
        })
    }

    /// Discards the reports of `peer`, whose changes turned out to be here: it was mistaken, or an impostor.
    /// A valid report will be repeated.
    pub(super) fn are_denied(&mut self, peer: RegionId) {
        self.not_held.retain(|_, (_, lack_it)| {
            lack_it.remove(&peer);
            !lack_it.is_empty()
        });
    }

    /// Returns true if no report is outstanding.
    pub(super) fn are_none(&self) -> bool {
        self.not_held.is_empty()
    }

    fn forget_what_arrived(&mut self, shown: &VersionVector) {
        self.not_held.retain(|origin, (after, _)| shown.get(origin) <= *after);
    }
}
