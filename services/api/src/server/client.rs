//! A client stream gives each request head a deadline, and keeps it from the library until there is memory for it.
//!
//! The head timer of actix-http runs while the process is frozen, and its 408 has no body. So that timer is off, and
//! this stream writes the 408.
//! `http.keep_alive_s` bounds the time between requests, and `http.body_timeout_ms` the time for a body.
//!
//! Some clients send an empty line after a body. actix-http then stops its idle timer, so this stream takes
//! over.

use core::pin::Pin;
use core::task::{Context, Poll, ready};
use core::time::Duration;
use std::io;
use std::rc::Rc;
use std::time::SystemTime;

use actix_web::body::MessageBody as _;
use actix_web::http::header::HttpDate;
use futures_util::future::LocalBoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection_memory::ConnectionMemory;
use super::pipelining::Pipelining;
use crate::http::client_timer::ClientTimer;
use crate::http::reply::ResponseHeaders;
use crate::problem::Problem;

/// The longest waits for a client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// From the first byte of a head to its last. For a connection's first head, it counts from the connection's start.
    pub(super) head: Duration,
    /// From an empty line to the first byte of the next head.
    pub(super) idle: Duration,
}

pub(super) struct ClientStream<S, D> {
    /// The facts about the connection that its requests need.
    pub(super) data: D,
    pub(super) pipelining: Pipelining,
    stream: S,
    timeouts: Timeouts,
    /// The deadline for the next head to begin or the current one to end. It is set once a read must wait.
    deadline: Option<LocalBoxFuture<'static, ()>>,
    responses: Rc<ResponseHeaders>,
    /// The unsent rest of the 408. It is set once a deadline has passed, and nothing is read after that.
    refusal: Option<Vec<u8>>,
}

impl<S, D> ClientStream<S, D> {
    pub(super) fn new(
        stream: S,
        timeouts: Timeouts,
        memory: Rc<ConnectionMemory>,
        responses: Rc<ResponseHeaders>,
        data: D,
    ) -> Self {
        let pipelining = Pipelining::new(memory);
        Self { data, pipelining, stream, timeouts, deadline: None, responses, refusal: None }
    }

    /// Returns the timeout that this stream enforces at its current position.
    fn timeout(&self) -> Option<Duration> {
        if self.awaits_first_head() || self.pipelining.framing.is_within_head() {
            return Some(self.timeouts.head);
        }
        self.pipelining.framing.is_after_empty_lines().then_some(self.timeouts.idle)
    }

    fn awaits_first_head(&self) -> bool {
        self.pipelining.framing.heads() == 0
    }

