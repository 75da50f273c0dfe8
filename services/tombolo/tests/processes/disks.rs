//! Tests regions on full disks and on empty directories.

use std::path::Path;

use serde_json::{Value, json};

use crate::redis::refusals::{AllCommands, assert_among, refused};
use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, SmallDisk, WAIT_TIMEOUT, eventually, item,
    listen_for_redis,
};

/// Returns the status of a write, and its code if it was refused.
fn put(region: &LocalRegion, value: &Value) -> (u16, Value) {
    let reply = region.call("PUT", &item("notes", "written"), Some(value));
    (reply.status, reply.body["code"].clone())
}

/// Fills the disk, and exhausts the region's preallocated space.
fn fill_up(disk: &SmallDisk, region: &LocalRegion) {
    disk.fill();
    let large = json!("v".repeat(1_000_000));
    eventually("a write finds no room", || put(region, &large) == (507, json!("storage_full")));
    disk.fill();
}

/// Restarts a region on a full disk, then frees space.
fn fill_and_restart(mount: impl Fn(&Path) -> SmallDisk) {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|_| {});
    let disk = mount(&cluster.at("b").data_dir);
    cluster.start_together(&["a", "b", "c"]);
    cluster.at("a").define("notes", "register");
    cluster.at("b").put("notes", "before", 1);
    cluster.converge();
    // With a peer down, the region begins a new incarnation, which also needs space.
    for is_peer_away in [false, true] {
        if is_peer_away {
            cluster.at_mut("c").stop();
        }
        fill_up(&disk, cluster.at("b"));
        cluster.at_mut("b").kill();
        disk.fill();
        cluster.at_mut("b").start();
        let b = cluster.at("b");
        assert_eq!(b.value("notes", "before"), 1);
        fill_up(&disk, b);
        assert_eq!(b.value("notes", "before"), 1);
    }
    disk.free();
    eventually("writes are taken", || put(cluster.at("b"), &json!(1)) == (200, Value::Null));
    cluster.at_mut("c").start();
    assert_eq!(cluster.converge().items, 2);
}

#[test]
fn on_tmpfs_a_region_restarts_on_a_full_disk_and_writes_once_space_is_freed() {
    fill_and_restart(SmallDisk::mount);
}

#[test]
fn on_btrfs_a_region_restarts_on_a_full_disk() {
    fill_and_restart(SmallDisk::mount_btrfs);
}

/// The state exceeds its cache, and is materialized while the disk is full.
#[test]
fn on_tmpfs_a_region_on_a_full_disk_serves_reads_and_stops_cleanly() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        settings.state.cache_bytes = 1 << 20;
        settings.overlay.seal_bytes = 1 << 20;
        settings.overlay.recent_bytes_max = 0;
    });
    let disk = SmallDisk::mount(&cluster.at("b").data_dir);
    cluster.start_together(&["a", "b", "c"]);
    cluster.at("a").define("notes", "register");
    let b = cluster.at("b");
    let keys: Vec<_> = (0..500).map(|key| key.to_string()).collect();
    let large = json!("v".repeat(10_000));
    let write = |key: &String| b.call("PUT", &item("notes", key), Some(&large)).status;
    for key in &keys {
        eventually("it is written", || write(key) == 200);
    }
    disk.fill();
    eventually("a write finds no room", || keys.iter().any(|key| write(key) == 507));
    for key in &keys {
        assert_eq!(b.value("notes", key), large);
    }
    cluster.at_mut("b").stop();
}

