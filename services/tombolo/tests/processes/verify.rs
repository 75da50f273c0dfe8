//! Verification finds and repairs damaged items, and ignores changes in flight.

pub(crate) mod damage;
mod large_item;

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_wan::LinkShape;

use self::damage::{
    Damage, damage, erased, quarantine, with_another_value, with_nothing_settled, without_context,
};
use crate::support::{
    CliRun, DataSummary, Distance, FeedConsumer, LocalCluster, LocalRegion, NAMES, WriteLoad,
    WriteTally, dot, eventually, metric_in,
};

/// Runs a verification in `region` and returns its result for each peer.
#[track_caller]
fn verify(region: &LocalRegion) -> Vec<Value> {
    let answer = region.call_admin("POST", "/v1/verify").expect(200);
    answer["regions"].as_array().unwrap().clone()
}

/// Returns each peer's name, whether it was identical, and the number of repaired items.
#[track_caller]
fn summary(regions: &[Value]) -> Vec<(&str, bool, u64)> {
    let summary = regions.iter().map(|region| {
        assert_eq!(region["reason"], Value::Null, "{region}");
        assert_eq!(region["unrepaired_items"], 0, "{region}");
        let repaired = region["repaired_items"].as_u64().unwrap();
        (region["region"].as_str().unwrap(), region["identical"].as_bool().unwrap(), repaired)
    });
    summary.collect()
}

/// Returns the number of items that `region` has repaired locally.
#[track_caller]
fn repaired(region: &LocalRegion) -> u64 {
    let page = region.call_admin("GET", "/metrics").text();
    metric_in("tombolo_items_repaired_total", &page).unwrap()
}

/// Starts a cluster with registers and a counter. Two regions have written `note`.
fn cluster_with_items() -> LocalCluster {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    for (table, data_type) in [("notes", "register"), ("hits", "counter")] {
        a.define(table, data_type);
    }
    for (nth, region) in [a, b, c].into_iter().enumerate() {
        region.put("notes", &format!("of_{}", region.name), nth);
        region.increment("hits", "home", 1);
    }
    cluster.converge();
    a.put("notes", "note", 1);
    cluster.converge();
    b.put("notes", "note", 2);
    cluster.converge();
    cluster
}

#[test]
fn regions_that_hold_the_same_are_identical_as_of_their_vector() {
    let cluster = cluster_with_items();
    let converged = cluster.converge();
    let regions = verify(cluster.at("a"));
    assert_eq!(summary(&regions), [("b", true, 0), ("c", true, 0)]);
    for region in &regions {
        assert_eq!(region["vector"], json!(converged.vector));
        assert_eq!((&region["compared_items"], &region["in_flight_items"]), (&json!(5), &json!(0)));
    }
    assert_eq!(repaired(cluster.at("a")), 0);
    assert!(cluster.at("a").metric("tombolo_verify_spans_compared_total") >= 4.0);

    let run = CliRun::at(cluster.at("a"), &["verify"]).expect(0);
    assert!(run.lines()[1].starts_with("b       yes        5         0"), "{run:?}");
}

#[test]
fn commands_report_verifications_counts_and_settings() {
    let cluster = cluster_with_items();
    let has_row = |command, cells: &[&str]| {
        CliRun::at(cluster.at("a"), &[command]).expect(0).lines().iter().any(|line| {
            let row: Vec<_> = line.split_whitespace().collect();
            row.windows(cells.len()).any(|window| window == cells)
        })
    };
    verify(cluster.at("a"));
    assert!(has_row("verifications", &["b", "yes", "5", "0"]));
    assert!(has_row("settings", &["region.name", "file", "a"]));
    eventually("the items are counted", || has_row("counts", &["notes", "4", "0"]));
}

/// Stops `b`, alters its directory and restarts it.
fn alter_b(cluster: &mut LocalCluster, alter: impl FnOnce(&Path)) {
    cluster.at_mut("b").stop();
    alter(&cluster.at("b").data_dir);
    cluster.at_mut("b").start();
    cluster.wait_links_of("b", "up");
    eventually("all have the record of that start", || {
        let vectors = cluster.all().map(|region| region.describe()["version_vector"].take());
        vectors[0] == vectors[1] && vectors[1] == vectors[2]
    });
}

/// Damages items of `b`, which then has the same vector but another digest.
fn damage_b(cluster: &mut LocalCluster, items: &[(&str, Damage)]) {
    alter_b(cluster, |directory| damage(directory, "notes", items));
}

#[test]
fn a_lost_or_incomplete_item_is_repaired_from_either_side() {
    let mut cluster = cluster_with_items();
    let before = cluster.converge();
    for (key, damage, initiator, other) in [
        ("of_b", erased as Damage, "a", "b"),
        ("note", erased, "b", "a"),
        ("note", without_context, "a", "b"),
    ] {
        damage_b(&mut cluster, &[(key, damage)]);
        let regions = verify(cluster.at(initiator));
        assert!(summary(&regions).contains(&(other, false, 1)), "{key}: {regions:?}");
        assert_eq!(cluster.converge().digest, before.digest, "{key}");
        for name in NAMES {
            let regions = verify(cluster.at(name));
            assert!(summary(&regions).iter().all(|(_, same, _)| *same), "{key}: {regions:?}");
        }
    }
}

