//! Bulk commands wait for a connected region that lacks their writes.
//!
//! No peer counts as silent in these tests. So a region that is suspended, or behind a narrow link, stays connected.

use std::fs;
use std::num::NonZeroU64;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use tombolo_simulation::Random;
use tombolo_wan::LinkShape;

use crate::backups::back_up;
use crate::spaces::create;
use crate::support::{
    CliRun, Distance, LocalCluster, Process, RegionClient, RespClient, eventually, home_at,
    listen_for_redis, noise, tombolo,
};

/// The items of a load. They fill several batches.
const ITEMS: usize = 1_000;
const VALUE_CHARACTERS: usize = 6_000;

fn start(distance: Distance, backups: &Path) -> LocalCluster {
    LocalCluster::start_with(distance, &|settings| {
        listen_for_redis(settings);
        settings.replication.silence_max = Duration::from_mins(2);
        settings.backup.directory = backups.to_str().unwrap().parse().unwrap();
    })
}

fn items() -> impl Iterator<Item = (String, String)> {
    let mut random = Random::new(7);
    (0..ITEMS).map(move |nth| (format!("k{nth}"), noise(&mut random, VALUE_CHARACTERS)))
}

/// Writes the items to a file in `folder`, and returns its path.
fn write_file(folder: &Path) -> String {
    let lines = items().map(|(key, value)| json!({"key": key, "value": value}).to_string() + "\n");
    let file = folder.join("items.ndjson");
    fs::write(&file, lines.collect::<String>()).unwrap();
    file.to_str().unwrap().to_owned()
}

fn count(region: &RegionClient, table: &str) -> usize {
    CliRun::at(region, &["scan", table, "--count"]).expect(0).out.trim().parse().unwrap()
}

/// Starts a command, and returns once it says that it waits for `c`.
#[track_caller]
fn start_waiting(region: &RegionClient, arguments: &[&str], folder: &Path) -> Process {
    let log = tempfile::tempdir_in(folder).unwrap().keep().join("log");
    let process = Process::start(region.command(tombolo()).args(arguments), &log);
    eventually("the command says that it waits", || process.log().contains("c to keep up"));
    process
}

#[track_caller]
fn finish(mut process: Process) {
    assert!(process.wait_exit().success(), "{}", process.log());
    assert!(!process.log().contains("no longer waiting"), "{}", process.log());
}

#[test]
fn a_load_waits_for_a_narrow_link_unless_pacing_is_off() {
    let folder = tempfile::tempdir().unwrap();
    let wide = LinkShape::with_delay(Duration::from_millis(5));
    let cluster = start(Distance::Relay(wide), folder.path());
    let [a, _, c] = cluster.all();
    a.define("paced", "register");
    a.define("unpaced", "register");
    let file = write_file(folder.path());
    let shape_links = |shape| {
        for peer in ["b", "c"] {
            cluster.wan().slow_one_way("a", peer, shape).unwrap();
        }
    };

    shape_links(wide.bandwidth(NonZeroU64::new(16 << 10).unwrap()));
    let load = start_waiting(a, &["put", "paced", "--from", &file], folder.path());
    assert!(count(a, "paced") < ITEMS);
    let arguments = ["put", "unpaced", "--from", &file, "--no-pacing"];
    let unpaced = a.command(tombolo()).args(arguments).output().unwrap();
    assert!(unpaced.status.success() && unpaced.stderr.is_empty(), "{unpaced:?}");

    shape_links(wide);
    finish(load);
    eventually("the load arrives", || count(c, "paced") == ITEMS);
}

#[test]
fn a_load_waits_in_a_space_for_the_writes_of_another_home_until_the_peer_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = start(Distance::None, folder.path());
    let [a, b, _] = create("eu", cluster.all());
    b.define_with("notes", "register", &home_at("b", "async"));
    eventually("the home takes writes", || {
        CliRun::at(cluster.at("a"), &["--space", "eu", "put", "notes", "k0", "1"]).code == 0
    });
    let file = write_file(folder.path());

    cluster.at("c").process().suspend();
    let load =
        start_waiting(&a, &["--space", "eu", "put", "notes", "--from", &file], folder.path());
    cluster.at_mut("c").kill();
    finish(load);
}

#[test]
fn a_restore_and_a_redis_import_wait_for_a_peer_until_it_has_caught_up() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start(Distance::None, folder.path());
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    a.define("copy", "register");
    CliRun::at(a, &["put", "notes", "--from", &write_file(folder.path())]).expect(0);
    let backup = folder.path().join("backup");
    back_up(a, &backup);
    let mut client = RespClient::to(a);
    client.set_up("SELECT 1; SET k0 1; SELECT 0");
    for (key, value) in items() {
        client.set_up(&format!("SET {key} {value}"));
    }
    cluster.converge();

    c.process().suspend();
    let backup = backup.to_str().unwrap();
    let restore = ["restore", "--from", backup, "--table", "notes", "--as", "copy", "--resume"];
    let restore = start_waiting(a, &restore, folder.path());
    assert!(count(a, "copy") < ITEMS);
    let source = format!("redis://{}/0", a.redis());
    let target = format!("redis://{}/1", b.redis());
    let import = start_waiting(b, &["import", &source, "--to", &target], folder.path());
    assert!(count(b, "redis-1") < ITEMS);

    c.process().signal(Signal::CONT);
    finish(restore);
    finish(import);
    eventually("both arrive", || count(c, "copy") == ITEMS && count(c, "redis-1") == ITEMS);
}
