//! One editor on a slow network must not hold up its room. So an outbox holds the frames that it has not read yet.
//!
//! An editor that falls too far behind is cut off, and catches up when it reconnects. Editors share a payload's memory.

use core::cell::Cell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use actix_http::ws::{OpCode, Parser};
use actix_web::web::{Bytes, BytesMut};
use futures_util::{Stream, stream};
use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce};
use tombolo_region::memory::{Account, MemoryBudget, Purpose, Reservation, SMALL_BYTES, UserId};

use crate::close::CloseCause;
use crate::memory::{MessageBytes, counted};

/// The most bytes that wait for an editor. The frame being sent and the largest frame do not count.
const EDITOR_BACKLOG_BYTES_MAX: usize = 8 << 20;
/// The limit once half the memory of unsent answers is used. Slow editors are then cut off before others are refused.
const EDITOR_SCARCE_BACKLOG_BYTES_MAX: usize = 256 << 10;
/// A server masks no frame (RFC 6455, 5.1).
const IS_MASKED: bool = false;
/// The bit of a frame's first byte that ends its message.
const LAST_FRAGMENT: u8 = 0x80;
/// The second byte of a frame whose length follows in 16 or in 64 bits (RFC 6455, 5.2).
const LENGTH_IN_16_BITS: u8 = 126;
const LENGTH_IN_64_BITS: u8 = 127;
const LONGEST_HEADER_BYTES: usize = 10;
/// The memory of a frame beside its bytes.
const FRAME_BYTES: usize = 128;
/// A frame is sent in chunks, so that the connection holds no second copy.
const CHUNK_BYTES: usize = 32 << 10;

#[derive(Debug)]
pub(crate) struct EditorOutbox {
    budget: MemoryBudget,
    /// The first user who has logged in on the socket.
    user: OnceLock<UserId>,
    message_bytes: MessageBytes,
    backlog: Mutex<Backlog>,
    changed: Notify,
    closed: SetOnce<CloseCause>,
}

#[derive(Debug, Default)]
struct Backlog {
    frames: VecDeque<OutgoingFrame>,
    bytes: usize,
    /// The largest frame since the backlog was last empty.
    largest_bytes: usize,
    /// The size of the short frames, and their memory once they are many. A long frame has its own.
    short_bytes: usize,
    memory: Option<Reservation>,
}

/// The connection's progress through an outbox.
struct ChunkReader {
    outbox: Arc<EditorOutbox>,
    /// The unsent bytes of the current frame.
    rest: Bytes,
    may_close: Rc<Cell<bool>>,
    has_ended: bool,
}

/// One message. It gets a frame of its own, because clients read only the first message of a frame.
#[derive(Debug)]
pub(crate) struct OutgoingFrame {
    pub(crate) code: OpCode,
    /// The bytes before the payload, with which Hocuspocus names the document.
    pub(crate) address: Bytes,
    pub(crate) payload: Bytes,
}

/// Makes the payload of frames. A long one counts on `account` until every editor has read it.
pub(crate) fn payload(account: &Account, message: Vec<u8>) -> Bytes {
    let bytes = Bytes::from(message);
    if bytes.len() > SMALL_BYTES { counted(bytes, account, Purpose::Unsent) } else { bytes }
}

impl OutgoingFrame {
    /// Makes a ping or a pong.
    pub(crate) fn control(code: OpCode, payload: &[u8]) -> Self {
        Self { code, address: Bytes::new(), payload: Bytes::copy_from_slice(payload) }
    }

    fn len(&self) -> usize {
        self.address.len() + self.payload.len()
    }

    /// Returns its memory, unless its payload has a reservation.
    fn short_bytes(&self) -> usize {
        if self.payload.len() > SMALL_BYTES { 0 } else { self.len() + FRAME_BYTES }
    }

