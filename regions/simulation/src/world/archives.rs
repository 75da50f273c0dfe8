//! Each region takes backups and archives its journal with the production code, as the server's schedule does.
//!
//! Each backup has a disk of its own, which may crash at any call of the archiver. The world notes what the region
//! held when each piece was closed. At the end, [`restores`] checks restores against those notes and the oracle.

mod restores;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_region::host::enter;
use tombolo_storage::backup::archive::{
    Archive, ArchiveError, ArchiveGap, ArchivePoint, PieceName,
};
use tombolo_storage::backup::{BackupManifest, back_up};
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{View, with_causes};

use super::World;
use crate::clock::EPOCH_MS;
use crate::coverage::{FaultKind, PathKind};
use crate::disk::{DiskFault, SimulatedDisk};
use crate::invariant::{Invariant, Violation};
use crate::machine::Machine;
use crate::network::RegionIndex;
use crate::region::{CLUSTER, ProcessState};
use crate::scheduled_event::ScheduledEvent;

/// The time from one scheduled backup to the next, until the world heals.
const BACKUP_EVERY_US: u64 = 11_000_000;
/// The archiver crashes at one of these first calls of a round. Few rounds have more.
const CRASH_CALLS_MAX: u64 = 24;
/// No world writes as much, so a journal with this limit must keep all that its archive needs.
const AMPLE_JOURNAL_BYTES: u64 = 16 << 20;

/// The backups of all regions, and the true times by which their restores are judged. Times are in ms since 1970.
#[derive(Debug, Default)]
pub(super) struct Archives {
    /// The backups of each region, oldest first.
    folders: BTreeMap<RegionIndex, Vec<Folder>>,
    /// The time at which each request was first sent, by its client and its number.
    begun_ms: BTreeMap<(usize, u64), u64>,
    /// The time at which each write was first acknowledged.
    acknowledged_ms: BTreeMap<Dot, u64>,
    /// The largest error that any clock has had.
    skew_ms: u64,
}

/// The data of a region at one moment.
#[derive(Clone, Debug)]
struct Holding {
    vector: VersionVector,
    /// True if the world had damaged its rows. A restore of that moment rightly has the damage too.
    is_damaged: bool,
}

/// One backup with its archive.
#[derive(Debug)]
struct Folder {
    simulated: SimulatedDisk,
    disk: Arc<dyn Disk>,
    manifest: BackupManifest,
    begun_us: u64,
    /// The region's data at the backup.
    start: Holding,
    /// The region's data at the end of each piece that has got its name.
    ends: BTreeMap<PieceName, Holding>,
    /// The changes up to the last piece that was reported durable.
    promised: VersionVector,
}

impl Folder {
    fn pieces(&self) -> Result<Vec<PieceName>, Violation> {
        PieceName::list(&*self.disk).map(PieceName::chain).map_err(|error| failed(&error))
    }

    /// Returns the changes up to the end of the archive. They must include all that were reported durable.
    fn end(&self) -> Result<&VersionVector, Violation> {
        let pieces = self.pieces()?;
        let end = pieces.last().and_then(|last| self.ends.get(last)).map(|end| &end.vector);
        end.filter(|end| end.descends(&self.promised)).ok_or_else(|| {
            let promised = &self.promised;
            Invariant::Restorable.violated(format!("the pieces {pieces:?} lack {promised:?}"))
        })
    }

    fn add_piece(
        &mut self,
        journal: &JournalReader,
        point: &ArchivePoint,
        holding: &Holding,
    ) -> Result<(), ArchiveError> {
        let archive = Archive::resume(Arc::clone(&self.disk))?.ok_or(ArchiveGap::Damaged)?;
        let archive = archive.add_piece(journal, point.clone())?;
        self.ends.insert(archive.last(), holding.clone());
        self.promised.clone_from(&holding.vector);
        Ok(())
    }

    /// Notes the piece that a crashed archiver may have named, and checks that no earlier one is lost.
    fn check_crash(&mut self, point: &ArchivePoint, holding: &Holding) -> Result<(), Violation> {
        let named = self.pieces()?.pop().filter(|last| last.closed_ms == point.time_ms());
        if let Some(named) = named {
            self.ends.entry(named).or_insert_with(|| holding.clone());
        }
        self.end().map(drop)
    }
}

/// The next step of an archiver after it has tried to add a piece.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextStep {
    /// The archive holds the journal up to the point.
    Release,
    /// A disk has failed.
    Retry,
    /// The region has no archive that can go on.
    BackUp,
}

