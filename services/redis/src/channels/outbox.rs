//! An outbox holds the messages that a subscriber has yet to read. If it overflows, the connection closes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tombolo_resp::Reply;

use crate::budget::{Budget, Held};
use crate::lock;

/// The unread messages of one subscriber.
const REDIS_OUTBOX_BYTES_MAX: usize = 8 << 20;

/// The same while the budget is exceeded.
const SCARCE_BYTES: usize = 64 << 10;

/// A message that outboxes share.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) reply: Reply,
    bytes: usize,
    _held: Held,
}

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    pub(crate) changed: Notify,
}

#[derive(Debug, Default)]
struct Queue {
    messages: VecDeque<Arc<Message>>,
    bytes: usize,
    has_overflowed: bool,
}

impl Message {
    pub(super) fn new(reply: Reply, outboxes: usize, budget: &Budget) -> Arc<Self> {
        let bytes = reply.bytes();
        Arc::new(Self {
            reply,
            bytes,
            _held: budget.hold(bytes + outboxes * size_of::<Arc<Self>>()),
        })
    }
}

impl Outbox {
    pub(super) fn push(&self, message: &Arc<Message>, budget: &Budget) {
        let mut queue = lock(&self.queue);
        let bytes_max = if budget.is_exceeded() { SCARCE_BYTES } else { REDIS_OUTBOX_BYTES_MAX };
        if queue.has_overflowed || queue.bytes > bytes_max {
            *queue = Queue { has_overflowed: true, ..Queue::default() };
        } else {
            queue.bytes += message.bytes;
            queue.messages.push_back(Arc::clone(message));
        }
        self.changed.notify_one();
    }

    pub(crate) fn pop(&self) -> Option<Arc<Message>> {
        let mut queue = lock(&self.queue);
        queue.messages.pop_front().inspect(|message| queue.bytes -= message.bytes)
    }

    pub(crate) fn take(&self) -> VecDeque<Arc<Message>> {
        let mut queue = lock(&self.queue);
        queue.bytes = 0;
        core::mem::take(&mut queue.messages)
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        lock(&self.queue).has_overflowed
    }
}
