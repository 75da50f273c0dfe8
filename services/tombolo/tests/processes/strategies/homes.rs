//! A home is a region that can serve: tables leave one that cannot, and wait for no follower that is lost.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use serde_json::json;

use super::{assert_refused, get, home, put, wait_serving};
use crate::agreement::{promote, two_regions, wait_for_voters};
use crate::support::{
    CliRun, Distance, HttpClient, LocalCluster, LocalRegion, SmallDisk, eventually, home_at, item,
    led_by,
};

fn writes(region: &LocalRegion, table: &str) -> bool {
    matches!(put(region, table, "k?timeout_ms=500", &[], 1).status, 200 | 201)
}

#[test]
fn a_stopping_home_hands_its_tables_over_and_no_request_fails() {
    // Only the handover moves these tables in time.
    let patient = |acks| json!({"mode": "leader_follower", "home": "a", "acks": acks, "failover_after_ms": 600_000});
    let mut cluster = LocalCluster::start();
    let (a, others) = cluster.split_mut("a");
    let c = others[1];
    wait_for_voters(a, &["a", "b", "c"]);
    for acks in ["async", "semi_sync", "sync"] {
        a.define_with(acks, "register", &patient(acks));
    }
    a.define_with("manual", "register", &home_at("a", "semi_sync"));
    a.define("names", "register");
    let has_stopped = AtomicBool::new(false);
    let rounds = AtomicU64::new(0);
    let api = c.api;
    let create = |table, target: &str, headers: &[_]| {
        HttpClient::new(api).send("PUT", &item(table, target), headers, b"1").unwrap().expect(201);
    };
    std::thread::scope(|scope| {
        let client = scope.spawn(|| {
            for round in 0.. {
                let is_last = has_stopped.load(Ordering::Relaxed);
                for table in ["async", "semi_sync", "sync"] {
                    create(table, &format!("{round}?timeout_ms=30000"), &[]);
                }
                let claim = format!("{round}?scope=global&timeout_ms=30000");
                create("names", &claim, &[("If-None-Match", "*")]);
                rounds.fetch_add(1, Ordering::Relaxed);
                if is_last {
                    break;
                }
            }
        });
        eventually("the client writes", || {
            rounds.load(Ordering::Relaxed) > 0 || client.is_finished()
        });
        a.stop();
        // An election would still be waiting for the silence to last.
        let leader = c.call_admin("GET", "/v1/members").expect(200)["agreement"]["leader"].clone();
        has_stopped.store(true, Ordering::Relaxed);
        assert_ne!(leader, "a");
    });
    let moved = home(c, "sync");
    assert_eq!(
        json!([moved["home"], moved["deposed"], moved["stranded_complete"]]),
        json!(["b", ["a"], true])
    );
    let left = home(c, "manual");
    assert_eq!(json!([left["home"], left["state"]]), json!(["a", "unavailable"]));
}

#[test]
fn the_tables_of_a_home_move_in_one_change_by_hand_and_by_themselves() {
    let mut cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    let tables = ["t1", "t2", "t3"];
    for table in tables {
        a.define_with(table, "register", &led_by("a", "semi_sync"));
    }
    a.define_with("other", "register", &led_by("c", "semi_sync"));
    let run = |line: &str| {
        let printed = CliRun::at(c, &line.split(' ').collect::<Vec<_>>()).expect(0).out;
        printed.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let versions = |region: &LocalRegion| {
        let table = |name| region.call("GET", &format!("/v1/tables/{name}"), None);
        BTreeSet::from(tables.map(|name| table(name).header("etag").unwrap().to_owned())).len()
    };
    let moved = "STRANDED t1 b 2 serving - 0 t2 b 2 serving - 0 t3 b 2 serving - 0";
    assert!(run("failover --from a --to b --dry-run").ends_with(moved));
    assert!(run("failover --from a --to a --unplanned").ends_with("t3 a 1 serving - 0"));
    assert_eq!(versions(c), 3);
    assert!(run("failover --from a --to b").ends_with(moved));
    assert_eq!(versions(c), 1);
    let is_warning = |line: &str| line.contains("WARN") && line.contains("failover to a new home");
    eventually("the log warns of it", || c.log().lines().any(is_warning));
    assert_eq!(run("failover --from a --to b"), "no table has a as its home");

    cluster.at_mut("b").kill();
    let c = cluster.at("c");
    for table in tables {
        eventually("it serves again", || writes(c, table));
    }
    assert_eq!((versions(c), &home(c, "other")["epoch"]), (1, &json!(1)));
}

#[test]
fn on_tmpfs_a_home_with_a_full_disk_is_not_ready_and_loses_its_table() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|_| {});
    let disk = SmallDisk::mount(&cluster.at("a").data_dir);
    cluster.start_together(&["a", "b", "c"]);
    let [a, b, _] = cluster.all();
    a.define_with("t", "register", &led_by("a", "semi_sync"));
    a.define_with("manual", "register", &home_at("a", "async"));
    disk.fill();
    let large = json!("v".repeat(1_000_000));
    eventually("a write finds no room", || {
        a.call("PUT", "/v1/tables/manual/items/k", Some(&large)).status == 507
    });
    disk.fill();
    eventually("b takes over", || home(b, "t")["home"] == "b" && writes(b, "t"));
    assert_eq!(a.call("GET", "/readyz", None).status, 503);
    let left = home(b, "manual");
    assert_eq!(json!([left["state"], left["reason"]]), json!(["unavailable", "its disk is full"]));
    disk.free();
    wait_serving(b, "manual");
}

