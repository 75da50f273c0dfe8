//! If clients exceed a region's limit on open files, some wait and the region keeps working.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;

use crate::spaces::create;
use crate::support::{Distance, LocalCluster, LocalRegion, eventually, item, metric_in};

/// Each region's limit on open files: enough for about a hundred clients.
const FILES_MAX: u64 = 400;
const CLIENTS: usize = 200;
/// Enough writes to fill several journal segments.
const LARGE_WRITES: usize = 24;

/// Regions inherit the limit. Each test has a process of its own, so no other test does.
fn limit_open_files(files_max: u64) {
    let limit = Rlimit { current: Some(files_max), maximum: Some(files_max) };
    setrlimit(Resource::Nofile, limit).unwrap();
}

/// Sends one request and keeps the connection open.
fn idle_client(address: SocketAddr) -> TcpStream {
    let mut client = TcpStream::connect(address).unwrap();
    client.write_all(b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n").unwrap();
    client
}

/// Reads a metric of the API listener.
fn metric(region: &LocalRegion, name: &str) -> usize {
    let page = region.call_admin("GET", "/metrics").text();
    metric_in(&format!("{name}{{listener=\"api\"}}"), &page).unwrap()
}

#[test]
fn clients_beyond_the_file_limit_wait_while_the_region_works() {
    limit_open_files(FILES_MAX);
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.journal.segment_bytes = 8 << 20;
    });
    let a = cluster.at("a");
    a.define("notes", "register");
    assert!(a.log().contains("http.connections_max is 10000, but only"), "{}", a.log());
    let mut client = a.client();
    let address = a.api;
    client.call("GET", "/livez", None).unwrap().expect(200);
    let most = metric(a, "tombolo_http_connections_max");
    assert!((50..CLIENTS).contains(&most), "{most} connections");

    let mut clients: Vec<_> = (0..CLIENTS).map(|_| idle_client(address)).collect();
    eventually("no more are accepted", || metric(a, "tombolo_http_connections") == most);
    // A restarted peer can still connect, and connected clients are served.
    cluster.at_mut("b").crash_and_start();
    let a = cluster.at("a");
    a.wait_link("b", "up");
    let value = json!("x".repeat(1_000_000));
    for nth in 0..LARGE_WRITES {
        let path = item("notes", &nth.to_string());
        client.call("PUT", &path, Some(&value)).unwrap().expect(201);
    }
    assert!(a.process().descriptors() < usize::try_from(FILES_MAX).unwrap());

    let mut last = clients.pop().unwrap();
    drop(clients);
    assert!(last.read(&mut [0; 64]).unwrap() > 0, "the last one is answered");
}

#[test]
fn new_spaces_lower_the_limit_of_connections_until_they_are_dropped() {
    limit_open_files(FILES_MAX);
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    let limit = || metric(a, "tombolo_http_connections_max");
    let without_spaces = limit();
    for name in ["x", "y"] {
        create(name, [a]);
    }
    eventually("the spaces have their files", || limit() + 40 < without_spaces);

    let clients: Vec<_> = (0..CLIENTS).map(|_| idle_client(a.api)).collect();
    eventually("no more are accepted", || metric(a, "tombolo_http_connections") == limit());
    a.call_admin("GET", "/livez").expect(200);
    for name in ["x", "y"] {
        assert!(a.call_admin("DELETE", &format!("/v1/spaces/{name}")).status < 300);
    }
    eventually("the limit is back", || limit() == without_spaces);
    drop(clients);
    a.get("/readyz");
}

#[test]
fn a_region_without_free_files_refuses_another_space() {
    limit_open_files(80);
    let cluster = LocalCluster::start_alone(&|_| {});
    let goal = json!({"regions": ["a"]});
    let refused = cluster.at("a").send_admin("PUT", "/v1/spaces/eu", Some(&goal)).expect(422);
    assert_eq!(refused["code"], "too_many_spaces");
    assert!(refused["detail"].as_str().unwrap().contains("of its 80 open files"), "{refused}");
}

#[test]
fn a_region_raises_the_soft_limit_of_open_files() {
    let hard = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: Some(FILES_MAX), maximum: hard }).unwrap();
    let cluster = LocalCluster::start();
    let limits =
        std::fs::read_to_string(format!("/proc/{}/limits", cluster.at("a").process().pid()));
    let limits = limits.unwrap();
    let files = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    let [soft, hard, ..] = files.split_whitespace().collect::<Vec<_>>()[..] else {
        panic!("{files}")
    };
    assert_eq!(soft, hard);
}