    /// Encodes its start, and leaves the rest in the payload. The library's encoder would copy all of that.
    fn take_first_chunk(&mut self) -> Bytes {
        let length = self.len();
        let start = self.payload.split_to(self.payload.len().min(CHUNK_BYTES));
        let mut chunk = Vec::with_capacity(LONGEST_HEADER_BYTES + self.address.len() + start.len());
        chunk.push(LAST_FRAGMENT | u8::from(self.code));
        match u16::try_from(length).map(u16::to_be_bytes) {
            Ok([0, low]) if low < LENGTH_IN_16_BITS => chunk.push(low),
            Ok([high, low]) => chunk.extend([LENGTH_IN_16_BITS, high, low]),
            Err(_) => {
                chunk.push(LENGTH_IN_64_BITS);
                chunk.extend((length as u64).to_be_bytes());
            }
        }
        chunk.extend_from_slice(&self.address);
        chunk.extend_from_slice(&start);
        chunk.into()
    }
}

impl EditorOutbox {
    pub(crate) fn new(budget: MemoryBudget, message_bytes: MessageBytes) -> Arc<Self> {
        Arc::new(Self {
            budget,
            user: OnceLock::new(),
            message_bytes,
            backlog: Mutex::default(),
            changed: Notify::new(),
            closed: SetOnce::new(),
        })
    }

    /// Counts the socket's memory for `user`, unless it already counts for one.
    pub(crate) fn set_user(&self, user: Option<UserId>) {
        if let Some(user) = user {
            self.user.get_or_init(|| user);
        }
    }

    pub(crate) fn user(&self) -> Option<UserId> {
        self.user.get().cloned()
    }

    fn account(&self) -> Account {
        self.budget.account().for_user(self.user())
    }

    /// Sends a message that no other socket gets.
    pub(crate) fn send(&self, address: Bytes, message: Vec<u8>) {
        let account = self.account();
        let reserved =
            account.try_reserve(Purpose::Unsent, message.len().saturating_sub(SMALL_BYTES));
        match reserved.map(|_covered| self.message_bytes.track(payload(&account, message))) {
            Ok(payload) => self.push(OutgoingFrame { code: OpCode::Binary, address, payload }),
            Err(cause) => self.close(cause.into()),
        }
    }

    /// Queues a frame. An editor must miss none, so any failure closes its socket.
    pub(crate) fn push(&self, frame: OutgoingFrame) {
        if let Err(close) = self.try_push(frame) {
            self.close(close);
        }
    }

    fn try_push(&self, frame: OutgoingFrame) -> Result<(), CloseCause> {
        let mut backlog = self.backlog.lock();
        if self.closed.initialized() {
            return Ok(());
        }
        backlog.bytes += frame.len() + FRAME_BYTES;
        backlog.largest_bytes = backlog.largest_bytes.max(frame.len());
        backlog.short_bytes += frame.short_bytes();
        self.count(&mut backlog);
        backlog.frames.push_back(frame);
        self.changed.notify_one();
        let behind = backlog.bytes.saturating_sub(backlog.largest_bytes);
        let is_slow = behind > EDITOR_BACKLOG_BYTES_MAX
            || behind > EDITOR_SCARCE_BACKLOG_BYTES_MAX && self.is_memory_scarce();
        if is_slow { Err(CloseCause::Slow) } else { Ok(()) }
    }

    fn is_memory_scarce(&self) -> bool {
        let usage = self.budget.usage(Purpose::Unsent);
        usage.bytes > usage.bytes_max / 2
    }

    /// Counts the short frames in coarse steps, so that few of them take the budget's lock.
    fn count(&self, backlog: &mut Backlog) {
        let bytes = backlog.short_bytes / SMALL_BYTES * SMALL_BYTES;
        if bytes > 0 {
            backlog.memory.get_or_insert_with(|| self.account().empty(Purpose::Unsent)).set(bytes);
        } else {
            backlog.memory = None;
        }
    }

