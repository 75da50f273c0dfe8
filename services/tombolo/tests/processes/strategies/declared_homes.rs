//! A table remembers its declared home, and `tombolo failover --back` returns it there.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use serde_json::{Value, json};

use super::{home, wait_serving};
use crate::agreement::wait_for_voters;
use crate::support::{CliRun, HttpClient, LocalCluster, LocalRegion, eventually, home_at, item};

#[track_caller]
pub(super) fn run(region: &LocalRegion, line: &str, code: i32) -> String {
    CliRun::at(region, &line.split(' ').collect::<Vec<_>>()).expect(code).out
}

/// Returns the acting home and the declared one.
fn homes(region: &LocalRegion, table: &str) -> [Value; 2] {
    let table = region.get(&format!("/v1/tables/{table}?consistency=quorum"));
    [table["strategy"]["home"].clone(), table["declared_home"].clone()]
}

/// Restarts the region `name` while the region `via` takes writes to `tables`, of which none may fail.
fn restart_under_load(cluster: &mut LocalCluster, name: &str, via: &str, tables: &'static [&str]) {
    let load = Load::start(cluster.at(via), tables);
    cluster.at_mut(name).restart();
    cluster.wait_settled();
    for table in tables {
        eventually("it follows again", || home(cluster.at(via), table)["deposed"] == json!([]));
    }
    load.finish();
}

pub(super) struct Load {
    is_over: Arc<AtomicBool>,
    writer: std::thread::JoinHandle<()>,
}

impl Load {
    /// Returns once every table has taken a write.
    pub(super) fn start(region: &LocalRegion, tables: &'static [&str]) -> Self {
        let api = region.api;
        let is_over = Arc::new(AtomicBool::new(false));
        let rounds = Arc::new(AtomicU64::new(0));
        let writer = std::thread::spawn({
            let is_over = Arc::clone(&is_over);
            let rounds = Arc::clone(&rounds);
            move || {
                let mut client = HttpClient::new(api);
                while !is_over.load(Ordering::Relaxed) {
                    for table in tables {
                        let target = item(table, "k?timeout_ms=30000");
                        let reply = client.send("PUT", &target, &[], b"1").unwrap();
                        assert!(matches!(reply.status, 200 | 201), "{reply:?}");
                    }
                    rounds.fetch_add(1, Ordering::Relaxed);
                }
            }
        });
        eventually("it writes", || rounds.load(Ordering::Relaxed) > 0 || writer.is_finished());
        Self { is_over, writer }
    }

    pub(super) fn finish(self) {
        self.is_over.store(true, Ordering::Relaxed);
        self.writer.join().unwrap();
    }
}

#[test]
fn after_a_rolling_restart_every_home_moves_back_and_no_write_has_failed() {
    const TABLES: [&str; 3] = ["orders", "stock", "users"];
    let declared = ["b", "b", "c"];
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    wait_for_voters(a, &["a", "b", "c"]);
    for (table, home) in TABLES.into_iter().zip(declared) {
        // Only the handovers move these tables.
        let strategy = json!({
            "mode": "leader_follower", "home": home, "acks": "semi_sync", "failover_after_ms": 600_000,
            "group": (home == "b").then_some("shop"),
        });
        a.define_with(table, "register", &strategy);
    }
    for (name, via) in [("a", "b"), ("b", "c"), ("c", "a")] {
        restart_under_load(&mut cluster, name, via, &TABLES);
    }

    let [a, _, c] = cluster.all();
    eventually("the doctor names each table", || {
        let report = CliRun::at(a, &["doctor", "-o", "json"]).json();
        let findings = report["findings"].as_array().unwrap();
        let notices = findings.iter().filter(|it| it["severity"] == "notice").count();
        notices == TABLES.len()
    });
    let load = Load::start(a, &TABLES);
    let moved = [
        "orders moved from a back to b",
        "stock moved from a back to b",
        "users moved from a back to c",
    ];
    assert_eq!(run(c, "failover --back", 0).lines().collect::<Vec<_>>(), moved);
    load.finish();
    for region in cluster.all() {
        assert_eq!(TABLES.map(|table| homes(region, table)), declared.map(|home| [home; 2]));
    }
    assert_eq!(run(c, "failover --back", 0).trim(), "no table is away from its declared home");
}

#[test]
fn only_a_named_home_or_a_removal_changes_the_declaration() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define_with("t", "register", &home_at("a", "async"));
    run(a, "tables alter t --home b", 0);
    run(a, "failover t --to c", 0);
    run(a, "tables alter t --failover-after-ms off --consistency eventual", 0);
    run(a, "tables define t --type register --home b", 0);
    assert_eq!(homes(a, "t"), ["c", "b"]);
    assert!(run(a, "tables", 0).contains("DECLARED HOME"));
    let exported = a.call("POST", "/v1/tables/t/export", Some(&json!({}))).expect(200);
    assert_eq!(exported["definition"]["strategy"]["home"], "b");
    assert_eq!(run(a, "failover --back t --dry-run", 0).trim(), "t would move from c back to b");
    run(a, "failover --back absent", 3);

    let epoch = home(a, "t")["epoch"].clone();
    run(a, "tables alter t --home c", 0);
    assert_eq!(homes(a, "t"), ["c", "c"]);
    assert_eq!(home(a, "t")["epoch"], epoch);

    run(a, "failover t --to a", 0);
    wait_serving(a, "t");
    cluster.at_mut("c").stop();
    let a = cluster.at("a");
    assert!(run(a, "failover --back", 1).starts_with("t is not back in c: "));
    eventually("c is removed", || CliRun::at(a, &["members", "remove", "c", "--lost"]).code == 0);
    assert_eq!(homes(a, "t"), ["a", "a"]);
}
