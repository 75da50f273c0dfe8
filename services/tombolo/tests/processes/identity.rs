//! A data directory belongs to one process, one region and one history. A region that may have been rolled
//! back begins a new incarnation; one with an incomplete directory does not start.

use std::fs;
use std::path::Path;
use std::process::Output;
use std::time::Duration;

use serde_json::json;

use crate::support::{Distance, LocalCluster, LocalRegion, copy_directory, eventually, tombolo};

/// Runs `serve` with settings and an environment that must make it exit.
pub(crate) fn serve(settings_file: &Path, environment: &[(&str, &str)]) -> Output {
    let mut command = tombolo();
    command.arg("serve").arg("--config").arg(settings_file);
    command.envs(environment.iter().copied()).output().unwrap()
}

/// Asserts that a region did not start, and returns the reason.
#[track_caller]
pub(crate) fn refused(output: &Output) -> &str {
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(1), &b""[..]), "{output:?}");
    // Exiting threads may log before and after the error.
    let stderr = str::from_utf8(&output.stderr).unwrap();
    let mut errors = stderr.lines().filter(|line| line.starts_with("tombolo: "));
    let error = errors.next().unwrap_or_else(|| panic!("no error: {stderr}"));
    assert_eq!(errors.next(), None);
    error
}

/// Ports that no running region uses.
pub(crate) const OTHER_PORTS: [(&str, &str); 3] = [
    ("TOMBOLO__LISTEN__API", "127.0.0.1:0"),
    ("TOMBOLO__LISTEN__ADMIN", "127.0.0.1:0"),
    ("TOMBOLO__LISTEN__REPLICATION", "127.0.0.1:0"),
];

/// The cluster after one register was written in each region and arrived everywhere.
fn cluster_with_notes() -> LocalCluster {
    let cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    for region in cluster.all() {
        region.put("notes", &region.name, 1);
    }
    cluster.converge();
    cluster
}

#[test]
fn a_second_process_on_the_same_directory_is_refused() {
    let cluster = cluster_with_notes();
    let b = cluster.at("b");
    let output = serve(&b.settings_file, &OTHER_PORTS);
    let reason = format!("the data directory {} is in use by another", b.data_dir.display());
    assert!(refused(&output).contains(&reason), "{output:?}");
    b.put("notes", "b", 2);
    assert_eq!(cluster.converge().replicas("b").len(), 1);
}

#[test]
fn a_damaged_directory_is_reported_with_advice() {
    let mut cluster = cluster_with_notes();
    cluster.at_mut("b").stop();
    let b = cluster.at("b");
    fs::write(b.data_dir.join("identity"), "=").unwrap();
    let output = serve(&b.settings_file, &[]);
    let reason = refused(&output);
    let what = format!("cannot start from the data directory {}", b.data_dir.display());
    assert!(reason.contains(&what) && reason.contains("keep it"), "{reason}");
    assert!(reason.contains("docs/operating/disks.md") && !reason.contains("away"), "{reason}");

    fs::write(b.data_dir.join("identity"), "format = 1000").unwrap();
    let output = serve(&b.settings_file, &[]);
    let reason = refused(&output);
    assert!(reason.contains("a newer release wrote it") && !reason.contains("restore"), "{reason}");
}

#[test]
fn a_second_process_on_a_copy_of_the_directory_is_refused_while_the_first_runs() {
    let mut cluster = cluster_with_notes();
    let copy = cluster.folder().join("copy");
    let start_copy = |cluster: &LocalCluster| {
        let data_dir = ("TOMBOLO__REGION__DATA_DIR", copy.to_str().unwrap());
        serve(&cluster.at("b").settings_file, &[&OTHER_PORTS[..], &[data_dir]].concat())
    };
    // The copy is refused whether or not the first process has written since.
    for written in [false, true] {
        cluster.at_mut("b").stop();
        copy_directory(&cluster.at("b").data_dir, &copy);
        cluster.at_mut("b").start();
        cluster.wait_connected();
        if written {
            cluster.at("b").put("notes", "b", 2);
        }
        let output = start_copy(&cluster);
        let reason = refused(&output);
        assert!(
            reason.contains("another process of this region is already connected to"),
            "{reason}"
        );
        fs::remove_dir_all(&copy).unwrap();
    }
    cluster.at("b").put("notes", "b", 3);
    assert_eq!(cluster.converge().replicas("b").len(), 1);
}

#[test]
fn a_second_process_on_an_empty_directory_is_refused_while_the_first_runs() {
    let cluster = cluster_with_notes();
    let empty = cluster.folder().join("empty");
    fs::create_dir(&empty).unwrap();
    let data_dir = ("TOMBOLO__REGION__DATA_DIR", empty.to_str().unwrap());
    let environment = [&OTHER_PORTS[..], &[data_dir]].concat();
    let output = serve(&cluster.at("b").settings_file, &environment);
    let reason = refused(&output);
    assert!(reason.contains("another process of this region is already connected to"), "{reason}");
    cluster.at("b").put("notes", "b", 2);
    assert_eq!(cluster.converge().replicas("b").len(), 1);
}

