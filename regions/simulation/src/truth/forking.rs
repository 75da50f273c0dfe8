//! The oracle tracks forked histories and their rewritten changes.
//!
//! An operator restores a copy of a directory whose dots have since been reused. The region rewrites the
//! changes that only the copy has under new dots. All of them must exist in the end.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_replication::Change;
use tombolo_replication::fork::Parted;

use super::{Truth, seen_by};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The last sequence of each stream that two histories share.
pub(crate) type Ends = BTreeMap<ReplicaId, u64>;

/// The former identity of a rewritten change.
#[derive(Clone, Debug)]
pub(super) struct Renamed {
    /// The vector that its author had seen.
    seen: VersionVector,
    lives: BTreeMap<ReplicaId, Parted>,
    /// The region that must rewrite it.
    owed_by: Option<RegionIndex>,
}

fn renamed(vector: &VersionVector, lives: &BTreeMap<ReplicaId, Parted>) -> VersionVector {
    let mut renamed = vector.clone();
    for (life, Parted { common, heir, .. }) in lives {
        let seq = vector.get(life);
        if seq > *common {
            renamed.end_at(&BTreeMap::from([(*life, *common)]));
            renamed.raise(*heir, seq - common);
        }
    }
    renamed
}

impl Truth {
    /// Records that another history replaced the changes of `region` beyond `ends`.
    pub(crate) fn parts(&mut self, region: RegionIndex, ends: &Ends) -> Result<(), Violation> {
        let mut left = self.promised[region].vector.clone();
        left.end_at(ends);
        self.recovered(region, &left, true)
    }

    /// Returns true if any region has changes beyond `ends`.
    pub(crate) fn goes_beyond(&self, ends: &Ends) -> bool {
        ends.iter().any(|(life, end)| {
            self.streams.get(life).is_some_and(|stream| stream.len() as u64 > *end)
        })
    }

    /// Expects `region` to rewrite `change` under a new dot. Returns false if the change keeps its dot.
    pub(crate) fn renames(
        &mut self,
        region: RegionIndex,
        change: &Change,
        lives: &BTreeMap<ReplicaId, Parted>,
    ) -> bool {
        let parted = lives.get(&change.dot.replica);
        let parted = parted.filter(|parted| change.dot.seq > parted.common);
        if let Some(Parted { common, heir, .. }) = parted {
            let seen = renamed(&seen_by(change), lives);
            let now = Dot::new(*heir, change.dot.seq - common);
            let renamed = Renamed { seen, lives: lives.clone(), owed_by: Some(region) };
            self.renamed.insert(now, renamed);
        }
        parted.is_some()
    }

    /// Cancels the pending rewrites of a region that lost its directory.
    pub(crate) fn owes_nothing(&mut self, region: RegionIndex) {
        let owed = self.renamed.values_mut().filter(|renamed| renamed.owed_by == Some(region));
        owed.for_each(|renamed| renamed.owed_by = None);
    }

    /// Checks that all expected rewrites happened.
    pub(crate) fn check_renamed(&self) -> Result<(), Violation> {
        let takes_part = |region| self.members().contains(self.names[region]);
        let mut owed =
            self.renamed.iter().filter(|(_, renamed)| renamed.owed_by.is_some_and(takes_part));
        match owed.find(|(dot, _)| !self.has(dot) && !self.lost.contains(dot)) {
            Some((dot, _)) => Err(Invariant::I1.broken(format!("{dot} was never written anew"))),
            None => Ok(()),
        }
    }

    /// Returns the vector on which the change was originally decided.
    pub(super) fn decided_on(&self, change: &Change) -> VersionVector {
        let renamed = self.renamed.get(&change.dot);
        renamed.map_or_else(|| seen_by(change), |renamed| renamed.seen.clone())
    }

    /// Translates a client's version into the dots of the history that contains `dot`.
    pub(super) fn named_in(&self, dot: &Dot, version: &VersionVector) -> VersionVector {
        match self.renamed.get(dot) {
            Some(Renamed { lives, .. }) => renamed(version, lives),
            None => version.clone(),
        }
    }

    /// Translates a single dot in the same way.
    pub(super) fn called_in(&self, dot: &Dot, called: Dot) -> Dot {
        let lives = self.renamed.get(dot).map(|renamed| &renamed.lives);
        match lives.and_then(|lives| lives.get(&called.replica)) {
            Some(Parted { common, heir, .. }) if called.seq > *common => {
                Dot::new(*heir, called.seq - common)
            }
            _ => called,
        }
    }
}
