//! Reports of truncated logs determine when a region needs a state transfer.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::coordinator::{DonorCandidate, TransferContext};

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
pub(super) struct LogTruncations {
    /// For each origin, a sequence and the peers whose logs lack the changes after it.
    not_held: BTreeMap<ReplicaId, (u64, BTreeSet<RegionId>)>,
}

impl LogTruncations {
    /// Records a report. Only reports about the current position count, because a peer that lacks one range
    /// may hold another.
    pub(super) fn record(&mut self, end: EndOfLog, visible: &VersionVector, streams_max: usize) {
        self.prune(visible);
        let EndOfLog { peer, origin, after } = end;
        let is_new = !self.not_held.contains_key(&origin);
        if visible.get(&origin) > after || (is_new && self.not_held.len() >= streams_max) {
            return;
        }
        let (at, reporters) = self.not_held.entry(origin).or_default();
        if *at != after {
            *at = after;
            reporters.clear();
        }
        reporters.insert(peer);
    }

    /// Returns a donor if no log can deliver some missing changes. A reachable author's report is final,
    /// because no other peer is asked for its changes. Otherwise all reachable peers that are ahead must lack
    /// the log.
    pub(super) fn required_donor(&mut self, context: &TransferContext<'_>) -> Option<RegionId> {
        self.prune(context.visible);
        let usable = || context.peers.iter().filter(|peer| peer.is_usable);
        self.not_held.iter().find_map(|(origin, (after, reporters))| {
            // A peer that has since lost its directory has nothing to donate.
            let is_ahead = |peer: &&DonorCandidate| peer.has.get(origin) > *after;
            let is_truncated = |peer: &&DonorCandidate| reporters.contains(&peer.region);
            let author = usable().find(|peer| peer.region == origin.region);
            let author = author.filter(is_ahead).filter(is_truncated);
            let has_log = usable().filter(is_ahead).any(|peer| !is_truncated(&peer));
            let other = || usable().filter(|_| !has_log).filter(is_ahead).find(is_truncated);
            author.or_else(other).map(|peer| peer.region)
        })
    }

    /// Discards the reports of `peer`, whose changes turned out to be here: it was mistaken, or an impostor.
    /// A valid report will be repeated.
    pub(super) fn discard_reports_of(&mut self, peer: RegionId) {
        self.not_held.retain(|_, (_, reporters)| {
            reporters.remove(&peer);
            !reporters.is_empty()
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.not_held.is_empty()
    }

    fn prune(&mut self, visible: &VersionVector) {
        self.not_held.retain(|origin, (after, _)| visible.get(origin) <= *after);
    }
}
