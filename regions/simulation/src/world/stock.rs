//! The world checks the floors of bounded counters after every commit, and answers surveys.

use tombolo_datatypes::Stock;
use tombolo_replication::ItemKey;

use super::World;
use crate::application::stock::{KEYS, STOCK};
use crate::clients::short_key;
use crate::coverage::{FaultKind, PathKind};
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::survey::WorldSurvey;

/// The faults that put a copy of a directory back.
const RESTORES: [FaultKind; 3] =
    [FaultKind::ImageRestored, FaultKind::DirectoryCloned, FaultKind::BackupRestored];

impl World {
    /// Checks that a member shows no share below 0, and so no value below its floor.
    pub(super) fn check_floors(&mut self, region: RegionIndex) {
        let checked = &self.regions[region];
        let is_member = self.env.oracle.members().contains(checked.name);
        let Some(view) = checked.view().filter(|_| is_member && checked.is_serving()) else {
            return;
        };
        let Some(table) = view.catalog().by_name(STOCK) else { return };
        for key in 0..KEYS {
            let id = ItemKey { table: table.id, key: short_key(&key.to_string()) };
            // The region will hit any read error itself.
            let Ok(Some(state)) = view.get(&id) else { continue };
            let shares = state.stock().map(Stock::shares).unwrap_or_default();
            if shares.values().any(|share| *share < 0) && !self.may_have_deficits() {
                let detail = format!("{} shows stock {key} with {shares:?}", checked.name);
                self.env.log(|| format!("{state:#?}"));
                return self.env.violations.push(Invariant::Floor.violated(detail));
            }
        }
    }

    /// Returns true if streams were given up, or a copy has forked or brought lost changes back.
    ///
    /// A directory that has lost changes may also have inherited a share while the only peer that knew more was away.
    fn may_have_deficits(&self) -> bool {
        let coverage = &self.env.coverage;
        let oracle = &self.env.oracle;
        let is_restored = RESTORES.into_iter().any(|fault| coverage.has_fault(fault));
        let has_lost_changes = is_restored || !self.regions_with_lost_data.is_empty();
        oracle.has_partial_streams
            || has_lost_changes && coverage.has_path(PathKind::ReportedByMajority)
            || coverage.has_fault(FaultKind::HistoryForked)
            || is_restored && oracle.once_lost.len() > oracle.lost.len() + oracle.reused.len()
    }

    pub(super) fn survey(&mut self) -> WorldSurvey {
        let mut survey = WorldSurvey {
            regions: self.regions.len(),
            members: self.members().map(|member| member.index).collect(),
            incidents: self.incidents(),
            ..WorldSurvey::default()
        };
        if !self.healed {
            return survey;
        }
        self.repair_joining_regions();
        survey.status = self.describe_regions();
        let Some(vector) = self.applied().filter(|_| self.are_equal()) else { return survey };
        for member in self.members() {
            let listed = member.open().into_iter().flat_map(|open| open.escrow().deficits().listed);
            survey.deficits.extend(listed.map(|it| ((member.index, it.key), it.amount)));
        }
        let has_loss = |index: &RegionIndex| {
            self.regions_with_lost_data.contains(index) || !survey.members.contains(index)
        };
        WorldSurvey {
            applied: self.env.oracle.calls_within(&vector),
            counted: self.env.oracle.counted_within(&vector),
            vector: Some(vector),
            regions_with_losses: (0..self.regions.len()).filter(has_loss).count(),
            may_have_deficits: self.may_have_deficits(),
            has_partial_streams: self.env.oracle.has_partial_streams,
            ..survey
        }
    }
}
