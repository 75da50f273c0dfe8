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

/// The changes that each archiving region had just after the time.
pub(super) struct RegionsAtTime<'a> {
    search: &'a Search<'a>,
    until_ms: u64,
    /// The newest backup of each region that covers the time, and those changes.
    regions: BTreeMap<RegionId, (&'a FoundBackup<'a>, VersionVector)>,
}

impl<'a> RegionsAtTime<'a> {
    /// Reads one header of each region in the history of `newest`.
    pub(super) fn read(
        search: &'a Search<'_>,
        newest: &'a FoundBackup<'_>,
        until_ms: u64,
    ) -> Result<Self, CliError> {
        let covering = search.beside(newest).filter(|it| it.covers(until_ms) && !it.is_in_future);
        let covering: BTreeMap<_, _> = covering.map(|backup| (backup.region(), backup)).collect();
        let mut regions = BTreeMap::new();
        for (region, backup) in covering {
            let state =
                first_piece_after(backup, until_ms).map(|it| backup.archived().state_after(it));
            let vector = match state.map(|state| state.map_err(AttemptError::from)) {
                Some(Ok(state)) => state.vector,
                Some(Err(AttemptError::Fatal(error))) => return Err(error),
                // The backup itself is from before the time too.
                Some(Err(AttemptError::Unreadable { .. })) | None => backup.manifest.vector.clone(),
            };
            regions.insert(region, (backup, vector));
        }
        Ok(Self { search, until_ms, regions })
    }

    /// Returns true if the archives that follow `base` have all that the other regions had.
    pub(super) fn have_reached(&self, base: &FoundBackup<'_>) -> bool {
        self.lacked(base).is_empty()
    }

    /// Describes why a restore of `base` lacks writes. An `unheard` member alone is no proof: every long outage has one.
    pub(super) fn shortfalls(
        &self,
        base: &FoundBackup<'_>,
        unheard: &BTreeSet<RegionId>,
    ) -> Vec<String> {
        let mut reasons = Vec::new();
        for (other, writers) in self.lacked(base) {
            if let Some(writer) = writers.intersection(unheard).next() {
                reasons.push(format!("{} has more changes of {writer}", other.location.display()));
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

    /// Returns the backups of other regions that have changes beyond the archives of `base`, with their writers.
    fn lacked(&self, base: &FoundBackup<'_>) -> Vec<(&FoundBackup<'a>, BTreeSet<RegionId>)> {
        let mut archived = base.manifest.vector.clone();
        for backup in self.search.series(base) {
            // The changes in a gap are in no piece.
            if !archived.descends(&backup.manifest.vector) {
                break;
            }
            archived.join(&backup.end.vector);
        }
        let others = self.regions.values().filter(|(other, _)| other.region() != base.region());
        let lacked = others.map(|(other, vector)| {
            let dots = vector.dots().filter(|dot| !archived.contains(dot));
            (*other, dots.map(|dot| dot.replica.region).collect::<BTreeSet<_>>())
        });
        lacked.filter(|(_, writers)| !writers.is_empty()).collect()
    }
}

fn first_piece_after(backup: &FoundBackup<'_>, until_ms: u64) -> Option<PieceName> {
    backup.pieces.chain().iter().copied().find(|name| name.closed_ms >= until_ms)
}
