//! Tests which backup `restore --latest` takes, and that it never gives too little with exit code 0.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rustix::process::Signal;
use serde_json::json;
use tombolo_api::rfc3339;
use tombolo_storage::backup::archive::PieceName;

use super::archiver::{archive, archive_in, await_archived, local_pieces, newest};
use super::back_up;
use super::faults::{URL, attach_bucket, restore_latest};
use super::faulty_bucket::ALWAYS;
use super::faulty_bucket::S3Fault::Answer;
use super::schedule::{HOUR_S, alone, configured, listed, restart_with_interval};
use super::until::{cluster_with_archive, delete_by_mistake, restore, write};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, copy_directory, eventually, item,
};

const DAY_MS: i64 = 86_400_000;

/// Starts the lone region `a`, whose backup has the item `k`. Each of `keys` follows in a piece of its own.
fn archiving(root: &Path, keys: &[&str]) -> LocalCluster {
    let mut cluster = alone(root);
    let a = cluster.at_mut("a");
    a.change_settings(&|settings| archive_in(root, settings));
    a.restart();
    await_archived(a);
    for key in keys {
        a.put("notes", key, 1);
        await_archived(a);
    }
    cluster
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn restore_in_place(region: &LocalRegion, from: &Path, options: &[&str]) -> CliRun {
    configured(region, &[&["restore", "--from", text(from)], options].concat())
}

#[track_caller]
fn assert_says(run: &CliRun, words: &str) {
    assert!(run.errors.contains(words), "{run:?}");
}

#[test]
fn only_a_whole_restore_with_latest_includes_the_archive_and_the_others_say_so() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = archiving(root, &["one"]);
    let a = cluster.at_mut("a");
    let backup = newest(a, root);
    // This backup is the newest, but the archive of the other reaches further.
    back_up(a, &root.join("manual"));
    a.put("notes", "two", 1);
    await_archived(a);

    let table = ["--latest", "--table", "notes", "--as", "before"];
    let table = restore_in_place(a, &backup, &table).expect_notes();
    assert_eq!(table.json()["written"], 1);
    assert_says(&table, "; --until replays it");
    assert!(a.call("DELETE", "/v1/tables/before", None).status < 300);
    await_archived(a);
    a.kill_and_wipe();

    let to = tempfile::tempdir().unwrap();
    let base = restore_in_place(a, &backup, &["--to", text(to.path())]).expect_notes();
    assert_eq!(base.json()["items"], 1);
    assert_says(&base, "; --latest or --until replays it");
    assert_eq!(restore_latest(a, text(&backup)).expect_notes().json()["items"], 3);
    let whole = restore_in_place(a, root, &["--latest"]).expect_notes().json();
    assert_eq!([&whole["items"], &whole["unheard"]], [&json!(3), &json!([])]);
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "two"), 1);
}

#[test]
fn a_restore_ends_before_a_corrupt_or_missing_piece_and_names_it() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = archiving(root, &["one", "two", "three"]);
    let a = cluster.at_mut("a");
    let backup = newest(a, root);
    let written_at = a.get(&item("notes", "two"))["written_at"].as_str().unwrap().to_owned();
    a.kill();
    let is_early = |piece: &PieceName| rfc3339(piece.earliest_ms.unwrap()) <= written_at;
    let two = local_pieces(&backup).into_iter().rfind(is_early).unwrap();
    let file = backup.join(two.to_string());

    // All its changes can be read. Only the hash at its end is wrong.
    let mut content = zstd::decode_all(&*fs::read(&file).unwrap()).unwrap();
    *content.last_mut().unwrap() ^= 1;
    fs::write(&file, zstd::encode_all(&*content, 1).unwrap()).unwrap();
    let restored = restore_latest(a, text(root)).expect(4);
    assert_eq!(restored.json()["items"], 2);
    assert_says(&restored, &format!("its archived file {two} cannot be read"));

    fs::remove_file(file).unwrap();
    let restored = restore_latest(a, text(root)).expect(4);
    assert_eq!(restored.json()["items"], 2);
    assert_says(&restored, &format!("lacks the piece changes.{:08}.*", two.number));
}

#[test]
fn a_bucket_may_refuse_the_last_piece_and_a_missing_manifest() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = archiving(root.path(), &["one"]);
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    a.restart();
    await_archived(a);
    a.stop();
    let piece = |key: &String| PieceName::parse(key.split_once('/')?.1);
    let last = bucket.state().objects.keys().filter_map(piece).max().unwrap();
    bucket.fail(&format!("GET {last}"), Answer(403, "InvalidObjectState"), ALWAYS);
    bucket.fail("GET /bucket/manifest", Answer(403, "Forbidden"), ALWAYS);
    let restored = restore_latest(a, URL).expect(4);
    assert_eq!(restored.json()["items"], 2);
    assert_says(&restored, &format!("{last} cannot be read"));
}

