//! A region reports what fills up before it is full, and counts the requests that it refuses for lack of room.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_simulation::Random;

use crate::backups::archiver::{archive_in, await_archived};
use crate::redis::start_alone;
use crate::support::{
    Distance, FeedEvents, LocalCluster, LocalRegion, RawEditor, RespClient, SmallDisk,
    WAIT_TIMEOUT, eventually, item, listen_for_redis, noise, until,
};

/// Every resource, with the setting that gives its limit. The names are labels of metrics, so users rely on them.
const RESOURCES: &[(&str, Option<&str>)] = &[
    ("disk", None),
    ("disk_inodes", None),
    ("backup_space", Some("backup.keep")),
    ("database_wraparound", None),
    ("memory", Some("region.memory_bytes_max")),
    ("open_files", None),
    ("journal", Some("journal.journal_bytes_max")),
    ("largest_item", Some("overlay.collections_bytes_max")),
    ("largest_redis_collection", Some("items.redis_bytes_max")),
    ("largest_set", Some("items.item_bytes_max")),
    ("idempotency_keys", Some("requests.idempotency_bytes_max")),
    ("transfer_spool", Some("replication.spool_bytes_max")),
    ("version_vector", None),
    ("quarantine", None),
    ("tables", None),
    ("indexes", None),
    ("resolvers", None),
    ("members", None),
    ("unplanned_failovers", None),
    ("tokens", None),
    ("token_records", None),
    ("api_connections", Some("http.connections_max")),
    ("admin_connections", None),
    ("feeds", Some("changes.streams_max")),
    ("waiting_requests", Some("http.waiting_requests_max")),
    ("arriving_bodies", Some("region.memory_bytes_max")),
    ("decoded_requests", Some("region.memory_bytes_max")),
    ("unsent_answers", Some("http.unsent_bytes_max")),
    ("held_back_changes", Some("replication.held_back_bytes_max")),
    ("unconfirmed_writes", None),
    ("audit_queue", None),
    ("leader_time", None),
    ("materializer_time", None),
    ("editor_sockets", Some("http.connections_max")),
    ("editor_rooms", None),
    ("editor_memory", Some("region.memory_bytes_max")),
    ("redis_memory", Some("region.memory_bytes_max")),
    ("redis_blocked_keys", None),
    ("redis_patterns", None),
    ("redis_waiting_messages", None),
    ("redis_waiting_bytes", None),
];

fn capacity(region: &LocalRegion) -> Value {
    region.call_admin("GET", "/v1/capacity").expect(200)
}

/// Returns null if the region does not report `name`.
fn resource(region: &LocalRegion, name: &str) -> Value {
    let report = capacity(region);
    let mut resources = report["resources"].as_array().unwrap().iter();
    resources.find(|resource| resource["name"] == name).cloned().unwrap_or_default()
}

fn used(region: &LocalRegion, name: &str) -> u64 {
    resource(region, name)["used"].as_u64().unwrap()
}

#[test]
fn the_report_and_the_metrics_list_every_resource() {
    let backups = tempfile::tempdir().unwrap();
    let cluster = start_alone(&|settings| {
        settings.backup.directory = backups.path().to_str().unwrap().parse().unwrap();
    });
    let a = cluster.at("a");
    eventually("the backups are measured", || !resource(a, "backup_space").is_null());
    let settings = a.call_admin("GET", "/v1/settings").expect(200);
    let settings = settings["settings"].as_array().unwrap();

    let report = capacity(a);
    let mut reported = BTreeSet::new();
    for resource in report["resources"].as_array().unwrap() {
        let name = resource["name"].as_str().unwrap();
        assert!(a.metric(&format!("tombolo_capacity_used_ratio{{resource=\"{name}\"}}")) >= 0.0);
        assert!(resource["remedy"].as_str().unwrap().ends_with('.'), "{resource}");
        let setting = resource["setting"].as_str();
        if let Some(key) = setting {
            assert!(settings.iter().any(|setting| setting["key"] == key), "{resource}");
        }
        assert!(reported.insert((name, setting)), "{name} is reported twice");
    }
    // Some file systems have no limit on inodes.
    reported.insert(("disk_inodes", None));
    // A test on PostgreSQL fills this one.
    reported.insert(("database_wraparound", None));
    assert_eq!(reported, RESOURCES.iter().copied().collect::<BTreeSet<_>>());

    let manual = include_str!("../../../../docs/operating/sizing.md");
    let (_, table) = manual.split_once("| resource | at the limit |").unwrap();
    let (table, _) = table.split_once("\n\n").unwrap();
    for cell in table.lines().filter_map(|row| row.split('|').nth(1)) {
        for name in cell.split('`').skip(1).step_by(2) {
            assert!(reported.iter().any(|(known, _)| *known == name), "the manual names {name}");
        }
    }
}

