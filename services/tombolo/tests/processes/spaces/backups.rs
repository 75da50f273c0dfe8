//! Each space has backups of its own. These tests follow the manual's pages on restores and on moving a table.

use std::fs;
use std::path::Path;
use std::time::Duration;

use tombolo_harness::postgres::Server;

use super::changes::holds;
use super::{await_ready, create, directory};
use crate::support::{CliRun, LocalCluster, LocalRegion, eventually, item};

const VALUE: &str = "moves-to-the-space";
const ANSWERED: &str = "kept-for-a-retry";

fn start(backups: &Path) -> LocalCluster {
    LocalCluster::start_alone(&|settings| {
        settings.backup.directory = backups.to_str().unwrap().parse().unwrap();
        settings.backup.interval = Duration::from_hours(1);
    })
}

/// Runs a command line. `BACKUPS` and `CONFIG` stand for the region's paths.
#[track_caller]
fn run(region: &LocalRegion, backups: &Path, code: i32, line: &str) -> CliRun {
    let expand = |word: &str| {
        let word = word.replace("BACKUPS", backups.to_str().unwrap());
        word.replace("CONFIG", region.settings_file.to_str().unwrap())
    };
    let words: Vec<_> = line.split(' ').map(expand).collect();
    let done = CliRun::at(region, &words.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(done.code, code, "{line}: {done:?}");
    done
}

/// A manual backup is refused while a scheduled one runs.
fn await_schedules(region: &LocalRegion) {
    eventually("both spaces have a backup", || {
        let reports = [region.describe(), region.in_space("eu").describe()];
        reports.iter().all(|report| report["backup_placement"]["is_backed_up"] == true)
    });
}

#[test]
fn a_moved_table_leaves_the_old_files_with_a_rebuild() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path();
    let mut cluster = start(backups);
    let a = cluster.at_mut("a");
    let [eu] = create("eu", [a]);
    a.define("people", "register");
    a.put("people", "ann", VALUE);
    let retried = [("Idempotency-Key", "1")];
    a.define("tags", "set");
    let addition = format!(r#"{{"add":["{ANSWERED}"]}}"#);
    a.client()
        .send("PATCH", &item("tags", "ann"), &retried, addition.as_bytes())
        .unwrap()
        .expect(200);
    a.call("DELETE", "/v1/tables/tags", None).expect(204);
    await_schedules(a);

    fs::write(backups.join("people.ndjson"), run(a, backups, 0, "export people --whole").out)
        .unwrap();
    run(a, backups, 0, "put people --from BACKUPS/people.ndjson --space eu");
    run(a, backups, 0, "tables drop people --yes");
    let taken = run(a, backups, 0, "backup BACKUPS/fresh");
    assert!(taken.errors.contains("only the space default, and not eu"), "{taken:?}");
    assert!(!holds(&backups.join("fresh"), VALUE) && holds(&backups.join("fresh"), ANSWERED));
    a.stop();
    assert!(holds(&a.data_dir.join("journal"), VALUE));

    let old = backups.join("old");
    fs::rename(&a.data_dir, &old).unwrap();
    fs::create_dir(&a.data_dir).unwrap();
    fs::rename(old.join("spaces"), a.data_dir.join("spaces")).unwrap();
    let unknown = a.data_dir.join("spaces/0000000000000007");
    fs::create_dir(&unknown).unwrap();
    run(a, backups, 0, "restore --from BACKUPS/fresh --config CONFIG");
    assert!(!holds(&a.data_dir.join("journal"), VALUE));
    a.start();
    await_ready(a, "eu");
    assert_eq!(eu.value("people", "ann"), VALUE);
    eventually("the region warns", || a.log().contains("does not know this directory"));
    assert!(unknown.exists());
}

#[test]
fn a_command_for_default_alone_names_no_other_space() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path();
    let cluster = start(backups);
    let a = cluster.at("a");
    create("eu", [a]);
    await_schedules(a);
    for line in ["backup BACKUPS/monday", "restore --from BACKUPS/monday --to BACKUPS/restored"] {
        let done = run(a, backups, 0, &format!("{line} --space default"));
        assert!(!done.errors.contains("only the space default"), "{done:?}");
    }
}

#[test]
fn a_lost_space_comes_back_in_a_database_of_its_own_and_is_dropped_there() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path();
    let mut cluster = start(backups);
    let a = cluster.at_mut("a");
    let [eu] = create("eu", [a]);
    let copy = directory(a, "eu");
    eu.define("people", "register");
    eu.put("people", "ann", VALUE);
    await_schedules(a);
    run(a, backups, 0, "backup BACKUPS/monday");
    run(a, backups, 0, "backup BACKUPS/spaces/eu/monday --space eu");
    let listed = run(a, backups, 0, "backups BACKUPS --space eu");
    assert_eq!(listed.out.matches("/spaces/eu/").count(), 2);
    let restore = "restore --from BACKUPS --latest --config CONFIG --space eu";
    run(a, backups, 4, restore);

    a.kill_and_wipe();
    let server = Server::new().unwrap();
    a.change_settings(&|settings| {
        let storage = &mut settings.space_mut("eu".parse().unwrap()).storage;
        storage.url = Some(server.url().parse().unwrap());
        storage.single_copy = true;
    });
    run(a, backups, 3, restore);
    let restored = run(a, backups, 0, "restore --from BACKUPS --latest --config CONFIG");
    assert!(restored.errors.contains("only the space default, and not eu"), "{restored:?}");
    run(a, backups, 0, restore);
    let accepted = run(a, backups, 0, "storage-init --config CONFIG --space eu");
    assert!(accepted.out.contains("already holds space eu of a"), "{accepted:?}");
    a.start();
    await_ready(a, "eu");
    assert_eq!(eu.value("people", "ann"), VALUE);

    run(a, backups, 0, "spaces drop eu --yes");
    let schemas = server.query("SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'tombolo%'");
    assert_eq!((schemas.unwrap().trim(), copy.exists()), ("0", false));
    run(a, backups, 0, "restore --from BACKUPS/spaces/eu/monday --table people --as people");
    assert_eq!(a.value("people", "ann"), VALUE);
}