#[test]
fn the_feed_announces_a_repair_in_every_region() {
    let mut cluster = cluster_with_items();
    damage_b(&mut cluster, &[("of_a", with_another_value)]);
    let mut consumer = FeedConsumer { position: String::new(), items: [].into() };
    consumer.catch_up(cluster.at("b"), "");
    assert_eq!(consumer.items["notes/of_a"], "zzz");
    verify(cluster.at("a"));
    cluster.at_mut("b").crash_and_start();
    cluster.converge();
    assert_eq!(consumer.catch_up(cluster.at("c"), ""), ["notes/of_a"]);
    assert_eq!(consumer.items["notes/of_a"], 0);
}

/// Two agreeing regions outvote a third, even the author. Between only two regions, the author wins.
#[test]
fn a_corrupt_value_is_repaired_by_the_majority_or_the_author() {
    let mut cluster = cluster_with_items();
    let before = cluster.converge();
    for key in ["of_a", "of_c"] {
        damage_b(&mut cluster, &[(key, with_another_value)]);
        assert_eq!(cluster.at("b").value("notes", key), "zzz");
        let regions = verify(cluster.at("a"));
        assert_eq!(summary(&regions), [("b", false, 1), ("c", true, 0)], "{key}");
        assert_eq!(cluster.converge().digest, before.digest, "{key}");
    }
    damage_b(&mut cluster, &[("of_b", with_another_value)]);
    // The outvoted region neither spreads its value nor drops it before the other two have agreed.
    let regions = verify(cluster.at("b"));
    assert!(regions.iter().all(|region| region["unrepaired_items"] == 1), "{regions:?}");
    assert_eq!(summary(&verify(cluster.at("a"))), [("b", false, 1), ("c", true, 0)]);
    assert_eq!(cluster.converge().digest, before.digest);

    // If the author is unreachable, the difference is reported but not repaired.
    damage_b(&mut cluster, &[("of_c", with_another_value)]);
    cluster.at_mut("c").stop();
    for _ in 0..2 {
        let regions = verify(cluster.at("a"));
        assert_eq!(regions[0]["unrepaired_items"], 1, "{regions:?}");
        assert_eq!(regions[0]["repaired_items"], 0, "{regions:?}");
    }
    cluster.at_mut("c").start();
    assert_eq!(summary(&verify(cluster.at("c"))), [("a", true, 0), ("b", false, 1)]);
    cluster.converge();
}

#[track_caller]
fn conflicts(region: &LocalRegion) -> Value {
    let answer = region.get("/v1/conflicts?table=notes");
    answer["conflicts"].clone()
}

#[test]
fn settlements_are_repaired_like_writes() {
    let mut cluster = cluster_with_items();
    for action in ["pause", "resume"] {
        cluster.control_links_of("c", action);
        if action == "pause" {
            for name in ["a", "c"] {
                cluster.at(name).put("notes", "note", name);
            }
        }
    }
    cluster.converge();
    let id = conflicts(cluster.at("a"))[0]["id"].as_str().unwrap().to_owned();
    let settle = |cluster: &LocalCluster, name, verb| {
        cluster.at(name).call("POST", &format!("/v1/conflicts/{id}/{verb}"), None).expect(200)
    };
    let open = conflicts(cluster.at("a"));
    settle(&cluster, "a", "restore");
    let before = cluster.converge();
    let settled = conflicts(cluster.at("a"));
    assert_eq!(settled[0]["state"], "restored");
    for damage in [erased as Damage, with_nothing_settled] {
        damage_b(&mut cluster, &[("note", damage)]);
        assert_ne!(conflicts(cluster.at("b")), settled);
        assert_eq!(summary(&verify(cluster.at("a"))), [("b", false, 1), ("c", true, 0)]);
        assert_eq!(cluster.converge().digest, before.digest);
        assert_eq!(conflicts(cluster.at("b")), settled);
    }
    // A repaired settlement can be undone, and keeps its value.
    settle(&cluster, "b", "undo");
    cluster.converge();
    for name in NAMES {
        assert_eq!(conflicts(cluster.at(name)), open, "{name}");
    }
}