/// Two regions lose their directories while the third keeps the data.
#[test]
fn an_empty_region_refuses_reads_until_it_has_caught_up() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "k", 1);
    cluster.converge();
    for name in ["b", "c"] {
        cluster.at_mut(name).kill_and_wipe();
    }
    for name in ["b", "c"] {
        cluster.at_mut(name).spawn();
    }
    for name in ["b", "c"] {
        let region = cluster.at(name);
        eventually("it is read", || {
            // The process may not be listening yet.
            let Ok(reply) = region.client().call("GET", &item("notes", "k"), None) else {
                return false;
            };
            let code = reply.body["code"].as_str().unwrap_or_default();
            assert!(
                reply.status == 200 || ["starting", "catching_up"].contains(&code),
                "{reply:?}"
            );
            reply.status == 200
        });
        cluster.at_mut(name).wait_ready();
    }
    assert_eq!(cluster.converge().items, 1);
}

/// Simulates a power cut that destroys one disk. The other regions start a moment later.
#[test]
fn a_region_that_begins_empty_waits_for_others_that_are_just_starting() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.identity_check = WAIT_TIMEOUT;
    });
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "k", 1);
    cluster.converge();
    for name in ["a", "b", "c"] {
        cluster.at_mut(name).kill();
    }
    std::fs::remove_dir_all(&cluster.at("b").data_dir).unwrap();
    cluster.at_mut("b").spawn();
    let code = |region: &LocalRegion| {
        let reply = region.client().call("GET", &item("notes", "k"), None).ok()?;
        assert_ne!(reply.status, 404, "{reply:?}");
        Some(reply.body["code"].clone())
    };
    // Its first connection attempts are refused meanwhile.
    eventually("it answers", || code(cluster.at("b")) == Some(json!("starting")));
    assert_eq!(code(cluster.at("b")), Some(json!("starting")));
    for name in ["a", "c"] {
        cluster.at_mut(name).spawn();
    }
    eventually("it is read", || code(cluster.at("b")) == Some(Value::Null));
    for name in ["a", "b", "c"] {
        cluster.at_mut(name).wait_ready();
    }
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn an_empty_region_behind_a_cut_is_not_ready_and_denies_no_data() {
    let mut cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "k", 1);
    eventually("the key is set", || RespClient::to(cluster.at("a")).ask("SET lock ann") == "OK");
    cluster.converge();
    cluster.at_mut("b").kill_and_wipe();
    cluster.control_links_to("b", "pause");

    let path = item("notes", "k");
    // The second start finds a directory.
    for _ in 0..2 {
        cluster.at_mut("b").start();
        let b = cluster.at("b");
        eventually("it says why it is not ready", || {
            let refusal = b.call("GET", "/readyz", None).expect(503);
            assert_eq!(refusal["code"], "not_ready");
            refusal["detail"].as_str().unwrap().contains("began empty")
        });
        assert!(b.metric("tombolo_ready") < 1.0);
        assert_eq!(b.call("GET", "/couch/_up", None).status, 503);
        for path in [&*path, "/v1/tables", "/v1/changes", "/v1/conflicts", "/spaces/eu/v1/tables"] {
            assert_eq!(b.call("GET", path, None).expect(503)["code"], "catching_up", "{path}");
        }
        b.call_admin("GET", "/v1/members").expect(200);
        let mut redis = RespClient::to(b);
        for command in ["EXISTS lock", "SET lock bob NX", "DBSIZE"] {
            assert!(redis.ask(command).starts_with("LOADING"), "{command}");
        }
        assert_eq!(redis.ask("PING"), "PONG");
        let requests = AllCommands::of(&mut redis).with("1");
        assert_among(&refused(b.redis(), "PING", &requests, "LOADING"), "mget del watch flushall");
        cluster.at_mut("b").kill();
    }

    // One peer's data suffices.
    cluster.at_mut("b").start();
    cluster.at("a").control_link("b", "resume");
    let b = cluster.at("b");
    eventually("it is read", || {
        let reply = b.call("GET", &path, None);
        assert!(reply.status == 200 || reply.body["code"] == "catching_up", "{reply:?}");
        reply.status == 200
    });
    assert_eq!(RespClient::to(b).ask("EXISTS lock"), "1");
    b.wait_caught_up();
}
