//! These tests back up a region and restore it.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tempfile::TempDir;
use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};

use super::*;
use crate::KeyRange;
use crate::disk::RealDisk;
use crate::disk::failing::FailingDisk;
use crate::journal::JournalOptions;
use crate::test_store::{NEVER_SEALS, TestStore, item, store_options};
use crate::{Identity, LogRead, OpenMode, Store, StoreOptions};

const CLUSTER: &str = "tombolo";
const TAKEN_AT_MS: u64 = 1_790_000_000_000;

fn author() -> ReplicaId {
    ReplicaId::new(RegionId::new("here").unwrap(), Incarnation(1))
}

fn options() -> StoreOptions {
    store_options(JournalOptions { segment_bytes: 64 << 10, ..JournalOptions::new(9) }, NEVER_SEALS)
}

fn same_region() -> RestoreOptions {
    let incarnation = Incarnation(2);
    RestoreOptions {
        region: None,
        allows_foreign: false,
        spaces: Vec::new(),
        incarnation,
        store: options(),
    }
}

/// Builds a region with every kind of data, half in the state file and half in the overlay.
fn region_with_everything() -> TestStore {
    let mut region = TestStore::new(NEVER_SEALS);
    let notes = region.define("notes", DataType::Register);
    let hits = region.define("hits", DataType::Counter);
    region.define("dropped", DataType::Set);
    let mut other = region.other_region("there");
    for half in ["state", "overlay"] {
        for nth in 0..50 {
            region.put(&item(notes, &format!("{half}{nth}")), nth);
        }
        let key = IdempotencyKeyHash(if half == "state" { [1; 16] } else { [2; 16] });
        let request = IdempotentRequest { key, hash: RequestHash([3; 16]) };
        region.put_idempotent(&item(notes, &format!("{half} named")), 5, request);
        // Two writes are concurrent, so one of them loses.
        let contested = item(notes, &format!("{half} contested"));
        region.put(&contested, 1);
        region.relay_blind(&mut other, &contested, Operation::Put(JsonText::from(2)));
        region.operate(&item(hits, half), Operation::Increment(3));
        // This change refers to a write that its author cannot have seen, so it is quarantined.
        region.relay(&mut other, &item(hits, half), 4);
        region.operate(&item(notes, &format!("{half}0")), Operation::Delete);
        region.commit();
        if half == "state" {
            region.install_active();
            region.drop_table("dropped");
        }
    }
    region
}

fn back_up_into(view: &View, directory: &Path) -> BackupManifest {
    let disk = RealDisk::open(directory).unwrap();
    back_up(view, &disk, (CLUSTER, author(), TAKEN_AT_MS), &|| true).unwrap()
}

fn backup() -> (TempDir, BackupManifest, Arc<View>) {
    let region = region_with_everything();
    let directory = tempfile::tempdir().unwrap();
    let view = region.view();
    let manifest = back_up_into(&view, directory.path());
    (directory, manifest, view)
}

fn open(directory: &Path) -> (Store, Identity) {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory).unwrap());
    let identity = Identity::read(&*disk).unwrap().unwrap();
    (Store::open(&disk, OpenMode::Existing, &options()).unwrap(), identity)
}

#[test]
fn a_restore_into_another_cluster_clears_the_members() {
    let directories = tempfile::tempdir().unwrap();
    let mut region = TestStore::new(NEVER_SEALS);
    region.define("notes", DataType::Register);
    region.add_member("there");
    region.commit();
    let from = directories.path().join("from");
    back_up_into(&region.view(), &from);
    for (cluster, has_members) in [(CLUSTER, true), ("other", false)] {
        let to = directories.path().join(cluster);
        let owner = Some((cluster.to_owned(), RegionId::new("elsewhere").unwrap()));
        restore(
            &from,
            &to,
            &RestoreOptions { region: owner, allows_foreign: true, ..same_region() },
        )
        .unwrap();
        let view = open(&to).0.overlay.views().load_full();
        assert_eq!(view.catalog().members().is_some(), has_members, "{cluster}");
        assert!(view.catalog().by_name("notes").is_some());
    }
}

