//! A message goes to the outbox of each subscriber, and to the other regions. A publisher never waits,
//! but its message may, until the region shows the publisher's writes.

mod outbox;
mod remote;
mod waiting;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_api::mount::Resource;
use tombolo_causality::VersionVector;
use tombolo_keyspace::matches;
use tombolo_redis_executor::channel::{ChannelMessage, Subscribers};
use tombolo_resp::{Bytes, Reply};

use self::outbox::Message;
pub(crate) use self::outbox::Outbox;
use self::waiting::{Published, Waiting};
use crate::{Server, lock};

/// The size of all distinct patterns. Every message is compared with them.
const CHANNEL_PATTERNS_BYTES_MAX: usize = 16 << 10;

/// With more waiting messages than this, their task rests four times as long as it has worked.
const UNPACED_MESSAGES: usize = 64;

/// The way in which a subscription names channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum By {
    Name,
    Pattern,
}

type Subscriptions = [BTreeMap<Bytes, Vec<Arc<Outbox>>>; 2];

#[derive(Debug, Default)]
pub(crate) struct Channels {
    /// The subscribers of each channel, and of each pattern.
    subscriptions: Mutex<Subscriptions>,
    /// It is locked before the subscriptions, and until a message is delivered and sent. That keeps the order.
    waiting: Mutex<Waiting>,
    began_waiting: Notify,
}

impl Channels {
    pub(crate) fn subscribe(
        &self,
        by: By,
        name: &Bytes,
        outbox: &Arc<Outbox>,
    ) -> Result<(), Reply> {
        let names = &mut lock(&self.subscriptions)[by as usize];
        if by == By::Pattern
            && bytes_of(names) + name.len() > CHANNEL_PATTERNS_BYTES_MAX
            && !names.contains_key(name)
        {
            return Err(Reply::error(format!(
                "ERR the patterns of all subscribers would exceed {CHANNEL_PATTERNS_BYTES_MAX} bytes"
            )));
        }
        names.entry(name.clone()).or_default().push(Arc::clone(outbox));
        Ok(())
    }

    pub(crate) fn unsubscribe(&self, by: By, name: &[u8], outbox: &Arc<Outbox>) {
        let names = &mut lock(&self.subscriptions)[by as usize];
        let Some(outboxes) = names.get_mut(name) else { return };
        outboxes.retain(|it| !Arc::ptr_eq(it, outbox));
        if outboxes.is_empty() {
            names.remove(name);
        }
    }

    pub(crate) fn names(&self, by: By) -> Vec<Bytes> {
        lock(&self.subscriptions)[by as usize].keys().cloned().collect()
    }

    pub(crate) fn resources(&self) -> [Resource; 3] {
        let [messages, bytes] = lock(&self.waiting).resources();
        let patterns = Resource::bytes(
            "redis_patterns",
            "the patterns of Redis subscribers",
            "Subscribe to channels by name, or let clients share their patterns.",
        );
        [messages, bytes, patterns.at(self.pattern_bytes(), CHANNEL_PATTERNS_BYTES_MAX)]
    }

    pub(crate) fn subscribers(&self, channel: &[u8]) -> usize {
        lock(&self.subscriptions)[By::Name as usize].get(channel).map_or(0, Vec::len)
    }
}

impl Subscribers for Channels {
    fn pattern_bytes(&self) -> usize {
        bytes_of(&lock(&self.subscriptions)[By::Pattern as usize])
    }

    fn receivers(&self, channel: &[u8]) -> usize {
        receivers(&lock(&self.subscriptions), channel).map(|(_, outboxes)| outboxes.len()).sum()
    }
}

fn bytes_of(names: &BTreeMap<Bytes, Vec<Arc<Outbox>>>) -> usize {
    names.keys().map(|name| name.len()).sum()
}

/// Returns the subscribers of `channel`, and those of each pattern that matches it.
fn receivers<'a>(
    [names, patterns]: &'a Subscriptions,
    channel: &[u8],
) -> impl Iterator<Item = (Option<&'a Bytes>, &'a Vec<Arc<Outbox>>)> {
    let matching = patterns.iter().filter(|(pattern, _)| matches(pattern, channel));
    names
        .get(channel)
        .map(|it| (None, it))
        .into_iter()
        .chain(matching.map(|(pattern, it)| (Some(pattern), it)))
}

impl Server {
    /// Publishes each channel's message for a `connection` that has written the changes `after`.
    pub(crate) async fn publish(
        &self,
        connection: usize,
        after: &VersionVector,
        messages: Vec<ChannelMessage>,
    ) {
        for ChannelMessage { channel, content } in messages {
            let published = Published {
                region: self.region.name(),
                connection: connection as u64,
                after: after.clone(),
                channel,
                content,
            };
            {
                let mut waiting = lock(&self.channels.waiting);
                self.send_to_regions(&published);
                self.accept(&mut waiting, published);
            }
            // Subscribers on this worker must get their turn.
            tokio::task::yield_now().await;
        }
    }

    /// Delivers a message, lets it wait, or drops it.
    fn accept(&self, waiting: &mut Waiting, published: Published) {
        if waiting.is_due(&published, self.region.view().vector()) {
            return self.deliver(&published);
        }
        if self.channels.receivers(&published.channel) == 0 {
            return;
        }
        let metrics = &self.metrics;
        if !waiting.add(published, Instant::now()) {
            return metrics.messages_dropped.inc();
        }
        metrics.messages_waiting.inc();
        if waiting.len() == 1 {
            self.channels.began_waiting.notify_one();
        }
    }

    /// Delivers the waiting messages as their writes arrive, until the region stops.
    pub(crate) async fn release_messages(self: Arc<Self>) {
        loop {
            let began = Instant::now();
            let (visible, count, deadline) = {
                let mut waiting = lock(&self.channels.waiting);
                let visible = Arc::clone(self.region.view().vector());
                let dropped = waiting.release(&visible, began, &mut |due| self.deliver(&due));
                let metrics = &self.metrics;
                metrics.messages_dropped.inc_by(dropped);
                metrics.messages_waiting.set(waiting.len().try_into().unwrap_or(i64::MAX));
                (visible, waiting.len(), waiting.next_deadline())
            };
            let Some(deadline) = deadline else {
                self.channels.began_waiting.notified().await;
                continue;
            };
            if count > UNPACED_MESSAGES {
                sleep(4 * began.elapsed()).await;
            }
            if let Ok(Err(_)) = timeout_at(deadline, self.region.await_changes(&visible)).await {
                return;
            }
        }
    }

    fn deliver(&self, Published { channel, content, .. }: &Published) {
        let subscriptions = lock(&self.channels.subscriptions);
        for (pattern, outboxes) in receivers(&subscriptions, channel) {
            let mut parts =
                vec![Reply::bulk(if pattern.is_some() { "pmessage" } else { "message" })];
            parts.extend(pattern.into_iter().chain([channel, content]).cloned().map(Reply::Bulk));
            let message = Message::new(Reply::Push(parts), outboxes.len(), &self.budget);
            for outbox in outboxes {
                outbox.push(&message, &self.budget);
            }
        }
    }
}
