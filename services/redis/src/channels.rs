//! `PUBLISH news hello` must reach the subscribers of every region, and a slow one must not delay the publisher.
//!
//! So a message goes to the outbox of each subscriber, and to the other regions. It may wait there until the region
//! shows the publisher's writes.

pub(crate) mod notifications;
mod outbox;
mod remote;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_api::mount::Resource;
use tombolo_causality::VersionVector;
use tombolo_keyspace::matches;
use tombolo_redis_executor::channel::{ChannelKind, ChannelMessage, Subscribers, check_grant};
use tombolo_region::host::DutyCycle;
use tombolo_region::memory::PoolLimit;
use tombolo_replication::access::{Principal, Scope};
use tombolo_resp::{Bytes, Reply};

use self::outbox::OutboxMessage;
pub(crate) use self::outbox::{MessageMemory, SubscriberOutbox};
use self::waiting::{PublishedMessage, WaitingMessages};
use crate::ServerState;
use crate::clients::ClientEntry;
use crate::error::share_refusal;

/// The size of all distinct patterns. Every message is compared with them.
const CHANNEL_PATTERNS_BYTES_MAX: usize = 16 << 10;

/// With more waiting messages than this, their task keeps to its duty cycle.
const UNPACED_MESSAGES: usize = 64;
const DUTY_CYCLE: DutyCycle = DutyCycle::one_in(5);

/// The way in which a subscription names channels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SubscribeBy {
    Name,
    Pattern,
    /// By the name of a shard channel.
    Shard,
}

impl SubscribeBy {
    pub(crate) const ALL: [Self; 3] = [Self::Name, Self::Pattern, Self::Shard];
}

/// One collection for each way to subscribe.
#[derive(Debug, Default)]
pub(crate) struct SubscriptionSets<T> {
    pub(crate) names: T,
    pub(crate) patterns: T,
    pub(crate) shards: T,
}

impl<T> SubscriptionSets<T> {
    pub(crate) fn get(&self, by: SubscribeBy) -> &T {
        match by {
            SubscribeBy::Name => &self.names,
            SubscribeBy::Pattern => &self.patterns,
            SubscribeBy::Shard => &self.shards,
        }
    }

    pub(crate) fn get_mut(&mut self, by: SubscribeBy) -> &mut T {
        match by {
            SubscribeBy::Name => &mut self.names,
            SubscribeBy::Pattern => &mut self.patterns,
            SubscribeBy::Shard => &mut self.shards,
        }
    }
}

/// Returns true if a subscriber may get a message.
type GrantCheck<'a> = &'a dyn Fn(&Principal) -> bool;

type Outboxes = SubscriptionSets<BTreeMap<Bytes, Vec<Arc<SubscriberOutbox>>>>;

#[derive(Debug, Default)]
pub(crate) struct Channels {
    /// The subscribers of each channel, and of each pattern.
    subscriptions: Mutex<Outboxes>,
    /// It is locked before the subscriptions, and until a message is delivered and sent. That keeps the order.
    waiting: Mutex<WaitingMessages>,
    began_waiting: Notify,
}

impl Channels {
    /// Subscribes `outbox` to all of the `added` names, or to none. A user gets `percent` of the room for patterns.
    pub(crate) fn subscribe(
        &self,
        by: SubscribeBy,
        added: &BTreeSet<&Bytes>,
        outbox: &Arc<SubscriberOutbox>,
        percent: usize,
    ) -> Result<(), Reply> {
        let mut subscriptions = self.subscriptions.lock();
        let names = subscriptions.get_mut(by);
        if by == SubscribeBy::Pattern && added.iter().any(|name| !names.contains_key(*name)) {
            let new = added.iter().filter(|name| !names.contains_key(**name));
            let new_bytes: usize = new.map(|name| name.len()).sum();
            let used_bytes = bytes_of(names) + new_bytes;
            let principal = outbox.principal.lock().clone();
            if let Some(user) = principal.filter(|principal| principal.is_user()) {
                let limit = PoolLimit::new("patterns", CHANNEL_PATTERNS_BYTES_MAX, percent);
                let held_bytes = bytes_held_by(&user, names) + new_bytes;
                limit.check_share(used_bytes, held_bytes).map_err(share_refusal)?;
            }
            if used_bytes > CHANNEL_PATTERNS_BYTES_MAX {
                return Err(Reply::error(format!(
                    "ERR the patterns of all subscribers would exceed {CHANNEL_PATTERNS_BYTES_MAX} bytes"
                )));
            }
        }
        for name in added {
            names.entry(Bytes::clone(name)).or_default().push(Arc::clone(outbox));
        }
        Ok(())
    }

