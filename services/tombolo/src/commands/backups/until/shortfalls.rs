//! An archive can cover a time, and still lack the writes of that time.
//!
//! For example, eu-west is cut off while us-east takes orders, and both go on archiving. The first piece of us-east
//! after the time has those orders. The archives of eu-west get them only if the cut ends before they do.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{RegionId, VersionVector};
use tombolo_storage::backup::archive::PieceName;
use tombolo_storage::backup::is_in_future;

use crate::commands::backups::choice::AttemptError;
use crate::commands::backups::search::{FoundBackup, Search};
use crate::failure::CliError;

/// The changes that each region with a backup had at the time, as far as the folder shows them.
pub(super) struct RegionsAtTime<'a> {
    search: &'a Search<'a>,
    until_ms: u64,
    regions: Vec<RegionAtTime<'a>>,
}

struct RegionAtTime<'a> {
    /// The region's newest backup that covers the time, or else the one that ends last before it.
    backup: &'a FoundBackup<'a>,
    /// Its changes just after the time, or at its end.
    vector: VersionVector,
    /// True if a corrupt or missing piece may hide further changes.
    is_damaged: bool,
}

impl<'a> RegionAtTime<'a> {
    fn read(backup: &'a FoundBackup<'a>, until_ms: u64) -> Result<Self, CliError> {
        let Some(piece) = first_piece_after(backup, until_ms) else {
            let vector = backup.end.vector.clone();
            return Ok(Self { backup, vector, is_damaged: backup.is_damaged });
        };
        match backup.archived().state_after(piece).map_err(AttemptError::from) {
            Ok(state) => Ok(Self { backup, vector: state.vector, is_damaged: false }),
            Err(AttemptError::Unreadable { .. }) => {
                Ok(Self { backup, vector: backup.manifest.vector.clone(), is_damaged: true })
            }
            Err(AttemptError::Fatal(error)) => Err(error),
        }
    }

    /// Returns the writers of its changes beyond `archived`.
    fn writers_beyond(&self, archived: &VersionVector) -> BTreeSet<RegionId> {
        let beyond = self.vector.dots().filter(|dot| !archived.contains(dot));
        beyond.map(|dot| dot.replica.region).collect()
    }
}

impl<'a> RegionsAtTime<'a> {
    /// Reads at most one header of each region in the history of `newest`.
    pub(super) fn read(
        search: &'a Search<'_>,
        newest: &'a FoundBackup<'_>,
        until_ms: u64,
    ) -> Result<Self, CliError> {
        let mut earlier: Vec<_> = search.beside(newest).collect();
        earlier.retain(|backup| backup.manifest.taken_at_ms <= until_ms && !backup.is_in_future);
        earlier.sort_by_key(|backup| backup.end_ms.min(until_ms));
        let last: BTreeMap<_, _> = earlier.into_iter().map(|it| (it.region(), it)).collect();
        let regions = last.into_values().map(|backup| RegionAtTime::read(backup, until_ms));
        Ok(Self { search, until_ms, regions: regions.collect::<Result<_, _>>()? })
    }

    /// Counts the other regions that had changes beyond the archives that follow `base`.
    pub(super) fn count_ahead_of(&self, base: &FoundBackup<'_>) -> usize {
        let archived = self.archived_from(base);
        self.beside(base).filter(|other| !archived.descends(&other.vector)).count()
    }

    /// Describes why a restore of `base` lacks writes. An `unheard` member alone is no proof: every long outage has one.
    pub(super) fn shortfalls(
        &self,
        base: &FoundBackup<'_>,
        unheard: &BTreeSet<RegionId>,
    ) -> Vec<String> {
        let mut reasons = Vec::new();
        let archived = self.archived_from(base);
        for other in self.beside(base) {
            let location = other.backup.location.display();
            if let Some(writer) = other.writers_beyond(&archived).intersection(unheard).next() {
                reasons.push(format!("{location} has more changes of {writer}"));
            } else if other.is_damaged && !unheard.is_empty() {
                reasons
                    .push(format!("{location} may have more changes, but its archive is damaged"));
            }
        }
        // Later pieces show a clock that has been corrected since.
        let now_ms = self.search.now_ms.min(base.end_ms);
        if let Some(piece) = first_piece_after(base, self.until_ms)
            && !piece.is_empty()
            && is_in_future(piece.closed_ms, now_ms)
        {
            reasons.push(format!("a wrong clock has dated {piece} in the future"));
        }
        reasons
    }

    fn beside(&self, base: &FoundBackup<'_>) -> impl Iterator<Item = &RegionAtTime<'a>> {
        let region = base.region();
        self.regions.iter().filter(move |other| other.backup.region() != region)
    }

    /// Returns the changes that `base` and the later archives of its region hold.
    fn archived_from(&self, base: &FoundBackup<'_>) -> VersionVector {
        let mut archived = base.manifest.vector.clone();
        for backup in self.search.series(base) {
            // The changes in a gap are in no piece.
            if !archived.descends(&backup.manifest.vector) {
                break;
            }
            archived.join(&backup.end.vector);
        }
        archived
    }
}

fn first_piece_after(backup: &FoundBackup<'_>, until_ms: u64) -> Option<PieceName> {
    let chain = backup.pieces.chain();
    let closed = PieceName::closed_by(chain, backup.manifest.taken_at_ms, until_ms);
    closed.last().filter(|last| last.closed_ms == until_ms).or(chain.get(closed.len())).copied()
}