#[test]
fn a_restore_matches_the_view_that_was_backed_up() {
    let mut region = region_with_everything();
    let directories = tempfile::tempdir().unwrap();
    let (from, to) = (directories.path().join("from"), directories.path().join("to"));
    let before = region.view();
    // Later writes are not part of the backup.
    let notes = before.catalog().by_name("notes").unwrap().id;
    region.put(&item(notes, "later"), 1);
    region.put(&item(notes, "state1"), 99);
    region.commit();
    let manifest = back_up_into(&before, &from);
    let (digest, items) = before.digest(None).unwrap();
    assert_eq!((manifest.digest, manifest.items, items), (digest, items, 104));
    assert_eq!((&manifest.vector, manifest.taken_at_ms), (&**before.vector(), TAKEN_AT_MS));

    let (read, identity) = restore(&from, &to, &same_region()).unwrap();
    assert_eq!(read, manifest);
    let replica = ReplicaId::new(author().region, Incarnation(2));
    let expected = Identity { cluster: CLUSTER.into(), replica };
    assert_eq!(identity, expected);
    let (store, identity) = open(&to);
    assert_eq!(identity, expected);
    let after = store.overlay.views().load_full();
    assert_eq!((after.position(), after.catalog()), (before.position(), before.catalog()));
    assert_eq!(after.digest(None).unwrap(), (digest, items));
    assert_eq!((after.exceptions(), after.exceptions().iter().count()), (before.exceptions(), 2));
    assert_eq!(store.recovered.exceptions(), &**before.exceptions());
    for table in before.catalog().iter() {
        let rows = |view: &View| {
            let rows = view.scan(&table.id, &KeyRange::all()).unwrap();
            rows.collect::<Result<Vec<_>, _>>().unwrap()
        };
        // Whole states match, including tombstones, losing writes and settlements.
        assert_eq!(rows(&after), rows(&before));
    }
    assert_eq!(
        after.requests(None, REQUEST_LIMITS).unwrap(),
        before.requests(None, REQUEST_LIMITS).unwrap()
    );
    assert_eq!(after.requests(None, REQUEST_LIMITS).unwrap().0.len(), 2);
    let contested = |view: &View| {
        let found = view.contested(None, None).unwrap().collect::<Result<Vec<_>, _>>();
        found.unwrap().into_iter().map(|found| found.item).collect::<Vec<_>>()
    };
    assert_eq!((contested(&after), contested(&before).len()), (contested(&before), 2));
    // The log reports changes from before the backup as released.
    let mut log = store.reader.log();
    let last = before.vector().get(&author());
    assert_eq!(log.read(author(), 0, last, 1).unwrap(), LogRead::Released);
    assert_eq!(log.read(author(), last, last + 1, 1).unwrap(), LogRead::Nothing);
    let hash = before.position().streams.get(&author()).hash;
    assert_eq!(log.hash_at(author(), last).unwrap(), Some(hash));
}

#[test]
fn an_empty_region_can_be_backed_up() {
    let region = TestStore::new(NEVER_SEALS);
    let directories = tempfile::tempdir().unwrap();
    let (from, to) = (directories.path().join("from"), directories.path().join("to"));
    assert_eq!(back_up_into(&region.view(), &from).items, 0);
    restore(&from, &to, &same_region()).unwrap();
    assert!(open(&to).0.overlay.views().load().catalog().is_empty());
}

#[test]
fn a_restored_set_of_tokens_is_outdated_even_if_it_is_empty() {
    let (backup, _, _) = backup();
    let to = tempfile::tempdir().unwrap();
    restore(backup.path(), to.path(), &same_region()).unwrap();
    let file = crate::metadata::token_file::read_backup(to.path()).unwrap();
    assert!(file.is_outdated && file.tokens.is_empty());
}

#[test]
fn damage_is_detected_before_the_first_write() {
    let (backup, _, _) = backup();
    let to = backup.path().join("to");
    let file = backup.path().join(FILE);
    let whole = fs::read(&file).unwrap();
    let mut flipped = whole.clone();
    let middle = flipped.len() / 2;
    flipped[middle] ^= 1;
    for damaged in [&flipped[..], &whole[..whole.len() - 1], b""] {
        fs::write(&file, damaged).unwrap();
        let refused = restore(backup.path(), &to, &same_region());
        assert!(matches!(refused, Err(RestoreError::Damaged)), "{refused:?}");
    }
    fs::write(&file, whole).unwrap();
    fs::remove_file(backup.path().join(manifest::FILE)).unwrap();
    let refused = restore(backup.path(), &to, &same_region());
    assert!(matches!(refused, Err(RestoreError::NoBackup { .. })), "{refused:?}");
    assert!(!to.exists());
}

struct UnreadableSource {
    len_bytes: u64,
}

impl restoring::RestoreSource for UnreadableSource {
    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.len_bytes)
    }

    fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
        Err(io::Error::other("input/output error"))
    }
}

#[test]
fn a_read_error_is_not_reported_as_damage() {
    let (_backup, manifest, _) = backup();
    let to = tempfile::tempdir().unwrap();
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(to.path()).unwrap());
    let identity = Identity { cluster: CLUSTER.into(), replica: author() };
    let state = UnreadableSource { len_bytes: manifest.state_bytes };
    let refused = restoring::install(&state, &manifest, &identity, &disk, &same_region());
    assert!(matches!(refused, Err(RestoreError::Unreadable(_))), "{refused:?}");
}