    pub(crate) fn unsubscribe(&self, by: SubscribeBy, name: &[u8], outbox: &Arc<SubscriberOutbox>) {
        let mut subscriptions = self.subscriptions.lock();
        let names = subscriptions.get_mut(by);
        let Some(outboxes) = names.get_mut(name) else { return };
        outboxes.retain(|other| !Arc::ptr_eq(other, outbox));
        if outboxes.is_empty() {
            names.remove(name);
        }
    }

    pub(crate) fn names(&self, by: SubscribeBy) -> Vec<Bytes> {
        self.subscriptions.lock().get(by).keys().cloned().collect()
    }

    pub(crate) fn resources(&self) -> [Resource; 3] {
        let [messages, bytes] = self.waiting.lock().resources();
        let patterns = Resource::bytes(
            "redis_patterns",
            "the patterns of Redis subscribers",
            "Subscribe to channels by name, or let clients share their patterns.",
        );
        [messages, bytes, patterns.at(self.pattern_bytes(), CHANNEL_PATTERNS_BYTES_MAX)]
    }

    /// Counts the channels or patterns that have subscribers.
    pub(crate) fn count(&self, by: SubscribeBy) -> usize {
        self.subscriptions.lock().get(by).len()
    }

    pub(crate) fn is_subscribed(&self, channel: &[u8], outbox: &Arc<SubscriberOutbox>) -> bool {
        let subscriptions = self.subscriptions.lock();
        let mut outboxes = subscriptions.names.get(channel).into_iter().flatten();
        outboxes.any(|other| Arc::ptr_eq(other, outbox))
    }

    /// Returns the patterns of one subscriber that match `channel`.
    pub(crate) fn matching_patterns(
        &self,
        channel: &[u8],
        outbox: &Arc<SubscriberOutbox>,
    ) -> Vec<Bytes> {
        let subscriptions = self.subscriptions.lock();
        let is_own = |other: &Arc<SubscriberOutbox>| Arc::ptr_eq(other, outbox);
        let matching = receivers(&subscriptions, ChannelKind::Ordinary, channel, is_own);
        matching.filter_map(|(pattern, _)| pattern.cloned()).collect()
    }
}

impl Subscribers for Channels {
    fn pattern_bytes(&self) -> usize {
        bytes_of(&self.subscriptions.lock().patterns)
    }

    fn receivers(&self, kind: ChannelKind, channel: &[u8]) -> usize {
        receivers(&self.subscriptions.lock(), kind, channel, |_| true)
            .map(|(_, outboxes)| outboxes.len())
            .sum()
    }
}

fn bytes_of(names: &BTreeMap<Bytes, Vec<Arc<SubscriberOutbox>>>) -> usize {
    names.keys().map(|name| name.len()).sum()
}

/// Returns the size of the names to which some connection of `user` subscribes.
fn bytes_held_by(user: &Principal, names: &BTreeMap<Bytes, Vec<Arc<SubscriberOutbox>>>) -> usize {
    let is_own = |outbox: &Arc<SubscriberOutbox>| {
        outbox.principal.lock().as_ref().is_some_and(|principal| principal.id == user.id)
    };
    let held = names.iter().filter(|(_, outboxes)| outboxes.iter().any(is_own));
    held.map(|(name, _)| name.len()).sum()
}

