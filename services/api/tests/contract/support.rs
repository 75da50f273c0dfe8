//! The tests share a running region and a client that sends exactly the given bytes.

use std::fs;
use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Protocols, Welcome, encode_frame};
use tombolo_region::Region;
use tombolo_replication::StreamPosition;
use tombolo_settings::MemberSettings;
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;

use crate::engine;
use crate::space::{self, Front};

/// A test that hangs fails after this long.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The file that keeps a directory to one process.
const LOCK: &str = ".lock";

pub(crate) struct Running {
    pub(crate) api: SocketAddr,
    pub(crate) admin: SocketAddr,
    region: Region,
    pub(crate) front: Front,
    directory: TempDir,
}

/// A raw HTTP response.
#[derive(Debug)]
#[must_use]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: Vec<u8>,
}

impl Running {
    /// Starts `us-east` alone.
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    /// Starts `us-east` with changed settings.
    pub(crate) async fn start_with(set: impl FnOnce(&mut Settings)) -> Self {
        Self::start_fresh("us-east", None, set).await
    }

    /// Starts `us-east` with the table `before` and the unreachable peer `eu-west`.
    ///
    /// It reuses a directory and is confirmed once, because a new region orders no tables until its peers
    /// answer.
    pub(crate) async fn start_partitioned(set: impl FnOnce(&mut Settings)) -> Self {
        let before = Self::start().await;
        before.define("before", r#"{"type":"register"}"#).await;
        let directory = tempfile::tempdir().unwrap();
        move_files(before.stop().await.path(), directory.path());
        let set = |settings: &mut Settings| {
            settings.cluster.regions.push(peer_that_confirms_once("eu-west"));
            set(settings);
        };
        Self::start_in(directory, "us-east", None, set).await
    }

    /// Like `start_partitioned`, but a definition soon stops waiting for the peer.
    pub(crate) async fn start_partitioned_with_short_timeout() -> Self {
        let timeout = Duration::from_millis(750);
        Self::start_partitioned(|settings| {
            settings.replication.definition_timeout = timeout;
            engine::share_layers(settings);
        })
        .await
    }

    pub(crate) async fn start_as(name: &str, set: impl FnOnce(&mut Settings)) -> Self {
        Self::start_fresh(name, None, set).await
    }

    /// Starts `us-east` on `disk`.
    pub(crate) async fn start_on(disk: Arc<dyn Disk>, set: impl FnOnce(&mut Settings)) -> Self {
        Self::start_fresh("us-east", Some(disk), set).await
    }

    async fn start_fresh(
        name: &str,
        disk: Option<Arc<dyn Disk>>,
        set: impl FnOnce(&mut Settings),
    ) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), name, disk, set).await
    }

    async fn start_in(
        directory: TempDir,
        name: &str,
        disk: Option<Arc<dyn Disk>>,
        set: impl FnOnce(&mut Settings),
    ) -> Self {
        let name = RegionId::new(name).unwrap();
        let mut settings = Settings::for_region(name, directory.path());
        settings.listen.replication = "127.0.0.1:0".parse().unwrap();
        settings.cluster.regions = vec![absent(name.as_str())];
        settings.http.workers = 1;
        settings.journal.segment_bytes = 1 << 20;
        if disk.is_none() {
            engine::select(&mut settings);
        }
        set(&mut settings);
        let given = settings.clone();
        space::select(&mut settings);
        let region = match disk {
            Some(disk) => Region::start_on(disk, settings).await.unwrap(),
            None => Box::pin(engine::start(settings)).await.with_text(Arc::new(tombolo_text::Yrs)),
        };
        let front = Box::pin(Front::start(&region, given)).await;
        let [api, admin] = *front.addresses.last().unwrap();
        Self { api, admin, region, front, directory }
    }

    /// Starts `us-east` with the register table `reg` and the counter table `cnt`.
    pub(crate) async fn with_tables() -> Self {
        let running = Self::start().await;
        running.define("reg", r#"{"type":"register"}"#).await;
        running.define("cnt", r#"{"type":"counter"}"#).await;
        running
    }

    pub(crate) async fn define(&self, table: &str, definition: &str) {
        let reply = self.put(&format!("/v1/tables/{table}"), definition).await;
        assert_eq!(reply.status, 201, "{reply:?}");
    }

    /// Defines a table that the unreachable peer cannot confirm.
    pub(crate) async fn define_pending(&self, table: &str, definition: &str) {
        let reply = self.put(&format!("/v1/tables/{table}"), definition).await;
        assert_eq!(reply.refusal(), refused(503, "definition_pending"));
    }

    pub(crate) async fn get(&self, path: &str) -> Reply {
        self.call("GET", path, "", "").await
    }

    pub(crate) async fn delete(&self, path: &str) -> Reply {
        self.call("DELETE", path, "", "").await
    }

    pub(crate) async fn put(&self, path: &str, body: &str) -> Reply {
        self.call("PUT", path, "Content-Type: application/json\r\n", body).await
    }

    pub(crate) async fn patch(&self, path: &str, body: &str) -> Reply {
        self.call("PATCH", path, "Content-Type: application/json\r\n", body).await
    }

    /// Sends a request with these header lines to the API listener.
    pub(crate) async fn call(&self, method: &str, path: &str, headers: &str, body: &str) -> Reply {
        call(self.api, method, path, headers, body).await
    }

    /// Returns the region, for setups that would take too many requests.
    pub(crate) fn region(&self) -> &Region {
        &self.region
    }

    /// Returns the region of `default`, which keeps the tokens.
    pub(crate) fn default_region(&self) -> &Region {
        self.front.default.as_ref().map_or(&self.region, |(region, _)| region)
    }

    /// Stops the servers and the region, and returns the data directory.
    pub(crate) async fn stop(self) -> TempDir {
        self.front.stop().await;
        self.region.stop().await;
        self.directory
    }
}

/// Moves a stopped region's files away from its lock, which lasts until its last thread ends. A copy would
/// not count as cleanly stopped.
fn move_files(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        if name != LOCK {
            fs::rename(from.join(&name), to.join(&name)).unwrap();
        }
    }
}

