//! These tests end a credential while its request is under way.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::Secured;
use super::login::{browser, cookie, log_in};
use crate::http2;
use crate::space;

/// A request that only the end of its credential can end fails the test after this long.
const TIMEOUT: Duration = Duration::from_secs(20);

impl Secured {
    /// Starts a region whose own timeouts end no request of a test.
    async fn start_patient(set: impl FnOnce(&mut tombolo_settings::Settings)) -> Self {
        Self::start_with(|settings| {
            settings.http.body_timeout = 3 * TIMEOUT;
            set(settings);
        })
        .await
    }

    /// Returns the id of a new token that may do anything, and its header.
    async fn administrator(&self) -> (String, String) {
        let (id, token) = self.issue(json!({"scopes": ["administer"]})).await;
        (id, format!("Bearer {token}"))
    }

    /// Sends the start of a request. The listener's one worker has seen it at return.
    async fn begin(&self, address: SocketAddr, line: &str, rest: &str) -> TcpStream {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("{line} HTTP/1.1\r\nHost: localhost\r\n{rest}");
        stream.write_all(&space::addressed(request)).await.unwrap();
        assert_eq!(self.root.at(address).get("/livez").await.status, 200);
        stream
    }
}

/// Reads until `end` has arrived, and returns all that was read.
async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut read = Vec::new();
    while !String::from_utf8_lossy(&read).contains(end) {
        let count = timeout(TIMEOUT, stream.read_buf(&mut read)).await.unwrap().unwrap();
        assert!(count > 0, "{}", String::from_utf8_lossy(&read));
    }
    String::from_utf8_lossy(&read).into_owned()
}

async fn assert_revoked(stream: &mut TcpStream) {
    let answer = read_until(stream, "}").await;
    assert!(answer.starts_with("HTTP/1.1 401") && answer.contains("was revoked"), "{answer}");
}

#[actix_rt::test]
async fn a_body_that_is_still_arriving_is_refused_and_not_applied() {
    let secured = Secured::start_patient(|_| {}).await;
    let (id, bearer) = secured.administrator().await;
    // An outsider sends a small body on only when it is whole.
    let sent = if space::is_relayed() { 9_000 } else { 1 };
    let start =
        format!("Authorization: {bearer}\r\nContent-Length: {}\r\n\r\n{:>sent$}", sent + 1, 1);
    let mut uploads = Vec::new();
    for (address, line) in [
        (secured.running.api, "PUT /v1/tables/reg/items/k"),
        (secured.running.api, "POST /v1/batch"),
        (secured.running.admin, "PUT /v1/tables/reg/items/k"),
        (secured.running.admin, "PUT /v1/resolvers/f"),
        (secured.running.admin, "POST /console/links/pause"),
    ] {
        let finishing = secured.begin(address, line, &start).await;
        let stalled = secured.begin(address, line, &start).await;
        uploads.push((finishing, stalled));
    }
    secured.revoke(&id).await;
    for (finishing, _) in &mut uploads {
        finishing.write_all(b"2").await.unwrap();
    }
    for (finishing, stalled) in &mut uploads {
        for stream in [finishing, stalled] {
            let answer = read_until(stream, "\r\n").await;
            assert!(answer.starts_with("HTTP/1.1 401"), "{answer}");
        }
    }
    assert_eq!(secured.root.get("/v1/tables/reg/items/k").await.status, 404);
    drop(uploads);
    secured.stop().await;
}

