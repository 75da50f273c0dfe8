//! These tests check the limits and timeouts of connections.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tombolo_api::{Listeners, Servers};
use tombolo_causality::RegionId;
use tombolo_functions::QuickJs;
use tombolo_region::{Process, Region};
use tombolo_settings::Settings;

use crate::space;
use crate::support::{Reply, Running, call, exchange, refused};

const LIVE: &[u8] = b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n";

async fn call_default(
    listener: SocketAddr,
    method: &str,
    path: &str,
    headers: &str,
    body: &str,
) -> Reply {
    call(listener, method, &space::in_default(path), headers, body).await
}

async fn round_trip(stream: &mut TcpStream) {
    stream.write_all(LIVE).await.unwrap();
    read_response(stream).await;
}

async fn read_response(stream: &mut TcpStream) {
    let mut answer = Vec::new();
    while !answer.ends_with(br#"{"status":"live"}"#) {
        assert!(stream.read_buf(&mut answer).await.unwrap() > 0, "closed");
    }
}

#[actix_rt::test]
async fn a_connection_beyond_the_limit_waits() {
    let running = Running::start_with(|settings| settings.http.connections_max = 1).await;
    let mut first = TcpStream::connect(running.api).await.unwrap();
    round_trip(&mut first).await;
    let mut second = TcpStream::connect(running.api).await.unwrap();
    second.write_all(LIVE).await.unwrap();
    // Operators have connections of their own, and the first is still served.
    round_trip(&mut TcpStream::connect(running.admin).await.unwrap()).await;
    round_trip(&mut first).await;
    let nothing = second.try_read(&mut [0]).unwrap_err();
    assert_eq!(nothing.kind(), std::io::ErrorKind::WouldBlock);

    drop(first);
    read_response(&mut second).await;
    running.stop().await;
}

#[actix_rt::test]
async fn as_many_connections_are_served_as_the_metrics_show() {
    let running = Running::start_with(|settings| {
        settings.http.connections_max = 3;
        settings.http.workers = 2;
    })
    .await;
    let metrics = call(running.admin, "GET", "/metrics", "", "").await;
    let metrics = String::from_utf8(metrics.body).unwrap();
    assert!(metrics.contains("tombolo_http_connections_max{listener=\"api\"} 4\n"), "{metrics}");
    let mut served = Vec::new();
    for _ in 0..4 {
        served.push(TcpStream::connect(running.api).await.unwrap());
        round_trip(served.last_mut().unwrap()).await;
    }
    let mut next = TcpStream::connect(running.api).await.unwrap();
    next.write_all(LIVE).await.unwrap();
    for stream in &mut served {
        round_trip(stream).await;
    }
    let nothing = next.try_read(&mut [0]).unwrap_err();
    assert_eq!(nothing.kind(), std::io::ErrorKind::WouldBlock);
    drop(served);
    read_response(&mut next).await;
    running.stop().await;
}

#[actix_rt::test]
async fn hundreds_of_clients_can_wait_to_be_accepted() {
    let running = Running::start_with(|settings| settings.http.connections_max = 1).await;
    let mut first = TcpStream::connect(running.api).await.unwrap();
    round_trip(&mut first).await;
    let mut waiting = Vec::new();
    for _ in 0..400 {
        // The kernel ignores a connection beyond the backlog, and nothing is accepted meanwhile.
        let connecting = timeout(Duration::from_secs(30), TcpStream::connect(running.api));
        waiting.push(connecting.await.expect("no room").unwrap());
    }
    drop(first);
    round_trip(&mut waiting[0]).await;
    running.stop().await;
}

/// Some client libraries offer an upgrade on every new connection.
#[actix_rt::test]
async fn an_upgrade_request_gets_connection_close() {
    let running = Running::start().await;
    let request = b"GET /livez HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\n\
        Upgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n\r\n";
    let reply = exchange(running.api, request).await;
    assert_eq!((reply.status, reply.header("connection")), (200, Some("close")));
    running.stop().await;
}

