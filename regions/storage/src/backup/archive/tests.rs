//! These tests archive a region's journal, and restore it to a time.

use std::fs;

use tempfile::TempDir;
use tombolo_causality::Incarnation;
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::{Digest, ItemKey, TableId};

use super::*;
use crate::backup::{BackupManifest, RestoreOptions, back_up, restore_disk};
use crate::disk::RealDisk;
use crate::disk::failing::FailingDisk;
use crate::journal::JournalOptions;
use crate::test_store::{
    self, NEVER_SEALS, SEALS_EACH_GROUP, TestStore, item, replica, store_options, visible,
};
use crate::{OpenMode, StoreOptions};

struct Folder {
    disk: Arc<dyn Disk>,
    directory: TempDir,
}

impl Folder {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self { disk: Arc::new(RealDisk::open(directory.path()).unwrap()), directory }
    }

    fn pieces(&self) -> Vec<PieceName> {
        PieceName::chain(PieceName::list(&*self.disk).unwrap())
    }

    fn archived(&self) -> ArchivedBackup<'_> {
        let manifest = BackupManifest::read(self.directory.path()).unwrap();
        ArchivedBackup { manifest, pieces: self.pieces(), source: &self.disk }
    }

    fn resume(&self) -> Archive {
        Archive::resume(Arc::clone(&self.disk)).unwrap().unwrap()
    }
}

struct Region {
    store: TestStore,
    notes: TableId,
    /// The time at which the region has last heard its peer.
    heard_ms: u64,
}

impl Region {
    fn new() -> Self {
        let mut store = TestStore::new(NEVER_SEALS);
        let notes = store.define("notes", DataType::Register);
        store.commit();
        Self { store, notes, heard_ms: 0 }
    }

    fn note(&self, key: &str) -> ItemKey {
        item(self.notes, key)
    }

    fn put(&mut self, now_ms: u64, key: &str, value: i64) {
        self.store.now_ms = now_ms;
        self.store.put(&self.note(key), value);
        self.store.commit();
    }

    fn point(&self, now_ms: u64) -> ArchivePoint {
        let heard = BTreeMap::from([(replica("there").region, self.heard_ms)]);
        ArchivePoint::new(&self.store.view(), replica("here"), now_ms, heard)
    }

    fn back_up(&self, now_ms: u64) -> Folder {
        let folder = Folder::new();
        Archive::begin(Arc::clone(&folder.disk), self.point(now_ms)).unwrap();
        let source = ("shop", replica("here"), now_ms);
        back_up(&self.store.view(), &*folder.disk, source, &|| true).unwrap();
        folder
    }

    fn try_archive(&self, folder: &Folder, now_ms: u64) -> Result<Archive, ArchiveError> {
        folder.resume().add_piece(&self.store.reader, self.point(now_ms))
    }

    fn archive(&self, folder: &Folder, now_ms: u64) {
        self.try_archive(folder, now_ms).unwrap();
    }

    fn gap(&self, folder: &Folder) -> ArchiveGap {
        match self.try_archive(folder, 900) {
            Err(ArchiveError::Gap(gap)) => gap,
            other => panic!("no gap: {other:?}"),
        }
    }

    fn digest(&self) -> Digest {
        self.store.view().digest(None).unwrap().0
    }
}

fn options() -> StoreOptions {
    let journal = JournalOptions { segment_bytes: 64 << 10, ..JournalOptions::new(9) };
    store_options(journal, SEALS_EACH_GROUP)
}

fn run(restore: &ArchiveReplay<'_>, base: &Folder) -> Result<(Replayed, Folder), ReplayError> {
    let scratch = Folder::new();
    let result = Folder::new();
    Ok((restore.run(&*base.disk, &scratch.disk, &*result.disk, &options())?, result))
}

fn restore(backups: &[&Folder], until_ms: u64) -> Result<(Replayed, Folder), ReplayError> {
    let later = backups[1..].iter().map(|folder| folder.archived()).collect();
    run(&ArchiveReplay { base: backups[0].archived(), later, until_ms: Some(until_ms) }, backups[0])
}

fn digest_at(folder: &Folder, until_ms: u64) -> Digest {
    restore(&[folder], until_ms).unwrap().0.manifest.digest
}

/// Restores `backup` as an operator would, and reads some of its items.
fn values<const N: usize>(backup: &Folder, items: [ItemKey; N]) -> [Option<i64>; N] {
    let restored = Folder::new();
    let options = RestoreOptions {
        region: None,
        allows_foreign: false,
        incarnation: Incarnation(2),
        spaces: Vec::new(),
        store: options(),
    };
    restore_disk(&*backup.disk, &restored.disk, &options).unwrap();
    let store = test_store::open(&restored.disk, OpenMode::Existing, NEVER_SEALS).unwrap();
    items.map(|item| visible(&store.overlay.views().load(), &item))
}

