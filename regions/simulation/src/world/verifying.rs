//! Regions compare themselves with each other: now and then while things go wrong, when nothing may be
//! found that the log does not bring; and in the end, when rows of one have been lost or set back,
//! when all of that must be found and repaired.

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

/// How long that may take at the end, in ms.
const VERIFIED_MS_MAX: u64 = 120_000;

/// An item, and what was shown of it once.
pub(super) type Row = (ItemKey, Arc<ItemState>);

/// How far it has come at the end. All are compared twice: once as they are, and once after rows were lost.
#[derive(Clone, Copy, Debug)]
pub(super) enum Verifying {
    /// The next comparison begins once all regions are equal; whether rows were lost before.
    Waits { is_damaged: bool },
    /// This region compares.
    Compares { asker: RegionIndex, is_damaged: bool },
    /// All of that has been repaired.
    Over,
}

impl World {
    /// Has a region compare itself with the others, where it can.
    pub(super) fn compare(&mut self, region: RegionIndex) -> bool {
        // It would be refused, and the first comparison taken for over.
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

    /// A comparison has ended: checks its findings against the promises.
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
            // It compares already, or no longer may: it is asked again.
            if let Some(is_damaged) = awaited {
                self.verifying = Some(Verifying::Waits { is_damaged });
            }
            return;
        };
        let name = self.regions[asker].name;
        self.around.tell(|| format!("{name} has compared: {found:?}"));
        // With a removed region nothing is compared: it is no longer told what is written.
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

    /// `awaited` says of a comparison at the end whether rows were lost before.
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

    /// Writes down what two regions hold of the items that differ, where that is wanted.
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

    /// All are equal and quiet: they are compared, unless this world does without. Answers whether
    /// there is nothing to wait for.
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

    /// A region that takes part; who was removed is compared with nobody.
    fn any_member(&mut self) -> RegionIndex {
        let members: Vec<_> = self.members().map(|region| region.index).collect();
        let nth = self.around.random.below(members.len().max(1) as u64);
        usize::try_from(nth).ok().and_then(|nth| members.get(nth).copied()).unwrap_or(0)
    }

    /// Answers whether it is over.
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

    /// What `region` shows now is what may be put back later.
    pub(super) fn remember_rows(&mut self, region: RegionIndex) {
        let Some(view) = self.regions[region].view() else { return };
        let items = self.around.truth.items();
        let rows = items.filter_map(|(item, ..)| Some((item.clone(), view.get(item).ok()??)));
        self.remembered = rows.collect();
    }

    /// Rows of one region are lost, or are as they once were.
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
            // What has been lost since nobody can set a row back to.
            let before = before.filter(|(_, before)| view.vector().descends(before.context()));
            let before = before.filter(|_| self.around.random.one_in(2));
            // Of a removal that all have forgotten nobody could tell that it was one.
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

    /// Puts rows into the state of a region that does not run, as if they had never been written since.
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