#[actix_rt::test]
async fn the_startup_dispatcher_answers_until_the_region_runs() {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region(RegionId::new("us-east").unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    settings.http.workers = 1;
    let bind = || TcpListener::bind("127.0.0.1:0").unwrap();
    let listeners = Listeners { api: bind(), admin: bind(), redis: Vec::new() };
    let addresses =
        [&listeners.api, &listeners.admin].map(|listener| listener.local_addr().unwrap());
    let tls = tombolo_tls::Tls::load(&settings).unwrap();
    let process = Process::new(&settings, tls);
    let servers = Servers::open(&process, &settings, listeners).unwrap();
    let dispatcher = servers.dispatcher(&settings, None);
    for listener in addresses {
        assert_eq!(call_default(listener, "GET", "/livez", "", "").await.json()["status"], "live");
        let ready = call_default(listener, "GET", "/readyz", "", "").await;
        assert_eq!(ready.refusal(), refused(503, "not_ready"));
        let write = call_default(listener, "PUT", "/v1/tables/t/items/k", "", "1").await;
        assert_eq!(write.refusal(), refused(503, "starting"));
        assert!(write.header("retry-after").is_some());
        // The client keeps its session token.
        for (path, header) in [("/readyz?session=abc", ""), ("/readyz", "Tombolo-Session: abc\r\n")]
        {
            let starting = call_default(listener, "GET", path, header, "").await;
            assert_eq!(starting.header("tombolo-session"), Some("abc"));
        }
    }
    let region = Region::start(process, settings, Arc::new(QuickJs)).await.unwrap();
    let _served = dispatcher.serve(region.clone(), Vec::new(), None);
    for listener in addresses {
        assert_eq!(
            call_default(listener, "GET", "/readyz", "", "").await.json()["status"],
            "ready"
        );
    }
    servers.stop().await.unwrap();
    region.stop().await;
}

#[actix_rt::test]
async fn a_client_that_stops_reading_is_disconnected() {
    let running = Running::start_with(|settings| {
        settings.http.connections_max = 1;
        settings.http.stall_timeout = Duration::from_millis(200);
    })
    .await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let item = "/v1/tables/reg/items/k";
    assert_eq!(running.put(item, &format!("\"{}\"", "x".repeat(1_000_000))).await.status, 201);
    let mut silent = TcpStream::connect(running.api).await.unwrap();
    // The responses exceed the kernel's buffers on both sides.
    let item = space::below(item);
    let requests = format!("GET {item} HTTP/1.1\r\nHost: a\r\n\r\n").repeat(16);
    silent.write_all(requests.as_bytes()).await.unwrap();
    // This is served once the stalled connection is closed.
    round_trip(&mut TcpStream::connect(running.api).await.unwrap()).await;
    running.stop().await;
}

/// Some clients send an extra line end after a body.
#[actix_rt::test]
async fn empty_lines_between_requests_neither_end_a_connection_nor_hold_it() {
    let running = Running::start_with(|settings| {
        settings.http.keep_alive = Duration::from_secs(1);
    })
    .await;
    let mut stream = TcpStream::connect(running.api).await.unwrap();
    for _ in 0..3 {
        stream.write_all(&[LIVE, b"\r\n"].concat()).await.unwrap();
        read_response(&mut stream).await;
        stream.write_all(b"\r\n").await.unwrap();
    }
    let ended = timeout(Duration::from_secs(10), stream.read_to_end(&mut Vec::new())).await;
    ended.expect("the connection is held").unwrap();
    running.stop().await;
}

#[actix_rt::test]
async fn an_idle_connection_is_closed() {
    let running = Running::start_with(|settings| {
        settings.http.keep_alive = Duration::from_secs(1);
    })
    .await;
    let mut stream = TcpStream::connect(running.api).await.unwrap();
    round_trip(&mut stream).await;
    // The read ends only when the server closes.
    stream.read_to_end(&mut Vec::new()).await.unwrap();
    running.stop().await;
}
