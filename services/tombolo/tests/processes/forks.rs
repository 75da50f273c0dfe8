//! A region does not start on a forked directory, and peers that connect later refuse it. Recovery loses no
//! write.

mod snapshots;

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};
use tombolo_protocol::TokenFile;
use tombolo_replication::StartRecord;
use tombolo_replication::access::{Token, TokenId};

use crate::identity::{refused, serve};
use crate::members::{add, joining_region};
use crate::support::{
    CliRun, LocalCluster, LocalRegion, converge, copy_directory, eventually, item,
};

fn add_element(region: &LocalRegion, element: &str) {
    region.call("PATCH", &item("tags", "all"), Some(&json!({"add": [element]}))).expect(200);
}

/// Writes the seven changes of one history.
fn write(region: &LocalRegion, history: &str, by: i64) {
    region.put("notes", "both", history);
    region.put("notes", history, "of one");
    for _ in 0..3 {
        region.increment("hits", "both", by);
    }
    region.increment("hits", history, by);
    add_element(region, history);
}

/// Forks `region` and leaves it stopped. Its directory holds `unshipped`, written while its links were
/// paused. Its peers hold other changes under the same dots, written on a snapshot of the running region.
fn fork(region: &mut LocalRegion, peers: &[&LocalRegion], unshipped: &str) {
    let name = region.name.clone();
    let directory = region.data_dir.clone();
    let control_links = |action| {
        for peer in peers {
            peer.control_link(&name, action);
        }
    };
    let [copy, later] = ["copy", "later"].map(|name| directory.with_extension(name));
    control_links("pause");
    // A snapshot from before the last start would begin a new incarnation.
    region.process().suspend();
    copy_directory(&directory, &copy);
    region.process().signal(Signal::CONT);
    write(region, unshipped, 10);
    region.kill();
    control_links("resume");
    fs::rename(&directory, &later).unwrap();
    fs::rename(&copy, &directory).unwrap();
    region.start();
    write(region, "original", 1);
    region.put("notes", "longer", 1);
    converge(&peers.iter().copied().chain([&*region]).collect::<Vec<_>>());
    region.kill();
    fs::remove_dir_all(&directory).unwrap();
    fs::rename(&later, &directory).unwrap();
}

/// Waits until a start of any region writes its record.
fn wait_for_start_records(cluster: &LocalCluster) {
    for region in cluster.all() {
        eventually("the protocol is recorded", || {
            let protocol = region.call_admin("GET", "/v1/members").body["protocol"].as_u64();
            protocol >= Some(StartRecord::PROTOCOL_MIN.into())
        });
    }
}

/// Tables in which every region has written.
fn cluster_with_tables() -> LocalCluster {
    let cluster = LocalCluster::start();
    wait_for_start_records(&cluster);
    for (table, data_type) in [("notes", "register"), ("hits", "counter"), ("tags", "set")] {
        cluster.at("a").define(table, data_type);
    }
    for region in cluster.all() {
        region.put("notes", &region.name, 1);
        region.increment("hits", "both", 100);
        add_element(region, "common");
    }
    cluster.converge();
    cluster
}

/// A cluster whose `b` is stopped on a history that its peers do not know.
fn forked() -> LocalCluster {
    let mut cluster = cluster_with_tables();
    let (b, others) = cluster.split_mut("b");
    fork(b, &others, "copy");
    cluster
}

fn recover(region: &LocalRegion, more: &[&str]) -> CliRun {
    let settings = region.settings_file.to_str().unwrap();
    CliRun::standalone(&[&["recover-fork", "--config", settings, "-o", "json"], more].concat())
}

/// Returns the lines that `export-unshipped` prints for `stopped`, and its notes.
fn export(stopped: &LocalRegion, living: &LocalRegion) -> (Vec<Value>, String) {
    let directory = stopped.data_dir.to_str().unwrap();
    let run = CliRun::at(living, &["export-unshipped", "--data-dir", directory]).expect_notes();
    (run.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect(), run.errors)
}

/// Returns one field of each write.
fn column(writes: &[Value], field: &str) -> Value {
    writes.iter().map(|write| write[field].clone()).collect()
}