/// Returns an address that refuses connections. The process holds its port until it exits.
pub(crate) fn reserved_address() -> SocketAddr {
    let socket = TcpSocket::new_v4().unwrap();
    // The test itself may still listen on the port.
    socket.set_reuseaddr(true).unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    Box::leak(Box::new(socket)).local_addr().unwrap()
}

/// Returns a member that refuses connections.
pub(crate) fn absent(name: &str) -> MemberSettings {
    let name = RegionId::new(name).unwrap();
    MemberSettings { name, replication: reserved_address().into() }
}

/// Returns a member that answers one hello with an empty vector, and then refuses connections.
fn peer_that_confirms_once(name: &str) -> MemberSettings {
    let name = RegionId::new(name).unwrap();
    let listener = TcpListener::bind(reserved_address()).unwrap();
    let replication = listener.local_addr().unwrap().into();
    let welcome = encode_frame(&Frame::Welcome(Welcome {
        replica: ReplicaId::new(name, Incarnation(1)),
        protocol: Protocols::SUPPORTED.max,
        vector: VersionVector::new(),
        horizon: VersionVector::new(),
        dialer_position: StreamPosition::default(),
        knows_more_members: false,
    }));
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        drop(listener);
        stream.write_all(&welcome.unwrap()).unwrap();
        // Closing with unread bytes would reset the connection.
        io::copy(&mut stream, &mut io::sink()).ok();
    });
    MemberSettings { name, replication }
}

/// Sends a request with these header lines to `address`.
pub(crate) async fn call(
    address: SocketAddr,
    method: &str,
    path: &str,
    headers: &str,
    body: &str,
) -> Reply {
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\
         Content-Length: {length}\r\n{headers}\r\n{body}"
    );
    let mut reply = exchange(address, request.as_bytes()).await;
    let receiver = space::receiver(path);
    assert_eq!(reply.header("tombolo-region"), Some(receiver), "{reply:?}");
    // An outsider refuses a foreign page itself.
    let is_foreign = reply.status == 403 && reply.text().contains("foreign_origin");
    let server = if is_foreign { receiver } else { "us-east" };
    assert_eq!(reply.header("tombolo-served-by"), Some(server), "{reply:?}");
    assert!(reply.header("tombolo-session").is_some_and(|token| !token.is_empty()), "{reply:?}");
    if path == "/metrics" {
        reply.body = space::unlabelled(reply.text()).into();
    }
    reply
}

