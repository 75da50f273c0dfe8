//! A client stream gives each request head a deadline.
//!
//! actix-http times only a connection's first head, so one byte of a second would hold it forever.
//! `http.keep_alive_s` bounds the time between requests, and `http.body_timeout_ms` the time for a body.
//!
//! Some clients send an empty line after a body. actix-http then stops its idle timer, so this stream takes
//! over.

use core::cell::Cell;
use core::pin::Pin;
use core::task::{Context, Poll, ready};
use core::time::Duration;
use std::io;
use std::rc::Rc;

use actix_web::rt::time::{Sleep, sleep};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::framing::Framing;

/// The longest waits for a client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// From the first byte of a head to its last.
    pub(super) head: Duration,
    /// From an empty line to the first byte of the next head.
    pub(super) idle: Duration,
}

/// A flag that is set once the connection has left HTTP. It then has no heads.
pub(super) type Upgraded = Rc<Cell<bool>>;

#[derive(Debug)]
pub(super) struct ClientStream<S, D> {
    /// The facts about the connection that its requests need.
    pub(super) data: D,
    pub(super) upgraded: Upgraded,
    stream: S,
    framing: Framing,
    timeouts: Timeouts,
    /// The deadline for the next head to begin or the current one to end. It is set once a read must wait.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl<S, D> ClientStream<S, D> {
    pub(super) fn new(stream: S, timeouts: Timeouts, data: D) -> Self {
        let upgraded = Upgraded::default();
        Self { data, upgraded, stream, framing: Framing::default(), timeouts, deadline: None }
    }

    /// Returns the timeout that this stream enforces at its current position.
    fn timeout(&self) -> Option<Duration> {
        if self.framing.is_within_head() {
            return Some(self.timeouts.head);
        }
        self.framing.is_after_empty_lines().then_some(self.timeouts.idle)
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
        if client.upgraded.get() {
            return Pin::new(&mut client.stream).poll_read(task, buffer);
        }
        let before = buffer.filled().len();
        match Pin::new(&mut client.stream).poll_read(task, buffer) {
            Poll::Pending => {
                let Some(timeout) = client.timeout() else { return Poll::Pending };
                let deadline = client.deadline.get_or_insert_with(|| Box::pin(sleep(timeout)));
                ready!(deadline.as_mut().poll(task));
                tracing::debug!("timed out waiting for a request's headers");
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Ok(())) => {
                if client.framing.advance(&buffer.filled()[before..]) {
                    client.deadline = None;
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
        Pin::new(&mut self.stream).poll_write(task, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(task)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::time::{Instant, timeout};

    use super::*;

    const HEAD_TIMEOUT: Duration = Duration::from_millis(50);
    const TIMEOUTS: Timeouts = Timeouts { head: HEAD_TIMEOUT, idle: Duration::from_mins(1) };
    const REQUEST: &[u8] = b"PUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\n1";

    /// Returns both ends of a connection, the client's first.
    fn connect() -> (DuplexStream, ClientStream<DuplexStream, ()>) {
        let (client, stream) = duplex(1 << 10);
        (client, ClientStream::new(stream, TIMEOUTS, ()))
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

    #[tokio::test]
    async fn after_an_empty_line_the_next_request_has_the_idle_time_to_begin() {
        let (mut client, mut server) = connect();
        let mut deadlines = Vec::new();
        let began = Instant::now();
        for sent in [&[REQUEST, b"\r\n"].concat()[..], b"\r\n"] {
            client.write_all(sent).await.unwrap();
            let read = timeout(3 * HEAD_TIMEOUT, server.read_to_end(&mut Vec::new())).await;
            assert!(read.is_err(), "the connection ended");
            deadlines.push(server.deadline.as_ref().unwrap().deadline());
        }
        assert!(deadlines[0] >= began + TIMEOUTS.idle);
        assert_eq!(deadlines[0], deadlines[1], "another empty line gives no more time");

        // The head's timeout applies from its first byte.
        client.write_all(b"G").await.unwrap();
        let read = timeout(TIMEOUTS.idle / 2, server.read_to_end(&mut Vec::new())).await;
        read.expect("the connection is held").unwrap();
    }

    #[tokio::test]
    async fn an_upgraded_connection_has_no_deadline() {
        let (mut client, mut server) = connect();
        server.upgraded.set(true);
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
