//! These tests speak HTTP/2 over TLS to both listeners.

mod frames;
mod memory;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_web::web::Bytes;
use futures_util::future::join_all;
use h2::client::SendRequest;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tombolo_settings::Settings;
use tombolo_settings::TlsMode;
use tombolo_tls::{Authority, Validity};

use crate::space;
use crate::support::Running;

/// Starts a region that also accepts TLS, with the register table `reg`. The directory has its authority.
async fn start(set: impl FnOnce(&mut Settings)) -> (Running, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let running = Running::start_with(|settings| {
        offer_tls(settings, &directory);
        set(settings);
    })
    .await;
    running.define("reg", r#"{"type":"register"}"#).await;
    (running, directory)
}

/// Lets both listeners accept TLS, with a new authority in `directory`.
pub(crate) fn offer_tls(settings: &mut Settings, directory: &TempDir) {
    let validity = Validity::days(1);
    let authority = Authority::create(directory.path(), &settings.cluster.id, validity).unwrap();
    let own = authority.issue(settings.region.name, &[], validity).unwrap();
    (settings.tls.cert_file, settings.tls.key_file) = (own.certificate.into(), own.key.into());
    (settings.tls.api, settings.tls.admin) = (TlsMode::Optional, TlsMode::Optional);
}

#[expect(deprecated, reason = "the product uses this provider")]
async fn handshake(address: SocketAddr, authority: &TempDir) -> TlsStream<TcpStream> {
    let mut roots = RootCertStore::empty();
    let file = Authority::files(authority.path()).certificate;
    roots.add(CertificateDer::from_pem_file(file).unwrap()).unwrap();
    let config =
        ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
    let config = config.with_safe_default_protocol_versions().unwrap();
    let mut config = config.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let stream = TcpStream::connect(address).await.unwrap();
    let stream = TlsConnector::from(Arc::new(config)).connect(address.ip().into(), stream).await;
    stream.unwrap()
}

/// Returns a connection, and a task that ends with it.
pub(crate) async fn connect(
    address: SocketAddr,
    authority: &TempDir,
) -> (SendRequest<Bytes>, JoinHandle<Result<(), h2::Error>>) {
    let stream = handshake(address, authority).await;
    let (client, connection) = h2::client::handshake(stream).await.unwrap();
    (client, tokio::spawn(connection))
}

pub(crate) fn head(method: &str, path: &str) -> http::Request<()> {
    http::Request::builder()
        .method(method)
        .uri(format!("https://localhost{}", space::below(path)))
        .body(())
        .unwrap()
}

async fn send(client: &SendRequest<Bytes>, method: &str, path: &str, body: &str) -> (u16, String) {
    let mut client = client.clone().ready().await.unwrap();
    let (response, mut stream) = client.send_request(head(method, path), body.is_empty()).unwrap();
    if !body.is_empty() {
        stream.send_data(body.to_owned().into(), true).unwrap();
    }
    let (head, mut chunks) = response.await.unwrap().into_parts();
    let mut body = Vec::new();
    // After an early answer, a reset ends the request's body.
    while let Some(Ok(chunk)) = chunks.data().await {
        chunks.flow_control().release_capacity(chunk.len()).unwrap();
        body.extend(chunk);
    }
    (head.status.as_u16(), String::from_utf8(body).unwrap())
}

#[actix_rt::test]
async fn one_connection_carries_concurrent_requests_with_bodies_beyond_the_window() {
    let (running, authority) = start(|_| {}).await;
    for listener in [running.api, running.admin] {
        let (client, _) = connect(listener, &authority).await;
        join_all((0..16).map(async |nth| {
            let path = format!("/v1/tables/reg/items/{}-{nth}", listener.port());
            let value = format!("\"{nth}{}\"", "v".repeat(100_000));
            assert_eq!(send(&client, "PUT", &path, &value).await.0, 201);
            assert!(send(&client, "GET", &path, "").await.1.contains(&value));
            assert_eq!(send(&client, "HEAD", &path, "").await, (200, String::new()));
        }))
        .await;
        let (status, problem) =
            send(&client, "PUT", "/v1/tables/reg/items/k", &"1".repeat(2 << 20)).await;
        assert_eq!(status, 413, "{problem}");
        assert_eq!(send(&client, "GET", "/v1/tables/reg/items", "").await.0, 200);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_request_that_is_reset_within_its_body_writes_nothing() {
    let (running, authority) = start(|_| {}).await;
    let (mut client, _) = connect(running.api, &authority).await;
    let path = "/v1/tables/reg/items/k";
    let (_, mut stream) = client.send_request(head("PUT", path), false).unwrap();
    stream.send_data("12".into(), false).unwrap();
    assert_eq!(send(&client, "GET", "/livez", "").await.0, 200);
    stream.send_reset(h2::Reason::NO_ERROR);
    assert_eq!(send(&client, "PUT", "/v1/tables/reg/items/later", "1").await.0, 201);
    assert_eq!(send(&client, "GET", path, "").await.0, 404);
    running.stop().await;
}

#[actix_rt::test]
async fn a_stop_lets_a_running_request_finish() {
    let (mut running, authority) = start(|_| {}).await;
    running.front.stop_receiver_first();
    let (mut client, _) = connect(running.api, &authority).await;
    let (_idle, closed) = connect(running.api, &authority).await;
    let (response, mut stream) =
        client.send_request(head("PUT", "/v1/tables/reg/items/k"), false).unwrap();
    assert_eq!(send(&client, "GET", "/livez", "").await.0, 200);
    tokio::join!(running.stop(), async {
        closed.await.unwrap().ok();
        stream.send_data("1".into(), true).unwrap();
        assert_eq!(response.await.unwrap().status(), 201);
    });
}

#[actix_rt::test]
async fn the_feed_streams_beside_other_requests_until_a_stop() {
    let (running, authority) = start(|_| {}).await;
    let (mut client, _) = connect(running.api, &authority).await;
    let mut request = head("GET", "/v1/changes?since=now");
    request.headers_mut().insert("accept", "text/event-stream".parse().unwrap());
    let mut events = client.send_request(request, true).unwrap().0.await.unwrap().into_body();
    let mut until = async |end: &str| {
        while !events.data().await.unwrap().unwrap().ends_with(end.as_bytes()) {}
    };
    assert_eq!(send(&client, "PUT", "/v1/tables/reg/items/k", "1").await.0, 201);
    until("}\n\n").await;
    tokio::join!(running.stop(), until(": stopping\n\n"));
}

#[actix_rt::test]
async fn an_idle_connection_is_closed_in_order() {
    let (running, authority) = start(|it| it.http.keep_alive = Duration::from_secs(1)).await;
    let (client, closed) = connect(running.api, &authority).await;
    closed.await.unwrap().ok();
    assert!(client.ready().await.unwrap_err().is_go_away());
    running.stop().await;
}

#[actix_rt::test]
async fn a_page_is_judged_by_the_authority_that_it_calls() {
    let (running, authority) = start(|_| {}).await;
    let (mut client, _) = connect(running.api, &authority).await;
    for (called, page, status) in [
        ("10.0.0.5", "10.0.0.5", 200),
        ("10.0.0.6", "10.0.0.5", 403),
        ("evil.example", "evil.example", 403),
    ] {
        let request = http::Request::get(format!("https://{called}{}", space::below("/v1/tables")));
        let request = request.header("host", page).header("origin", format!("https://{page}"));
        let (response, _) = client.send_request(request.body(()).unwrap(), true).unwrap();
        assert_eq!(response.await.unwrap().status(), status, "{page} at {called}");
    }
    running.stop().await;
}