/// Sends bytes and reads one response. It does not wait for the close, because the server may linger.
pub(crate) async fn exchange(address: SocketAddr, request: &[u8]) -> Reply {
    Reply::parse(&read_until(address, request, is_complete).await)
}

/// Sends bytes and reads all answers, until the connection is closed.
pub(crate) async fn exchange_all(address: SocketAddr, request: &[u8]) -> Reply {
    Reply::parse(&read_until(address, request, |_| false).await)
}

async fn read_until(address: SocketAddr, request: &[u8], enough: fn(&[u8]) -> bool) -> Vec<u8> {
    let request = &space::addressed(request);
    let exchanged = tokio::time::timeout(TIMEOUT, async {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let (mut reader, mut writer) = stream.split();
        let mut answer = Vec::new();
        let read =
            async { while !enough(&answer) && reader.read_buf(&mut answer).await.unwrap() > 0 {} };
        // Write and read concurrently, because the server may answer early.
        let ((), written) = tokio::join!(read, writer.write_all(request));
        written.unwrap();
        answer
    });
    exchanged.await.unwrap()
}

/// Returns true once the response has its declared length.
fn is_complete(answer: &[u8]) -> bool {
    let Some(end) = head_end(answer) else { return false };
    let reply = Reply::parse(answer);
    let length = reply.header("content-length").map(|length| length.parse::<usize>().unwrap());
    length.is_some_and(|length| answer.len() >= end + 4 + length)
}

fn head_end(answer: &[u8]) -> Option<usize> {
    answer.windows(4).position(|window| window == b"\r\n\r\n")
}

impl Reply {
    fn parse(answer: &[u8]) -> Self {
        let end = head_end(answer);
        assert!(end.is_some(), "no HTTP: {:?}", String::from_utf8_lossy(answer));
        let end = end.unwrap();
        let head = String::from_utf8(answer[..end].to_vec()).unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Self { status, head, body: answer[end + 4..].to_vec() }
    }

    /// Skips a `100 Continue`.
    pub(crate) fn after_interim(self) -> Self {
        if self.status == 100 { Self::parse(&self.body) } else { self }
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().skip(1).find_map(|line| {
            let (key, value) = line.split_once(": ")?;
            key.eq_ignore_ascii_case(name).then_some(value)
        })
    }

    pub(crate) fn text(&self) -> &str {
        core::str::from_utf8(&self.body).unwrap()
    }

    #[track_caller]
    pub(crate) fn assert_success(&self) {
        assert!(matches!(self.status, 200..300), "{self:?}");
    }

    /// The body of a success.
    pub(crate) fn json(&self) -> Value {
        assert!(self.status < 300, "{self:?}");
        assert_eq!(self.header("content-type"), Some("application/json"), "{self:?}");
        serde_json::from_slice(&self.body).unwrap()
    }

    /// Status and code of a refusal, whose form is checked.
    pub(crate) fn refusal(&self) -> (u16, String) {
        let problem = self.problem();
        (self.status, problem["code"].as_str().unwrap().to_owned())
    }

    /// The body of a refusal, whose form is checked.
    pub(crate) fn problem(&self) -> Value {
        assert!(self.status >= 400, "{self:?}");
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{self:?}");
        let problem: Value = serde_json::from_slice(&self.body).unwrap();
        let code = problem["code"].as_str().unwrap();
        assert_eq!(problem["type"], format!("urn:tombolo:problem:{code}"));
        assert_eq!(problem["status"], self.status);
        assert!(problem["title"].as_str().is_some_and(|title| !title.is_empty()));
        assert!(problem["detail"].as_str().is_some_and(|detail| !detail.is_empty()));
        assert!(problem["retryable"].is_boolean());
        let outcome = problem["outcome"].as_str().unwrap();
        assert!(["not_applied", "applied_locally", "unknown"].contains(&outcome), "{outcome}");
        problem
    }
}

pub(crate) fn refused(status: u16, code: &str) -> (u16, String) {
    (status, code.to_owned())
}
