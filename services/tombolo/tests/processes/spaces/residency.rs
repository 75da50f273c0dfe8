//! A marker is written into a space under faults, and then sought in all that its outsiders have.
//!
//! The space moves from `a` and `b` to `a` and `c`. The region `d` is its witness, and never holds it.
//! A second marker in `default` shows that each search can find one.

mod capture;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde_json::json;
use tombolo_harness::settings::cluster_settings;
use tombolo_settings::{LogLevel, Settings};

use self::capture::Capture;
use super::changes::holds;
use super::{await_ready, await_space, create_with, directory, listed, put_space};
use crate::support::{
    CliRun, LocalRegion, RawEditor, RegionClient, RespClient, column, eventually, free_address,
    item,
};
use crate::verify::damage::{damage, erased};

/// It is part of every key and value in the space.
const MARKER: &str = "only-in-the-space";
const CONTROL: &str = "in-every-region";
/// The messages of Hocuspocus for the document `k`: a difference, and its acknowledgement.
const PROVIDED: &[u8] = b"\x01k\x00\x01";
const STORED: &[u8] = b"\x01k\x08\x01";

/// Starts the regions. `traffic` gets all connections between `d` and its peers, and `traces` its spans.
fn start(folder: &Path, traffic: &Capture, traces: &Capture) -> [LocalRegion; 4] {
    let mut regions = Vec::new();
    for mut settings in cluster_settings(&["a", "b", "c", "d"], folder, free_address) {
        let own = settings.region.name;
        for peer in settings.cluster.regions.iter_mut().filter(|peer| peer.name != own) {
            if [own.as_str(), peer.name.as_str()].contains(&"d") {
                let address = peer.replication.to_string().parse().unwrap();
                peer.replication = traffic.proxy(address).into();
            }
        }
        if own.as_str() == "d" {
            settings.log.level = LogLevel::Trace;
            let collector = format!("http://{}", traces.collector());
            settings.telemetry.otlp_endpoint = collector.parse().unwrap();
        }
        let backups = settings.region.data_dir.with_extension("backups");
        fs::create_dir(&backups).unwrap();
        settings.backup.directory = backups.to_str().unwrap().parse().unwrap();
        settings.space_mut("eu".parse().unwrap()).redis = Some(free_address());
        settings.http.workers = 1;
        let mut region = LocalRegion::new(&settings);
        region.spawn();
        regions.push(region);
    }
    for region in &mut regions {
        region.wait_ready();
    }
    regions[0].wait_leader(&[]);
    regions.try_into().unwrap()
}

fn backups(region: &LocalRegion) -> PathBuf {
    region.data_dir.with_extension("backups")
}

fn back_up(client: &RegionClient, path: &Path) {
    client.send_admin("POST", "/v1/backups", Some(&json!({"path": path}))).expect(201);
}

fn redis(region: &LocalRegion) -> SocketAddr {
    let mut settings = Settings::load(&region.settings_file, []).unwrap();
    settings.space_mut("eu".parse().unwrap()).redis.unwrap()
}

/// Writes the marker through every protocol of `region`, and reads it. Returns its key, unless the region refuses.
fn write_marker(region: &LocalRegion, step: &str) -> Option<String> {
    let key = format!("{MARKER}-{step}-{}", region.name);
    let space = listed(region, "eu");
    let is_member = space["here"]["role"] == "member";
    let is_served = is_member || space["outside"] == "relay";
    let eu = if is_served { await_ready(region, "eu") } else { region.in_space("eu") };

    let reply = RespClient::connect(redis(region)).unwrap().ask(&format!("SET {key} {MARKER}"));
    assert!(reply.contains(if is_member { "OK" } else { "outside the space" }), "{reply}");
    let batch = json!({"writes": [{"table": "notes", "key": MARKER, "put": key}]});
    for (method, path, body, status) in [
        ("PUT", item("notes", &key), Some(json!(MARKER)), 201),
        ("POST", "/v1/batch".to_owned(), Some(batch), 200),
        ("PUT", format!("/couch/devices/{key}"), Some(json!({"text": MARKER})), 201),
        ("GET", format!("/v1/tables/notes/items?prefix={MARKER}"), None, 200),
        ("GET", item("absent", &key), None, 404),
    ] {
        eu.call(method, &path, body.as_ref()).expect(if is_served { status } else { 421 });
    }
    if !is_served {
        assert_eq!(RawEditor::connect(&eu, &format!("docs/{key}"), None).err(), Some(421));
        assert_eq!(RawEditor::provider(&eu).err(), Some(421));
        return None;
    }
    let mut editor = RawEditor::join(&eu, &format!("docs/{key}"));
    editor.send(RawEditor::UPDATE, &RawEditor::insertion(1, MARKER));
    editor.document();
    let mut provider = RawEditor::provider(&eu).unwrap();
    provider.open_document();
    let author = key.bytes().fold(0, |hash, byte| (hash * 31 + u64::from(byte)) % (1 << 31));
    provider.send(PROVIDED, &RawEditor::insertion(author, &key));
    eventually("the update is stored", || provider.frame().unwrap() == STORED);
    Some(key)
}

