//! The oracle tracks forked histories and their rewritten changes.
//!
//! An operator restores a copy of a directory whose dots have since been reused. The region rewrites the
//! changes that only the copy has under new dots. All of them must exist in the end.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_region::Rewritten;
use tombolo_replication::Change;
use tombolo_replication::fork::ForkedReplica;

use super::{Oracle, seen_by};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The last sequence of each stream that two histories share.
pub(crate) type ForkPoints = BTreeMap<ReplicaId, u64>;

/// The former identity of a rewritten change.
#[derive(Clone, Debug)]
pub(super) struct Renamed {
    /// The vector that its author had seen.
    seen: VersionVector,
    incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    /// The region that must rewrite it.
    owed_by: Option<RegionIndex>,
}

fn renamed(
    vector: &VersionVector,
    incarnations: &BTreeMap<ReplicaId, ForkedReplica>,
) -> VersionVector {
    let mut renamed = vector.clone();
    for (replica, ForkedReplica { common, successor, .. }) in incarnations {
        let seq = vector.get(replica);
        if seq > *common {
            renamed.truncate(&BTreeMap::from([(*replica, *common)]));
            renamed.raise(*successor, seq - common);
        }
    }
    renamed
}

impl Oracle {
    /// Records that another history replaced the changes of `region` beyond `fork_points`.
    pub(crate) fn record_fork(
        &mut self,
        region: RegionIndex,
        fork_points: &ForkPoints,
    ) -> Result<(), Violation> {
        let mut left = self.promised[region].vector.clone();
        left.truncate(fork_points);
        self.recovered(region, &left, true)
    }

    /// Returns true if any region has changes beyond `fork_points`.
    pub(crate) fn goes_beyond(&self, fork_points: &ForkPoints) -> bool {
        fork_points.iter().any(|(replica, end)| {
            self.streams.get(replica).is_some_and(|stream| stream.len() as u64 > *end)
        })
    }

    /// Expects `region` to rewrite `change` under a new dot. Returns false if the change keeps its dot.
    pub(crate) fn expect_rewrite(
        &mut self,
        region: RegionIndex,
        change: &Change,
        Rewritten { incarnations, .. }: &Rewritten,
    ) -> bool {
        let forked = incarnations.get(&change.dot.replica);
        let forked = forked.filter(|forked| change.dot.seq > forked.common);
        if let Some(ForkedReplica { common, successor, .. }) = forked {
            let seen = renamed(&seen_by(change), incarnations);
            let now = Dot::new(*successor, change.dot.seq - common);
            let incarnations = incarnations.clone();
            self.renamed.insert(now, Renamed { seen, incarnations, owed_by: Some(region) });
        }
        forked.is_some()
    }

    /// Records the next change that the replay of a recovered fork will apply.
    pub(crate) fn expect_replay(&mut self, region: RegionIndex, change: &Change) {
        self.replayed.entry(region).or_default().push((change.dot, seen_by(change)));
    }

    /// Cancels the pending rewrites of a region that lost its directory.
    pub(crate) fn cancel_rewrites(&mut self, region: RegionIndex) {
        let owed = self.renamed.values_mut().filter(|renamed| renamed.owed_by == Some(region));
        owed.for_each(|renamed| renamed.owed_by = None);
        self.replayed.remove(&region);
    }

    /// Checks that all expected rewrites happened, unless a change that they depend on is lost with its last
    /// disk. A replay goes in order, so such a change also holds up the later ones of its region.
    pub(crate) fn check_renamed(&self) -> Result<(), Violation> {
        let lengths = self.streams.iter().map(|(replica, stream)| (*replica, stream.len() as u64));
        let surviving: VersionVector = lengths.filter(|(_, length)| *length > 0).collect();
        let is_due = |dot: &Dot, region: RegionIndex| {
            let mut possible = surviving.clone();
            let replay = self.replayed.get(&region).into_iter().flatten();
            for (next, deps) in replay.filter(|(next, _)| !surviving.contains(next)) {
                if !possible.descends(deps) {
                    break;
                }
                possible.learn(*next);
            }
            let mut listed = self.replayed.get(&region).into_iter().flatten();
            possible.contains(dot) || listed.all(|(next, _)| next != dot)
        };
        let is_member = |region| self.members().contains(self.names[region]);
        let mut owed = self.renamed.iter().filter(|(dot, renamed)| {
            renamed.owed_by.is_some_and(|region| is_member(region) && is_due(dot, region))
        });
        match owed.find(|(dot, _)| !self.has(dot) && !self.lost.contains(dot)) {
            Some((dot, _)) => {
                Err(Invariant::I1.violated(format!("fork recovery did not rewrite {dot}")))
            }
            None => Ok(()),
        }
    }

    /// Returns the vector on which the change was originally decided.
    pub(super) fn decided_on(&self, change: &Change) -> VersionVector {
        let renamed = self.renamed.get(&change.dot);
        renamed.map_or_else(|| seen_by(change), |renamed| renamed.seen.clone())
    }

    /// Translates a client's version into the dots of the history that contains `dot`.
    pub(super) fn translate_version(&self, dot: &Dot, version: &VersionVector) -> VersionVector {
        match self.renamed.get(dot) {
            Some(Renamed { incarnations, .. }) => renamed(version, incarnations),
            None => version.clone(),
        }
    }

    /// Translates a single dot in the same way.
    pub(super) fn translate_dot(&self, dot: &Dot, original: Dot) -> Dot {
        let incarnations = self.renamed.get(dot).map(|renamed| &renamed.incarnations);
        match incarnations.and_then(|incarnations| incarnations.get(&original.replica)) {
            Some(ForkedReplica { common, successor, .. }) if original.seq > *common => {
                Dot::new(*successor, original.seq - common)
            }
            _ => original,
        }
    }
}
