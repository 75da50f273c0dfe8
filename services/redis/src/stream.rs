//! Many clients send a whole pipeline before they read a reply. A server that stops reading until it has sent its replies
//! would deadlock with them. So this socket buffers both directions, and reads while replies wait.
//!
//! Each call reads, parses or encodes only a short piece, so the caller can reserve memory and let others run.

use core::cell::RefCell;
use core::pin::{Pin, pin};
use core::task::{Context, Poll, ready};
use std::borrow::Cow;
use std::io;
use std::rc::Rc;

use tokio::io::{AsyncReadExt as _, AsyncWrite as _};
use tokio::time::Instant;
use tombolo_api::mount::Socket;
use tombolo_resp::{Bytes, Parser, Protocol, Reply, ReplyEncoder, RespLimits, RespRequestError};

/// The size of a buffer at rest.
const BUFFER_BYTES: usize = 16 << 10;

/// No further command runs while more than this is unsent.
const UNSENT_BYTES: usize = 64 << 10;

pub(crate) struct BufferedSocket {
    /// The connection's frontend looks at it while a command waits.
    socket: Rc<RefCell<Socket>>,
    pub(crate) parser: Parser,
    input: Buffer,
    output: Buffer,
    /// The replies that follow `output`, and their memory until the last is encoded.
    unencoded: ReplyEncoder,
    unencoded_bytes: usize,
    /// The start of a congestion, or the last time that bytes were sent during it.
    stalled_since: Option<Instant>,
    /// False if the input holds no whole request.
    pub(crate) has_input: bool,
    /// True once the client sends no more.
    pub(crate) has_ended: bool,
    /// The bytes that have moved since the connection last took these counts.
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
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
    pub(crate) fn new(socket: Rc<RefCell<Socket>>) -> Self {
        Self {
            socket,
            parser: Parser::default(),
            input: Buffer::default(),
            output: Buffer::default(),
            unencoded: ReplyEncoder::default(),
            unencoded_bytes: 0,
            stalled_since: None,
            has_input: false,
            has_ended: false,
            received_bytes: 0,
            sent_bytes: 0,
        }
    }

    /// Returns the memory of unexecuted requests, once the current argument has arrived.
    pub(crate) fn input_bytes(&self) -> usize {
        self.parser.bytes() + self.input.bytes.len().max(self.parser.awaited_bytes())
    }

    pub(crate) fn spare_input_bytes(&self) -> usize {
        self.input.bytes.capacity() - self.input.bytes.len()
    }

    /// Returns the memory of unsent replies.
    pub(crate) fn output_bytes(&self) -> usize {
        self.output.rest().len() + self.unencoded_bytes
    }

    pub(crate) fn is_congested(&self) -> bool {
        self.output.rest().len() > UNSENT_BYTES || !self.unencoded.is_empty()
    }

    /// Returns the time since which the client has read nothing, if the socket is congested.
    pub(crate) fn stalled_since(&mut self) -> Option<Instant> {
        self.is_congested().then(|| *self.stalled_since.get_or_insert_with(Instant::now))
    }

    /// Takes the next request that has arrived. A long one takes several calls.
    pub(crate) fn request(
        &mut self,
        limits: RespLimits,
    ) -> Result<Option<Vec<Bytes>>, RespRequestError> {
        let arrived = self.input.rest().len();
        let window = arrived.min(self.parser.window_bytes());
        let mut rest = &self.input.rest()[..window];
        let request = self.parser.parse(&mut rest, limits);
        self.input.consume(window - rest.len());
        self.has_input = window < arrived || !matches!(request, Ok(None));
        request
    }

    /// Drops the request that is arriving. A later call of [`Self::request`] reports that.
    pub(crate) fn skip_request(&mut self) {
        self.parser.skip(RespRequestError::NoMemory);
        self.has_input = true;
    }

    pub(crate) fn push(&mut self, reply: Cow<'_, Reply>, protocol: Protocol) {
        let bytes = reply.bytes();
        if bytes <= UNSENT_BYTES && !self.is_congested() {
            reply.encode(protocol, &mut self.output.bytes);
        } else {
            self.unencoded.push(reply.into_owned(), protocol);
            self.unencoded_bytes += bytes;
        }
    }

    /// Sends. It is ready once a congestion has ended, or the client has taken a piece of a long reply.
    pub(crate) fn poll_relief(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let was_congested = self.is_congested();
        let is_sent = self.poll_send(cx)?.is_ready();
        if was_congested && (is_sent || !self.is_congested()) {
            Poll::Ready(Ok(()))
        } else {
            Poll::Pending
        }
    }

    /// Receives. It is ready once bytes have arrived, or the input has ended.
    pub(crate) fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.has_ended {
            return Poll::Pending;
        }
        let wanted =
            BUFFER_BYTES + self.parser.awaited_bytes().saturating_sub(self.input.rest().len());
        self.input.bytes.reserve(wanted);
        let mut socket = self.socket.borrow_mut();
        let mut socket = (&mut *socket).take(wanted as u64);
        let received = ready!(pin!(socket.read_buf(&mut self.input.bytes)).poll(cx))?;
        self.received_bytes += received as u64;
        self.has_ended = received == 0;
        self.has_input = true;
        Poll::Ready(Ok(()))
    }

    /// Sends the rest, and reads until the client closes. Unread bytes would reset the connection.
    pub(crate) fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(cx))?;
        while !self.unencoded.is_empty() {
            ready!(self.poll_send(cx))?;
        }
        ready!(Pin::new(&mut *self.socket.borrow_mut()).poll_shutdown(cx))?;
        while !self.has_ended {
            self.input = Buffer::default();
            ready!(self.poll_receive(cx))?;
        }
        Poll::Ready(Ok(()))
    }

    /// Sends what is encoded, or else the next piece.
    pub(crate) fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.output.rest().is_empty() && !self.unencoded.is_empty() {
            self.output.bytes.reserve(UNSENT_BYTES + BUFFER_BYTES);
            self.unencoded.fill(&mut self.output.bytes, UNSENT_BYTES);
            if self.unencoded.is_empty() {
                self.unencoded = ReplyEncoder::default();
                self.unencoded_bytes = 0;
            }
        }
        while !self.output.rest().is_empty() {
            let written =
                Pin::new(&mut *self.socket.borrow_mut()).poll_write(cx, self.output.rest());
            match ready!(written)? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => {
                    self.output.consume(count);
                    self.sent_bytes += count as u64;
                }
            }
            self.stalled_since = self.is_congested().then(Instant::now);
        }
        Pin::new(&mut *self.socket.borrow_mut()).poll_flush(cx)
    }
}
