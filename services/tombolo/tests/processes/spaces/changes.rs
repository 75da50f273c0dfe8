//! Regions join and leave a space, and erase their copies.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::{await_space, create, directory, listed, put_space};
use crate::agreement::wait_for_voters;
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, column, eventually, files, home_at, item,
};

const MARKER: &str = "stays-in-the-space";

/// Returns true if a file below `directory` contains `text`.
pub(super) fn holds(directory: &Path, text: &str) -> bool {
    // Most of a journal is zeros, which an unoptimized search passes slowly.
    const EMPTY: &[u8] = &[0; 4_096];
    files(directory).values().any(|bytes| {
        let written: Vec<_> = bytes.chunks(EMPTY.len()).filter(|block| *block != EMPTY).collect();
        String::from_utf8_lossy(&written.concat()).contains(text)
    })
}

fn alter(region: &LocalRegion, regions: &[&str]) {
    put_space(region, "eu", &json!({"regions": regions}));
}

#[track_caller]
fn await_regions(region: &LocalRegion, regions: &[&str]) {
    eventually("the change is complete", || {
        let space = listed(region, "eu");
        space["state"] == "active" && space["regions"] == json!(regions)
    });
}

#[test]
fn a_region_hands_over_all_that_it_has_before_it_erases_its_copy() {
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.backup.directory = backups.path().to_str().unwrap().parse().unwrap();
    });
    let [a] = create("eu", [cluster.at("a")]);
    let b = cluster.at("b").in_space("eu");
    let [copy_of_a, copy_of_b] = ["a", "b"].map(|name| {
        cluster
            .at(name)
            .data_dir
            .join("spaces")
            .join(directory(cluster.at("a"), "eu").file_name().unwrap())
    });
    a.define("notes", "register");
    a.define("stock", "bounded_counter");
    a.define_with("homed", "register", &home_at("a", "async"));
    a.put("stock", "tea", json!({"value": 10}));
    let unlisted = json!({"region": "b", "replication": cluster.at("b").replication});
    assert_eq!(
        a.send_admin("POST", "/v1/members", Some(&unlisted)).expect(409)["code"],
        "space_conflict"
    );
    alter(cluster.at("a"), &["a", "b"]);
    await_regions(cluster.at("b"), &["a", "b"]);

    // The only voter leaves while it is cut off, and is killed meanwhile.
    a.control_link("b", "pause");
    a.put("notes", "last", MARKER);
    a.put("homed", "last", MARKER);
    let [backup_of_a, backup_of_b] = [&a, &b].map(|member| {
        let path = backups.path().join("spaces/eu").join(&member.name);
        member.send_admin("POST", "/v1/backups", Some(&json!({"path": path}))).expect(201);
        path
    });
    let leave = ["spaces", "alter", "eu", "--regions=b", "--no-wait"];
    let warning = CliRun::at(cluster.at("b"), &leave).expect_notes().errors;
    let is_named = |backup: &Path| warning.contains(backup.to_str().unwrap());
    assert!(is_named(&backup_of_a) && !is_named(&backup_of_b), "{warning}");
    cluster.at_mut("a").crash_and_start();
    let space = await_space(cluster.at("a"), "eu", "/here/status", "serving");
    assert_eq!(column(&space["copies"], "state"), json!(["leaving", "member"]));
    a.control_link("b", "resume");
    await_regions(cluster.at("b"), &["b"]);
    assert_eq!([b.value("notes", "last"), b.value("homed", "last")], [MARKER; 2]);
    b.put("homed", "next", 1);
    let sell_all = || b.call("PATCH", &item("stock", "tea"), Some(&json!({"decrement": 10})));
    eventually("b inherits the share", || sell_all().status == 200);
    assert!(!copy_of_a.exists() && !backup_of_a.exists() && backup_of_b.exists());

    // A home records each new member in its own time. That change could be unshipped too.
    b.call("DELETE", "/v1/tables/homed", None).expect(204);

    // The first region returns, and the operator removes the other region with a write that only that one has.
    alter(cluster.at("b"), &["a", "b"]);
    eventually("a has joined again", || {
        column(&listed(cluster.at("a"), "eu")["copies"], "state") == json!(["member", "member"])
    });
    b.control_link("a", "pause");
    b.put("notes", "stranded", 7);
    cluster.at_mut("b").kill();
    let remove = ["members", "remove", "b", "--lost", "--space=eu"];
    eventually("b is removed", || CliRun::at(cluster.at("a"), &remove).code == 0);
    let config = cluster.at("b").settings_file.to_str().unwrap();
    let exported =
        CliRun::at(cluster.at("a"), &["export-unshipped", "--config", config, "--space=eu"]);
    assert_eq!(exported.json()["key"], "stranded");
    cluster.at("a").wait_leader(&["b"]);
    alter(cluster.at("a"), &["a"]);
    cluster.at_mut("b").start();
    eventually("b waits for the operator", || {
        listed(cluster.at("b"), "eu")["here"]["error"].to_string().contains("unshipped.ndjson")
    });
    let saved = copy_of_b.join("unshipped.ndjson");
    assert_eq!(
        serde_json::from_slice::<Value>(&fs::read(&saved).unwrap()).unwrap(),
        exported.json()
    );
    assert!(!holds(&copy_of_b, MARKER) && !backup_of_b.exists());
    fs::remove_file(saved).unwrap();
    await_regions(cluster.at("a"), &["a"]);
    assert!(!copy_of_b.exists());
    assert_eq!(a.value("notes", "last"), MARKER);
}

#[test]
fn a_backup_of_the_leaving_copy_outlives_the_only_remaining_member() {
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.backup.directory = backups.path().to_str().unwrap().parse().unwrap();
    });
    let [eu, _] = create("eu", [cluster.at("a"), cluster.at("b")]);
    eu.define("notes", "register");
    wait_for_voters(cluster.at("a"), &["a", "b", "c"]);
    cluster.at_mut("b").kill();
    eu.put("notes", "last", MARKER);
    let a = cluster.at("a");
    a.wait_leader(&["b"]);
    alter(a, &["b"]);
    assert_eq!(column(&listed(a, "eu")["copies"], "state"), json!(["leaving", "member"]));

    let run = |words: &[&str]| {
        let done = CliRun::at(a, words);
        assert_eq!(done.code, 0, "{done:?}");
    };
    let rescue = backups.path().join("spaces/eu/rescue");
    let rescue = rescue.to_str().unwrap();
    run(&["backup", rescue, "--space=eu"]);
    run(&["spaces", "drop", "eu", "--no-wait"]);
    eventually("b is removed", || CliRun::at(a, &["members", "remove", "b", "--lost"]).code == 0);
    create("eu", [a]);
    run(&["restore", "--from", rescue, "--table=notes", "--as=notes", "--space=eu"]);
    assert_eq!(eu.value("notes", "last"), MARKER);
}