/// Returns the subscribers of `channel`, and those of each pattern that matches it. A pattern without a granted
/// subscriber costs no comparison.
fn receivers<'a>(
    Outboxes { names, patterns, shards }: &'a Outboxes,
    kind: ChannelKind,
    channel: &[u8],
    is_granted: impl Fn(&Arc<SubscriberOutbox>) -> bool,
) -> impl Iterator<Item = (Option<&'a Bytes>, &'a Vec<Arc<SubscriberOutbox>>)> {
    let (names, patterns) = match kind {
        ChannelKind::Ordinary => (names, Some(patterns)),
        ChannelKind::Shard => (shards, None),
    };
    let matching = patterns.into_iter().flatten().filter(move |(pattern, outboxes)| {
        outboxes.iter().any(&is_granted) && matches(pattern, channel)
    });
    let by_pattern = matching.map(|(pattern, outboxes)| (Some(pattern), outboxes));
    let by_name = names.get(channel).map(|outboxes| (None, outboxes));
    by_name.into_iter().chain(by_pattern)
}

impl ServerState {
    /// Publishes each channel's message for a `connection` that has written the changes `after`.
    pub(crate) async fn publish(
        &self,
        connection: usize,
        after: &VersionVector,
        messages: Vec<ChannelMessage>,
    ) {
        for ChannelMessage { kind, channel, content } in messages {
            let published = PublishedMessage {
                region: self.region.name(),
                connection: connection as u64,
                after: after.clone(),
                kind,
                channel,
                content,
            };
            {
                let mut waiting = self.channels.waiting.lock();
                self.send_to_regions(&published);
                self.accept(&mut waiting, published);
            }
            // Subscribers on this worker must get their turn.
            tokio::task::yield_now().await;
        }
    }

    /// Delivers a message, lets it wait, or drops it.
    fn accept(&self, waiting: &mut WaitingMessages, published: PublishedMessage) {
        if waiting.is_due(&published, self.region.view().vector()) {
            return self.deliver(&published);
        }
        if self.channels.receivers(published.kind, &published.channel) == 0 {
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
                let mut waiting = self.channels.waiting.lock();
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
                sleep(DUTY_CYCLE.pause_after(began.elapsed())).await;
            }
            if let Ok(Err(_stopped)) =
                timeout_at(deadline, self.region.await_changes(&visible)).await
            {
                return;
            }
        }
    }

    /// Queues a push for one client.
    pub(crate) fn push(&self, client: &ClientEntry, push: Reply) {
        client.outbox.push(&OutboxMessage::new(push, 1, &self.message_memory));
    }

    fn deliver(&self, published: &PublishedMessage) {
        self.deliver_here(published.kind, &published.channel, &published.content);
    }

    /// Gives a message to the subscribers of this region.
    pub(crate) fn deliver_here(&self, kind: ChannelKind, channel: &Bytes, content: &Bytes) {
        let is_granted =
            |principal: &Principal| check_grant(&principal.grants, Scope::Read, channel).is_ok();
        let check: GrantCheck = &is_granted;
        self.deliver_checked(
            kind,
            channel,
            content,
            notifications::is_reserved(channel).then_some(check),
        );
    }

    fn deliver_checked(
        &self,
        kind: ChannelKind,
        channel: &Bytes,
        content: &Bytes,
        check: Option<GrantCheck>,
    ) {
        let subscriptions = self.channels.subscriptions.lock();
        let is_granted = |outbox: &Arc<SubscriberOutbox>| {
            check.is_none_or(|check| outbox.principal.lock().as_deref().is_none_or(check))
        };
        for (pattern, outboxes) in receivers(&subscriptions, kind, channel, is_granted) {
            let mut parts = match pattern {
                Some(pattern) => vec![Reply::bulk("pmessage"), Reply::Bulk(pattern.clone())],
                None if kind == ChannelKind::Shard => vec![Reply::bulk("smessage")],
                None => vec![Reply::bulk("message")],
            };
            parts.push(Reply::Bulk(channel.clone()));
            parts.push(Reply::Bulk(content.clone()));
            let message =
                OutboxMessage::new(Reply::Push(parts), outboxes.len(), &self.message_memory);
            for outbox in outboxes {
                if is_granted(outbox) {
                    outbox.push(&message);
                }
            }
        }
    }
}
