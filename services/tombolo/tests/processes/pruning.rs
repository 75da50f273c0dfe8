//! One region prunes the conflicts of idle items, and erased data then leaves items, backups and directories.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::backups::{back_up, restore};
use crate::support::{
    CliRun, Distance, FeedConsumer, LocalCluster, LocalRegion, RespClient, eventually, item,
    led_by, listen_for_redis,
};

const PRUNED: &str = "tombolo_conflicts_pruned_total";

fn conflicts(region: &LocalRegion, table: &str) -> usize {
    let page = region.call("GET", &format!("/v1/conflicts?limit=1000&table={table}"), None);
    page.expect(200)["conflicts"].as_array().unwrap().len()
}

fn alter(region: &LocalRegion, table: &str, change: &Value) -> Value {
    region.call("PATCH", &format!("/v1/tables/{table}"), Some(change)).expect(200)
}

/// Lets `a` and then `c` write concurrently.
fn contend(cluster: &LocalCluster, write: impl Fn(&LocalRegion)) {
    cluster.converge();
    cluster.control_links_of("c", "pause");
    write(cluster.at("a"));
    write(cluster.at("c"));
    cluster.control_links_of("c", "resume");
    cluster.converge();
}

fn await_pruning(regions: &[&LocalRegion], table: &str) {
    for region in regions {
        eventually("the conflicts are pruned", || conflicts(region, table) == 0);
    }
}

/// Returns true if a file in or below `path` contains `text`.
fn holds(path: &Path, text: &str) -> bool {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().any(|entry| holds(&entry.unwrap().path(), text));
    }
    let bytes = fs::read(path).unwrap();
    bytes.utf8_chunks().any(|chunk| chunk.valid().contains(text))
}

#[test]
fn one_region_prunes_each_table_by_its_own_retention() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, c] = cluster.all();
    let tables = ["carts", "orders", "votes"];
    for table in tables.into_iter().chain(["kept"]) {
        a.define(table, "register");
    }
    assert_eq!(RespClient::to(a).ask("SET first 1"), "OK");
    contend(&cluster, |region| {
        for table in tables.into_iter().chain(["kept"]) {
            region.put(table, "k?ttl_ms=3600000", region.name.as_str());
        }
        assert_eq!(RespClient::to(region).ask(&format!("SET k {} EX 3600", region.name)), "OK");
    });
    let home = led_by("b", "semi_sync");
    alter(a, "orders", &json!({"strategy": home}));
    alter(a, "votes", &json!({"strategy": {"mode": "quorum"}}));
    cluster.converge();
    let read = |table| c.get(&item(table, "k"));
    let tables = ["carts", "orders", "votes", "redis-0"];
    let before = tables.map(read);
    let mut watcher = RespClient::to(c);
    assert_eq!(watcher.ask("WATCH k"), "OK");
    let mut consumer = FeedConsumer::from_now(c);

    let altered = CliRun::at(c, &["tables", "alter", "carts", "--conflict-retention", "1s"]);
    assert!(altered.expect(0).out.contains("CONFLICT RETENTION"));
    for table in tables {
        assert_eq!(alter(c, table, &json!({"conflict_retention_s": 1}))["conflict_retention_s"], 1);
    }
    for (table, before) in tables.into_iter().zip(&before) {
        await_pruning(&cluster.all(), table);
        for member in ["value", "expires_at", "written_at", "written_in"] {
            assert_eq!(read(table)[member], before[member], "{table}");
        }
    }
    assert_eq!(conflicts(a, "kept"), 1);
    eventually("each conflict is counted once", || {
        [a, b, c].map(|region| region.metric(PRUNED).to_string()) == ["3", "1", "0"]
    });
    assert_eq!(consumer.catch_up(c, "table=carts"), ["carts/k"]);
    assert_eq!(consumer.items["carts/k"], before[0]["value"]);

    let version = format!("\"{}\"", before[0]["version"].as_str().unwrap());
    let written = c.client().send("PUT", &item("carts", "k"), &[("If-Match", &version)], b"1");
    written.unwrap().expect(200);
    assert_eq!(watcher.ask("MULTI; SET k watched; EXEC"), "OK; QUEUED; [OK]");
    assert_eq!(c.value("redis-0", "k"), "watched");
    let reset = alter(a, "carts", &json!({"conflict_retention_s": null}));
    assert_eq!(reset.get("conflict_retention_s"), None);
}

#[test]
fn the_next_member_prunes_many_pages_while_the_first_is_away() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("cache", "register");
    let writes = (0..2_500).map(|nth| json!({"table": "cache", "key": nth.to_string(), "put": 1}));
    let writes: Vec<_> = writes.collect();
    contend(&cluster, |region| {
        for batch in writes.chunks(500) {
            region.call("POST", "/v1/batch", Some(&json!({"writes": batch}))).expect(200);
        }
    });
    cluster.at_mut("a").stop();
    let [_, b, c] = cluster.all();
    let altered = b.call("PATCH", "/v1/tables/cache", Some(&json!({"conflict_retention_s": 1})));
    assert_eq!(altered.expect(503)["code"], "definition_pending");
    await_pruning(&[b, c], "cache");
    eventually("b has counted them", || b.metric(PRUNED) >= 2_500.0);
    assert!(c.metric(PRUNED) < 1.0);
    cluster.at_mut("a").start();
    cluster.converge();
    assert_eq!(conflicts(cluster.at("a"), "cache"), 0);
}

/// Follows docs/operating/erase-personal-data.md.
#[test]
fn erased_data_leaves_conflicts_and_backups_and_then_a_restored_directory() {
    const SECRET: &str = "Quince Lane";
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
        settings.backup.directory = backups.path().to_str().unwrap().parse().unwrap();
    });
    let [a, ..] = cluster.all();
    a.define("people", "register");
    contend(&cluster, |region| region.put("people", "ann", format!("{SECRET} {}", region.name)));
    a.call("DELETE", &item("people", "ann"), None).expect(204);
    let earlier = backups.path().join("earlier");
    back_up(a, &earlier);
    assert!(holds(&earlier, SECRET), "the conflict holds the lost value");

    alter(a, "people", &json!({"conflict_retention_s": 1}));
    await_pruning(&cluster.all(), "people");
    let feed = a.call("GET", "/v1/changes?table=people", None).text();
    assert!(feed.contains("ann") && !feed.contains(SECRET), "{feed}");
    let later = backups.path().join("later");
    back_up(a, &later);
    assert!(!holds(&later, SECRET));

    cluster.at_mut("a").stop();
    assert!(holds(&cluster.at("a").data_dir, SECRET), "the journal holds the writes");
    cluster.at_mut("a").start();
    cluster.at_mut("a").kill_and_wipe();
    restore(cluster.at("a"), &later).expect(0);
    cluster.at_mut("a").start();
    cluster.converge();
    cluster.at_mut("a").stop();
    assert!(!holds(&cluster.at("a").data_dir, SECRET));
}