#[test]
fn a_port_that_is_taken_is_named_with_its_setting() {
    let mut cluster = cluster_with_notes();
    let (admin, replication) = (cluster.at("a").admin, cluster.at("a").replication);
    let b = cluster.at_mut("b");
    b.stop();
    for (setting, variable, address) in [
        ("listen.admin", "TOMBOLO__LISTEN__ADMIN", admin),
        ("for other regions", "TOMBOLO__LISTEN__REPLICATION", replication),
    ] {
        let output = serve(&b.settings_file, &[(variable, &address.to_string())]);
        let reason = refused(&output);
        assert!(reason.contains(setting) && reason.contains(&address.to_string()), "{reason}");
    }
    b.start();
    cluster.converge();
}

#[test]
fn a_directory_that_has_lost_a_part_is_refused_and_says_how_to_recover() {
    let mut cluster = cluster_with_notes();
    cluster.at_mut("b").stop();
    let b = cluster.at("b");
    for (part, path) in [("state", "state.redb"), ("journal", "journal")] {
        let there = b.data_dir.join(path);
        let away = cluster.folder().join("away");
        fs::rename(&there, &away).unwrap();
        for _ in 0..2 {
            let output = serve(&b.settings_file, &[]);
            let reason = refused(&output);
            assert!(reason.contains(&format!("is missing its {part}")), "{reason}");
            assert!(reason.contains("restore the region from a backup"), "{reason}");
        }
        if there.is_dir() {
            fs::remove_dir_all(&there).unwrap();
        } else if there.exists() {
            fs::remove_file(&there).unwrap();
        }
        fs::rename(&away, &there).unwrap();
    }
    // With all parts back, the region starts unchanged.
    cluster.at_mut("b").start();
    let summary = cluster.converge();
    assert_eq!((summary.items, summary.replicas("b").len()), (3, 1));
}

#[test]
fn the_directory_of_another_region_or_cluster_is_refused() {
    let mut cluster = cluster_with_notes();
    cluster.at_mut("b").stop();
    let settings_file = &cluster.at("b").settings_file;
    for (variable, value, expected) in [
        ("TOMBOLO__REGION__NAME", "c", "c of cluster tombolo"),
        ("TOMBOLO__CLUSTER__ID", "other", "b of cluster other"),
    ] {
        let mut environment = OTHER_PORTS.to_vec();
        environment.push((variable, value));
        let output = serve(settings_file, &environment);
        let reason = format!("belongs to b of cluster tombolo, not to {expected}");
        assert!(refused(&output).contains(&reason), "{output:?}");
    }
    cluster.at_mut("b").start();
    assert_eq!(cluster.converge().replicas("b").len(), 1);
}

/// Kills the region if `nth` is even, and stops it gracefully otherwise.
fn end(region: &mut LocalRegion, nth: usize) {
    if nth.is_multiple_of(2) { region.kill() } else { region.stop() }
}

#[test]
fn a_restart_keeps_the_incarnation_if_every_peer_confirms_it() {
    let mut cluster = cluster_with_notes();
    let before = cluster.at("b").incarnation();
    for nth in 0..4 {
        cluster.at("b").put("notes", "b", nth);
        end(cluster.at_mut("b"), nth);
        cluster.at_mut("b").start();
        assert_eq!(cluster.at("b").incarnation(), before);
        assert_eq!(cluster.at("b").value("notes", "b"), nth);
    }
    assert_eq!(cluster.converge().replicas("b").len(), 1);
}

#[test]
fn a_restart_while_a_peer_is_away_begins_a_new_incarnation_and_loses_nothing() {
    for nth in 0..2 {
        let mut cluster = cluster_with_notes();
        let before = cluster.at("b").incarnation();
        cluster.at_mut("c").stop();
        cluster.at("b").put("notes", "unseen", 1);
        end(cluster.at_mut("b"), nth);
        cluster.at_mut("b").start();
        let b = cluster.at("b");
        assert_ne!(b.incarnation(), before);
        assert_eq!(b.value("notes", "unseen"), 1);
        b.put("notes", "after", 1);
        cluster.at_mut("c").start();
        let summary = cluster.converge();
        assert_eq!(summary.items, 5);
        let incarnations = [&before, &cluster.at("b").incarnation()];
        let mut replicas = incarnations.map(|id| format!("b:{id}:0"));
        replicas.sort_unstable();
        assert_eq!(summary.replicas("b"), replicas);
    }
}