#[test]
fn the_times_of_the_leader_and_the_materializer_rise_with_writes() {
    let cluster = start_alone(&|settings| settings.overlay.seal_bytes = 1 << 20);
    let a = cluster.at("a");
    a.define("notes", "register");
    let names = ["leader_time", "materializer_time"];
    let before = names.map(|name| used(a, name));
    let write = |nth| json!({"table": "notes", "key": format!("{nth}"), "put": nth});
    let mut batches = 0;
    eventually("both threads have worked", || {
        batches += 1;
        let writes: Vec<_> = (0..1_000).map(|nth| write(batches * 1_000 + nth)).collect();
        let status = a.call("POST", "/v1/batch", Some(&json!({"writes": writes}))).status;
        assert!(matches!(status, 200 | 503), "{status}");
        names.iter().zip(before).all(|(name, before)| used(a, name) > before + 1)
    });
    for name in names {
        assert_eq!(resource(a, name)["limit"], 1_000);
    }
}

#[test]
fn feeds_warn_before_their_limit_and_refusals_of_every_mount_count() {
    let cluster = start_alone(&|settings| {
        settings.changes.streams_max = 5;
        settings.http.connections_max = 16;
        settings.http.workers = 1;
    });
    let a = cluster.at("a");
    a.define("notes", "revisions");
    a.define("pads", "text");
    let mut streams = Vec::new();
    for level in ["ok", "ok", "ok", "warning", "critical"] {
        streams.push(FeedEvents::open(a, "since=now", ""));
        assert_eq!(resource(a, "feeds")["level"], level, "with {} streams", streams.len());
    }
    assert_eq!(capacity(a)["refusals"]["refused"], 0);
    assert_eq!(FeedEvents::open(a, "since=now", "").status(), 503);
    assert_eq!(a.call("GET", "/couch/notes/_changes?feed=longpoll", None).status, 503);
    let refusals = capacity(a)["refusals"].take();
    assert_eq!(refusals["codes"], json!({"overloaded": 2}));
    assert_eq!([&refusals["window_s"], &refusals["refused"]], [300, 2]);
    assert_eq!(a.metric("tombolo_capacity_refusals_total{code=\"overloaded\"}").to_string(), "2");
    assert_eq!(a.metric("tombolo_capacity_level{resource=\"feeds\"}").to_string(), "2");

    drop(streams);
    eventually("the streams have ended", || used(a, "feeds") == 0);
    let _editors: Vec<_> = (0..12).map(|_| RawEditor::join(a, "pads/one")).collect();
    assert_eq!(resource(a, "editor_sockets")["level"], "critical");
    assert_eq!(used(a, "editor_rooms"), 1);
    assert_eq!(RawEditor::connect(a, "pads/one", None).err(), Some(503));
    assert_eq!(capacity(a)["refusals"]["codes"], json!({"overloaded": 3}));
}

