//! These tests check the console's forms, event streams and REST calls.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tombolo_region::LinkState;

use crate::space;
use crate::support::{Running, call, exchange, refused};

const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\n";
const PAUSE: &str = "/console/links/pause";
const PEER: &str = "peer=eu-west";

fn is_paused(running: &Running) -> bool {
    running.region().cluster().links()[0].state == LinkState::Paused
}

#[actix_rt::test]
async fn a_form_acts_only_from_the_own_site_and_counts_as_one_request() {
    let running = Running::start_partitioned(|_| {}).await;
    let admin = running.admin;
    let from = async |origin: &str| {
        call(admin, "POST", PAUSE, &format!("{FORM}Origin: {origin}\r\n"), PEER).await
    };
    for origin in ["http://other.example", "null"] {
        assert_eq!(from(origin).await.refusal(), refused(403, "foreign_origin"));
    }
    let renamed = format!("POST {PAUSE}?{PEER} HTTP/1.1\r\nHost: other.example\r\n\r\n");
    assert_eq!(exchange(admin, renamed.as_bytes()).await.refusal(), refused(403, "foreign_host"));
    assert_eq!(running.call("POST", PAUSE, FORM, PEER).await.status, 404);
    assert_eq!(call(admin, "POST", "/console", FORM, PEER).await.status, 405);
    assert_eq!(call(admin, "GET", &format!("{PAUSE}?{PEER}"), "", "").await.status, 200);
    assert!(!is_paused(&running));

    assert_eq!(from(&format!("http://{admin}")).await.status, 303);
    assert!(is_paused(&running));
    let metrics = call(admin, "GET", "/metrics", "", "").await;
    assert!(metrics.text().contains("\"/console/{page}\""));
    assert!(!metrics.text().contains("\"/v1/links"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_read_only_console_changes_nothing_and_leaves_the_contract_open() {
    let running =
        Running::start_partitioned(|settings| settings.admin.console_read_only = true).await;
    assert_eq!(call(running.admin, "POST", PAUSE, FORM, PEER).await.status, 403);
    assert!(!is_paused(&running));
    assert_eq!(call(running.admin, "POST", "/v1/links/eu-west/pause", "", "").await.status, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn a_form_is_bounded_and_must_be_urlencoded() {
    let running = Running::start().await;
    let admin = running.admin;
    let length = (4 << 20) + 1;
    let long =
        format!("POST {PAUSE} HTTP/1.1\r\nHost: {admin}\r\nContent-Length: {length}\r\n\r\n");
    assert_eq!(exchange(admin, long.as_bytes()).await.refusal(), refused(413, "value_too_large"));
    assert_eq!(call(admin, "POST", PAUSE, "Content-Type: text/plain\r\n", PEER).await.status, 415);
    running.stop().await;
}

#[actix_rt::test]
async fn an_event_stream_ends_in_good_order_at_shutdown() {
    let running = Running::start().await;
    assert_eq!(call(running.admin, "HEAD", "/console/events", "", "").await.status, 200);
    let mut stream = TcpStream::connect(running.admin).await.unwrap();
    stream
        .write_all(&space::addressed("GET /console/events HTTP/1.1\r\nHost: localhost\r\n\r\n"))
        .await
        .unwrap();
    stream.read_u8().await.unwrap();
    let mut received = String::new();
    let (_, read) = tokio::join!(running.stop(), stream.read_to_string(&mut received));
    read.unwrap();
    assert!(received.contains("text/event-stream"), "{received}");
    // A connection that is cut at the shutdown timeout lacks the last chunk.
    assert!(received.ends_with("\r\n0\r\n\r\n"), "{received}");
}

#[actix_rt::test]
async fn a_read_only_console_previews_a_failover() {
    let running = Running::start_with(|settings| settings.admin.console_read_only = true).await;
    let led = r#"{"type":"register","strategy":{"mode":"leader_follower","home":"us-east"}}"#;
    running.define("led", led).await;
    let path = "/console/failover/stranded?table=led&to=us-east";
    let preview = call(running.admin, "GET", path, "", "").await;
    assert!(preview.text().contains("id=\"dry-run\""), "{}", preview.text());
    running.stop().await;
}
