//! A paced socket lets the requests take their frames before more are read.
//!
//! h2 reads for as long as the socket has bytes, and closes a connection on which too many short frames wait.
//! Without pauses, a fast client that writes its body line by line would reach that limit.
//! actix-http reads likewise, and each connection would keep the large buffer that one long body has filled.

use core::pin::Pin;
use core::task::{Context, Poll, ready};
use std::io::{self, IoSlice};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::http2::ArrivingHeads;

/// The bytes after which reading pauses. With the rest of a TLS record they hold fewer frames than may wait.
const TURN_BYTES: usize = 16 << 10;

pub(super) struct Paced<S> {
    socket: S,
    /// The bytes that were read since the last pause.
    read_bytes: usize,
    /// In HTTP/2, reading also pauses while a long head waits for memory.
    heads: Option<ArrivingHeads>,
}

impl<S> Paced<S> {
    pub(super) fn new(socket: S, heads: Option<ArrivingHeads>) -> Self {
        Self { socket, read_bytes: 0, heads }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Paced<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.read_bytes >= TURN_BYTES {
            self.read_bytes = 0;
            task.waker().wake_by_ref();
            return Poll::Pending;
        }
        if let Some(heads) = &self.heads {
            ready!(heads.poll_room(task))?;
        }
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.socket).poll_read(task, buffer);
        self.read_bytes += buffer.filled().len() - before;
        if let Some(heads) = &mut self.heads {
            heads.advance(&buffer.filled()[before..]);
        }
        if polled.is_pending() {
            self.read_bytes = 0;
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Paced<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(task, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(task, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(task)
    }
}