/// `b` has quarantined the last write of `a`, and lacks the item that it created.
#[test]
fn a_quarantined_change_is_reported_but_not_repaired() {
    let mut cluster = cluster_with_items();
    cluster.at("a").put("notes", "aside", 1);
    let converged = cluster.converge();
    let [a] = converged.replicas("a")[..] else { panic!("{converged:?}") };
    let dot = dot(&format!("{a}:{}", converged.vector[a]));
    alter_b(&mut cluster, |directory| {
        damage(directory, "notes", &[("aside", erased)]);
        quarantine(directory, dot);
    });
    for (initiator, other) in [("a", "b"), ("b", "a"), ("b", "c")] {
        let regions = verify(cluster.at(initiator));
        let summary = regions.iter().find(|region| region["region"] == other).unwrap();
        assert_eq!(
            (&summary["identical"], &summary["differing_exceptions"]),
            (&json!(false), &json!(1))
        );
        assert_eq!(
            (&summary["repaired_items"], &summary["unrepaired_items"]),
            (&json!(0), &json!(1))
        );
        assert_eq!(summary["reason"], "the two regions have quarantined different changes");
        assert_eq!(cluster.at("b").value("notes", "aside"), Value::Null);
        assert_eq!(cluster.at("a").value("notes", "aside"), 1);
    }
    assert_eq!(repaired(cluster.at("b")), 0);
    // Earlier writes are still repaired.
    alter_b(&mut cluster, |directory| damage(directory, "notes", &[("of_c", erased)]));
    verify(cluster.at("a"));
    assert_eq!(cluster.at("b").value("notes", "of_c"), 2);
    CliRun::at(cluster.at("a"), &["verify"]).expect(4);
}

#[test]
fn a_link_that_is_compared_by_hand_is_repaired_in_the_background() {
    let mut cluster = cluster_with_items();
    let before = cluster.converge();
    damage_b(&mut cluster, &[("note", erased)]);
    let run = CliRun::at(cluster.at("a"), &["links", "resync", "b"])
        .expect_note("a has begun a resync with b");
    assert!(run.lines()[1].starts_with('b'), "{run:?}");
    eventually("b is repaired", || DataSummary::of(cluster.at("b")).digest == before.digest);
    assert_eq!((repaired(cluster.at("a")), repaired(cluster.at("b"))), (0, 1));
}

#[test]
fn many_lost_items_are_repaired_and_stay_repaired_over_a_crash() {
    let mut cluster = cluster_with_items();
    let a = cluster.at("a");
    for nth in 0..700 {
        a.put("notes", &format!("many{nth:03}"), nth);
    }
    let before = cluster.converge();
    let keys: Vec<_> = (0..700).map(|nth| format!("many{nth:03}")).collect();
    let lost: Vec<_> = keys.iter().map(|key| (&**key, erased as Damage)).collect();
    damage_b(&mut cluster, &lost);
    assert_eq!(DataSummary::of(cluster.at("b")).items, before.items - 700);

    let run = CliRun::at(cluster.at("a"), &["verify"]).expect(4);
    assert_eq!(run.errors, "tombolo: this region's data differed from that of b\n");
    assert_eq!(repaired(cluster.at("b")), 700);
    assert_eq!(cluster.converge().digest, before.digest);
    cluster.at_mut("b").crash_and_start();
    assert_eq!(cluster.converge().digest, before.digest);
    cluster.at("a").wait_link("b", "up");
    assert_eq!(summary(&verify(cluster.at("a"))), [("b", true, 0), ("c", true, 0)]);
}

#[test]
fn writes_in_flight_are_not_differences() {
    let shape = LinkShape::with_delay(Duration::from_millis(20));
    let cluster = LocalCluster::start_with(Distance::Relay(shape), &|_| {});
    WriteLoad::prepare(&cluster);
    let load = WriteLoad::begin(&cluster, 1);
    // Items in flight are not compared, so all regions need a hundred besides the counters.
    eventually("all write", || DataSummary::of(cluster.at("c")).items > 110);
    let written = DataSummary::of(cluster.at("c")).vector;
    for region in cluster.all() {
        eventually("it has those items", || {
            let shown = &region.describe()["version_vector"];
            written.iter().all(|(replica, seq)| shown[replica].as_u64() >= Some(*seq))
        });
    }
    for name in NAMES {
        for region in verify(cluster.at(name)) {
            assert_eq!(region["identical"], true, "{region}");
            assert!(region["compared_items"].as_u64().unwrap() > 100, "{region}");
        }
    }
    let mut tally = WriteTally::default();
    load.end(&mut tally);
    cluster.converge();
    tally.check(&cluster);
    assert_eq!(summary(&verify(cluster.at("a"))), [("b", true, 0), ("c", true, 0)]);
}

#[test]
fn a_region_that_cannot_be_asked_is_not_called_identical() {
    let mut cluster = cluster_with_items();
    cluster.at_mut("b").kill();
    cluster.at("a").control_link("c", "pause");
    let regions = verify(cluster.at("a"));
    for (region, because) in regions.iter().zip(["cannot connect to", "paused"]) {
        assert_eq!(region["identical"], false, "{region}");
        assert!(region["reason"].as_str().unwrap().contains(because), "{region}");
    }
    let run = CliRun::at(cluster.at("a"), &["verify"]).expect(1);
    let expected = "tombolo: could not compare this region's data with b, c\n\
        help: `tombolo status` shows which regions are reachable. Repeat the command when all are.\n";
    assert_eq!(run.errors, expected);
}