    /// Replaces the backlog by a close frame. The first reason counts.
    pub(crate) fn close(&self, close: CloseCause) {
        if self.closed.set(close).is_ok() {
            *self.backlog.lock() = Backlog::default();
            self.changed.notify_one();
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.initialized()
    }

    pub(crate) async fn closed(&self) -> &CloseCause {
        self.closed.wait().await
    }

    /// Returns the last frame, once the socket is closed.
    pub(crate) fn close_frame(&self) -> Option<Bytes> {
        let close = self.closed.get()?;
        let mut frame = BytesMut::new();
        Parser::write_close(&mut frame, Some(close.reason()), IS_MASKED);
        Some(frame.freeze())
    }

    /// Returns the bytes for the connection, which end with the close frame.
    ///
    /// `may_close` is set with each chunk. It is true if that chunk begins a frame, so a close frame may replace it.
    pub(crate) fn chunks(self: Arc<Self>, may_close: Rc<Cell<bool>>) -> impl Stream<Item = Bytes> {
        let reader = ChunkReader { outbox: self, rest: Bytes::new(), may_close, has_ended: false };
        stream::unfold(reader, async |mut reader| {
            let chunk = reader.next().await?;
            Some((chunk, reader))
        })
    }

    fn pop(&self) -> Option<OutgoingFrame> {
        let mut backlog = self.backlog.lock();
        let frame = backlog.frames.pop_front()?;
        backlog.bytes -= frame.len() + FRAME_BYTES;
        backlog.short_bytes -= frame.short_bytes();
        self.count(&mut backlog);
        if backlog.frames.is_empty() {
            *backlog = Backlog::default();
        }
        Some(frame)
    }
}

impl ChunkReader {
    async fn next(&mut self) -> Option<Bytes> {
        if self.has_ended {
            return None;
        }
        self.may_close.set(self.rest.is_empty());
        while self.rest.is_empty() {
            if let Some(frame) = self.outbox.close_frame() {
                self.may_close.set(false);
                self.has_ended = true;
                return Some(frame);
            }
            match self.outbox.pop() {
                Some(mut frame) => {
                    let chunk = frame.take_first_chunk();
                    self.rest = frame.payload;
                    return Some(chunk);
                }
                None => self.outbox.changed.notified().await,
            }
        }
        let length = self.rest.len().min(CHUNK_BYTES);
        Some(self.rest.split_to(length))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;

    use super::*;

    #[test]
    fn a_frame_is_encoded_as_the_library_does_it() {
        for length in [2, 125, 126, 256, 65_535, 65_536] {
            let whole = Bytes::from(vec![7; length]);
            let mut expected = BytesMut::new();
            Parser::write_message(&mut expected, &whole, OpCode::Binary, true, IS_MASKED);
            let mut frame = OutgoingFrame {
                code: OpCode::Binary,
                address: whole.slice(..2),
                payload: whole.slice(2..),
            };
            assert!([frame.take_first_chunk(), frame.payload].concat() == expected, "{length}");
        }
    }

    #[tokio::test]
    async fn a_backlog_ends_in_a_close_frame_and_sooner_if_memory_is_scarce() {
        for (memory_mib, frames) in [(64, 9), (5, 3)] {
            let memory = MemoryBudget::new(memory_mib << 20);
            let outbox = EditorOutbox::new(memory.clone(), MessageBytes::default());
            for _ in 0..frames {
                assert_eq!(outbox.closed.get(), None);
                outbox.send(Bytes::new(), vec![0; 1 << 20]);
            }
            assert_eq!(memory.total().bytes, 0);
            let sent: Vec<_> = outbox.chunks(Rc::default()).collect().await;
            assert_eq!(sent, [&b"\x88\x1d\x03\xf0The editor reads too slowly"[..]]);
        }
    }

    #[tokio::test]
    async fn a_close_frame_may_replace_only_the_first_chunk_of_another_frame() {
        let outbox = EditorOutbox::new(MemoryBudget::new(1 << 20), MessageBytes::default());
        let may_close = Rc::new(Cell::new(false));
        outbox.send(Bytes::new(), vec![0; CHUNK_BYTES + 1]);
        let chunks = Arc::clone(&outbox).chunks(Rc::clone(&may_close));
        let flags = chunks.map(|_| {
            outbox.close(CloseCause::Left);
            may_close.get()
        });
        assert_eq!(flags.collect::<Vec<_>>().await, [true, false, false]);
    }
}
