//! A region refuses invalid input on every port, without leaking resources or disturbing other clients.

mod garbage;
mod impostor;
mod quarantine;

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use serde_json::json;

use crate::support::{DataSummary, Distance, LocalCluster, LocalRegion, connect, eventually};

/// The number of simultaneous connections.
const CONNECTIONS: usize = 1_000;
/// The connect timeout, which allows two attempts. No further connection is tried after it expires.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2_500);
/// The memory growth allowed in one round of nine floods: under 1 KiB per connection.
const RESIDENT_BYTES_SLACK: u64 = 8 << 20;

/// Starts a cluster with one item and 300 ms timeouts for hellos and bodies.
fn cluster() -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.hello_timeout = Duration::from_millis(300);
        settings.http.body_timeout = Duration::from_millis(300);
    });
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "k", 1);
    cluster.wait_links_of("a", "up");
    cluster.converge();
    cluster
}

/// Connects, sends these bytes, and reads until the other side has closed the connection.
fn send_raw(address: SocketAddr, bytes: &[u8]) -> Vec<u8> {
    let mut stream = connect(address);
    // The region may close the connection before it has read everything.
    stream.write_all(bytes).ok();
    read_to_the_end(&mut stream)
}

/// Reads until the other side closes, and fails if it does not.
fn read_to_the_end(stream: &mut TcpStream) -> Vec<u8> {
    let mut received = Vec::new();
    if let Err(error) = stream.read_to_end(&mut received) {
        let kind = error.kind();
        assert_eq!(kind, std::io::ErrorKind::ConnectionReset, "not closed: {received:?}");
    }
    received
}

/// Asserts that the response is empty or a well-formed refusal.
fn assert_refused(what: &str, answer: &[u8]) {
    let text = String::from_utf8_lossy(answer);
    let form = ["application/problem+json", "content-length: 0"];
    let is_refusal = text.starts_with("HTTP/1.1 4")
        && form.iter().any(|form| text.to_ascii_lowercase().contains(form));
    assert!(answer.is_empty() || is_refusal, "{what} is answered {text}");
}

/// Asserts that the cluster still works and its data is unchanged.
fn assert_healthy(cluster: &LocalCluster, before: &DataSummary) {
    assert_eq!(cluster.at("a").value("notes", "k"), 1);
    cluster.wait_links_of("a", "up");
    assert_eq!(cluster.converge(), *before);
    cluster.at("a").put("notes", "well", 1);
    cluster.at("a").call("DELETE", "/v1/tables/notes/items/well", None).expect(204);
}

fn links_lost(region: &LocalRegion) -> usize {
    region.log().matches("the link is down").count()
}

/// Sends all inputs to one listener concurrently.
fn send_all(address: SocketAddr, all: Vec<(String, Vec<u8>)>) -> Vec<(String, Vec<u8>)> {
    let send =
        |(what, bytes): (String, Vec<u8>)| thread::spawn(move || (what, send_raw(address, &bytes)));
    let threads: Vec<_> = all.into_iter().map(send).collect();
    threads.into_iter().map(|thread| thread.join().unwrap()).collect()
}

#[test]
fn garbage_on_any_port_is_refused_and_nobody_else_notices() {
    let cluster = cluster();
    let before = cluster.converge();
    let a = cluster.at("a");
    let lost_before = cluster.all().map(links_lost);
    for address in [a.api, a.admin] {
        for (what, answer) in send_all(address, garbage::for_http()) {
            assert_refused(&what, &answer);
        }
    }
    for (_, answer) in send_all(a.replication, garbage::for_replication()) {
        assert!(answer.is_empty(), "a stranger is told nothing");
    }
    assert_eq!(cluster.all().map(links_lost), lost_before);
    assert_healthy(&cluster, &before);
}

/// Opens connections until one fails or the limit is reached, and sends `word` on each.
fn open_connections(address: SocketAddr, word: &[u8]) -> Vec<TcpStream> {
    let connect = |_| {
        let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok()?;
        // A full listener may have closed the connection already.
        stream.write_all(word).ok();
        Some(stream)
    };
    (0..CONNECTIONS).map_while(connect).collect()
}

fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, maximum: limit.maximum }).unwrap();
}

