//! A paced socket lets the requests take their frames before more are read.
//!
//! h2 reads for as long as the socket has bytes, and closes a connection on which too many short frames wait.
//! Without pauses, a fast client that writes its body line by line would reach that limit.
//! actix-http reads likewise, and each connection would keep the large buffer that one long body has filled.
//!
//! It also tells the connection's memory when the client stops reading.

use core::pin::Pin;
use core::task::{Context, Poll, ready};
use std::io::{self, IoSlice};
use std::rc::Rc;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::connection_memory::ConnectionMemory;
use super::http2::ArrivingHeads;

/// The bytes after which reading pauses. With the rest of a TLS record they hold fewer frames than may wait.
const TURN_BYTES: usize = 16 << 10;

pub(super) struct Paced<S> {
    socket: S,
    memory: Rc<ConnectionMemory>,
    /// The bytes that were read since the last pause.
    read_bytes: usize,
    /// The request heads that arrive over HTTP/2. Reading also pauses while a long head waits for memory.
    heads: Option<ArrivingHeads>,
}

impl<S> Paced<S> {
    pub(super) fn new(
        socket: S,
        memory: &Rc<ConnectionMemory>,
        heads: Option<ArrivingHeads>,
    ) -> Self {
        Self { socket, memory: Rc::clone(memory), read_bytes: 0, heads }
    }

    fn note_stall<T>(&self, written: Poll<T>) -> Poll<T> {
        if written.is_pending() {
            self.memory.begin_stall();
        }
        written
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
        let written = Pin::new(&mut self.socket).poll_write(task, bytes);
        self.note_stall(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(task, parts);
        self.note_stall(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.socket).poll_flush(task);
        if flushed.is_ready() {
            self.memory.end_stall();
        }
        self.note_stall(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(task)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::io::{AsyncWriteExt as _, duplex};
    use tombolo_region::memory::MemoryBudget;

    use super::*;

    #[tokio::test]
    async fn full_buffers_count_in_the_budget_until_they_are_flushed() {
        let budget = MemoryBudget::unlimited();
        let shared = budget.clone();
        let (_client, socket) = duplex(8);
        let mut server = Paced::new(socket, &ConnectionMemory::new(move || shared.clone()), None);
        server.write_all(&[0; 8]).await.unwrap();
        assert_eq!(budget.total().bytes, 0);
        assert!(server.write_all(&[0]).now_or_never().is_none());
        assert_eq!(budget.total().bytes, 128 << 10);
        server.flush().await.unwrap();
        assert_eq!(budget.total().bytes, 0);
    }
}