/// Asserts that all regions hold the writes of both histories exactly once.
fn assert_both_histories(regions: &[&LocalRegion]) {
    converge(regions);
    for region in regions {
        assert_eq!(region.value("hits", "both"), 300 + 3 + 30, "{}", region.name);
        assert_eq!(
            (region.value("hits", "original"), region.value("hits", "copy")),
            (json!(1), json!(10))
        );
        for written in ["a", "b", "c", "original", "copy", "longer"] {
            assert_ne!(region.value("notes", written), Value::Null, "{}: {written}", region.name);
        }
        assert_eq!(region.value("tags", "all"), json!(["common", "copy", "original"]));
        // One of the concurrent writes wins, and the other is kept as a conflict.
        let conflicts = region.get("/v1/conflicts?table=notes");
        let lost = conflicts["conflicts"].as_array().unwrap();
        assert_eq!((lost.len(), &lost[0]["state"]), (1, &json!("open")), "{conflicts}");
        let mut values = [&region.value("notes", "both"), &lost[0]["lost"]["value"]];
        values.sort_by_key(ToString::to_string);
        assert_eq!(values, ["copy", "original"]);
    }
}

#[test]
fn a_region_does_not_start_while_a_peer_knows_another_history_of_it() {
    let mut cluster = forked();
    for _ in 0..2 {
        let output = serve(&cluster.at("b").settings_file, &[]);
        let reason = refused(&output);
        assert!(reason.contains("a different history"), "{reason}");
        assert!(reason.contains("tombolo recover-fork"), "{reason}");
    }
    // The members have other changes under all of these numbers.
    let keys = json!(["both", "copy", "both", "both", "both", "copy", "all"]);
    let (lines, notes) = export(cluster.at("b"), cluster.at("a"));
    assert_eq!(column(&lines, "key"), keys);
    assert_eq!(lines[2]["value"], json!({"increment": 10}));
    assert!(notes.contains("the others refuse these writes"), "{notes}");

    let recovered = recover(cluster.at("b"), &[]).expect_notes().json();
    assert_eq!(column(recovered["recovered"].as_array().unwrap(), "key"), keys);
    assert_eq!(
        (&recovered["common_sequence"], &recovered["reauthored_changes"]),
        (&json!(3), &json!(7))
    );
    assert_eq!((&recovered["carried_changes"], &recovered["left_over"]), (&json!(0), &json!([])));
    let old_directory = recovered["set_aside"].as_str().unwrap();
    assert!(fs::metadata(old_directory).unwrap().is_dir(), "{old_directory}");
    cluster.at_mut("b").start();
    let heir = recovered["heir"].as_str().unwrap();
    eventually("everybody has what the copy wrote", || {
        cluster.all().iter().all(|region| region.describe()["version_vector"][heir] == 7)
    });
    assert_both_histories(&cluster.all());
    // The region continues under its own incarnation, and a restart imports nothing twice.
    cluster.at("b").increment("hits", "again", 1);
    cluster.at_mut("b").stop();
    let refused = recover(cluster.at("b"), &[]).expect(4);
    assert!(refused.errors.contains("there is no fork"), "{refused:?}");
    cluster.at_mut("b").start();
    assert_both_histories(&cluster.all());
}

#[test]
fn late_peers_refuse_a_fork_of_an_earlier_incarnation() {
    let mut cluster = forked();
    for peer in ["a", "c"] {
        cluster.at_mut(peer).stop();
    }
    // No peer can confirm its identity, so it begins a new incarnation on the forked history.
    cluster.at_mut("b").start();
    let b = cluster.at("b");
    b.put("notes", "later", 1);
    b.increment("hits", "copy", 5);
    b.increment("hits", "copy", -5);
    for peer in ["a", "c"] {
        cluster.at_mut(peer).start();
        cluster.at(peer).put("notes", &format!("{peer}_goes_on"), 1);
    }
    for peer in ["a", "c"] {
        eventually("the link says what is wrong, and what to do", || {
            let reason = cluster.at("b").link(peer)["reason"].to_string();
            reason.contains("a different history") && reason.contains("tombolo recover-fork")
        });
    }
    eventually("the log says so", || {
        cluster.at("b").log().contains("the history of this region has forked")
    });
    // Only the author stops.
    crate::refused_writes::assert_takes_no_writes(cluster.at("b"));
    cluster.at("a").put("notes", "a_still_writes", 1);
    // Neither side accepts the other's changes.
    assert_eq!(cluster.at("a").value("notes", "later"), Value::Null);
    assert_eq!(cluster.at("b").value("notes", "original"), Value::Null);
    // Verification is refused too: joining two changes with one dot would count twice.
    for [initiator, other] in [["a", "b"], ["b", "a"], ["b", "c"]] {
        let answer = cluster.at(initiator).call_admin("POST", "/v1/verify").expect(200);
        let mut report = answer["regions"].as_array().unwrap().iter();
        let report = report.find(|report| report["region"] == other).unwrap();
        let is_refused = report["reason"].to_string().contains("a different history");
        assert!(is_refused && report["repaired_items"] == 0, "{initiator}: {report}");
    }
    let refused_by = recover(cluster.at("b"), &[]).expect(4);
    assert!(refused_by.errors.contains("in use by another process"), "{refused_by:?}");

    cluster.at_mut("b").stop();
    let output = serve(&cluster.at("b").settings_file, &[]);
    assert!(refused(&output).contains("tombolo recover-fork"), "{output:?}");
    let recovered = recover(cluster.at("b"), &[]).expect_notes().json();
    assert_eq!(
        (&recovered["common_sequence"], &recovered["reauthored_changes"]),
        (&json!(3), &json!(10))
    );
    cluster.at_mut("b").start();
    eventually("everybody has what was written later", || {
        cluster.all().iter().all(|region| region.value("notes", "later") == 1)
    });
    assert_both_histories(&cluster.all());
}