/// Makes an outsider gather all that it can learn from its peers.
fn inspect(outsider: &LocalRegion, outside: &str) {
    for path in ["/v1/cluster", "/v1/audit", "/v1/events", "/metrics", "/console/spaces"] {
        let reply = outsider.call_admin("GET", path);
        assert!(reply.status == 200 && !reply.text().contains(MARKER), "{path}: {reply:?}");
    }
    let status = if outside == "relay" { 200 } else { 421 };
    outsider.call_admin("GET", "/spaces/eu/console/conflicts").expect(status);
    // The code is 4 if there are findings.
    let doctor = CliRun::at(outsider, &["doctor"]);
    assert!(matches!(doctor.code, 0 | 4), "{doctor:?}");
    outsider.call_admin("POST", "/v1/verify").expect(200);
}

/// Stops an outsider, and searches its files, a new backup with all older ones, and its log.
#[track_caller]
fn search(outsider: &mut LocalRegion) {
    back_up(outsider, &backups(outsider).join("default"));
    outsider.stop();
    for folder in [&outsider.data_dir, &backups(outsider)] {
        assert!(holds(folder, CONTROL) && !holds(folder, MARKER), "{}", folder.display());
    }
    assert!(!outsider.log().contains(MARKER));
}

/// Runs the faults and the searches. Returns the traffic of `d`.
fn keeps_the_marker(outside: &str) -> Capture {
    let folder = tempfile::tempdir().unwrap();
    let [traffic, traces] = [(); 2].map(|()| Capture::default());
    let [mut a, mut b, mut c, mut d] = start(folder.path(), &traffic, &traces);
    let [eu, eu_at_b] = create_with("eu", [&a, &b], json!({"outside": outside, "witness": "d"}));
    a.define("notes", "register");
    a.put("notes", CONTROL, CONTROL);
    for (table, data_type) in
        [("notes", "register"), ("docs", "text"), ("devices", "revisions"), ("redis-0", "redis")]
    {
        eu.define(table, data_type);
    }
    let mut keys = Vec::new();
    let mut write = |step, regions: &[&LocalRegion]| {
        for region in regions {
            await_space(region, "eu", "/state", "active");
            keys.extend(write_marker(region, step));
        }
    };
    write("start", &[&a, &b, &c, &d]);
    let damaged = format!("{MARKER}-start-a");
    eventually("b has the first write", || eu_at_b.value("notes", &damaged) == MARKER);

    // Now only outsiders connect the members, whose writes conflict.
    a.control_link("b", "pause");
    eu.control_link("b", "pause");
    write("cut", &[&a, &b, &c, &d]);
    inspect(&d, outside);
    a.control_link("b", "resume");
    eu.control_link("b", "resume");

    let copy_of_b = directory(&b, "eu");
    b.kill();
    write("kill", &[&a, &c, &d]);
    damage(&copy_of_b, "notes", &[(&damaged, erased)]);
    b.start();
    await_ready(&b, "eu");
    eventually("a verification repairs the item", || {
        // Another verification may be running.
        let verified = eu.call_admin("POST", "/v1/verify");
        assert!(matches!(verified.status, 200 | 409), "{verified:?}");
        eu_at_b.value("notes", &damaged) == MARKER
    });
    back_up(&eu_at_b, &backups(&b).join("spaces/eu/first"));
    assert!(holds(&backups(&b), MARKER));
    search(&mut c);
    c.start();

    // The witness copies `default` from a member of the space.
    d.control_link("a", "resync");
    d.wait_caught_up();
    put_space(&a, "eu", &json!({"regions": ["a", "c"]}));
    a.crash_and_start();
    for region in [&a, &b, &c, &d] {
        eventually("c has joined, and b has erased its copy", || {
            let space = listed(region, "eu");
            space["state"] == "active" && column(&space["copies"], "region") == json!(["a", "c"])
        });
    }
    write("moved", &[&a, &b, &c, &d]);
    inspect(&d, outside);

    let eu_at_c = c.in_space("eu");
    for key in &keys {
        eventually(&format!("the new member has {key}"), || {
            eu_at_c.value("notes", key) == MARKER
                && eu_at_c.value("docs", key) == MARKER
                && eu_at_c.value("docs", "k").to_string().contains(key)
                && eu_at_c.call("GET", &format!("/couch/devices/{key}"), None).status == 200
        });
    }
    d.put("notes", "traced", 1);
    eventually("d exports its spans", || traces.contains("PUT /v1/tables/{table}/items/{key}"));
    search(&mut b);
    search(&mut d);
    assert!(!traces.contains(MARKER));
    assert!(traffic.contains(CONTROL));
    traffic
}

#[test]
fn an_outsider_keeps_nothing_of_what_it_relays() {
    assert!(keeps_the_marker("relay").contains(MARKER));
}

#[test]
fn nothing_of_a_space_that_refuses_reaches_an_outsider() {
    assert!(!keeps_the_marker("refuse").contains(MARKER));
}
