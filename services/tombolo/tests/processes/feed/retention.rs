//! A region keeps its journal for the feed within the settings, and says when a position lies before it.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tombolo_settings::Settings;

use super::{alone, ask, assert_refused, members};
use crate::state_transfer::{cluster_without_c, has_caught_up, reconnect, write_many};
use crate::support::{Distance, FeedConsumer, LocalCluster, LocalRegion, SmallDisk, eventually};

const SEGMENT_BYTES: u32 = 256 << 10;

/// Makes segments small, and moves their changes to the state file soon.
fn small_segments(settings: &mut Settings) {
    settings.http.value_bytes_max = 16 << 10;
    settings.leader.group_bytes_max = 128 << 10;
    settings.journal.segment_bytes = SEGMENT_BYTES.into();
    settings.overlay.replay_bytes = 128 << 10;
    settings.overlay.sealed_layers_max = 64;
}

/// Fills about five segments, and returns the `table/key` of each write.
fn write(region: &LocalRegion, round: usize) -> Vec<String> {
    let put = |nth| {
        let key = format!("{round}-{nth}");
        region.put("notes", &key, "v".repeat(12_000));
        format!("notes/{key}")
    };
    (0..100).map(put).collect()
}

fn keeps_at_most(region: &LocalRegion, segments: u32) -> bool {
    region.metric("tombolo_journal_kept_bytes") <= f64::from(segments * SEGMENT_BYTES)
}

#[test]
fn the_feed_keeps_changes_over_a_restart_up_to_its_size() {
    let mut cluster = alone(&|settings| {
        small_segments(settings);
        settings.changes.bytes_max = Some((8 * SEGMENT_BYTES).into());
    });
    let a = cluster.at_mut("a");
    let mut early = FeedConsumer::from_now(a);
    let mut late = FeedConsumer::from_now(a);
    let first = write(a, 0);
    assert_eq!(late.catch_up(a, "limit=7"), first);
    let second = write(a, 1);
    eventually("the oldest segments are released", || keeps_at_most(a, 8));
    a.restart();
    eventually("the restart has released them too", || keeps_at_most(a, 8));

    assert_eq!(late.catch_up(a, "limit=7"), second);
    assert_refused(a, &format!("since={}", early.position), 410, "position_expired");
    assert!(a.metric("tombolo_feed_positions_expired_total") > 0.5);
    early.position.clear();
    let oldest = early.catch_up(a, "");
    assert!(oldest.len() > 100 && [first, second].concat().ends_with(&oldest), "{oldest:?}");
}

#[test]
fn a_region_tells_the_reach_of_its_feed_and_whether_its_bytes_end_it() {
    let mut cluster = alone(&|settings| {
        small_segments(settings);
        settings.changes.bytes_max = Some((4 * SEGMENT_BYTES).into());
    });
    let a = cluster.at_mut("a");
    let feed = |region: &LocalRegion| -> Value { region.describe()["feed"].clone() };
    let reach_s = |region: &LocalRegion| feed(region)["reach_s"].as_u64().unwrap();
    let restart = |region: &mut LocalRegion| {
        region.restart();
    };
    a.put("notes", "first", 1);
    eventually("the young feed ages", || reach_s(a) >= 3);
    restart(a);
    assert!(reach_s(a) >= 2 && a.metric("tombolo_feed_reach_seconds") >= 2.0);
    assert_eq!(feed(a)["is_cut_short"], false);

    let writing = Instant::now();
    write(a, 0);
    eventually("the oldest segments are released", || keeps_at_most(a, 4));
    for _ in 0..2 {
        let cut = feed(a);
        let reach_s = cut["reach_s"].as_u64().unwrap();
        assert!(reach_s <= writing.elapsed().as_secs() + 1, "{cut}");
        let bytes = 4 * SEGMENT_BYTES;
        assert_eq!(
            cut,
            json!({"reach_s": reach_s, "retention_s": 86_400, "bytes": bytes, "bytes_max": bytes, "is_cut_short": true})
        );
        restart(a);
    }

    a.change_settings(&|settings| settings.changes.bytes_max = Some((8 * SEGMENT_BYTES).into()));
    restart(a);
    assert_eq!(feed(a)["is_cut_short"], false);
}

#[test]
fn on_tmpfs_by_default_the_feed_takes_at_most_a_tenth_of_the_disk() {
    let mut cluster = LocalCluster::unstarted_alone(&small_segments);
    let _disk = SmallDisk::mount(&cluster.at("a").data_dir);
    let a = cluster.at_mut("a");
    a.start();
    let region = a.describe();
    let disk_bytes = region["resources"]["disk_total_bytes"].as_u64().unwrap();
    assert_eq!(region["feed"]["bytes_max"], disk_bytes / 10);
    a.stop();
}

#[test]
fn the_feed_keeps_no_changes_past_their_time() {
    let cluster = alone(&|settings| {
        small_segments(settings);
        settings.changes.retention = Duration::from_secs(1);
    });
    let a = cluster.at("a");
    let consumer = FeedConsumer::from_now(a);
    write(a, 0);
    eventually("the old segments are released", || keeps_at_most(a, 2));
    assert_eq!(a.describe()["feed"]["is_cut_short"], false);
    assert_refused(a, &format!("since={}", consumer.position), 410, "position_expired");
}

#[test]
fn a_state_transfer_ends_the_positions_before_it() {
    let cluster = cluster_without_c(Distance::None);
    let [a, _, c] = cluster.all();
    let before = FeedConsumer::from_now(c);
    write_many(a, 1);
    reconnect(&cluster);
    eventually("c has copied the state", || has_caught_up(c));
    cluster.converge();
    assert_refused(c, &format!("since={}", before.position), 410, "position_expired");

    let mut after = FeedConsumer::from_now(a);
    c.put("notes", "later", 1);
    assert_eq!(after.catch_up(c, ""), ["notes/later"]);
    assert_eq!(members(&ask(c, "prefix=later").expect(200), "key"), json!(["later"]));
}
