//! An outbox holds the messages that a subscriber has yet to read. If it overflows, the connection closes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tombolo_resp::Reply;

use crate::budget::{ClientsBudget, GaugeShare};
use crate::lock;

/// The unread messages of one subscriber.
const REDIS_OUTBOX_BYTES_MAX: usize = 8 << 20;

/// The unread messages of one subscriber while the budget is exceeded.
const SCARCE_BYTES: usize = 64 << 10;

/// A message that outboxes share.
#[derive(Debug)]
pub(crate) struct OutboxMessage {
    pub(crate) reply: Reply,
    bytes: usize,
    _memory: GaugeShare,
}

#[derive(Debug, Default)]
pub(crate) struct SubscriberOutbox {
    queue: Mutex<UnreadMessages>,
    pub(crate) changed: Notify,
}

#[derive(Debug, Default)]
struct UnreadMessages {
    messages: VecDeque<Arc<OutboxMessage>>,
    bytes: usize,
    has_overflowed: bool,
}

impl OutboxMessage {
    pub(super) fn new(reply: Reply, outboxes: usize, budget: &ClientsBudget) -> Arc<Self> {
        let bytes = reply.bytes();
        Arc::new(Self {
            reply,
            bytes,
            _memory: budget.hold(bytes + outboxes * size_of::<Arc<Self>>()),
        })
    }
}

impl SubscriberOutbox {
    pub(super) fn push(&self, message: &Arc<OutboxMessage>, budget: &ClientsBudget) {
        let mut queue = lock(&self.queue);
        let bytes_max = if budget.is_exceeded() { SCARCE_BYTES } else { REDIS_OUTBOX_BYTES_MAX };
        if queue.has_overflowed || queue.bytes > bytes_max {
            *queue = UnreadMessages { has_overflowed: true, ..UnreadMessages::default() };
        } else {
            queue.bytes += message.bytes;
            queue.messages.push_back(Arc::clone(message));
        }
        self.changed.notify_one();
    }

    pub(crate) fn pop(&self) -> Option<Arc<OutboxMessage>> {
        let mut queue = lock(&self.queue);
        let message = queue.messages.pop_front()?;
        queue.bytes -= message.bytes;
        Some(message)
    }

    pub(crate) fn take(&self) -> VecDeque<Arc<OutboxMessage>> {
        let mut queue = lock(&self.queue);
        queue.bytes = 0;
        core::mem::take(&mut queue.messages)
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        lock(&self.queue).has_overflowed
    }
}
