//! A client that stops reading must not keep its memory from others. These tests move the clock of its worker.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]

use std::net::{SocketAddr, TcpListener};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio::time::{advance, pause, resume};
use tombolo_api::mount::{Admission, Socket, SocketService};
use tombolo_api::{Listeners, ServedRegion, Servers};
use tombolo_redis::Redis;
use tombolo_region::Region;
use tombolo_region::memory::Purpose;
use tombolo_settings::{Listener, Settings};
use tombolo_storage::disk::RealDisk;

/// The size of the kernel's buffers, which must not take a whole reply.
const SOCKET_BYTES: u32 = 4 << 10;

#[derive(Debug)]
struct WatchedRedis {
    redis: Arc<dyn SocketService>,
    worker: OnceLock<Handle>,
    closed: AtomicUsize,
}

impl SocketService for WatchedRedis {
    fn serve(self: Arc<Self>, socket: Socket, admission: Admission) -> LocalBoxFuture<'static, ()> {
        self.worker.get_or_init(Handle::current);
        Box::pin(async move {
            Arc::clone(&self.redis).serve(socket, admission).await;
            self.closed.fetch_add(1, Ordering::SeqCst);
        })
    }
}

struct TestServer {
    region: Region,
    servers: Servers,
    _served: ServedRegion,
    service: Arc<WatchedRedis>,
    address: SocketAddr,
    _directory: TempDir,
}

impl TestServer {
    async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut settings = Settings::for_region("us-east".parse().unwrap(), directory.path());
        settings.listen.replication = "127.0.0.1:0".parse().unwrap();
        settings.journal.segment_bytes = 1 << 20;
        settings.region.memory_bytes_max = 1 << 30;
        settings.http.workers = 1;
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_send_buffer_size(SOCKET_BYTES).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = socket.local_addr().unwrap();
        let redis = vec![(
            settings.space_name(),
            Listener::Redis,
            socket.listen(8).unwrap().into_std().unwrap(),
        )];
        let [api, admin] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let listeners = Listeners { api, admin, redis };
        let disk = Arc::new(RealDisk::open(directory.path()).unwrap());
        let region = Region::start_on(disk, settings).await.unwrap();
        let redis = Redis::start(&region.restricted());
        let service = Arc::new(WatchedRedis { redis, worker: OnceLock::new(), closed: 0.into() });
        let servers = Servers::open(region.process(), region.settings(), listeners).unwrap();
        let dispatcher = servers.dispatcher(region.settings(), None);
        let serving = dispatcher.serve(region.clone(), Vec::new(), Some(service.clone()));
        Self { region, servers, _served: serving, service, address, _directory: directory }
    }

    async fn connect(&self) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(SOCKET_BYTES).unwrap();
        socket.set_nodelay(true).unwrap();
        socket.connect(self.address).await.unwrap()
    }

    /// Sends a `PING` in each second of the worker's clock. Returns the number of closed connections.
    async fn ping_for_a_minute(&self, client: &mut TcpStream) -> usize {
        for _ in 0..60 {
            // This fails once the connection is closed.
            client.write_all(b"PING\r\n").await.ok();
            let tick = self.service.worker.get().unwrap().spawn(async {
                pause();
                advance(Duration::from_secs(1)).await;
                resume();
            });
            tick.await.unwrap();
        }
        self.service.closed.load(Ordering::SeqCst)
    }

    async fn assert_closes_only_while_others_wait(self, mut client: TcpStream) {
        assert_eq!(self.ping_for_a_minute(&mut client).await, 0);
        let budget = self.region.memory();
        let held_bytes = || budget.usage(Purpose::RedisBuffers).bytes;
        assert!(held_bytes() > 0);
        let all_bytes = budget.total().bytes_max;
        let _running = budget.account().try_reserve(Purpose::Work, all_bytes / 2).unwrap();
        let account = budget.account();
        let mut waiting = pin!(account.reserve(Purpose::Work, all_bytes));
        assert!(waiting.as_mut().now_or_never().is_none());
        assert_eq!(self.ping_for_a_minute(&mut client).await, 1);
        assert_eq!(held_bytes(), 0);
        self.servers.stop().await.unwrap();
        self.region.stop().await;
    }
}

/// Sends a command, and reads only as much of its reply as is `expected`.
async fn call(client: &mut TcpStream, words: &[&str], expected: &str) {
    let words: Vec<_> = words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
    let request = format!("*{}\r\n{}", words.len(), words.concat());
    client.write_all(request.as_bytes()).await.unwrap();
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).await.unwrap();
    assert_eq!(String::from_utf8_lossy(&reply), expected);
}

#[actix_rt::test]
async fn pings_do_not_keep_an_unread_reply_while_others_wait() {
    let server = TestServer::start().await;
    let mut client = server.connect().await;
    call(&mut client, &["ECHO", &"v".repeat(900_000)], "$900000").await;
    server.assert_closes_only_while_others_wait(client).await;
}

#[actix_rt::test]
async fn a_subscriber_with_unread_messages_is_closed_while_others_wait() {
    let server = TestServer::start().await;
    let mut subscriber = server.connect().await;
    call(&mut subscriber, &["SUBSCRIBE", "news"], "*3").await;
    let mut publisher = server.connect().await;
    for _ in 0..100 {
        call(&mut publisher, &["PUBLISH", "news", &"v".repeat(8_000)], ":1\r\n").await;
    }
    server.assert_closes_only_while_others_wait(subscriber).await;
}
