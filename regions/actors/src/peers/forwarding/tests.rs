//! These tests forward requests to a peer and check the replies.

use core::future::Future;
use core::pin::pin;
use core::task::{Context, Poll, Waker};
use core::time::Duration;

use tokio::net::TcpListener;
use tokio::time::timeout;
use tombolo_causality::{Incarnation, ReplicaId, VersionVector};
use tombolo_protocol::{Forward, Frame, Protocols, Welcome};
use tombolo_replication::StreamPosition;
use tombolo_replication::circuit_breaker::{BreakerFault, Cause};

use super::*;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::peers::links::{Breakers, Forwarder, Link, Links};

const BODY_BYTES_MAX: usize = 1 << 20;

/// A timeout that no test reaches.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Answers with a body of the given size, but never answers a `POST`.
#[derive(Debug)]
struct FixedSizeHandler(usize);

impl ForwardHandler for FixedSizeHandler {
    fn answer(self: Arc<Self>, _: RegionId, asked: ForwardRequest) -> ForwardAnswer {
        if asked.method == "POST" {
            return Box::pin(core::future::pending());
        }
        let body = vec![b'a'; self.0];
        Box::pin(async move { ForwardReply { body, ..ForwardReply::without_content(200) } })
    }
}

fn request() -> ForwardRequest {
    ForwardRequest {
        method: "GET".to_owned(),
        target: "/".to_owned(),
        headers: Vec::new(),
        body: Vec::new(),
        timeout: TIMEOUT,
    }
}

#[tokio::test]
async fn a_request_over_the_in_flight_limit_is_not_sent() {
    let (forwarder, mut jobs) =
        Forwarder::new(2, Arc::new(Breakers::new(RegionId::new("b").unwrap())));
    let mut task = Context::from_waker(Waker::noop());
    let mut first = pin!(forwarder.forward(request()));
    let mut second = pin!(forwarder.forward(request()));
    assert!(first.as_mut().poll(&mut task).is_pending());
    assert!(second.as_mut().poll(&mut task).is_pending());
    // Dequeued requests count until they are answered.
    let taken = [jobs.try_recv().unwrap(), jobs.try_recv().unwrap()];
    let third = forwarder.forward(request()).await;
    assert!(matches!(third, Err(ForwardError::NotSent)), "{third:?}");

    drop(taken);
    let unanswered = first.as_mut().poll(&mut task);
    assert!(matches!(unanswered, Poll::Ready(Err(ForwardError::Unanswered))), "{unanswered:?}");
    let mut fourth = pin!(forwarder.forward(request()));
    assert!(fourth.as_mut().poll(&mut task).is_pending());
}

fn server(link: Arc<Link>, handler: &Arc<dyn ForwardHandler>) -> ForwardServer {
    let handlers = ForwardHandlers::default();
    handlers.set_request_handler(handler);
    ForwardServer {
        link,
        handlers,
        thread: crate::host::Thread::current(),
        in_flight_max: 1,
        request_bytes_max: HELLO_BYTES_MAX,
        answer_bytes_max: BODY_BYTES_MAX,
        timeout_max: TIMEOUT,
        silence_max: TIMEOUT,
    }
}

/// Returns the reply from a peer whose handler produces `bytes` bytes.
async fn answered(method: &str, bytes: usize) -> Result<ForwardReply, ForwardError> {
    with_peer(bytes, async |forwarder, _| forwarder.forward(with_method(method)).await).await
}

fn with_method(method: &str) -> ForwardRequest {
    ForwardRequest { method: method.to_owned(), ..request() }
}

/// Runs `test` against a server that accepts one connection and one request at a time. The client allows two.
async fn with_peer<T>(bytes: usize, test: impl AsyncFnOnce(&Forwarder, &Breakers) -> T) -> T {
    let replica = |name| ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
    let (own, peer) = (replica("a"), replica("b"));
    let socket = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = ("127.0.0.1".to_owned(), socket.local_addr().unwrap().port());
    let links = Arc::new(Links::plain(own.region));
    let link = links.add(peer.region, address.clone(), None, false);
    let breakers = Arc::clone(&link.breakers);
    let (forwarder, jobs) = Forwarder::new(2, Arc::clone(&breakers));
    let client = ForwardClient {
        cluster: "test".to_owned(),
        own,
        link,
        links,
        jobs,
        dial_timeout: TIMEOUT,
        silence_max: TIMEOUT,
        frame_bytes_max: BODY_BYTES_MAX + HELLO_BYTES_MAX,
    };
    let handler: Arc<dyn ForwardHandler> = Arc::new(FixedSizeHandler(bytes));
    let link = Links::plain(peer.region).add(own.region, address, None, false);
    let answering = server(link, &handler);
    let serving = async {
        let (stream, _) = socket.accept().await.unwrap();
        let (read, write) = stream.into_split();
        let mut reader = FrameReader::new(Box::new(read));
        let mut writer = FrameWriter::new(Box::new(write));
        let hello = reader.read(HELLO_BYTES_MAX, TIMEOUT).await;
        assert!(matches!(hello, Ok(Frame::Hello(_))), "{hello:?}");
        let welcome = Welcome {
            replica: peer,
            protocol: Protocols::SUPPORTED.max,
            vector: VersionVector::new(),
            horizon: VersionVector::new(),
            dialer_position: StreamPosition::default(),
            knows_more_members: false,
        };
        writer.write(&Frame::Welcome(welcome)).await.unwrap();
        // The client may close the connection before the test has seen why.
        answering.run(reader, writer).await;
        core::future::pending().await
    };
    tokio::select! {
        biased;
        result = test(&forwarder, &breakers) => result,
        () = client.run() => panic!("nobody asks any more"),
        never = serving => never,
    }
}

