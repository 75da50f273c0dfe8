//! Many clients send a whole pipeline before they read a reply. A server that stops reading until it has sent its replies
//! would deadlock with them. So this socket buffers both directions, and reads while replies wait.

use core::pin::{Pin, pin};
use core::task::{Context, Poll, ready};
use std::io;

use tokio::io::{AsyncReadExt as _, AsyncWrite as _};
use tombolo_api::mount::Socket;
use tombolo_resp::{Bytes, Parser, Protocol, Reply, RespLimits, RespRequestError};

/// The size of a buffer at rest.
const BUFFER_BYTES: usize = 16 << 10;

/// No further command runs while more than this is unsent.
const UNSENT_BYTES: usize = 64 << 10;

pub(crate) struct BufferedSocket {
    socket: Socket,
    parser: Parser,
    input: Buffer,
    output: Buffer,
    /// False if the input holds no whole request.
    pub(crate) has_input: bool,
    /// True once the client sends no more.
    pub(crate) has_ended: bool,
}

#[derive(Default)]
struct Buffer {
    bytes: Vec<u8>,
    /// The number of bytes that are consumed.
    start: usize,
}

impl Buffer {
    fn rest(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    fn consume(&mut self, count: usize) {
        self.start += count;
        // The rest moves only once half is consumed, so each byte is copied about once.
        if count > 0 && self.start >= self.rest().len() {
            self.bytes.drain(..self.start);
            self.start = 0;
            self.bytes.shrink_to(BUFFER_BYTES + 2 * self.bytes.len());
        }
    }
}

impl BufferedSocket {
    pub(crate) fn new(socket: Socket) -> Self {
        Self {
            socket,
            parser: Parser::default(),
            input: Buffer::default(),
            output: Buffer::default(),
            has_input: false,
            has_ended: false,
        }
    }

    /// Returns the memory of unexecuted requests and unsent replies.
    pub(crate) fn bytes(&self) -> usize {
        self.parser.bytes() + self.input.bytes.len() + self.output.bytes.len()
    }

    pub(crate) fn is_congested(&self) -> bool {
        self.output.rest().len() > UNSENT_BYTES
    }

    /// Takes the next request that has arrived.
    pub(crate) fn request(
        &mut self,
        limits: RespLimits,
    ) -> Result<Option<Vec<Bytes>>, RespRequestError> {
        let mut rest = self.input.rest();
        let request = self.parser.parse(&mut rest, limits);
        self.input.consume(self.input.rest().len() - rest.len());
        self.has_input = !matches!(request, Ok(None));
        request
    }

    pub(crate) fn push(&mut self, reply: &Reply, protocol: Protocol) {
        reply.encode(protocol, &mut self.output.bytes);
    }

    /// Sends and receives. It is ready once the congestion or the input has ended, or bytes have arrived.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let was_congested = self.is_congested();
        let is_sent = self.poll_send(cx)?.is_ready();
        if was_congested && (is_sent || !self.is_congested()) {
            return Poll::Ready(Ok(()));
        }
        if self.has_ended {
            return Poll::Pending;
        }
        self.input.bytes.reserve(BUFFER_BYTES);
        let received = ready!(pin!(self.socket.read_buf(&mut self.input.bytes)).poll(cx))?;
        self.has_ended = received == 0;
        self.has_input = true;
        Poll::Ready(Ok(()))
    }

    /// Sends the rest, and reads until the client closes. Unread bytes would reset the connection.
    pub(crate) fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        ready!(Pin::new(&mut self.socket).poll_shutdown(cx))?;
        while !self.has_ended {
            self.input = Buffer::default();
            ready!(self.poll(cx))?;
        }
        Poll::Ready(Ok(()))
    }

    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.output.rest().is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, self.output.rest()))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.output.consume(count),
            }
        }
        Pin::new(&mut self.socket).poll_flush(cx)
    }
}
