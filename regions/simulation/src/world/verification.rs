//! Regions compare their data with each other. During faults, they must find no difference beyond replication
//! lag. At the end the world damages one region's rows, and the comparison must repair them all.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_datatypes::ItemState;
use tombolo_protocol::encode_position;
use tombolo_region::{PeerVerification, VerifyError};
use tombolo_replication::ItemKey;
use tombolo_storage::disk::Disk;
use tombolo_storage::{OpenMode, StorageError, Store, StoreOptions};

use super::World;
use super::processes::AfterStop;
use crate::coverage::{FaultKind, PathKind};
use crate::events::ObservedEvent;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::{ProcessState, store_options};

/// The timeout of the final verification, in ms.
const VERIFY_TIMEOUT_MS: u64 = 120_000;

/// An item and an earlier state of it.
pub(super) type SavedRow = (ItemKey, Arc<ItemState>);

/// The phase of the final verification. It compares twice: before and after rows are damaged.
#[derive(Clone, Copy, Debug)]
pub(super) enum VerificationPhase {
    /// The next comparison waits until all regions are equal.
    Waiting { is_damaged: bool },
    /// This region is comparing.
    Comparing { initiator: RegionIndex, is_damaged: bool },
    /// The repair is complete. The last checks wait for equal regions, because a compaction may be under way.
    Repaired,
}

impl World {
    /// Starts a region's comparison with its peers. Returns false if it cannot.
    pub(super) fn compare(&mut self, region: RegionIndex) -> bool {
        // A second comparison would be refused, and that would look like the end of the first.
        if self.regions[region].is_verifying() {
            return false;
        }
        let ProcessState::Open(machine, opened) = &self.regions[region].state else {
            return false;
        };
        let initiator = opened.region.clone();
        let events = self.handles.events.clone();
        let process = self.regions[region].process();
        machine.run(async move {
            events.push(ObservedEvent::Compared(process, initiator.cluster().verify().await));
        });
        true
    }

    /// Checks the findings of a finished comparison.
    pub(super) fn on_compared(
        &mut self,
        initiator: RegionIndex,
        found: Result<Vec<PeerVerification>, VerifyError>,
    ) {
        let awaited = match self.verification {
            Some(VerificationPhase::Comparing { initiator: awaited, is_damaged })
                if awaited == initiator =>
            {
                Some(is_damaged)
            }
            _ => None,
        };
        let Ok(found) = found else {
            // The region is already comparing or no longer can. Retry.
            if let Some(is_damaged) = awaited {
                self.verification = Some(VerificationPhase::Waiting { is_damaged });
            }
            return;
        };
        let name = self.regions[initiator].name;
        self.env.log(|| format!("{name} finished a verification: {found:?}"));
        if awaited == Some(true) && has_outrun_a_peer(&found) {
            self.env.record_path(PathKind::Repaired);
            self.verification = Some(VerificationPhase::Waiting { is_damaged: true });
            return;
        }
        // Ignore removed regions, which no longer receive writes.
        let members = Arc::clone(self.env.oracle.members());
        let are_members = |peer: &RegionId| members.contains(name) && members.contains(*peer);
        for verified in found.iter().filter(|found| are_members(&found.region)) {
            self.check_comparison(name, verified, awaited);
        }
        match awaited {
            Some(true) => self.verification = Some(VerificationPhase::Repaired),
            Some(false) => {
                self.damage_rows();
                self.verification = Some(VerificationPhase::Waiting { is_damaged: true });
            }
            None => {}
        }
    }

    /// Checks the result for one peer. In the final verification, `awaited` holds whether rows were damaged.
    fn check_comparison(
        &mut self,
        name: RegionId,
        verified: &PeerVerification,
        awaited: Option<bool>,
    ) {
        let peer = verified.region;
        if let Some(reason) = &verified.reason {
            if awaited.is_some() {
                let detail = format!("{name} could not be compared with {peer}: {reason}");
                self.env.violations.push(Invariant::I2.violated(detail));
            }
            return;
        }
        if verified.findings.repaired_items > 0 {
            self.env.record_path(PathKind::Repaired);
        }
        if verified.is_identical() {
            self.env.record_path(PathKind::ComparedSame);
        } else if awaited != Some(true) && !self.env.oracle.has_partial_streams {
            let findings = (verified.findings, verified.differing_exceptions);
            let detail = format!("{name} and {peer} differ: {findings:?}");
            self.env.violations.push(Invariant::I2.violated(detail));
            self.log_difference(name, peer);
        }
    }

    /// Logs both regions' states of the differing items, if the event log is enabled.
    fn log_difference(&mut self, one: RegionId, other: RegionId) {
        let view = |name| self.regions.iter().find(|region| region.name == name)?.view();
        let (Some(ours), Some(theirs)) = (view(one), view(other)) else { return };
        if !self.env.plan.logs_events {
            return;
        }
        let mut lines = Vec::new();
        for (item, ..) in self.env.oracle.items() {
            let (Ok(ours), Ok(theirs)) = (ours.get(item), theirs.get(item)) else { continue };
            if ours != theirs {
                lines.push(format!(
                    "for {item:?}, {one} holds {ours:#?}; {other} holds {theirs:#?}"
                ));
            }
        }
        for text in lines {
            self.env.log(|| text);
        }
    }