#[test]
fn a_lost_follower_is_deposed_for_semi_sync_and_only_by_force_for_sync() {
    let mut cluster = two_regions(true);
    let a = cluster.at("a");
    wait_for_voters(a, &["a", "b", "c"]);
    for acks in ["semi_sync", "sync"] {
        let path = format!("/v1/tables/{acks}");
        let definition = json!({"type": "register", "strategy": led_by("a", acks)});
        eventually("it is defined", || a.call("PUT", &path, Some(&definition)).status < 300);
    }
    let warnings = || CliRun::at(cluster.at("a"), &["members"]).errors;
    eventually("no table is said to need both members", || warnings().is_empty());
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    eventually("a goes on alone", || writes(a, "semi_sync"));
    assert_eq!(put(a, "semi_sync", "k?w=2&timeout_ms=100", &[], 2).status, 504);
    assert_eq!(home(a, "semi_sync")["deposed"], json!(["b"]));
    assert_eq!(a.metric("tombolo_degraded_tables").to_string(), "1");
    CliRun::at(a, &["failover", "sync", "--to", "a", "--unplanned"]).expect(0);
    assert!(!writes(a, "sync") && home(a, "sync")["state"] == "unavailable");
    eventually("it is forced", || {
        let force = json!({"region": "a", "kind": "unplanned", "force": true});
        a.send_admin("POST", "/v1/tables/sync/home", Some(&force)).status == 200
    });
    assert!(writes(a, "sync"));
    cluster.at_mut("b").start();
    let a = cluster.at("a");
    eventually("b follows again", || a.metric("tombolo_degraded_tables") < 1.0);
    assert_eq!(put(a, "sync", "k", &[], 3).header("tombolo-acks"), Some("a,b"));
}

#[test]
fn the_only_voter_names_the_remedy_after_a_restart_and_serves_once_promoted() {
    let mut cluster = two_regions(false);
    let a = cluster.at("a");
    let definition = json!({"type": "register", "strategy": led_by("a", "async")});
    eventually("it is defined", || a.call("PUT", "/v1/tables/t", Some(&definition)).status < 300);
    put(a, "t", "k", &[], 1).expect(201);
    cluster.at_mut("b").stop();
    cluster.at_mut("a").restart();
    let a = cluster.at("a");
    let refused = put(a, "t", "k?timeout_ms=200", &[], 2);
    assert_refused(&refused, 503, "home_unavailable", "not_applied");
    assert!(refused.text().contains("tombolo members promote"), "{}", refused.text());
    assert_eq!(home(a, "t")["state"], "unavailable");
    promote(a);
    eventually("a serves", || writes(a, "t"));
}

#[test]
fn an_alteration_that_cannot_complete_is_refused_and_the_table_goes_on() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define_with("led", "register", &home_at("a", "async"));
    cluster.at("a").define("plain", "register");
    cluster.at_mut("c").stop();
    let a = cluster.at("a");
    for (table, strategy, code) in [
        ("led", home_at("c", "async"), "home_unavailable"),
        ("led", home_at("a", "sync"), "quorum_unavailable"),
        ("plain", home_at("a", "async"), "quorum_unavailable"),
        ("plain", json!({"mode": "quorum", "w": 3, "r": 1}), "quorum_unavailable"),
    ] {
        let path = format!("/v1/tables/{table}");
        let reply = a.call("PATCH", &path, Some(&json!({"strategy": strategy})));
        assert_refused(&reply, 503, code, "not_applied");
        assert!(writes(a, table) && get(a, table, "k").status == 200);
    }
}
