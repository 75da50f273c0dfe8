//! A cut below a committed write voids the region, however the write was committed and wherever its row is stored.

use tempfile::TempDir;
use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, VersionVector};
use tombolo_replication::leader::StateJoinError;
use tombolo_replication::tentative::CommittedWrites;

use super::*;
use crate::backup::{self, RestoreOptions};
use crate::database::MemoryDatabase;
use crate::disk::RealDisk;
use crate::test_store::database::{small_options, take_over};
use crate::{Follower, PendingTransfer, StateImportError};

const CLUSTER: &str = "test";

impl Home {
    fn upgraded(mut self) -> Self {
        let mut catalog = Catalog::clone(self.region.leader.catalog());
        catalog.upgrade(CommittedWrites::PROTOCOL_MIN);
        self.region.leader.replace_catalog(Arc::new(catalog));
        self.region.overlay.stage_catalog(self.region.leader.catalog()).unwrap();
        self.region.commit_and_install();
        self
    }

    /// Commits an increment by the next one. Returns the sequence before it.
    fn commit_one(&mut self) -> u64 {
        let before = self.seq();
        self.add(1, 0);
        self.add(2, self.seq());
        before
    }

    /// Commits all writes, as a refused command does. The journal does not show that.
    fn commit_all(&mut self) {
        let point = CommitPoint { epoch: self.reign().epoch, seq: self.seq() };
        self.region.overlay.commit_tentative(&self.item.table, point).unwrap();
    }

    fn cut(&mut self, accepted: u64) {
        self.fail_over("next", accepted, Some(Cut::Open));
    }

    fn is_voided(&self) -> bool {
        self.region.view().voided_after_ms().is_some()
    }

    /// Imports `state` from a donor that had `visible` applied.
    fn import(
        &mut self,
        state: &Arc<ItemState>,
        visible: VersionVector,
    ) -> Result<crate::Imported, StateImportError> {
        let items = vec![(self.item.key.clone(), Arc::clone(state))];
        let horizon = VersionVector::new();
        let part = PartContent::Items { table: self.item.table, horizon, items };
        let donor = Donor { visible, ..Donor::new(replica("donor").region) };
        let TestStore { leader, overlay, .. } = &mut self.region;
        StateImporter { leader, overlay }.import(part, &donor)
    }

    /// Backs the region up, and restores it into `cluster`: as a directory, and from there into a database.
    fn restored(&self, cluster: &str) -> [Self; 2] {
        let [from, to] = [(); 2].map(|()| TempDir::new().unwrap());
        let source = (CLUSTER, replica("here"), 1);
        let disk = RealDisk::open(from.path()).unwrap();
        let manifest = backup::back_up(&self.region.view(), &disk, source, &|| true).unwrap();
        drop(disk);
        let options = RestoreOptions {
            region: Some((cluster.to_owned(), RegionId::new("here").unwrap())),
            allows_foreign: true,
            spaces: Vec::new(),
            incarnation: Incarnation(2),
            store: small_options(NEVER_SEALS),
        };
        let directory = to.path().join("data");
        backup::restore(from.path(), &directory, &options).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(&directory).unwrap());
        let lease = take_over(&Arc::<MemoryDatabase>::default());
        backup::load(&disk, &manifest, &lease, &options.store).unwrap();
        let store = Store::open(&disk, OpenMode::Existing, &options.store).unwrap();
        [TestStore::from_store(store, disk, to), TestStore::leased(&lease, NEVER_SEALS)]
            .map(|region| Self { region, item: self.item.clone() })
    }
}

fn is_refused_as_void(error: &StateImportError) -> bool {
    matches!(error, StateImportError::Join(StateJoinError::Voided))
}

#[test]
fn only_a_cut_below_a_committed_write_voids_under_every_type_and_resolver() {
    for data_type in DataType::ALL.into_iter().filter(|it| !it.has_floor() && !it.is_synced()) {
        let resolvers = ResolverKind::for_type(data_type).iter();
        for resolver in resolvers.filter(|it| **it != ResolverKind::Custom) {
            for (last, is_below) in (1..5).flat_map(|last| [(last, false), (last, true)]) {
                let mut home = Home::new(NEVER_SEALS, data_type, *resolver).upgraded();
                let operations = operations(data_type);
                for operation in &operations[..last] {
                    home.write(home.command(operation.clone(), 0));
                }
                // The last write is the only one of its reign.
                home.fail_over("here", home.seq(), None);
                let before = home.seq();
                let is_written = home.write(home.command(operations[last].clone(), 0));
                home.commit_all();
                home.cut(if is_below { before } else { home.seq() });
                assert_eq!(home.is_voided(), is_below && is_written, "{resolver:?}, write {last}");
            }
        }
    }
}

#[test]
fn a_cut_below_a_commit_point_voids_no_region_that_can_undo_its_writes() {
    let mut home = Home::counter().upgraded();
    let accepted = home.seq();
    let other = home.region.define("other", DataType::Register);
    home.region.put(&item(other, "k"), 1);
    home.add(1, home.seq());
    home.cut(accepted);
    assert_eq!((home.is_voided(), home.void_increments()), (false, vec![1]));
}

#[test]
fn a_write_that_the_horizon_has_committed_counts() {
    let mut home = Home::counter().upgraded();
    let accepted = home.seq();
    home.add(1, 0);
    home.region.advance_horizon();
    home.region.commit_and_install();
    home.cut(accepted);
    assert!(home.is_voided());
}

#[test]
fn a_cut_voids_no_region_before_all_members_are_upgraded() {
    let mut home = Home::counter();
    let accepted = home.commit_one();
    home.cut(accepted);
    assert!(!home.upgraded().is_voided());
}

