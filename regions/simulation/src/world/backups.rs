//! Regions write and restore backups with the production code.

use tombolo_causality::Incarnation;
use tombolo_storage::backup::{self, RestoreOptions};

use super::World;
use crate::coverage::FaultKind;
use crate::disk::SimulatedDisk;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::{CLUSTER, store_options};

impl World {
    /// Backs up a region's current view and returns true on success. A region in a state transfer refuses.
    pub(super) fn back_up(&mut self, region: RegionIndex) -> bool {
        let backed_up = &self.regions[region];
        let Some(open) = backed_up.open().filter(|open| !open.health().is_catching_up()) else {
            return false;
        };
        let view = open.data().view();
        let disk = SimulatedDisk::new(0);
        let wall_ms = backed_up.hardware.wall_us(self.env.now_us) / 1_000;
        let of = (CLUSTER, open.replica(), wall_ms);
        // An unreadable disk yields no backup. The region detects that failure itself.
        let is_written = backup::back_up(&view, &disk, of, &|| true).is_ok();
        if is_written {
            let copied = self.new_copy(disk, (**view.vector()).clone());
            self.backups.insert(region, copied);
        }
        is_written
    }

    /// Erases a region's directory and restores its last backup.
    pub(super) fn restore_backup(&mut self, region: RegionIndex) {
        let copied = self.backups.remove(&region);
        let copied = copied.and_then(|copied| self.usable(region, copied));
        let Some((backup, fork_points)) = copied else { return };
        if self.must_keep_disk(region) {
            return;
        }
        self.erase_directory(region, true);
        self.record_fork(region, fork_points);
        let Self { regions, env, .. } = self;
        let restored = &mut regions[region];
        let options = RestoreOptions {
            region: Some((CLUSTER.to_owned(), restored.name)),
            allows_foreign: false,
            spaces: Vec::new(),
            incarnation: Incarnation(env.random.next_u64()),
            store: store_options(env),
        };
        match backup::restore_disk(&backup, &restored.disk(), &options) {
            Ok((manifest, _)) => {
                let name = restored.name;
                env.log(|| format!("{name} is restored from a backup at {:?}", manifest.vector));
                env.coverage.fault(FaultKind::BackupRestored);
            }
            Err(error) => {
                let detail = format!("cannot restore {} from its backup: {error}", restored.name);
                env.violations.push(Invariant::I1.violated(detail));
            }
        }
    }
}