#[actix_rt::test]
async fn a_long_poll_is_refused_with_or_without_later_data() {
    let secured = Secured::start().await;
    let (id, bearer) = secured.administrator().await;
    let headers = format!("Authorization: {bearer}\r\n\r\n");
    let mut polls = Vec::new();
    for prefix in ["later", "never"] {
        let line = format!("GET /v1/changes?since=now&wait_ms=60000&prefix={prefix}");
        polls.push(secured.begin(secured.running.api, &line, &headers).await);
    }
    secured.revoke(&id).await;
    assert_eq!(secured.root.send("PUT", "/v1/tables/reg/items/later", "1").await.status, 201);
    for mut poll in polls {
        assert_revoked(&mut poll).await;
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_token_that_revokes_itself_learns_the_outcome() {
    let secured = Secured::start().await;
    let (id, token) = secured.issue(json!({"scopes": ["administer"]})).await;
    let holder = secured.anonymous().bearing(&token);
    assert_eq!(holder.send("DELETE", &format!("/v1/tokens/{id}"), "").await.status, 204);
    secured.stop().await;
}

#[actix_rt::test]
async fn the_consoles_stream_ends_with_logout_or_revocation() {
    let secured = Secured::start().await;
    let (id, token) = secured.issue(json!({"scopes": ["administer"]})).await;
    let open = async || {
        let cookie = cookie(&log_in(&secured, &token).await);
        let headers = format!("{cookie}\r\n\r\n");
        let mut stream =
            secured.begin(secured.running.admin, "GET /console/events", &headers).await;
        read_until(&mut stream, "event: beat").await;
        (stream, cookie)
    };
    let (mut first, cookie) = open().await;
    let (mut second, _) = open().await;
    let ended = "event: ended\ndata: \n\n\r\n0\r\n\r\n";
    assert_eq!(
        browser(&secured).with(&cookie).send("POST", "/console/logout", "").await.status,
        303
    );
    read_until(&mut first, ended).await;
    secured.revoke(&id).await;
    read_until(&mut second, ended).await;
    secured.stop().await;
}

#[actix_rt::test]
async fn in_http2_a_revocation_ends_its_download_and_upload_but_not_the_connection() {
    let authority = tempfile::tempdir().unwrap();
    let secured = Secured::start_patient(|settings| http2::offer_tls(settings, &authority)).await;
    let long = "/v1/tables/reg/items/long";
    let new = "/v1/tables/reg/items/new";
    secured.root.send("PUT", long, &format!("\"{}\"", "v".repeat(500_000))).await.assert_success();
    for listener in [secured.running.api, secured.running.admin] {
        let (id, bearer) = secured.administrator().await;
        let (mut client, _) = http2::connect(listener, &authority).await;
        let mut begin = |method: &str, path: &str| {
            let mut head = http2::head(method, path);
            head.headers_mut().insert("authorization", bearer.parse().unwrap());
            client.send_request(head, method == "GET").unwrap()
        };
        let (upload, mut body) = begin("PUT", new);
        body.send_data("1".into(), false).unwrap();
        let mut download = begin("GET", long).0.await.unwrap().into_body();
        secured.revoke(&id).await;

        // The whole download may have entered a tunnel before the revocation.
        if space::is_relayed() {
            drop(download);
        } else {
            let mut received_bytes = 0;
            while let Ok(chunk) = download.data().await.unwrap() {
                received_bytes += chunk.len();
                download.flow_control().release_capacity(chunk.len()).unwrap();
            }
            // The client's window has 64 KiB, and one piece had passed the check.
            assert!(received_bytes <= (64 + 32) << 10, "{received_bytes}");
        }
        assert_eq!(timeout(TIMEOUT, upload).await.unwrap().unwrap().status(), 401);
        assert_eq!(begin("GET", "/livez").0.await.unwrap().status(), 200);
    }
    assert_eq!(secured.root.get(new).await.status, 404);
    secured.stop().await;
}

#[actix_rt::test]
async fn the_feed_finishes_a_long_event_before_its_last_comment() {
    let authority = tempfile::tempdir().unwrap();
    let secured = Secured::start_with(|settings| http2::offer_tls(settings, &authority)).await;
    let value = format!("\"{}\"", "v".repeat(500_000));
    for key in ["first", "second"] {
        secured
            .root
            .send("PUT", &format!("/v1/tables/reg/items/{key}"), &value)
            .await
            .assert_success();
    }
    let (id, bearer) = secured.administrator().await;
    let (mut client, _) = http2::connect(secured.running.api, &authority).await;
    let mut head = http2::head("GET", "/v1/changes");
    head.headers_mut().insert("authorization", bearer.parse().unwrap());
    head.headers_mut().insert("accept", "text/event-stream".parse().unwrap());
    let mut events = client.send_request(head, true).unwrap().0.await.unwrap().into_body();
    // The client's window holds the stream within its first event.
    let mut received = events.data().await.unwrap().unwrap().to_vec();
    secured.revoke(&id).await;
    events.flow_control().release_capacity(received.len()).unwrap();
    while let Some(chunk) = events.data().await.transpose().unwrap() {
        events.flow_control().release_capacity(chunk.len()).unwrap();
        received.extend(chunk);
    }
    let received = String::from_utf8(received).unwrap();
    // The second event may have entered a tunnel before the revocation.
    let count = received.matches(&value).count();
    assert!(count == 1 || count == 2 && space::is_relayed(), "{count}");
    assert!(received.ends_with("}\n\n: unauthenticated\n\n"));
    secured.stop().await;
}