    /// Returns the response to a late head, as HTTP/1.1.
    fn encode_refusal(&self) -> Vec<u8> {
        let problem = Problem::HeadTimeout { timeout: self.timeouts.head };
        let (head, body) = problem.reply(&self.responses).into_parts();
        // A problem's body is never a stream.
        let body = body.try_into_bytes().unwrap_or_default();
        let mut bytes = format!(
            "HTTP/1.1 {}\r\ncontent-length: {}\r\nconnection: close\r\ndate: {}\r\n",
            head.status(),
            body.len(),
            HttpDate::from(SystemTime::now()),
        )
        .into_bytes();
        for (name, value) in head.headers() {
            bytes.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        bytes.extend(b"\r\n");
        bytes.extend(body);
        bytes
    }
}

impl<S: AsyncRead + Unpin, D> ClientStream<S, D> {
    /// Reads the next bytes. The stream ends at a long head that has got no memory.
    fn poll_bytes(
        &mut self,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let head_bytes = self.pipelining.framing.head_bytes();
        let room = ready!(self.pipelining.progress.memory.poll_head(task, head_bytes));
        if room.is_err() || self.pipelining.read_withheld(buffer) {
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(task, buffer)
    }
}

impl<S: AsyncRead + Unpin, D: Unpin> AsyncRead for ClientStream<S, D> {
    /// Reports the end of the stream once a head is late. Pending responses are still sent.
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let client = &mut *self;
        if client.pipelining.progress.is_upgraded.get() {
            return client.poll_bytes(task, buffer);
        }
        if client.refusal.is_some() {
            return Poll::Ready(Ok(()));
        }
        if client.pipelining.is_paused() {
            return Poll::Pending;
        }
        let before = buffer.filled().len();
        match client.poll_bytes(task, buffer) {
            Poll::Pending => {
                let Some(timeout) = client.timeout() else { return Poll::Pending };
                let deadline = client.deadline.get_or_insert_with(|| {
                    Box::pin(async move { ClientTimer::start(timeout).expiry().await })
                });
                ready!(deadline.as_mut().poll(task));
                tracing::debug!("timed out waiting for a request's headers");
                client.refusal = Some(client.encode_refusal());
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Ok(())) => {
                if client.pipelining.admit(buffer, before) && !client.awaits_first_head() {
                    client.deadline = None;
                }
                if client.pipelining.is_paused() && buffer.filled().len() == before {
                    return Poll::Pending;
                }
                Poll::Ready(Ok(()))
            }
            failed @ Poll::Ready(Err(_)) => failed,
        }
    }
}

impl<S: AsyncWrite + Unpin, D: Unpin> AsyncWrite for ClientStream<S, D> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(task, bytes);
        self.pipelining.is_stalled |= written.is_pending();
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(task);
        match flushed {
            Poll::Ready(_) => self.pipelining.flushed(task),
            Poll::Pending => self.pipelining.is_stalled = true,
        }
        ready!(flushed)?;
        if self.pipelining.progress.closes_after_flush.get() {
            ready!(self.as_mut().poll_shutdown(task))?;
            self.pipelining.progress.closes_after_flush.set(false);
        }
        Poll::Ready(Ok(()))
    }

    /// Sends the 408 first, if the late head was the connection's first. A client could take a later one for the
    /// answer to another request.
    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        let client = &mut *self;
        while client.pipelining.progress.answered.get() == 0
            && let Some(refusal) = client.refusal.as_mut().filter(|refusal| !refusal.is_empty())
        {
            let written = ready!(Pin::new(&mut client.stream).poll_write(task, refusal))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            refusal.drain(..written);
        }
        Pin::new(&mut client.stream).poll_shutdown(task)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::time::{Instant, advance, timeout};
    use tombolo_causality::RegionId;
    use tombolo_region::memory::{MemoryBudget, Purpose};

    use super::*;

    const HEAD_TIMEOUT: Duration = Duration::from_millis(50);
    const TIMEOUTS: Timeouts = Timeouts { head: HEAD_TIMEOUT, idle: Duration::from_mins(1) };
    const REQUEST: &[u8] = b"PUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\n1";

    /// Returns both ends of a connection, the client's first.
    fn connect() -> (DuplexStream, ClientStream<DuplexStream, ()>) {
        let (client, stream) = duplex(1 << 10);
        let full = || MemoryBudget::unlimited().with_cap(Purpose::Connections, 0);
        let responses = Rc::new(ResponseHeaders::new(RegionId::new("a").unwrap()));
        (client, ClientStream::new(stream, TIMEOUTS, ConnectionMemory::new(full), responses, ()))
    }

    /// Returns the number of requests that can be read at once.
    fn read_requests(server: &mut ClientStream<DuplexStream, ()>) -> usize {
        let mut received = Vec::new();
        assert!(server.read_to_end(&mut received).now_or_never().is_none());
        let count = received.len() / REQUEST.len();
        assert_eq!(received, REQUEST.repeat(count));
        count
    }

    #[tokio::test]
    async fn pipelined_requests_wait_for_the_answers_to_earlier_ones() {
        let (mut client, mut server) = connect();
        client.write_all(&REQUEST.repeat(8)).await.unwrap();
        let mut answered = 0;
        while answered < 8 {
            let count = read_requests(&mut server);
            assert!((1..=5).contains(&count), "{count} requests at once");
            answered += count as u64;
            server.pipelining.progress.answered.set(answered);
            server.flush().await.unwrap();
        }
    }

    #[tokio::test]
    async fn no_request_begins_while_the_client_takes_no_answers() {
        let (mut client, mut server) = connect();
        assert!(server.write_all(&[0; 2 << 10]).now_or_never().is_none());
        client.write_all(REQUEST).await.unwrap();
        assert_eq!(read_requests(&mut server), 0);
        server.flush().await.unwrap();
        assert_eq!(read_requests(&mut server), 1);
    }

    #[tokio::test]
    async fn a_stalled_head_ends_the_connection() {
        for partial_head in [&b"G"[..], b"\r\nG", b"GET / HTTP/1.1\r\nHost: a\r\n"] {
            let (mut client, mut server) = connect();
            let began = Instant::now();
            client.write_all(&[REQUEST, partial_head].concat()).await.unwrap();
            let mut received = Vec::new();
            server.read_to_end(&mut received).await.unwrap();
            assert_eq!(received, [REQUEST, partial_head].concat());
            assert!(began.elapsed() >= HEAD_TIMEOUT);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_first_head_gets_a_problem() {
        for partial_head in [&b""[..], b"\r\n", b"GET / HT"] {
            let (mut client, mut server) = connect();
            let began = Instant::now();
            timeout(HEAD_TIMEOUT / 2, server.read_u8()).await.unwrap_err();
            client.write_all(partial_head).await.unwrap();
            server.read_to_end(&mut Vec::new()).await.unwrap();
            assert_eq!(began.elapsed(), HEAD_TIMEOUT);
            client.write_all(REQUEST).await.unwrap();
            assert_eq!(server.read(&mut [0]).await.unwrap(), 0, "a refused request is read");

            server.shutdown().await.unwrap();
            let mut answer = String::new();
            client.read_to_string(&mut answer).await.unwrap();
            let (head, body) = answer.split_once("\r\n\r\n").unwrap();
            let length = body.len();
            let start = format!("HTTP/1.1 408 Request Timeout\r\ncontent-length: {length}\r\n");
            assert!(
                head.starts_with(&start) && head.contains("application/problem+json"),
                "{head}"
            );
            let body: serde_json::Value = serde_json::from_str(body).unwrap();
            assert_eq!([&body["code"], &body["outcome"]], ["head_timeout", "not_applied"]);
            assert_eq!(body["retryable"], true);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_head_outlasts_a_freeze() {
        let (mut client, mut server) = connect();
        assert_eq!(read_requests(&mut server), 0);
        advance(100 * HEAD_TIMEOUT).await;
        // A process that thaws sees its timers before it sees the bytes of its sockets.
        assert_eq!(read_requests(&mut server), 0);
        client.write_all(REQUEST).await.unwrap();
        assert_eq!(read_requests(&mut server), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_empty_line_the_next_request_has_the_idle_time_to_begin() {
        // Another empty line gives no more time. The head's timeout applies from its first byte.
        let half = TIMEOUTS.idle / 2;
        for (next, time_left) in [(&b"\r\n"[..], half), (b"G", HEAD_TIMEOUT)] {
            let (mut client, mut server) = connect();
            client.write_all(&[REQUEST, b"\r\n"].concat()).await.unwrap();
            let read = timeout(half, server.read_to_end(&mut Vec::new())).await;
            assert!(read.is_err(), "the connection ended");
            let began = Instant::now();
            client.write_all(next).await.unwrap();
            server.read_to_end(&mut Vec::new()).await.unwrap();
            assert_eq!(began.elapsed(), time_left);
        }
    }

    #[tokio::test]
    async fn an_upgraded_connection_has_no_deadline() {
        let (mut client, mut server) = connect();
        server.pipelining.progress.is_upgraded.set(true);
        client.write_all(b"G").await.unwrap();
        let read = timeout(3 * HEAD_TIMEOUT, server.read_to_end(&mut Vec::new())).await;
        assert!(read.is_err(), "the connection ended");
    }

    #[tokio::test]
    async fn trailers_do_not_affect_the_next_request() {
        let (mut client, mut server) = connect();
        let sent = b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n\
            0\r\nX: y\r\nContent-Length: 999999999999\r\n\r\nG";
        client.write_all(sent).await.unwrap();
        let mut received = Vec::new();
        let read = timeout(100 * HEAD_TIMEOUT, server.read_to_end(&mut received)).await;
        read.expect("the connection is held").unwrap();
        assert_eq!(received, sent);
    }

    #[tokio::test]
    async fn between_requests_and_within_a_body_there_is_no_deadline_for_heads() {
        for sent in [REQUEST, &REQUEST[..REQUEST.len() - 1]] {
            let (mut client, mut server) = connect();
            client.write_all(sent).await.unwrap();
            let read = timeout(3 * HEAD_TIMEOUT, server.read_to_end(&mut Vec::new())).await;
            assert!(read.is_err(), "the connection ended");
        }
    }
}