#[test]
fn a_non_empty_directory_is_left_untouched() {
    let (backup, _, _) = backup();
    let to = tempfile::tempdir().unwrap();
    fs::write(to.path().join("anything"), "x").unwrap();
    let refused = restore(backup.path(), to.path(), &same_region());
    assert!(matches!(refused, Err(RestoreError::NotEmpty { .. })), "{refused:?}");
    assert_eq!(fs::read_dir(to.path()).unwrap().count(), 1);
    fs::remove_file(to.path().join("anything")).unwrap();
    let held = RealDisk::open(to.path()).unwrap();
    let refused = restore(backup.path(), to.path(), &same_region());
    assert!(matches!(refused, Err(RestoreError::Directory(_))), "{refused:?}");
    drop(held);
    restore(backup.path(), to.path(), &same_region()).unwrap();
}

#[test]
fn a_foreign_backup_needs_explicit_permission() {
    let (backup, _, _) = backup();
    let here = author().region;
    let there = RegionId::new("there").unwrap();
    for (cluster, region) in [("other", here), (CLUSTER, there)] {
        let to = tempfile::tempdir().unwrap();
        let owner = Some((cluster.to_owned(), region));
        let restoring = RestoreOptions { region: owner, ..same_region() };
        let refused = restore(backup.path(), to.path(), &restoring);
        assert!(matches!(refused, Err(RestoreError::Foreign { .. })), "{refused:?}");
        let allowed = RestoreOptions { allows_foreign: true, ..restoring };
        let (_, identity) = restore(backup.path(), to.path(), &allowed).unwrap();
        assert_eq!((&*identity.cluster, identity.replica.region), (cluster, region));
    }
}

/// Interrupts the restore after each mutating disk call in turn.
#[test]
fn a_half_restored_directory_does_not_open() {
    let (backup, manifest, _) = backup();
    let state = fs::File::open(backup.path().join(FILE)).unwrap();
    let identity = Identity { cluster: CLUSTER.into(), replica: author() };
    let mut half = 0;
    let mut calls = 0;
    loop {
        let to = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(to.path()).unwrap());
        let failing: Arc<dyn Disk> = Arc::new(FailingDisk::after(Arc::clone(&disk), calls));
        let installed = restoring::install(&state, &manifest, &identity, &failing, &same_region());
        drop(failing);
        let mode = Identity::read(&*disk).unwrap().map_or(OpenMode::Create, |_| OpenMode::Existing);
        let has_state = disk.exists(FILE).unwrap();
        match Store::open(&disk, mode, &options()) {
            Err(StorageError::HalfRestored) => half += 1,
            Ok(_) => assert!(mode == OpenMode::Existing || !has_state, "after {calls} calls"),
            Err(error) => panic!("after {calls} calls: {error}"),
        }
        if installed.is_ok() {
            break;
        }
        calls += 1;
    }
    assert!(half > 10, "{half}");
}

#[test]
fn a_second_restore_replaces_an_unfinished_one_and_keeps_the_spaces() {
    let (backup, manifest, view) = backup();
    assert_eq!(verify(backup.path()).unwrap(), (manifest.clone(), (**view.catalog()).clone()));
    let to = tempfile::tempdir().unwrap();
    let copy = to.path().join("spaces/1");
    fs::create_dir_all(&copy).unwrap();
    restore(backup.path(), to.path(), &same_region()).unwrap();
    fs::write(to.path().join(restoring::MARKER), "").unwrap();
    fs::write(to.path().join(FILE), "half").unwrap();
    restore(backup.path(), to.path(), &same_region()).unwrap();
    let (store, _) = open(to.path());
    let restored = store.overlay.views().load_full();
    assert_eq!(restored.digest(None).unwrap(), (manifest.digest, manifest.items));
    assert!(copy.exists());
}

/// Fills the disk after each mutating call in turn.
#[test]
fn a_full_disk_leaves_no_partial_backup() {
    let region = region_with_everything();
    let root = tempfile::tempdir().unwrap();
    let view = region.view();
    let path = root.path().join("a/b");
    let mut calls = 0;
    let owner = (CLUSTER, author(), TAKEN_AT_MS);
    loop {
        let target = BackupTarget::create(root.path(), &path).unwrap();
        let disk = FailingDisk::after(Arc::new(target.open().unwrap()), calls);
        let written = back_up(&view, &disk, owner, &|| true);
        drop(disk);
        if written.is_ok() {
            break;
        }
        assert!(matches!(written, Err(BackupWriteError::Full)), "after {calls} calls: {written:?}");
        target.remove();
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);
        calls += 1;
    }
    assert!(calls > 10);
    restore(&path, &root.path().join("to"), &same_region()).unwrap();
}

#[test]
fn a_cancelled_backup_has_no_manifest() {
    let region = region_with_everything();
    let directory = tempfile::tempdir().unwrap();
    let disk = RealDisk::open(directory.path()).unwrap();
    let checks = core::cell::Cell::new(0);
    let should_continue = || {
        checks.set(checks.get() + 1);
        checks.get() < 3
    };
    let owner = (CLUSTER, author(), TAKEN_AT_MS);
    let cancelled = back_up(&region.view(), &disk, owner, &should_continue);
    assert!(matches!(cancelled, Err(BackupWriteError::Cancelled)), "{cancelled:?}");
    assert!(!disk.exists(manifest::FILE).unwrap());
}
