//! An outbox holds the messages that a subscriber has yet to read. If it overflows, the connection closes.

use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use core::task::{Context, Poll};
use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use tombolo_region::memory::{MemoryBudget, Purpose, Reservation, SMALL_BYTES};
use tombolo_replication::access::Principal;
use tombolo_resp::Reply;

/// The unread messages of one subscriber.
const REDIS_OUTBOX_BYTES_MAX: usize = 8 << 20;

/// The unread messages of one subscriber while messages alone fill the buffers of Redis clients.
const SCARCE_BYTES: usize = 64 << 10;

/// The memory of all unread messages. A publisher never waits for it.
#[derive(Debug)]
pub(crate) struct MessageMemory {
    bytes: AtomicUsize,
    bytes_max: usize,
    reservation: Mutex<Reservation>,
}

/// A message that outboxes share.
#[derive(Debug)]
pub(crate) struct OutboxMessage {
    pub(crate) reply: Reply,
    bytes: usize,
    /// Its memory with its places in the outboxes.
    held_bytes: usize,
    memory: Arc<MessageMemory>,
}

#[derive(Debug, Default)]
pub(crate) struct SubscriberOutbox {
    queue: Mutex<UnreadMessages>,
    connection: AtomicWaker,
    is_woken: AtomicBool,
    /// The last principal of its connection, unless tokens are off.
    pub(crate) principal: Mutex<Option<Arc<Principal>>>,
}

#[derive(Debug, Default)]
struct UnreadMessages {
    messages: VecDeque<Arc<OutboxMessage>>,
    bytes: usize,
    has_overflowed: bool,
}

impl MessageMemory {
    pub(crate) fn new(budget: &MemoryBudget) -> Arc<Self> {
        Arc::new(Self {
            bytes: AtomicUsize::new(0),
            bytes_max: budget.usage(Purpose::RedisBuffers).bytes_max,
            reservation: Mutex::new(budget.account().empty(Purpose::RedisBuffers)),
        })
    }

    /// Updates the reservation in coarse steps, so that short messages take no lock.
    fn record(&self, before: usize, after: usize) {
        if before / SMALL_BYTES != after / SMALL_BYTES {
            let mut reservation = self.reservation.lock();
            reservation.set(self.bytes.load(Ordering::Relaxed) / SMALL_BYTES * SMALL_BYTES);
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    fn is_scarce(&self) -> bool {
        self.bytes() > self.bytes_max
    }
}

impl OutboxMessage {
    pub(super) fn new(reply: Reply, outboxes: usize, memory: &Arc<MessageMemory>) -> Arc<Self> {
        let bytes = reply.bytes();
        let held_bytes = bytes + outboxes * size_of::<Arc<Self>>();
        let before = memory.bytes.fetch_add(held_bytes, Ordering::Relaxed);
        memory.record(before, before + held_bytes);
        Arc::new(Self { reply, bytes, held_bytes, memory: Arc::clone(memory) })
    }
}

impl Drop for OutboxMessage {
    fn drop(&mut self) {
        let before = self.memory.bytes.fetch_sub(self.held_bytes, Ordering::Relaxed);
        self.memory.record(before, before - self.held_bytes);
    }
}

impl SubscriberOutbox {
    pub(super) fn push(&self, message: &Arc<OutboxMessage>) {
        let mut queue = self.queue.lock();
        let bytes_max =
            if message.memory.is_scarce() { SCARCE_BYTES } else { REDIS_OUTBOX_BYTES_MAX };
        if queue.has_overflowed || queue.bytes > bytes_max {
            *queue = UnreadMessages { has_overflowed: true, ..UnreadMessages::default() };
        } else {
            queue.bytes += message.bytes;
            queue.messages.push_back(Arc::clone(message));
        }
        self.wake();
    }

    /// Ends the connection's wait, or else its next one.
    pub(crate) fn wake(&self) {
        self.is_woken.store(true, Ordering::Release);
        self.connection.wake();
    }

    pub(crate) fn poll_woken(&self, cx: &Context<'_>) -> Poll<()> {
        self.connection.register(cx.waker());
        if self.is_woken.swap(false, Ordering::Acquire) { Poll::Ready(()) } else { Poll::Pending }
    }

    pub(crate) fn pop(&self) -> Option<Arc<OutboxMessage>> {
        let mut queue = self.queue.lock();
        let message = queue.messages.pop_front()?;
        queue.bytes -= message.bytes;
        Some(message)
    }

    pub(crate) fn take(&self) -> VecDeque<Arc<OutboxMessage>> {
        let mut queue = self.queue.lock();
        queue.bytes = 0;
        core::mem::take(&mut queue.messages)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.lock().messages.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.queue.lock().messages.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.queue.lock().bytes
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.queue.lock().has_overflowed
    }
}
