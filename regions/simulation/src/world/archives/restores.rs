//! At its end, a world restores its archives to several times, and judges each result without reading a piece.
//!
//! The oracle gives the set of changes and the values. The clients' true times give the bounds of that set.

use std::sync::Arc;

use tombolo_causality::{Dot, Incarnation, RegionId, VersionVector};
use tombolo_protocol::{JournalFrame, JournalRecord, decode_change};
use tombolo_resolvers::VisibleItem;
use tombolo_storage::backup::archive::{
    ArchiveReplay, ArchivedBackup, PieceName, PieceReader, PieceSource as _, Replayed,
};
use tombolo_storage::backup::{RestoreOptions, restore_disk};
use tombolo_storage::disk::Disk;
use tombolo_storage::{OpenMode, Store, View};

use super::{Archives, Folder, Holding, failed};
use crate::api::texts;
use crate::bug::Bug;
use crate::coverage::PathKind;
use crate::disk::SimulatedDisk;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::region::store_options;
use crate::world::World;

/// The number of restores to drawn times. Each region is also restored to the end of its archive.
const DRAWN_RESTORES: usize = 8;

/// A backup as the end of the world has left it.
struct Listed<'a> {
    folder: &'a Folder,
    pieces: Vec<PieceName>,
    /// The changes up to the end of its archive.
    end: &'a VersionVector,
}

impl<'a> Listed<'a> {
    /// Cuts the folder's power first. A restore may rely only on durable files.
    fn new(folder: &'a Folder) -> Result<Self, Violation> {
        folder.simulated.power_cut();
        Ok(Self { folder, pieces: folder.pieces()?, end: folder.end()? })
    }

    fn until_ms(&self) -> u64 {
        self.folder.manifest.until_ms(&self.pieces)
    }

    fn covers(&self, time_ms: u64) -> bool {
        (self.folder.manifest.taken_at_ms..=self.until_ms()).contains(&time_ms)
    }

    fn has_archived(&self, dot: &Dot) -> bool {
        self.end.contains(dot) && !self.folder.start.vector.contains(dot)
    }

    /// Returns the region's data at the last piece that was closed by that time, with all before it.
    fn holding_at(&self, time_ms: u64) -> &'a Holding {
        let closed = PieceName::closed_by(&self.pieces, self.folder.manifest.taken_at_ms, time_ms);
        closed.last().and_then(|piece| self.folder.ends.get(piece)).unwrap_or(&self.folder.start)
    }

    fn archived(&self) -> ArchivedBackup<'a> {
        let Folder { manifest, disk, .. } = self.folder;
        ArchivedBackup { manifest: manifest.clone(), pieces: self.pieces.clone(), source: disk }
    }
}

fn broken(detail: String) -> Result<(), Violation> {
    Err(Invariant::Restorable.violated(detail))
}

impl World {
    /// Closes a last piece in each region, and checks restores, if the world has archives.
    pub(in crate::world) fn check_archives(&mut self) {
        for region in 0..self.regions.len() {
            if self.archives.is_some() && self.env.violations.is_empty() {
                self.run_archiver(region);
            }
        }
        let Some(archives) = self.archives.take() else { return };
        if self.env.violations.is_empty() {
            let checked = self.check_restores(&archives);
            self.env.check(checked);
        }
    }

    fn check_restores(&mut self, archives: &Archives) -> Result<(), Violation> {
        let mut all = Vec::new();
        for (&region, folders) in &archives.folders {
            let backups = folders.iter().map(Listed::new).collect::<Result<Vec<_>, _>>()?;
            if let Some(newest) = backups.last() {
                self.check_restore(archives, region, &backups, newest.until_ms())?;
                all.push((region, backups));
            }
        }
        let acknowledged: Vec<u64> = archives.acknowledged_ms.values().copied().collect();
        if all.is_empty() || acknowledged.is_empty() {
            return Ok(());
        }
        for _ in 0..DRAWN_RESTORES {
            let random = &mut self.env.random;
            let (region, backups) = &all[random.index(all.len())];
            // Mistakes show at the edges: beside a write, and where a piece ends.
            let pieces = &backups[random.index(backups.len())].pieces;
            let edge_ms: u64 = if random.one_in(4) {
                random.pick::<PieceName>(pieces).closed_ms
            } else {
                random.pick(&acknowledged)
            };
            let time_ms = edge_ms + random.below(5) - 2;
            self.check_restore(archives, *region, backups, time_ms)?;
        }
        let (region, backups) = &all[self.env.random.index(all.len())];
        self.check_latest(*region, &backups[backups.len() - 1..])
    }

