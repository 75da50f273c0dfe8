//! A connection keeps its last credential. These tests end or change that between two requests.

use std::time::{Duration, SystemTime};

use actix_web::web::Bytes;
use h2::client::SendRequest;
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::sleep;
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};

use super::Secured;
use crate::{http2, space};

const ITEM: &str = "/v1/tables/reg/items/al:1";

/// One open connection in each version of HTTP.
pub(super) struct Connections {
    http1: BufReader<TcpStream>,
    http2: SendRequest<Bytes>,
}

impl Connections {
    pub(super) async fn open(secured: &Secured, authority: &TempDir) -> Self {
        let http1 = BufReader::new(TcpStream::connect(secured.running.api).await.unwrap());
        Self { http1, http2: http2::connect(secured.running.api, authority).await.0 }
    }

    /// Writes `value` and reads it on each connection. Returns the four statuses, with 200 for a creation.
    pub(super) async fn write_and_read(&mut self, credential: &str, value: &str) -> [u16; 4] {
        let bearer = format!("Bearer {credential}");
        let statuses = [
            self.send_http1("PUT", &bearer, value).await,
            self.send_http1("GET", &bearer, "").await,
            self.send_http2("PUT", &bearer, value).await,
            self.send_http2("GET", &bearer, "").await,
        ];
        statuses.map(|status| if status == 201 { 200 } else { status })
    }

    /// Reads with `credential` on each connection, which then keeps it if it is valid.
    pub(super) async fn read(&mut self, credential: &str) -> [u16; 2] {
        let bearer = format!("Bearer {credential}");
        [self.send_http1("GET", &bearer, "").await, self.send_http2("GET", &bearer, "").await]
    }

    async fn send_http1(&mut self, method: &str, bearer: &str, body: &str) -> u16 {
        let request = format!(
            "{method} {ITEM} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {bearer}\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        self.http1.write_all(&space::addressed(request)).await.unwrap();
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert!(self.http1.read_line(&mut head).await.unwrap() > 0, "{head}");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        self.http1.read_exact(&mut vec![0; length.unwrap().parse().unwrap()]).await.unwrap();
        if head.contains("connection: close") {
            // The refusal of a write leaves its body unread, which ends the connection.
            let address = self.http1.get_ref().peer_addr().unwrap();
            self.http1 = BufReader::new(TcpStream::connect(address).await.unwrap());
        }
        head["HTTP/1.1 ".len()..][..3].parse().unwrap()
    }

    async fn send_http2(&self, method: &str, bearer: &str, body: &str) -> u16 {
        let mut head = http2::head(method, ITEM);
        head.headers_mut().insert("authorization", bearer.parse().unwrap());
        let mut client = self.http2.clone().ready().await.unwrap();
        let (response, mut stream) = client.send_request(head, body.is_empty()).unwrap();
        if !body.is_empty() {
            stream.send_data(body.to_owned().into(), true).unwrap();
        }
        response.await.unwrap().status().as_u16()
    }
}

impl Secured {
    /// Returns two sets of connections that have each used `credential`, or `None` if it was refused.
    pub(super) async fn use_on_connections(
        &self,
        authority: &TempDir,
        credential: &str,
    ) -> Option<[Connections; 2]> {
        let mut sets =
            [Connections::open(self, authority).await, Connections::open(self, authority).await];
        for connections in &mut sets {
            if connections.write_and_read(credential, "1").await != [200; 4] {
                return None;
            }
        }
        Some(sets)
    }

    /// Checks that `credential` no longer reads on one set of connections, nor writes on the other.
    pub(super) async fn assert_ended(&self, sets: [Connections; 2], credential: &str) {
        let [mut readers, mut writers] = sets;
        assert_eq!(readers.read(credential).await, [401; 2]);
        assert_eq!(writers.write_and_read(credential, "2").await, [401; 4]);
        assert_eq!(self.root.get(ITEM).await.json()["value"], 1);
    }
}

pub(super) async fn sleep_past(end: SystemTime) {
    while let Ok(rest) = end.duration_since(SystemTime::now()) {
        sleep(rest).await;
    }
}

async fn start() -> (Secured, TempDir) {
    let authority = tempfile::tempdir().unwrap();
    (Secured::start_with(|settings| http2::offer_tls(settings, &authority)).await, authority)
}

#[actix_rt::test]
async fn a_revoked_token_does_nothing_more_on_its_connections() {
    let (secured, authority) = start().await;
    let (id, token) = secured.issue(json!({"scopes": ["read", "write"]})).await;
    let sets = secured.use_on_connections(&authority, &token).await.unwrap();
    secured.revoke(&id).await;
    secured.assert_ended(sets, &token).await;
    secured.stop().await;
}

#[actix_rt::test]
async fn an_expired_token_does_nothing_more_on_its_connections() {
    let (secured, authority) = start().await;
    // On a slow machine a token may expire before it is used. The next one lasts longer.
    for lifetime in (0..).map(|nth| Duration::from_secs(1 << nth)) {
        let name = "short".to_owned();
        let limits = RequestLimits::default();
        let new = NewToken { name, grants: Grants::ALL, limits, lifetime: Some(lifetime) };
        let access = secured.running.default_region().access();
        let token = access.create_token(new).await.unwrap().reveal();
        let end = SystemTime::now() + lifetime;
        if let Some(sets) = secured.use_on_connections(&authority, &token).await {
            sleep_past(end).await;
            secured.assert_ended(sets, &token).await;
            break;
        }
        assert!(lifetime < Duration::from_secs(30), "a valid token was refused");
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn each_token_on_a_shared_connection_has_only_its_own_rights() {
    let (secured, authority) = start().await;
    let (id, writer) = secured.issue(json!({"scopes": ["read", "write"]})).await;
    let (_, reader) = secured.issue(json!({"scopes": ["read"]})).await;
    let (_, stranger) = secured.issue(json!({"scopes": ["read"], "tables": ["other"]})).await;
    let (start, last) = writer.split_at(writer.len() - 1);
    let guess = format!("{start}{}", u8::from(last == "0"));

    let mut connections = Connections::open(&secured, &authority).await;
    assert_eq!(connections.write_and_read(&writer, "1").await, [200; 4]);
    for (token, status) in [(&guess, 401), (&writer, 200), (&stranger, 403), (&writer, 200)] {
        assert_eq!(connections.read(token).await, [status; 2]);
    }
    assert_eq!(connections.write_and_read(&reader, "2").await, [403, 200, 403, 200]);

    assert_eq!(connections.read(&writer).await, [200; 2]);
    secured.revoke(&id).await;
    for (token, status) in [(&writer, 401), (&reader, 200), (&writer, 401)] {
        assert_eq!(connections.read(token).await, [status; 2]);
    }
    assert_eq!(secured.root.get(ITEM).await.json()["value"], 1);
    secured.stop().await;
}