#[test]
fn on_tmpfs_a_full_disk_is_critical_and_its_refusals_count_in_every_protocol() {
    let mut cluster = LocalCluster::unstarted_alone(&listen_for_redis);
    let disk = SmallDisk::mount(&cluster.at("a").data_dir);
    cluster.at_mut("a").start();
    let a = cluster.at("a");
    a.define("notes", "register");
    a.define("docs", "revisions");
    let mut redis = RespClient::to(a);
    assert_eq!(redis.ask("SET k 1"), "OK");
    assert_eq!(resource(a, "disk")["level"], "ok");

    disk.fill();
    assert_eq!(resource(a, "disk")["level"], "critical");
    let large = json!("v".repeat(500_000));
    eventually("a write finds no room", || {
        a.call("PUT", &item("notes", "k"), Some(&large)).status == 507
    });
    let refused = || capacity(a)["refusals"]["codes"]["storage_full"].as_u64().unwrap();
    assert_eq!(refused(), 1);
    let replies = redis.ask("SET k 2; GET k");
    assert!(replies.contains("OOM") && replies.ends_with("; 1"), "{replies}");
    assert_eq!(refused(), 2);
    let entry = |key| json!({"table": "notes", "key": key, "put": 1});
    a.call("POST", "/v1/batch", Some(&json!({"writes": [entry("x"), entry("y")]}))).expect(507);
    assert_eq!(refused(), 3);
    a.call("POST", "/couch/docs/_bulk_docs", Some(&json!({"docs": [{"_id": "x"}]}))).expect(507);
    assert_eq!(refused(), 4);
}

#[test]
fn on_tmpfs_scheduled_backups_warn_while_the_next_one_still_fits() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("backups");
    let _disk = SmallDisk::mount(&directory);
    let cluster = start_alone(&|settings| {
        settings.backup.directory = directory.to_str().unwrap().parse().unwrap();
        settings.backup.interval = Duration::from_hours(24);
    });
    let a = cluster.at("a");
    eventually("the first backup is written", || a.describe()["last_backup_at"].is_string());
    eventually("the backups fit", || resource(a, "backup_space")["level"] == "ok");

    // Seven more backups of 10 MB exceed the disk's 64 MiB.
    a.define("notes", "register");
    let mut random = Random::new(1);
    for key in 0..20 {
        a.put("notes", &key.to_string(), noise(&mut random, 500_000));
    }
    eventually("the backups to come do not fit", || {
        resource(a, "backup_space")["level"] == "critical"
    });
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    a.send_admin("POST", "/v1/backups", Some(&json!({"path": directory.join("next")}))).expect(201);
}

#[test]
fn on_tmpfs_the_backups_to_come_count_with_their_archives() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().join("backups");
    let _disk = SmallDisk::mount(&directory);
    let cluster = start_alone(&|settings| archive_in(&directory, settings));
    let a = cluster.at("a");
    await_archived(a);
    eventually("the backups fit", || resource(a, "backup_space")["level"] == "ok");

    // The state keeps one value. The archive keeps all, in 10 MB, and eight such archives exceed the disk.
    a.define("notes", "register");
    let mut random = Random::new(1);
    for _ in 0..200 {
        a.put("notes", "k", noise(&mut random, 100_000));
    }
    eventually("the archives to come do not fit", || {
        resource(a, "backup_space")["level"] == "critical"
    });
}

#[test]
fn an_absent_member_holds_collection_until_it_is_removed() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    cluster.at("a").define("online", "set");
    eventually("nobody is away", || capacity(cluster.at("a"))["held"].is_null());
    cluster.at_mut("c").kill();
    let a = cluster.at("a");
    let mut next_id = 0;
    let mut come_and_go = || {
        let ids: Vec<_> = (next_id..next_id + 10).collect();
        next_id += 10;
        for operation in ["add", "remove"] {
            a.call("PATCH", &item("online", "all"), Some(&json!({operation: ids}))).expect(200);
        }
    };
    let held = until(WAIT_TIMEOUT, "the growth of the empty set is known", || {
        come_and_go();
        let held = capacity(a)["held"].take();
        let is_known =
            resource(a, "largest_item")["full_in_s"].is_u64() && held["full_in_s"].is_u64();
        if is_known { Ok(held) } else { Err(held.to_string()) }
    });
    assert_eq!(held["members"], json!(["c"]));
    assert_eq!(held["resources"], json!(["disk", "journal", "largest_item"]));
    assert!(held["uncollected_items"].as_u64() > Some(2), "{held}");
    assert!(a.metric("tombolo_collection_held_seconds{peer=\"c\"}") >= 10.0);
    let with_tombstones = used(a, "largest_item");

    eventually("c is removed", || a.call_admin("DELETE", "/v1/members/c?lost=true").status < 300);
    eventually("collection goes on", || capacity(a)["held"].is_null());
    eventually("the set shrinks", || {
        come_and_go();
        (1..with_tombstones / 2).contains(&used(a, "largest_item"))
    });
}