    /// Checks that a replay without a time gives exactly the changes that the region had at its last piece.
    fn check_latest(
        &mut self,
        region: RegionIndex,
        newest: &[Listed<'_>],
    ) -> Result<(), Violation> {
        let (replayed, _) = self.restore_until(newest, None)?;
        let vector = replayed.manifest.vector;
        let expected = newest[0].end;
        if vector != *expected {
            let name = self.regions[region].name;
            return broken(format!("the latest of {name} has {vector:?}, expected {expected:?}"));
        }
        Ok(())
    }

    /// Restores the newest of a region's `backups` that covers the time, if one does.
    fn check_restore(
        &mut self,
        archives: &Archives,
        region: RegionIndex,
        backups: &[Listed<'_>],
        time_ms: u64,
    ) -> Result<(), Violation> {
        let Some(base) = backups.iter().rposition(|it| it.covers(time_ms)) else { return Ok(()) };
        let backups = &backups[base..];
        let name = self.regions[region].name;
        self.judge_restore(archives, region, backups, time_ms).map_err(|violation| {
            let detail = format!("backup {base} of {name}, until {time_ms}: {}", violation.detail);
            Violation { detail, ..violation }
        })
    }

    fn judge_restore(
        &mut self,
        archives: &Archives,
        region: RegionIndex,
        backups: &[Listed<'_>],
        time_ms: u64,
    ) -> Result<(), Violation> {
        let (replayed, store) = self.restore_until(backups, Some(time_ms))?;
        let view = store.overlay.views().load_full();
        let mut vector = VersionVector::clone(view.vector());
        if self.env.plan.bug == Some(Bug::CutByStamp) {
            add_by_stamp(&mut vector, &backups[0], time_ms).map_err(|error| failed(&*error))?;
        }
        self.env.log(|| format!("a restore until {time_ms} has {vector:?}"));
        let oracle = &self.env.oracle;
        // An archive may hold the only copy of a lost change, which the oracle has forgotten.
        let is_archived = |dot: &Dot| backups.iter().any(|it| it.end.contains(dot));
        if oracle.has_partial_streams || oracle.once_lost.iter().any(is_archived) {
            return Ok(());
        }
        if let Some(change) = oracle.without_cause(&vector) {
            return broken(format!("{} lacks its causes {:?}", change.dot, change.deps));
        }
        let holding = backups[0].holding_at(time_ms);
        let expected = oracle.closure(&holding.vector, |change| {
            change.stamp.millis() <= time_ms
                && backups.iter().any(|it| it.has_archived(&change.dot))
        });
        // A region that has lost its disk may archive a cause again, after its effect.
        if vector != expected && !self.regions_with_lost_data.contains(&region) {
            return broken(format!("it has {vector:?}, expected {expected:?}"));
        }
        // The restore of a voided region serves nothing either.
        if !holding.is_damaged && view.voided_after_ms().is_none() {
            self.check_shown(&view)?;
        }
        // A restore can name as unheard only the members that it knows.
        let members = view.catalog().members().unwrap_or(&self.env.founding);
        let is_heard = |region| members.contains(region) && !replayed.unheard.contains_key(&region);
        self.check_earlier_writes(archives, backups, &vector, &is_heard, time_ms)?;
        self.check_later_writes(archives, &vector, time_ms)?;
        for (is_taken, path) in [
            (true, PathKind::RestoredToTime),
            (!backups[0].end.descends(&vector), PathKind::LaterArchiveRestored),
            (replayed.without_cause > 0, PathKind::LeftOutWithItsCause),
            (replayed.misdated_pieces > 0, PathKind::MisdatedPieceRestored),
            (!replayed.unheard.is_empty(), PathKind::MemberUnheard),
        ] {
            if is_taken {
                self.env.record_path(path);
            }
        }
        Ok(())
    }

    /// Replays the archives, restores the result as an operator would, and opens it.
    fn restore_until(
        &mut self,
        backups: &[Listed<'_>],
        until_ms: Option<u64>,
    ) -> Result<(Replayed, Store), Violation> {
        let [scratch, result, restored] =
            [(); 3].map(|()| -> Arc<dyn Disk> { Arc::new(SimulatedDisk::new(0)) });
        let options = RestoreOptions {
            region: None,
            allows_foreign: false,
            spaces: Vec::new(),
            incarnation: Incarnation(self.env.random.next_u64()),
            store: store_options(&mut self.env),
        };
        let later = backups[1..].iter().map(Listed::archived).collect();
        let restore = ArchiveReplay { base: backups[0].archived(), later, until_ms };
        let replayed = restore.run(&*backups[0].folder.disk, &scratch, &*result, &options.store);
        let replayed = replayed.map_err(|error| failed(&error))?;
        restore_disk(&*result, &restored, &options).map_err(|error| failed(&error))?;
        let store = Store::open(&restored, OpenMode::Existing, &options.store);
        Ok((replayed, store.map_err(|error| failed(&error))?))
    }

    /// Checks that each item shows the result of exactly the changes of the view's vector.
    pub(super) fn check_shown(&self, view: &View) -> Result<(), Violation> {
        for (item, _, kind) in self.env.oracle.items() {
            let state = view.get(item).map_err(|error| failed(&error))?;
            let visible =
                state.as_ref().map_or(VisibleItem::Absent, |it| kind.resolver().visible(it));
            let shown = texts(&visible);
            let expected = self.env.oracle.visible_at(item, view.vector());
            if shown != expected {
                return broken(format!("{item:?} shows {shown:?}, expected {expected:?}"));
            }
        }
        Ok(())
    }

    /// Checks that `vector` has each write from before the time, if it is archived or its region counts as heard.
    fn check_earlier_writes(
        &self,
        archives: &Archives,
        backups: &[Listed<'_>],
        vector: &VersionVector,
        is_heard: &dyn Fn(RegionId) -> bool,
        time_ms: u64,
    ) -> Result<(), Violation> {
        let mut unbroken = backups[0].end.clone();
        // The causes of a change may lie in a gap.
        for later in &backups[1..] {
            if !unbroken.descends(&later.folder.start.vector) {
                break;
            }
            unbroken.join(later.end);
        }
        // A region that has lost its disk no longer tells of its earlier writes.
        let has_lost_data =
            |name| self.regions_with_lost_data.iter().any(|it| self.regions[*it].name == name);
        for (dot, &acknowledged_ms) in &archives.acknowledged_ms {
            if vector.contains(dot) || acknowledged_ms + archives.skew_ms >= time_ms {
                continue;
            }
            let author = dot.replica.region;
            if unbroken.contains(dot) {
                return broken(format!("it lacks {dot} of {acknowledged_ms}, which is archived"));
            }
            // Another region may acknowledge an agreed change before its author has applied it.
            let is_excused = dot.replica.is_agreed() || has_lost_data(author);
            if is_heard(author) && !is_excused {
                return broken(format!("it lacks {dot} of {acknowledged_ms}, but heard {author}"));
            }
        }
        Ok(())
    }

    fn check_later_writes(
        &self,
        archives: &Archives,
        vector: &VersionVector,
        time_ms: u64,
    ) -> Result<(), Violation> {
        let requests = self.env.oracle.requests_within(vector);
        match requests.filter_map(|request| archives.begun_ms.get(&request)).max() {
            Some(&begun_ms) if begun_ms > time_ms + archives.skew_ms => {
                broken(format!("it has a write that was begun at {begun_ms}"))
            }
            _ => Ok(()),
        }
    }
}

/// Adds each archived change whose stamp is in time, as [`Bug::CutByStamp`] does.
fn add_by_stamp(
    vector: &mut VersionVector,
    backup: &Listed<'_>,
    time_ms: u64,
) -> Result<(), Box<dyn std::error::Error>> {
    for &name in &backup.pieces {
        let mut reader = PieceReader::open(backup.folder.disk.open_piece(name)?, name)?;
        while let Some(payload) = reader.next_frame()? {
            for record in JournalFrame::decode(&payload)?.records() {
                let JournalRecord::Change(bytes) = record? else { continue };
                let change = decode_change(bytes)?;
                if change.stamp.millis() <= time_ms {
                    vector.learn(change.dot);
                }
            }
        }
    }
    Ok(())
}