#[test]
fn a_damaged_last_piece_hides_no_other() {
    let [root, empty] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let root = root.path();
    let mut cluster = LocalCluster::unstarted_alone(&|settings| archive_in(root, settings));
    let a = cluster.at_mut("a");
    a.start();
    await_archived(a);
    let backup = newest(a, root);
    back_up(a, &root.join("manual"));
    a.define("notes", "register");
    a.put("notes", "k", 1);
    await_archived(a);
    a.stop();
    let files = fs::read_dir(&backup).unwrap().map(|file| file.unwrap().file_name());
    let last = files.filter_map(|file| PieceName::parse(file.to_str()?)).max().unwrap();
    let last = backup.join(last.to_string());
    fs::write(&last, "cut").unwrap();
    assert_eq!(restore_latest(a, text(root)).expect(4).json()["items"], 1);

    // Neither it nor an unreadable manifest lets an empty start win.
    fs::remove_dir_all(root.join("manual")).unwrap();
    fs::remove_dir_all(&a.data_dir).unwrap();
    a.change_settings(&|settings| archive_in(empty.path(), settings));
    a.start();
    await_archived(a);
    let of_empty = newest(a, empty.path());
    a.kill();
    copy_directory(&of_empty, &root.join(of_empty.file_name().unwrap()));
    assert_says(&restore_latest(a, text(root)).expect(2), "or more, in a damaged archive");
    fs::write(backup.join("manifest"), "cut").unwrap();
    assert_says(&restore_latest(a, text(root)).expect(4), "and the next backup is empty");
}

#[test]
fn an_archive_that_has_lost_its_backup_raises_the_alert_and_fails_an_older_restore() {
    let [root, copy] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let root = root.path();
    let mut cluster = archiving(root, &[]);
    let a = cluster.at_mut("a");
    let backup = newest(a, root);
    back_up(a, &root.join("manual"));
    await_archived(a);
    a.put("notes", "later", 1);
    await_archived(a);

    let orphan = copy.path().join(backup.file_name().unwrap());
    fs::create_dir(&orphan).unwrap();
    for piece in local_pieces(&backup).iter().map(PieceName::to_string) {
        fs::copy(backup.join(&piece), orphan.join(&piece)).unwrap();
    }
    fs::rename(root.join("manual"), copy.path().join("manual")).unwrap();
    let restored = restore_latest(a, text(copy.path())).expect(4);
    assert_eq!(restored.json()["items"], 1);
    assert_says(&restored, "has archived later changes, but it has no manifest");

    let before = archive(a);
    fs::remove_file(backup.join("state.redb")).unwrap();
    eventually("the gap is found", || archive(a)["gap_at"].is_string());
    eventually("a new range begins", || archive(a)["from"].as_str() > before["until"].as_str());
}

#[test]
fn a_backup_from_the_future_comes_last_and_is_pruned_first() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = alone(root);
    let a = cluster.at_mut("a");
    restart_with_interval(a, HOUR_S);
    eventually("a backup is finished", || a.log().contains("scheduled backup finished"));
    a.put("notes", "ahead", 1);
    a.set_clock(DAY_MS);
    a.restart();
    eventually("a second backup follows", || listed(a, root).len() == 2);
    let future = newest(a, root);
    let restored = restore_latest(a, text(root)).expect(4);
    assert_eq!(restored.json()["items"], 1);
    assert_says(&restored, "ends in the future");
    assert_says(&restored, &format!("{} has other changes", future.display()));
    assert_eq!(restore_latest(a, text(&future)).expect_notes().json()["items"], 2);

    a.set_clock(0);
    a.restart();
    a.put("notes", "corrected", 1);
    back_up(a, &root.join("manual"));
    assert_eq!(restore_latest(a, text(root)).expect_notes().json()["items"], 3);
    restart_with_interval(a, 1);
    eventually("it is pruned", || !future.exists());
}

#[test]
fn a_backup_from_a_slow_clock_is_named() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = alone(root);
    let a = cluster.at_mut("a");
    back_up(a, &root.join("right"));
    a.set_clock(-DAY_MS);
    a.restart();
    a.put("notes", "behind", 1);
    back_up(a, &root.join("behind"));
    let restored = restore_latest(a, text(root)).expect(4);
    assert_eq!(restored.json()["items"], 1);
    assert_says(&restored, "behind has other changes");
}

