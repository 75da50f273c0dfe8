//! A region stays within `region.memory_bytes_max`.

mod crowd;
mod largest;
mod many_items;
mod replay;
mod request;

use std::path::Path;
use std::{fs, thread};

use tombolo_settings::MEMORY_BYTES_MIN;

use crate::support::{
    Distance, HttpClient, HttpReply, LocalCluster, LocalRegion, WAIT_TIMEOUT, item, tombolo, until,
};

const BOUND_BYTES: usize = MEMORY_BYTES_MIN;
const VALUE_BYTES: usize = 120_000;
const CLIENTS: usize = 16;

/// Returns the number of items in ten times the bound. An unoptimized binary would need minutes for them, so
/// it gets a tenth.
fn items() -> usize {
    let is_debug = Path::new(tombolo().get_program()).ends_with("debug/tombolo");
    BOUND_BYTES.div_ceil(VALUE_BYTES) * if is_debug { 1 } else { 10 }
}

/// Writes the settings of a cluster of `a` and `b`. They list every setting.
fn bounded_pair() -> LocalCluster {
    LocalCluster::unstarted(Distance::None, &|settings| {
        if settings.region.name.as_str() != "c" {
            settings.cluster.regions.truncate(2);
        }
        settings.region.memory_bytes_max = BOUND_BYTES;
    })
}

/// Removes the sections that have no names and addresses, so that their settings follow the bound.
pub(crate) fn leave_out_defaults(region: &LocalRegion) {
    let text = fs::read_to_string(&region.settings_file).unwrap();
    fs::write(&region.settings_file, text.split_once("[http]").unwrap().0).unwrap();
}

/// Sends a request until the region has room for it.
pub(crate) fn send(client: &mut HttpClient, method: &str, path: &str, body: &str) -> HttpReply {
    until(WAIT_TIMEOUT, "the region takes the request", || {
        let reply = client.send(method, path, &[], body.as_bytes()).unwrap();
        if reply.status != 503 {
            return Ok(reply);
        }
        assert!(reply.header("retry-after").is_some(), "{reply:?}");
        Err(reply.text())
    })
}

/// Calls `request` with the path and the value of every item, from concurrent clients.
fn for_all_items(region: &LocalRegion, request: impl Fn(&mut HttpClient, &str, &str) + Sync) {
    thread::scope(|scope| {
        for first in 0..CLIENTS {
            let mut client = region.client();
            let request = &request;
            scope.spawn(move || {
                for number in (first..items()).step_by(CLIENTS) {
                    let key = format!("{number:08}");
                    request(&mut client, &item("blobs", &key), &key.repeat(VALUE_BYTES / 8));
                }
            });
        }
    });
}

#[test]
fn a_region_and_its_peer_stay_within_the_bound_under_ten_times_as_much_data() {
    let mut cluster = bounded_pair();
    cluster.all().into_iter().for_each(leave_out_defaults);
    cluster.start_together(&["a", "b"]);
    let [a, b, _] = cluster.all();
    let defined = send(&mut a.client(), "PUT", "/v1/tables/blobs", r#"{"type":"register"}"#);
    assert!(defined.status < 300, "{defined:?}");

    for_all_items(a, |client, path, value| {
        // The peer keeps pace, so the reads need not wait for it.
        let path = format!("{path}?w=2&timeout_ms=60000");
        send(client, "PUT", &path, &format!("\"{value}\"")).expect(201);
    });
    for_all_items(b, |client, path, value| {
        let is_intact = send(client, "GET", path, "").expect(200)["value"] == value;
        assert!(is_intact, "{path}");
    });

    for region in [a, b] {
        let peak_bytes = region.process().peak_bytes().unwrap();
        assert!(peak_bytes <= BOUND_BYTES as u64, "{}: {} MiB", region.name, peak_bytes >> 20);
        let used =
            region.metric("tombolo_memory_bytes") / region.metric("tombolo_memory_limit_bytes");
        assert!((0.05..=1.0).contains(&used), "{used}");
    }
}

#[test]
fn a_region_reports_derived_settings_and_warns_of_given_ones_that_exceed_the_bound() {
    let mut cluster = bounded_pair();
    leave_out_defaults(cluster.at("b"));
    cluster.start_together(&["a", "b"]);
    for (name, value, source) in [("a", "67108864", "file"), ("b", "6291456", "derived")] {
        let report = cluster.at(name).call_admin("GET", "/v1/settings").expect(200);
        let all = report["settings"].as_array().unwrap();
        let cache = all.iter().find(|it| it["key"] == "state.cache_bytes").unwrap();
        assert_eq!([&cache["value"], &cache["source"]], [value, source]);
        cluster.at_mut(name).stop();
        let log = cluster.at(name).log();
        assert_eq!(log.contains("lower or remove state.cache_bytes"), source == "file", "{log}");
    }
}