fn failed(error: &(dyn std::error::Error + 'static)) -> Violation {
    Invariant::Restorable.violated(with_causes(error))
}

impl World {
    /// Notes the errors of the clocks. Only scheduled events set a clock.
    pub(super) fn note_clocks(&mut self) {
        let now_us = self.env.now_us;
        let Some(archives) = &mut self.archives else { return };
        for region in &self.regions {
            let wall_ms = region.hardware.wall_us(now_us) / 1_000;
            archives.skew_ms = archives.skew_ms.max(wall_ms.abs_diff(EPOCH_MS + now_us / 1_000));
        }
    }

    pub(super) fn note_request(&mut self, client: usize, number: u64) {
        if let Some(archives) = &mut self.archives {
            archives.begun_ms.entry((client, number)).or_insert(EPOCH_MS + self.env.now_ms());
        }
    }

    pub(super) fn note_acknowledgement(&mut self, dot: Dot) {
        if let Some(archives) = &mut self.archives {
            archives.acknowledged_ms.entry(dot).or_insert(EPOCH_MS + self.env.now_ms());
        }
    }

    /// Schedules the next round of a region's archiver, if the world has archives.
    pub(super) fn schedule_archiver(&mut self, region: RegionIndex) {
        let Some(every_ms) = self.env.plan.archive_every_ms else { return };
        let in_us = every_ms * 500 + self.env.random.below(every_ms * 1_000);
        self.env.queue.schedule(self.env.now_us + in_us, ScheduledEvent::Archive { region });
    }

    /// Runs one round of a region's archiver. It adds a piece, and takes a backup if one is due.
    pub(super) fn run_archiver(&mut self, region: RegionIndex) {
        let archived = self.try_archiver(region);
        self.env.check(archived);
    }

    fn try_archiver(&mut self, region: RegionIndex) -> Result<(), Violation> {
        let running = &self.regions[region];
        let ProcessState::Open(machine, opened) = &running.state else { return Ok(()) };
        if running.hardware.stopped_until().is_some() {
            return Ok(());
        }
        let open = opened.region.clone();
        let taken = {
            let _entered = enter(Rc::<Machine>::clone(machine));
            open.maintenance().archive_point()
        };
        let Some((view, point)) = taken else { return Ok(()) };
        let holding = Holding {
            vector: VersionVector::clone(view.vector()),
            is_damaged: self.verification.is_some() && self.check_shown(&view).is_err(),
        };
        let Some(archives) = &mut self.archives else { return Ok(()) };
        // A region that is outvoted takes the time from estimates of the others' clocks.
        let error_ms = point.time_ms().abs_diff(EPOCH_MS + self.env.now_ms());
        archives.skew_ms = archives.skew_ms.max(error_ms);
        let mut folders = archives.folders.remove(&region).unwrap_or_default();

        let mut step = NextStep::BackUp;
        if let Some(folder) = folders.last_mut() {
            step =
                self.add_piece(region, folder, open.maintenance().journal(), &point, &holding)?;
            let is_due = !self.healed && self.env.now_us >= folder.begun_us + BACKUP_EVERY_US;
            if is_due && step == NextStep::Release {
                step = NextStep::BackUp;
            }
        }
        if step == NextStep::BackUp {
            let folder = self.begin_folder(region, &view, &point, holding)?;
            step = if folder.is_some() { NextStep::Release } else { NextStep::Retry };
            folders.extend(folder);
        }
        if step == NextStep::Release {
            open.maintenance().keep_journal_from(point.journal());
        }
        self.archives.get_or_insert_default().folders.insert(region, folders);
        Ok(())
    }

    fn add_piece(
        &mut self,
        region: RegionIndex,
        folder: &mut Folder,
        journal: &JournalReader,
        point: &ArchivePoint,
        holding: &Holding,
    ) -> Result<NextStep, Violation> {
        let name = self.regions[region].name;
        let may_crash = !self.healed && self.env.plan.allows(FaultKind::ArchiverCrashed);
        if may_crash && self.env.random.one_in(3) {
            let call = 1 + self.env.random.below(CRASH_CALLS_MAX);
            folder.simulated.inject(DiskFault::CrashAtCall(call));
        }
        let added = folder.add_piece(journal, point, holding);
        let Holding { vector, .. } = holding;
        self.env.log(|| format!("{name} archives {vector:?} at {}: {added:?}", point.time_ms()));
        if folder.simulated.has_crashed() {
            self.env.coverage.fault(FaultKind::ArchiverCrashed);
            if self.env.random.one_in(2) {
                folder.simulated.power_cut();
            } else {
                folder.simulated.process_end();
            }
            return folder.check_crash(point, holding).map(|()| NextStep::Retry);
        }
        folder.simulated.heal();
        match added {
            Ok(()) => Ok(NextStep::Release),
            Err(_) if self.regions[region].disk.has_crashed() => Ok(NextStep::Retry),
            Err(ArchiveError::Gap(gap)) if self.has_cause(region, gap) => {
                self.env.record_path(PathKind::ArchiveEnded);
                Ok(NextStep::BackUp)
            }
            Err(error) => Err(failed(&error)),
        }
    }

    /// Returns true if a fault of this world explains the gap. No crash or restart does.
    fn has_cause(&self, region: RegionIndex, gap: ArchiveGap) -> bool {
        let has_lost_data = self.regions_with_lost_data.contains(&region);
        let has_short_journal = self.env.plan.tuning.journal_bytes_max < AMPLE_JOURNAL_BYTES;
        match gap {
            ArchiveGap::Released => has_lost_data || has_short_journal,
            ArchiveGap::StateTransfer => true,
            ArchiveGap::OtherHistory => has_lost_data,
            ArchiveGap::Damaged => false,
        }
    }

    /// Takes a backup, and begins its archive. Returns `None` if the region's disk has crashed.
    fn begin_folder(
        &mut self,
        region: RegionIndex,
        view: &View,
        point: &ArchivePoint,
        start: Holding,
    ) -> Result<Option<Folder>, Violation> {
        let Some(open) = self.regions[region].open() else { return Ok(None) };
        let simulated = SimulatedDisk::new(self.env.random.next_u64());
        let disk: Arc<dyn Disk> = Arc::new(simulated.clone());
        let archive = Archive::begin(Arc::clone(&disk), point.clone()).map_err(|it| failed(&it))?;
        let source = (CLUSTER, open.replica(), point.time_ms());
        let manifest = match back_up(view, &*disk, source, &|| true) {
            Ok(manifest) => manifest,
            Err(_) if self.regions[region].disk.has_crashed() => return Ok(None),
            Err(error) => return Err(failed(&error)),
        };
        self.env.log(|| format!("{} takes a backup at {}", manifest.author, manifest.taken_at_ms));
        Ok(Some(Folder {
            simulated,
            disk,
            manifest,
            begun_us: self.env.now_us,
            ends: BTreeMap::from([(archive.last(), start.clone())]),
            promised: start.vector.clone(),
            start,
        }))
    }
}