#[test]
fn an_archive_restores_the_state_of_each_millisecond() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    let mut digests = vec![(100, region.digest())];
    for step in 1..=8 {
        let now_ms = 100 + 10 * step;
        digests.push((now_ms - 1, region.digest()));
        region.put(now_ms, &format!("key {}", step % 3), step.cast_signed());
        digests.push((now_ms, region.digest()));
        if step % 4 == 0 {
            region.archive(&folder, now_ms + 5);
            region.store = region.store.reopen(NEVER_SEALS);
        }
    }
    for (time_ms, digest) in digests {
        assert_eq!(digest_at(&folder, time_ms), digest, "at {time_ms}");
    }
}

#[test]
fn a_replay_without_a_time_takes_every_piece_whatever_its_clock() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    region.put(900_000, "ahead", 1);
    region.archive(&folder, 900_010);
    region.put(120, "corrected", 2);
    region.archive(&folder, 130);
    let replay = ArchiveReplay { base: folder.archived(), later: Vec::new(), until_ms: None };
    let (replayed, _) = run(&replay, &folder).unwrap();
    assert_eq!((replayed.manifest.digest, replayed.changes), (region.digest(), 2));
    assert_eq!(replayed.manifest.vector, folder.archived().last_state().unwrap().vector);
}

#[test]
fn a_restore_to_a_time_after_a_correction_has_what_the_wrong_clock_has_dated() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    region.put(900_000, "ahead", 1);
    region.archive(&folder, 900_010);
    region.put(120, "corrected", 2);
    region.archive(&folder, 130);
    region.put(2_000, "in time", 3);
    region.put(3_000, "mistake", 4);
    region.archive(&folder, 4_000);
    let items = || ["ahead", "corrected", "in time", "mistake"].map(|key| region.note(key));
    let (replayed, result) = restore(&[&folder], 2_500).unwrap();
    assert_eq!(values(&result, items()), [Some(1), Some(2), Some(3), None]);
    assert_eq!((replayed.misdated_pieces, replayed.without_cause), (1, 0));
    assert_eq!(values(&restore(&[&folder], 110).unwrap().1, items()), [None; 4]);
}

#[test]
fn an_idle_archive_keeps_one_empty_piece() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    let files = || {
        PieceName::list(&*folder.disk).unwrap().iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    region.archive(&folder, 110);
    assert_eq!(files(), ["changes.00000000.110.empty"]);
    region.put(115, "a", 1);
    for now_ms in [120, 130, 130, 140] {
        region.archive(&folder, now_ms);
    }
    assert_eq!(files(), ["changes.00000000.120.115", "changes.00000001.140.empty"]);
    assert_eq!(folder.archived().manifest.until_ms(&folder.pieces()), 140);
}

#[test]
fn late_changes_count_although_only_a_later_backup_has_archived_them() {
    let mut region = Region::new();
    let mut there = region.store.other_region("there");
    let first = region.back_up(100);
    region.heard_ms = 101;
    region.put(110, "a", 1);
    region.put(130, "a", 2);
    region.archive(&first, 140);
    let second = region.back_up(140);
    for (now_ms, key) in [(115, "late"), (125, "too late")] {
        let command = ItemCommand::new(region.note(key), Operation::Put(JsonText::from(7)));
        region.store.apply_remote(there.decide(now_ms, command, &[None]).unwrap().change);
    }
    region.store.commit();
    region.heard_ms = 149;
    region.archive(&second, 150);

    let items = || ["a", "late", "too late"].map(|key| region.note(key));
    let (alone, result) = restore(&[&first], 120).unwrap();
    assert_eq!(values(&result, items()), [Some(1), None, None]);
    assert_eq!(alone.unheard, BTreeMap::from([(replica("there").region, 101)]));
    let (both, result) = restore(&[&first, &second], 120).unwrap();
    assert_eq!(values(&result, items()), [Some(1), Some(7), None]);
    assert_eq!((both.changes, both.without_cause, both.unheard.len()), (2, 0, 0));
}

#[test]
fn a_write_stays_out_with_its_cause_whatever_their_stamps() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    region.put(60_000, "cause", 1);
    region.put(110, "effect", 2);
    region.archive(&folder, 5_000);
    let (replayed, result) = restore(&[&folder], 4_000).unwrap();
    let items = || ["cause", "effect"].map(|key| region.note(key));
    assert_eq!((values(&result, items()), replayed.without_cause), ([None, None], 1));
    // The piece's own time proves that both were made by then.
    let (_, result) = restore(&[&folder], 5_000).unwrap();
    assert_eq!(values(&result, items()), [Some(1), Some(2)]);
}

#[test]
fn an_archiver_that_stops_at_any_step_loses_nothing() {
    for calls in 0.. {
        let mut region = Region::new();
        let folder = region.back_up(100);
        region.put(110, "a", 1);
        let before = region.digest();
        let disk = Arc::new(FailingDisk::after(Arc::clone(&folder.disk), calls));
        let added = Archive::resume(disk).and_then(|archive| {
            archive.unwrap().add_piece(&region.store.reader, region.point(120))
        });
        region.put(130, "a", 2);
        region.archive(&folder, 140);
        assert_eq!([digest_at(&folder, 125), digest_at(&folder, 140)], [before, region.digest()]);
        let files = folder.disk.list("").unwrap();
        let pieces = files.iter().filter(|file| file.starts_with(FILE_PREFIX));
        assert_eq!(pieces.count(), folder.pieces().len(), "after {calls} calls: {files:?}");
        if added.is_ok() {
            assert!(calls > 5);
            break;
        }
    }
}

