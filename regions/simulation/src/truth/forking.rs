//! Histories that part, and changes that are written anew under other names.
//!
//! An operator puts back a copy of a directory whose dots name other changes since. The region writes the
//! changes that only the copy has anew, under new dots. All of them must be there in the end.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_replication::Change;
use tombolo_replication::fork::Parted;

use super::{Truth, seen_by};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The ends of streams up to which two histories are one.
pub(crate) type Ends = BTreeMap<ReplicaId, u64>;

/// The former identity of a change that was written anew.
#[derive(Clone, Debug)]
pub(super) struct Renamed {
    /// The vector that its author had seen.
    seen: VersionVector,
    lives: BTreeMap<ReplicaId, Parted>,
    /// The region that is to have it.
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
    /// In the place of what `region` had beyond `ends` there is another history now.
    pub(crate) fn parts(&mut self, region: RegionIndex, ends: &Ends) -> Result<(), Violation> {
        let mut left = self.promised[region].vector.clone();
        left.end_at(ends);
        self.recovered(region, &left, true)
    }

    /// Whether anybody has changes beyond these ends.
    pub(crate) fn goes_beyond(&self, ends: &Ends) -> bool {
        ends.iter().any(|(life, end)| {
            self.streams.get(life).is_some_and(|stream| stream.len() as u64 > *end)
        })
    }

    /// `region` is to have `change` under another name from now on; answers whether it gets one.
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

    /// `region` has lost its directory, and with it what it was still to write anew.
    pub(crate) fn owes_nothing(&mut self, region: RegionIndex) {
        let owed = self.renamed.values_mut().filter(|renamed| renamed.owed_by == Some(region));
        owed.for_each(|renamed| renamed.owed_by = None);
    }

    /// Whether all is there that was to be written anew.
    pub(crate) fn check_renamed(&self) -> Result<(), Violation> {
        let takes_part = |region| self.members().contains(self.names[region]);
        let mut owed =
            self.renamed.iter().filter(|(_, renamed)| renamed.owed_by.is_some_and(takes_part));
        match owed.find(|(dot, _)| !self.has(dot) && !self.lost.contains(dot)) {
            Some((dot, _)) => Err(Invariant::I1.broken(format!("{dot} was never written anew"))),
            None => Ok(()),
        }
    }

    /// The vector that the author of a change had seen.
    pub(super) fn decided_on(&self, change: &Change) -> VersionVector {
        let renamed = self.renamed.get(&change.dot);
        renamed.map_or_else(|| seen_by(change), |renamed| renamed.seen.clone())
    }

    /// A version that a client has named, as it is called where the change is called `dot`.
    pub(super) fn named_in(&self, dot: &Dot, version: &VersionVector) -> VersionVector {
        match self.renamed.get(dot) {
            Some(Renamed { lives, .. }) => renamed(version, lives),
            None => version.clone(),
        }
    }

    /// The same of a change.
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