#[test]
fn the_commits_and_the_verdict_survive_restarts() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let mut home = Home::new(options, DataType::Counter, ResolverKind::Merge).upgraded();
        let accepted = home.commit_one();
        let mut home = home.reopen(options);
        home.cut(accepted);
        let voided_after_ms = home.region.view().voided_after_ms();
        assert!(voided_after_ms.is_some());
        // Other tables of its group may still hold a part of a transaction.
        home.region.drop_table("t");
        home.region.commit_and_install();
        assert_eq!(home.reopen(options).region.view().voided_after_ms(), voided_after_ms);
    }
}

#[test]
fn a_restored_backup_notices_the_cut_and_stays_voided_within_its_cluster() {
    let mut home = Home::counter().upgraded();
    let accepted = home.commit_one();
    for mut restored in home.restored(CLUSTER) {
        assert!(!restored.is_voided());
        restored.cut(accepted);
        assert!(restored.is_voided());
    }
    home.cut(accepted);
    assert_eq!(home.restored(CLUSTER).map(|it| it.is_voided()), [true; 2]);
    assert_eq!(home.restored("another").map(|it| it.is_voided()), [false; 2]);
}

#[test]
fn every_node_of_a_database_learns_of_a_commit_that_the_journal_lacks() {
    let database = Arc::<MemoryDatabase>::default();
    let lease = take_over(&database);
    let region = TestStore::leased(&lease, NEVER_SEALS);
    let mut home = Home::on(region, DataType::Counter, ResolverKind::Merge).upgraded();
    let options = small_options(NEVER_SEALS);
    let mut follower = Follower::open(database.clone(), &options).unwrap().unwrap();
    let accepted = home.seq();
    home.add(1, 0);
    home.commit_all();
    home.cut(accepted);
    assert!(home.is_voided());

    lease.renew().unwrap();
    follower.poll().unwrap();
    assert!(follower.views().load().voided_after_ms().is_some());
    let next_holder = TestStore::leased(&take_over(&database), NEVER_SEALS);
    assert!(next_holder.view().voided_after_ms().is_some());
}

#[test]
fn a_row_that_is_ahead_of_a_cut_is_judged_once_its_changes_are_applied() {
    for is_of_later_reign in [false, true] {
        let [mut donor, mut recipient] = [(); 2].map(|()| Home::counter().upgraded());
        for home in [&mut donor, &mut recipient] {
            home.fail_over("former", home.seq(), None);
        }
        // The former home has made one write, and the donor has committed it.
        let mut former = donor.region.other_region("former");
        let change = stranded_increment(&mut former, donor.command(Operation::Increment(7), 0), 7);
        donor.region.apply_remote(change);
        donor.commit_all();
        donor.region.commit_and_install();

        recipient.import(&donor.state().unwrap(), VersionVector::new()).unwrap();
        recipient.fail_over("here", 0, Some(Cut::Open));
        if is_of_later_reign {
            recipient.fail_over("former", recipient.seq(), None);
        }
        PendingTransfer::new(replica("donor").region).write(&*recipient.region.disk).unwrap();
        recipient.region.install_active();
        let mut recipient = recipient.reopen(NEVER_SEALS);
        assert!(!recipient.is_voided());

        let at = donor.region.view().position().streams.get(&former.replica());
        let adopted = [(former.replica(), at)].into_iter().collect();
        recipient.region.overlay.stage_position(&adopted, HybridTimestamp::ZERO).unwrap();
        recipient.region.commit();
        assert_eq!(recipient.is_voided(), !is_of_later_reign);
    }
}

#[test]
fn a_committed_row_beyond_a_cut_is_refused_from_a_peer_that_lacks_the_cut() {
    let mut peer = Home::counter().upgraded();
    let accepted = peer.commit_one();
    let theirs = peer.state().unwrap();
    let mut home = Home::counter().upgraded();
    let before_cut = home.region.leader.applied().clone();
    home.cut(accepted);

    let TestStore { leader, overlay, .. } = &mut home.region;
    let items = vec![(home.item.key.clone(), Arc::clone(&theirs))];
    let repaired = StateImporter { leader, overlay }
        .repair(home.item.table, items, &MergeAuthority::default(), &before_cut)
        .unwrap();
    assert!(matches!(&repaired.skipped[..], [error] if is_refused_as_void(error)), "{repaired:?}");
    assert!(is_refused_as_void(&home.import(&theirs, before_cut).unwrap_err()));
    assert_eq!(home.region.overlay.staged_records(), 0);

    // A donor that serves although it has the cut got the row under an earlier release.
    let with_cut = home.region.leader.applied().clone();
    assert_eq!(home.import(&theirs, with_cut).unwrap().changed, 1);
    home.region.commit();
    assert!(!home.is_voided());
}

#[test]
fn a_large_row_is_refused_if_the_cut_arrives_during_its_join() {
    let options = OverlayOptions { page_bytes: 1, ..NEVER_SEALS };
    let [mut peer, mut home] =
        [(); 2].map(|()| Home::new(options, DataType::Counter, ResolverKind::Merge).upgraded());
    let accepted = peer.commit_one();
    let mut imported = home.import(&peer.state().unwrap(), VersionVector::new()).unwrap();
    let joined = imported.large.remove(0).run().unwrap().unwrap();
    home.cut(accepted);
    let TestStore { leader, overlay, .. } = &mut home.region;
    let finished = StateImporter { leader, overlay }.finish_join(joined);
    assert!(is_refused_as_void(&finished.unwrap_err()));
}