    /// Starts the final verification. Returns true if this world skips it.
    pub(super) fn start_verification(&mut self) -> bool {
        let is_any = self.members().count() > 1 && self.env.plan.allows(FaultKind::RowSetBack);
        let is_in_parts = self.env.oracle.has_partial_streams;
        if !is_any || is_in_parts || !self.env.violations.is_empty() {
            return true;
        }
        self.verify_by_ms = self.env.now_ms() + VERIFY_TIMEOUT_MS;
        self.verification = Some(VerificationPhase::Waiting { is_damaged: false });
        false
    }

    /// Picks a random member. Removed regions are not compared.
    fn any_member(&mut self) -> RegionIndex {
        let members: Vec<_> = self.members().map(|region| region.index).collect();
        members.get(self.env.random.index(members.len())).copied().unwrap_or(0)
    }

    /// Advances the verification. Returns true when it is over.
    pub(super) fn poll_verification(&mut self) -> bool {
        if matches!(self.verification, Some(VerificationPhase::Repaired)) && self.are_equal() {
            self.check_all();
            return true;
        }
        if self.env.now_ms() > self.verify_by_ms {
            let detail = format!("the verification timed out: {}", self.describe_regions());
            self.env.violations.push(Invariant::I2.violated(detail));
            return true;
        }
        if let Some(VerificationPhase::Waiting { is_damaged }) = self.verification
            && self.are_equal()
        {
            let initiator = self.any_member();
            if self.compare(initiator) {
                self.verification = Some(VerificationPhase::Comparing { initiator, is_damaged });
            }
        }
        false
    }

    /// Saves a region's current rows for a later rollback.
    pub(super) fn save_rows(&mut self, region: RegionIndex) {
        let Some(view) = self.regions[region].view() else { return };
        let items = self.env.oracle.items();
        let rows = items.filter_map(|(item, ..)| Some((item.clone(), view.get(item).ok()??)));
        self.saved_rows = rows.collect();
    }

    /// Erases or rolls back random rows of one member.
    fn damage_rows(&mut self) {
        let region = self.any_member();
        let view = self.regions[region].view().filter(|_| !self.env.plan.has_database(region));
        let Some(view) = view else { return };
        let mut rows: Vec<SavedRow> = Vec::new();
        let one_in = 1 + self.env.random.below(4);
        for (item, ..) in self.env.oracle.items() {
            let Ok(Some(state)) = view.get(item) else { continue };
            if !self.env.random.one_in(one_in) {
                continue;
            }
            let before = self.saved_rows.iter().find(|(other, _)| other == item);
            // A row cannot roll back to changes that have since been lost.
            let before = before.filter(|(_, before)| view.vector().descends(before.context()));
            let before = before.filter(|_| self.env.random.one_in(2));
            // A removal whose tombstone was collected everywhere could not be recognized.
            let horizon = view.catalog().horizon_in(&item.table);
            let before = before.filter(|(_, before)| {
                let mut left = ItemState::clone(before);
                left.drop_removed_writes(Some(&state), &horizon);
                left == **before
            });
            let lost = || Arc::new(ItemState::new(state.data_type()));
            let before = before.map_or_else(lost, |(_, before)| Arc::clone(before));
            if before != state {
                rows.push((item.clone(), before));
            }
        }
        if rows.is_empty() {
            return;
        }
        let name = self.regions[region].name;
        let count = rows.len();
        self.env.log(|| format!("{count} rows of {name} are lost or rolled back"));
        self.env.coverage.fault(FaultKind::RowSetBack);
        self.after_stop.insert(region, AfterStop::RollBackRows(rows));
        self.restart_gracefully(region);
    }

    /// Overwrites rows in a stopped region's state, as if their later writes had never happened.
    pub(super) fn roll_back_rows(&mut self, region: RegionIndex, rows: &[SavedRow]) {
        let disk = self.regions[region].disk();
        let options = store_options(&mut self.env);
        if let Err(error) = write_rows(&disk, &options, rows) {
            let detail = format!("cannot open the store of {}: {error}", self.regions[region].name);
            self.env.violations.push(Invariant::Alive.violated(detail));
        }
    }
}

/// Returns true if a verification has repaired items, and has not been completed with every peer.
///
/// Repairs are changes. A peer that falls behind a short journal copies the state instead, which ends its
/// comparison. The operator then verifies again. A verification that repairs nothing must be complete.
fn has_outrun_a_peer(found: &[PeerVerification]) -> bool {
    found.iter().any(|verified| verified.findings.repaired_items > 0)
        && found.iter().any(|verified| verified.reason.is_some())
}

fn write_rows(
    disk: &Arc<dyn Disk>,
    options: &StoreOptions,
    rows: &[SavedRow],
) -> Result<(), StorageError> {
    let Store { mut overlay, mut journal, recovered, .. } =
        Store::open(disk, OpenMode::Existing, options)?;
    for (item, state) in rows {
        overlay.stage_joined(item, Arc::clone(state))?;
    }
    if let Some(group) = overlay.close_group(recovered.catalog())? {
        let head = encode_position(group.before())?;
        journal.append(&[&group.payload], &head)?;
        journal.sync()?;
    }
    Ok(())
}
