//! Regions compare their data with each other. During faults, they must find no difference beyond replication
//! lag. At the end the world damages one region's rows, and the comparison must repair them all.

use std::sync::Arc;

use tombolo_actors::{Verified, VerifyError};
use tombolo_causality::RegionId;
use tombolo_datatypes::ItemState;
use tombolo_protocol::encode_position;
use tombolo_replication::ItemKey;
use tombolo_storage::disk::Disk;
use tombolo_storage::{Begun, StorageError, Store, StoreOptions};

use super::World;
use super::processes::AfterStop;
use crate::coverage::{FaultKind, PathKind};
use crate::events::Happened;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::{Running, store_options};

/// The timeout of the final verification, in ms.
const VERIFIED_MS_MAX: u64 = 120_000;

/// An item and an earlier state of it.
pub(super) type Row = (ItemKey, Arc<ItemState>);

/// The phase of the final verification. It compares twice: before and after rows are damaged.
#[derive(Clone, Copy, Debug)]
pub(super) enum Verifying {
    /// The next comparison waits until all regions are equal.
    Waits { is_damaged: bool },
    /// This region is comparing.
    Compares { asker: RegionIndex, is_damaged: bool },
    /// The repair is complete.
    Over,
}

impl World {
    /// Starts a region's comparison with its peers. Returns false if it cannot.
    pub(super) fn compare(&mut self, region: RegionIndex) -> bool {
        // A second comparison would be refused, and that would look like the end of the first.
        if self.regions[region].is_verifying() {
            return false;
        }
        let Running::Open(machine, opened) = &self.regions[region].running else { return false };
        let (asker, events) = (opened.region.clone(), self.with.events.clone());
        let process = self.regions[region].process();
        machine.run(async move {
            events.push(Happened::Compared(process, asker.verify().await));
        });
        true
    }

    /// Checks the findings of a finished comparison.
    pub(super) fn compared(
        &mut self,
        asker: RegionIndex,
        found: Result<Vec<Verified>, VerifyError>,
    ) {
        let awaited = match self.verifying {
            Some(Verifying::Compares { asker: awaited, is_damaged }) if awaited == asker => {
                Some(is_damaged)
            }
            _ => None,
        };
        let Ok(found) = found else {
            // The region is already comparing or no longer can. Retry.
            if let Some(is_damaged) = awaited {
                self.verifying = Some(Verifying::Waits { is_damaged });
            }
            return;
        };
        let name = self.regions[asker].name;
        self.around.tell(|| format!("{name} has compared: {found:?}"));
        // Ignore removed regions, which no longer receive writes.
        let members = Arc::clone(self.around.truth.members());
        let takes_part = |peer: &RegionId| members.contains(name) && members.contains(*peer);
        for verified in found.iter().filter(|found| takes_part(&found.region)) {
            self.is_compared(name, verified, awaited);
        }
        match awaited {
            Some(true) => {
                self.check_all();
                self.verifying = Some(Verifying::Over);
            }
            Some(false) => {
                self.lose_rows();
                self.verifying = Some(Verifying::Waits { is_damaged: true });
            }
            None => {}
        }
    }

    /// Checks the result for one peer. In the final verification, `awaited` holds whether rows were damaged.
    fn is_compared(&mut self, name: RegionId, verified: &Verified, awaited: Option<bool>) {
        let peer = verified.region;
        if let Some(reason) = &verified.reason {
            if awaited.is_some() {
                let detail = format!("{name} could not be compared with {peer}: {reason}");
                self.around.violations.push(Invariant::I2.broken(detail));
            }
            return;
        }
        if verified.findings.repaired_items > 0 {
            self.around.path(PathKind::Repaired);
        }
        if verified.is_identical() {
            self.around.path(PathKind::ComparedSame);
        } else if awaited != Some(true) && !self.around.truth.is_in_parts {
            let findings = (verified.findings, verified.differing_exceptions);
            let detail = format!("{name} and {peer} were found different: {findings:?}");
            self.around.violations.push(Invariant::I2.broken(detail));
            self.tell_difference(name, peer);
        }
    }

    /// Logs both regions' states of the differing items, if the event log is enabled.
    fn tell_difference(&mut self, one: RegionId, other: RegionId) {
        let view = |name| self.regions.iter().find(|region| region.name == name)?.view();
        let (Some(ours), Some(theirs)) = (view(one), view(other)) else { return };
        if !self.around.plan.tells {
            return;
        }
        let mut told = Vec::new();
        for (item, ..) in self.around.truth.items() {
            let (Ok(ours), Ok(theirs)) = (ours.get(item), theirs.get(item)) else { continue };
            if ours != theirs {
                told.push(format!("of {item:?} {one} holds {ours:#?}; {other} holds {theirs:#?}"));
            }
        }
        for text in told {
            self.around.tell(|| text);
        }
    }