#[test]
fn regions_that_start_at_the_same_time_confirm_each_other() {
    let mut cluster = cluster_with_notes();
    let names = ["a", "b", "c"];
    let before = names.map(|name| cluster.at(name).incarnation());
    for nth in 0..2 {
        for name in names {
            end(cluster.at_mut(name), nth);
        }
        cluster.start_together(&names);
        assert_eq!(names.map(|name| cluster.at(name).incarnation()), before);
    }
}

/// The original files return, as with a snapshot of the whole disk.
#[test]
fn writes_on_an_isolated_snapshot_merge_with_the_peers_data() {
    let mut cluster = cluster_with_notes();
    let directory = cluster.at("b").data_dir.clone();
    let snapshot = cluster.folder().join("then");
    cluster.at_mut("b").stop();
    fs::rename(&directory, &snapshot).unwrap();
    copy_directory(&snapshot, &directory);
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "original", 1);
    cluster.converge();
    for name in ["b", "a", "c"] {
        cluster.at_mut(name).stop();
    }
    fs::remove_dir_all(&directory).unwrap();
    fs::rename(&snapshot, &directory).unwrap();
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "copy", 2);
    cluster.start_together(&["a", "c"]);
    assert_eq!(cluster.converge().items, 5);
    for region in cluster.all() {
        assert_eq!([region.value("notes", "original"), region.value("notes", "copy")], [1, 2]);
    }
}

#[test]
fn a_wiped_region_gets_a_new_incarnation_and_its_data_back() {
    let mut cluster = cluster_with_notes();
    let before = cluster.at("b").incarnation();
    cluster.at_mut("b").kill_and_wipe();
    cluster.at_mut("b").start_and_catch_up();
    assert_ne!(cluster.at("b").incarnation(), before);
    assert_eq!(cluster.converge().items, 3);
    cluster.at("b").put("notes", "after", 1);
    let summary = cluster.converge();
    assert_eq!((summary.items, summary.replicas("b").len()), (4, 2));
}

#[test]
fn a_wiped_sequencer_orders_nothing_until_it_has_caught_up() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.definition_timeout = Duration::from_millis(300);
    });
    let defined = |region: &LocalRegion, data_type: &str| {
        region.call("PUT", "/v1/tables/notes", Some(&json!({"type": data_type})))
    };
    eventually("the table is defined", || {
        matches!(defined(cluster.at("a"), "register").status, 200 | 201)
    });
    cluster.at("b").put("notes", "k", 7);
    cluster.converge();
    for name in ["b", "c"] {
        cluster.at_mut(name).stop();
    }
    cluster.at_mut("a").kill_and_wipe();
    cluster.at_mut("a").start();

    let refused = defined(cluster.at("a"), "counter").expect(503);
    let [code, outcome] = ["code", "outcome"].map(|member| refused[member].as_str().unwrap());
    assert_eq!((code, outcome), ("definition_pending", "not_applied"));
    assert_eq!(refused["regions"], json!(["b", "c"]));
    // The region to remove must be consulted too, unless it is declared lost.
    for (gone, unheard) in [("c", json!(["b", "c"])), ("c?lost=true", json!(["b"]))] {
        let path = format!("/v1/members/{gone}");
        let removed = cluster.at("a").call_admin("DELETE", &path).expect(503);
        assert_eq!(
            (&removed["code"], &removed["regions"]),
            (&json!("membership_pending"), &unheard)
        );
    }

    cluster.start_together(&["b", "c"]);
    cluster.converge();
    eventually("the name is known to be taken", || {
        let reply = defined(cluster.at("a"), "counter");
        assert!(matches!(reply.status, 409 | 503), "{reply:?}");
        reply.status == 409
    });
    assert_eq!(cluster.all().map(|region| region.value("notes", "k")), [7; 3]);
}

/// Stops `b`, puts back a copy of its directory that is older than what its peers know of it, and
/// starts it.
fn put_back_an_old_copy(cluster: &mut LocalCluster) {
    cluster.at_mut("b").stop();
    let directory = cluster.at("b").data_dir.clone();
    let copy = cluster.folder().join("copy");
    copy_directory(&directory, &copy);
    cluster.at_mut("b").start();
    for nth in 0..5 {
        cluster.at("b").put("notes", &format!("after_copy{nth}"), nth);
    }
    cluster.converge();
    cluster.at_mut("b").stop();
    fs::remove_dir_all(&directory).unwrap();
    fs::rename(&copy, &directory).unwrap();
    cluster.at_mut("b").start();
}

#[test]
fn a_rolled_back_directory_is_detected_and_catches_up() {
    let mut cluster = cluster_with_notes();
    let before = cluster.at("b").incarnation();
    put_back_an_old_copy(&mut cluster);
    assert_ne!(cluster.at("b").incarnation(), before);
    cluster.at("b").put("notes", "after", 1);
    let summary = cluster.converge();
    assert_eq!((summary.items, summary.replicas("b").len()), (9, 2));
    cluster.wait_links_of("b", "up");
}