#[test]
fn idle_and_partial_connections_leak_nothing() {
    raise_file_limit();
    let cluster = cluster();
    let before = cluster.converge();
    let a = cluster.at("a");
    let lost_before = cluster.all().map(links_lost);
    // The first call to a peer opens a connection that stays, so make those calls before counting.
    for region in cluster.all() {
        eventually("the region has called its peers", || {
            region.call_admin("GET", "/v1/cluster").expect(200)["unreachable"] == json!([])
        });
    }
    let descriptors = a.process().descriptors_beside_journal();
    let round = || {
        for word in [&b""[..], b"G", b"PUT /v1/tables/notes/items/k HTTP/1.1\r\nHost: a\r\n"] {
            for address in [a.api, a.admin, a.replication] {
                let crowd = open_connections(address, word);
                assert_eq!(a.value("notes", "k"), 1, "the others are answered");
                assert!(crowd.len() > 250, "{} were let in", crowd.len());
                for stream in crowd.iter().step_by(2) {
                    // Half-close every second connection, and just drop the rest.
                    stream.shutdown(Shutdown::Write).ok();
                }
                drop(crowd);
                eventually("all of them are gone", || {
                    a.process().descriptors_beside_journal() <= descriptors
                });
            }
        }
        a.process().resident_bytes().unwrap()
    };
    // Memory follows the most connections that were open at once, and any round may set that record.
    // Only a leak grows in every round.
    let mut resident_bytes = vec![round()];
    while resident_bytes.windows(2).all(|pair| pair[1] >= pair[0] + RESIDENT_BYTES_SLACK) {
        assert!(resident_bytes.len() < 6, "memory grows in every round: {resident_bytes:?}");
        resident_bytes.push(round());
    }
    assert_eq!(cluster.all().map(links_lost), lost_before);
    assert_healthy(&cluster, &before);
}

#[test]
fn slow_clients_are_disconnected() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.hello_timeout = Duration::from_millis(300);
        settings.http.body_timeout = Duration::from_millis(300);
    });
    let a = cluster.at("a");
    a.define("notes", "register");
    let item = "PUT /v1/tables/notes/items/k HTTP/1.1\r\nHost: a\r\n";
    let late_body = format!("{item}Content-Length: 5\r\n\r\n1");
    let late_chunk = format!("{item}Transfer-Encoding: chunked\r\n\r\n5\r\n1");
    let unasked_chunk = late_chunk.replace("PUT", "GET");
    let second_head = b"GET /v1/nothing HTTP/1.1\r\nHost: a\r\n\r\nG";
    let trickles: [(SocketAddr, &[u8]); 13] = [
        (a.api, b"GET /v1/reg"),
        (a.admin, b"GET /v1/reg"),
        (a.api, second_head),
        (a.admin, second_head),
        (a.api, item.as_bytes()),
        (a.admin, item.as_bytes()),
        (a.api, late_body.as_bytes()),
        (a.admin, late_body.as_bytes()),
        (a.api, late_chunk.as_bytes()),
        (a.admin, late_chunk.as_bytes()),
        (a.api, unasked_chunk.as_bytes()),
        (a.admin, unasked_chunk.as_bytes()),
        (a.replication, &[200, 0, 0, 0, 1, 2, 3]),
    ];
    let trickle = |(address, bytes): (SocketAddr, &[u8])| {
        let bytes = bytes.to_vec();
        thread::spawn(move || send_raw(address, &bytes))
    };
    let answers: Vec<_> = trickles.map(trickle).into_iter().map(|t| t.join().unwrap()).collect();
    for ((_, bytes), answer) in trickles.iter().zip(&answers) {
        assert_refused(&String::from_utf8_lossy(bytes), answer);
    }
    let late_head = String::from_utf8_lossy(&answers[0]);
    assert!(late_head.contains(r#""code":"head_timeout""#), "{late_head}");
    // No write was applied.
    assert_eq!(a.value("notes", "k"), serde_json::Value::Null);
}

#[test]
fn a_region_that_thaws_serves_the_requests_that_have_arrived() {
    let cluster = LocalCluster::start_alone(&|settings| {
        settings.http.body_timeout = Duration::from_secs(5);
    });
    let a = cluster.at("a");
    a.define("notes", "register");
    let request = "PUT /v1/tables/notes/items/k HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
        Content-Type: application/json\r\nContent-Length: 1\r\n\r\n1";
    // The freeze comes before the head, within it, and before the body.
    let mut clients = [0, 10, request.len() - 1].map(|cut| {
        let (before, after) = request.split_at(cut);
        let mut stream = connect(a.api);
        stream.write_all(before.as_bytes()).unwrap();
        (stream, after)
    });
    a.put("notes", "k", 0);
    a.process().freeze();
    // Another region runs meanwhile, and shows when a head's time is over.
    let running = LocalCluster::start_alone(&|_| {});
    for (stream, after) in &mut clients {
        stream.write_all(after.as_bytes()).unwrap();
    }
    assert!(send_raw(running.at("a").api, b"").starts_with(b"HTTP/1.1 408"));
    a.process().signal(Signal::CONT);
    for (stream, after) in &mut clients {
        let answer = String::from_utf8(read_to_the_end(stream)).unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{after:?} is answered {answer}");
    }
}