    /// Starts the final verification. Returns true if this world skips it.
    pub(super) fn begin_to_verify(&mut self) -> bool {
        let is_any = self.members().count() > 1 && self.around.plan.allows(FaultKind::RowSetBack);
        let is_in_parts = self.around.truth.is_in_parts;
        if !is_any || is_in_parts || !self.around.violations.is_empty() {
            return true;
        }
        self.verify_by_ms = self.around.now_ms() + VERIFIED_MS_MAX;
        self.verifying = Some(Verifying::Waits { is_damaged: false });
        false
    }

    /// Picks a random member. Removed regions are not compared.
    fn any_member(&mut self) -> RegionIndex {
        let members: Vec<_> = self.members().map(|region| region.index).collect();
        let nth = self.around.random.below(members.len().max(1) as u64);
        usize::try_from(nth).ok().and_then(|nth| members.get(nth).copied()).unwrap_or(0)
    }

    /// Advances the verification. Returns true when it is over.
    pub(super) fn go_on_verifying(&mut self) -> bool {
        if matches!(self.verifying, Some(Verifying::Over)) {
            return true;
        }
        if self.around.now_ms() > self.verify_by_ms {
            let detail = format!("comparing takes too long: {}", self.unequal());
            self.around.violations.push(Invariant::I2.broken(detail));
            return true;
        }
        if let Some(Verifying::Waits { is_damaged }) = self.verifying
            && self.are_equal()
        {
            let asker = self.any_member();
            if self.compare(asker) {
                self.verifying = Some(Verifying::Compares { asker, is_damaged });
            }
        }
        false
    }

    /// Saves a region's current rows for a later rollback.
    pub(super) fn remember_rows(&mut self, region: RegionIndex) {
        let Some(view) = self.regions[region].view() else { return };
        let items = self.around.truth.items();
        let rows = items.filter_map(|(item, ..)| Some((item.clone(), view.get(item).ok()??)));
        self.remembered = rows.collect();
    }

    /// Erases or rolls back random rows of one member.
    fn lose_rows(&mut self) {
        let region = self.any_member();
        let Some(view) = self.regions[region].view() else { return };
        let mut rows: Vec<Row> = Vec::new();
        let one_in = 1 + self.around.random.below(4);
        for (item, ..) in self.around.truth.items() {
            let Ok(Some(state)) = view.get(item) else { continue };
            if !self.around.random.one_in(one_in) {
                continue;
            }
            let before = self.remembered.iter().find(|(other, _)| other == item);
            // A row cannot roll back to changes that have since been lost.
            let before = before.filter(|(_, before)| view.vector().descends(before.context()));
            let before = before.filter(|_| self.around.random.one_in(2));
            // A removal whose tombstone was collected everywhere could not be recognized.
            let cut = view.catalog().cut_in(&item.table);
            let before = before.filter(|(_, before)| {
                let mut left = ItemState::clone(before);
                left.give_up(Some(&state), cut);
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
        let (name, count) = (self.regions[region].name, rows.len());
        self.around.tell(|| format!("{count} rows of {name} are lost or set back"));
        self.around.coverage.fault(FaultKind::RowSetBack);
        self.after_stop.insert(region, AfterStop::SetBack(rows));
        self.restart_gracefully(region);
    }

    /// Overwrites rows in a stopped region's state, as if their later writes had never happened.
    pub(super) fn set_back(&mut self, region: RegionIndex, rows: &[Row]) {
        let (disk, options) = (self.regions[region].disk(), store_options(&mut self.around));
        if let Err(error) = write_rows(&disk, &options, rows) {
            let detail = format!("{} cannot be opened: {error}", self.regions[region].name);
            self.around.violations.push(Invariant::Alive.broken(detail));
        }
    }
}

fn write_rows(
    disk: &Arc<dyn Disk>,
    options: &StoreOptions,
    rows: &[Row],
) -> Result<(), StorageError> {
    let Store { mut overlay, mut journal, recovered, .. } =
        Store::open(disk, Begun::Before, options)?;
    for (item, state) in rows {
        overlay.stage_joined(item, Arc::clone(state))?;
    }
    if let Some(group) = overlay.close_group(recovered.catalog())? {
        let head = encode_position(group.before())?;
        journal.append(&[&group.payload], || head)?;
        journal.sync()?;
    }
    Ok(())
}