#[test]
fn fork_recovery_needs_every_peer_that_is_not_excluded() {
    let mut cluster = forked();
    cluster.at_mut("c").stop();
    assert!(recover(cluster.at("b"), &[]).expect(5).errors.contains("history from c"));
    let nobody = recover(cluster.at("b"), &["--without", "a,c"]).expect(4);
    assert!(nobody.errors.contains("no peer is left to ask"), "{nobody:?}");
    let stranger = recover(cluster.at("b"), &["--without", "c,d"]).expect(4);
    assert!(stranger.errors.contains("cannot exclude d"), "{stranger:?}");
    let settings = cluster.at("b").settings_file.to_str().unwrap().to_owned();
    let without = ["recover-fork", "--config", &settings, "--without", "c"];
    let shown = CliRun::standalone(&without).expect_notes();
    assert!(shown.out.contains("FORKED AFTER"), "{shown:?}");
    for name in ["b", "c"] {
        cluster.at_mut(name).start();
    }
    eventually("everybody has what the copy wrote", || {
        cluster.all().iter().all(|region| region.value("notes", "copy") == "of one")
    });
    assert_both_histories(&cluster.all());
}

#[test]
fn a_start_finishes_an_interrupted_recovery_and_reports_the_writes_that_still_wait() {
    let mut cluster = forked();
    let recovered = recover(cluster.at("b"), &[]).expect_notes().json();
    // The command has ended just after its swap.
    let data_dir = cluster.at("b").data_dir.clone();
    let old = data_dir.with_added_extension("anew");
    fs::rename(recovered["set_aside"].as_str().unwrap(), &old).unwrap();
    fs::create_dir_all(old.join("spaces/other")).unwrap();

    cluster.control_links_to("b", "pause");
    cluster.at_mut("b").start();
    assert!(data_dir.join("spaces/other").exists());
    assert_eq!(cluster.at("b").describe()["recovery_pending"], true);

    cluster.control_links_to("b", "resume");
    eventually("b has applied the recovered writes", || {
        cluster.at("b").describe()["recovery_pending"].is_null()
    });
    assert_both_histories(&cluster.all());
}

#[test]
fn fork_recovery_keeps_the_tokens_of_the_forked_history() {
    let cluster = forked();
    let b = cluster.at("b");
    let token = Token::revocation(TokenId(7));
    let mut file = TokenFile { is_outdated: false, tokens: vec![token] };
    fs::write(b.data_dir.join("tokens"), file.encode().unwrap()).unwrap();
    recover(b, &[]).expect_notes();
    file.is_outdated = true;
    assert_eq!(fs::read(b.data_dir.join("tokens")).unwrap(), file.encode().unwrap());
}

#[test]
fn a_region_that_was_added_later_recovers_like_any_other() {
    let cluster = cluster_with_tables();
    let mut d = joining_region(&cluster, "d");
    d.start();
    add(cluster.at("a"), &d).expect(201);
    d.wait_caught_up();
    // Its settings name a only; it knows the others by the list of members.
    fork(&mut d, &cluster.all(), "copy");
    assert!(refused(&serve(&d.settings_file, &[])).contains("tombolo recover-fork"));
    assert_eq!(recover(&d, &[]).expect_notes().json()["reauthored_changes"], 7);
    d.start();
    d.wait_caught_up();
    let [a, b, c] = cluster.all();
    eventually("everybody has what the copy wrote", || {
        [a, b, c, &d].iter().all(|region| region.value("notes", "copy") == "of one")
    });
    assert_both_histories(&[a, b, c, &d]);
}