#[actix_rt::test]
async fn an_oversized_answer_makes_a_write_unknown_and_a_read_retryable() {
    let whole = answered("PUT", BODY_BYTES_MAX).await.unwrap();
    assert_eq!((whole.status, whole.body.len()), (200, BODY_BYTES_MAX));
    assert_eq!(answered("PUT", BODY_BYTES_MAX + 1).await, Err(ForwardError::Unanswered));
    assert_eq!(answered("GET", BODY_BYTES_MAX + 1).await, Ok(ForwardReply::without_content(503)));
}

#[actix_rt::test]
async fn a_request_that_comes_twice_is_not_done_twice() {
    let region = |name| RegionId::new(name).unwrap();
    let link = Links::plain(region("b")).add(region("a"), ("a".to_owned(), 1), None, false);
    let handler: Arc<dyn ForwardHandler> = Arc::new(FixedSizeHandler(1));
    let answering = server(link, &handler);
    let (near, far) = tokio::io::duplex(1 << 10);
    let ((read, write), (_kept_open, sending)) = (tokio::io::split(near), tokio::io::split(far));
    let mut client = FrameWriter::new(Box::new(sending));
    let ForwardRequest { target, headers, body, .. } = request();
    let method = "PUT".to_owned();
    let forward = Forward { request: 1, timeout_ms: 1_000, method, target, headers, body };
    for _ in 0..2 {
        client.write(&Frame::Forward(forward.clone())).await.unwrap();
    }
    let ended = answering.run(FrameReader::new(Box::new(read)), FrameWriter::new(Box::new(write)));
    let ended = ended.await.to_string();
    assert!(ended.contains("duplicate request id"), "{ended}");
}

const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Returns a link to `a`, and the server of a connection on which nothing arrives.
fn idle_server() -> (Arc<Link>, impl Future<Output = ConnectionError>) {
    let region = |name| RegionId::new(name).unwrap();
    let link = Links::plain(region("b")).add(region("a"), ("a".to_owned(), 1), None, false);
    let handler: Arc<dyn ForwardHandler> = Arc::new(FixedSizeHandler(1));
    let answering =
        ForwardServer { silence_max: SILENCE_MAX, ..server(Arc::clone(&link), &handler) };
    let ended = async {
        let (near, _kept_open) = tokio::io::duplex(1 << 10);
        let (read, write) = tokio::io::split(near);
        answering.run(FrameReader::new(Box::new(read)), FrameWriter::new(Box::new(write))).await
    };
    (link, ended)
}

#[actix_rt::test]
async fn a_silent_link_ends_a_connection_on_which_nothing_arrives() {
    tokio::time::pause();
    let (link, ended) = idle_server();
    let mut ended = pin!(ended);
    let silent = BreakerFault::new(Cause::Silence, "silent");
    // The connection has just been heard, so only the other one is cut.
    assert!(timeout(SILENCE_MAX / 4, &mut ended).await.is_err());
    link.breakers.link_down(&silent);
    assert!(timeout(SILENCE_MAX, &mut ended).await.is_err());

    link.breakers.link_up();
    link.breakers.link_down(&silent);
    let ended = timeout(SILENCE_MAX, ended).await;
    assert!(matches!(ended, Ok(ConnectionError::Silent)), "{ended:?}");
}

#[actix_rt::test]
async fn the_silence_of_the_inbound_replication_connection_ends_it_too() {
    tokio::time::pause();
    let (link, ended) = idle_server();
    let mut ended = pin!(ended);
    let (inbound, _outbox) = link.open_outbox(ReplicaId::new(link.peer, Incarnation(1)));
    assert!(timeout(SILENCE_MAX, &mut ended).await.is_err());
    link.record_inbound_silence(inbound, true);
    let ended = timeout(SILENCE_MAX, ended).await;
    assert!(matches!(ended, Ok(ConnectionError::Silent)), "{ended:?}");
}

#[actix_rt::test]
async fn probes_pass_writes_that_wait() {
    with_peer(1, async |forwarder, _| {
        let mut task = Context::from_waker(Waker::noop());
        let [mut waits, mut refused] =
            [(); 2].map(|()| Box::pin(forwarder.forward(with_method("POST"))));
        assert!(waits.as_mut().poll(&mut task).is_pending());
        assert!(refused.as_mut().poll(&mut task).is_pending());
        assert_eq!(forwarder.forward(request()).await, Err(ForwardError::NotSent));
        assert!(forwarder.forward(with_method("PROBE")).await.is_ok());
        assert_eq!(refused.await, Ok(ForwardReply::without_content(503)));
    })
    .await;
}

#[actix_rt::test]
async fn silence_ends_requests_in_flight_and_later_ones_are_not_sent() {
    with_peer(1, async |forwarder, breakers| {
        let mut waits = pin!(forwarder.forward(with_method("POST")));
        assert!(waits.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        // The probe travels behind the write, so the write has arrived.
        forwarder.forward(with_method("PROBE")).await.unwrap();
        breakers.link_down(&BreakerFault::new(Cause::Silence, "silent"));
        assert_eq!(timeout(TIMEOUT / 2, waits).await, Ok(Err(ForwardError::Unanswered)));
        for method in ["PUT", "PROBE"] {
            assert_eq!(forwarder.forward(with_method(method)).await, Err(ForwardError::NotSent));
        }
    })
    .await;
}