#[test]
fn an_archive_from_a_wrong_clock_is_whole_but_restores_no_time_silently() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = archiving(root, &[]);
    let a = cluster.at_mut("a");
    let backup = newest(a, root);
    // The schedule takes no backup for the wrong time.
    a.change_settings(&|settings| settings.backup.interval = Duration::from_hours(48));
    a.set_clock(DAY_MS);
    a.restart();
    a.put("notes", "ahead", 1);
    await_archived(a);
    assert_eq!(restore_latest(a, text(root)).expect_notes().json()["items"], 2);

    let time = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let table = ["--table", "notes", "--as", "before"];
    let restored = restore(a, text(&backup), &time, &table).expect(4);
    assert_eq!(restored.json()["written"], 1);
    assert_says(&restored, "a wrong clock has dated changes.");

    a.set_clock(0);
    a.restart();
    eventually("the region reports a range", || archive(a)["until"].is_string());
    let until = humantime::parse_rfc3339(archive(a)["until"].as_str().unwrap()).unwrap();
    assert!(until <= SystemTime::now());
}

#[test]
fn after_a_restore_to_an_earlier_time_the_latest_is_the_new_history() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = archiving(root, &[]);
    let a = cluster.at_mut("a");
    let time = delete_by_mistake(a, text(root));
    a.kill_and_wipe();
    restore(a, text(root), &time, &[]).expect_notes();
    a.start_and_catch_up();
    await_archived(a);
    a.kill_and_wipe();
    let restored = restore_in_place(a, root, &["--latest"]);
    assert_eq!(restored.code, 0, "{restored:?}");
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
    assert_eq!(a.call("GET", &item("notes", "later"), None).status, 404);
    assert_eq!(a.describe()["unrelated_backups"], json!(null));
}

#[test]
fn the_archive_of_a_cut_off_region_never_wins_silently() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let cluster = cluster_with_archive(root, &["a", "c"]);
    let [a, _, c] = cluster.all();
    await_archived(a);
    await_archived(c);
    let of = |name: &str| {
        let is_own = |path: &&PathBuf| text(path).contains(&format!(".tombolo.{name}."));
        listed(a, root).iter().rfind(is_own).unwrap().clone()
    };
    let [of_a, of_c] = ["a", "c"].map(of);
    cluster.cut_off("c");
    a.wait_leader(&["c"]);
    let time = write(a, "order", 1);
    await_archived(a);
    // The copy of the archive of a ends here, and that of c later.
    let copy = tempfile::tempdir().unwrap();
    let copy_of = |backup: &Path, region: &LocalRegion| {
        let path = copy.path().join(backup.file_name().unwrap());
        region.process().suspend();
        copy_directory(backup, &path);
        region.process().signal(Signal::CONT);
        path
    };
    let of_a = copy_of(&of_a, a);
    let after_end_of_a = await_archived(c);
    let of_c = copy_of(&of_c, c);
    let root = copy.path();
    a.wait_leader(&["c"]);

    let until =
        |from: &Path, name| restore(a, text(from), &time, &["--table", "notes", "--as", name]);
    assert_eq!(until(root, "of_folder").expect_notes().json()["written"], 1);
    let named = until(&of_c, "of_c").expect(4);
    assert_eq!(named.json()["written"], 0);
    assert_says(&named, &format!("{} has more changes of a", of_a.display()));

    let to = tempfile::tempdir().unwrap();
    let foreign = ["--latest", "--foreign", "--to", text(to.path())];
    let latest = restore_in_place(a, root, &foreign).expect(4);
    assert_eq!(latest.json()["items"], 0);
    assert_says(&latest, &format!("{} has other changes", of_a.display()));

    let late = restore(a, text(root), &after_end_of_a, &["--table", "notes", "--as", "late"]);
    assert_says(&late.expect(4), &format!("{} has more changes of a", of_a.display()));

    let is_late = |piece: &PieceName| rfc3339(piece.closed_ms) >= time;
    let piece = local_pieces(&of_a).into_iter().find(is_late).unwrap();
    let file = of_a.join(piece.to_string());
    let damage = format!("{} may have more changes, but its archive is damaged", of_a.display());
    fs::write(&file, "corrupt").unwrap();
    assert_says(&until(root, "beside_corrupt").expect(4), &damage);
    fs::remove_file(file).unwrap();
    assert_says(&until(root, "beside_missing").expect(4), &damage);
}

#[test]
fn the_first_backup_of_a_member_that_never_wrote_is_related_to_those_after_its_wipe() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        if settings.region.name.as_str() == "c" {
            archive_in(root, settings);
            settings.backup.keep = 1;
        }
    });
    cluster.start_together(&["a", "b", "c"]);
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "k", 1);
    cluster.converge();
    await_archived(cluster.at("c"));
    let first = newest(cluster.at("c"), root);

    cluster.at_mut("c").kill_and_wipe();
    let c = cluster.at_mut("c");
    c.change_settings(&|settings| settings.backup.interval = Duration::from_secs(1));
    c.start_and_catch_up();
    eventually("the first backup is pruned", || !first.exists());
    assert_eq!(c.describe()["unrelated_backups"], json!(null));
}