#[test]
fn an_archive_ends_where_the_journal_does_not_continue_it() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    for value in 0..200 {
        region.put(110, "a", value);
    }
    region.store.install_active();
    region.store.journal.release_before(u64::MAX);
    assert_eq!(region.gap(&folder), ArchiveGap::Released);

    let folder = region.back_up(200);
    let mut adopted = Streams::default();
    adopted.advance(replica("there"), b"change");
    region.store.overlay.stage_position(&adopted, region.store.view().stamp_floor()).unwrap();
    region.store.commit();
    assert_eq!(region.gap(&folder), ArchiveGap::StateTransfer);

    // Two copies of one disk have written frames of one length.
    let [mut original, mut copy] = [Region::new(), Region::new()];
    original.put(110, "a", 1);
    let folder = original.back_up(120);
    copy.put(110, "a", 2);
    assert_eq!(copy.gap(&folder), ArchiveGap::OtherHistory);
    copy.put(130, "a", 3);
    assert_eq!(copy.gap(&folder), ArchiveGap::OtherHistory);
    assert_eq!(folder.pieces().len(), 1);
}

#[test]
fn a_new_incarnation_continues_the_archive_only_with_the_same_journal() {
    let mut region = Region::new();
    let folder = region.back_up(100);
    let author = ReplicaId::new(replica("here").region, Incarnation(77));
    region.put(110, "a", 1);
    let restarted = ArchivePoint { author, ..region.point(120) };
    folder.resume().add_piece(&region.store.reader, restarted).unwrap();
    assert_eq!(digest_at(&folder, 120), region.digest());

    let restored = ArchivePoint { journal: region.store.reader.first(), ..region.point(130) };
    let added = folder.resume().add_piece(&region.store.reader, restored);
    assert!(matches!(added, Err(ArchiveError::Gap(ArchiveGap::OtherHistory))), "{added:?}");
}

#[test]
fn a_corrupt_or_foreign_piece_fails_the_restore_and_is_named() {
    let [mut region, mut other] = [Region::new(), Region::new()];
    other.put(50, "b", 1);
    let [folder, other_folder] = [&region, &other].map(|it| it.back_up(100));
    for (region, folder) in [(&mut region, &folder), (&mut other, &other_folder)] {
        region.put(110, "a", 1);
        region.archive(folder, 120);
    }
    let name = folder.pieces()[0];
    let path = folder.directory.path().join(name.to_string());
    let intact = fs::read(&path).unwrap();
    let foreign = fs::read(other_folder.directory.path().join(name.to_string())).unwrap();
    let mut flipped = intact.clone();
    flipped[intact.len() - 40] ^= 1;
    for bytes in [&foreign, &flipped, &intact[..intact.len() - 1], &[]] {
        fs::write(&path, bytes).unwrap();
        let error = restore(&[&folder], 120).err().unwrap();
        assert!(matches!(error, ReplayError::Piece { name: it, .. } if it == name), "{error:?}");
    }
    let resumed = Archive::resume(Arc::clone(&folder.disk));
    assert!(matches!(resumed, Err(ArchiveError::Gap(ArchiveGap::Damaged))), "{resumed:?}");
}

/// If this test fails, existing archives have become unreadable: raise the version.
#[test]
fn the_format_of_a_piece_is_stable() {
    let folder = Folder::new();
    let end = ArchivePoint {
        author: replica("us"),
        journal: JournalPosition { segment: 3, offset: 96 },
        position: RegionPosition::default(),
        time_ms: 120,
        heard: BTreeMap::from([(replica("eu").region, 119)]),
    };
    let previous = PieceHash::of_backup(&end.position).unwrap();
    let header = PieceHeader { number: 7, previous, end };
    let mut writer = PieceWriter::create(&*folder.disk, "piece", &header).unwrap();
    writer.add(b"frame").unwrap();
    writer.finish().unwrap();

    let mut golden = vec![1, 50, 0, 0, 0, 7];
    golden.extend(blake3::hash(&[1, 0, 0]).as_bytes());
    golden.extend(b"\x02us\x01\x00\x03\x60\x03\x01\x00\x00\x78\x01\x02eu\x77");
    golden.extend(b"\x05\0\0\0frame\0\0\0\0");
    golden.extend(blake3::hash(&golden.clone()).as_bytes());
    let file = fs::read(folder.directory.path().join("piece")).unwrap();
    assert_eq!(zstd::decode_all(&*file).unwrap(), golden);

    let name = PieceName { number: 7, closed_ms: 120, earliest_ms: Some(110) };
    let mut reader = PieceReader::open(&*file, name).unwrap();
    assert_eq!(reader.header().end, header.end);
    assert_eq!([(); 2].map(|()| reader.next_frame().unwrap()), [Some(b"frame".to_vec()), None]);
}
