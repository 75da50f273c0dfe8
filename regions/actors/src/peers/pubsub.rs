//! Regions publish short messages to each other's subscribers, over the replication connections.
//!
//! A message arrives at most once, and in its publisher's order. It is never stored or relayed, so it misses a peer
//! without a connection. A full queue drops it: neither a publisher nor a connection ever waits.
//!
//! Every peer gets a published message, because tracking remote subscriptions would need state that survives lost
//! messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tombolo_causality::RegionId;
use tombolo_protocol::Publication;

use crate::status::metrics::{IntCounter, metrics};

/// The messages that wait for one peer or one subscriber.
const PUBLICATIONS_QUEUED_MAX: usize = 4_096;
/// Their size.
const PUBLICATIONS_BYTES_MAX: usize = 1 << 20;
/// The bytes that a peer gets before it answers a heartbeat. No more than that is ever ahead of a batch.
const PUBLICATIONS_IN_FLIGHT_BYTES_MAX: usize = 256 << 10;

/// From this many of them on, the link beats at the full rate.
const PUBLICATIONS_BUSY_BYTES: usize = 16 << 10;

/// One region's publisher and subscribers.
#[derive(Debug)]
pub struct PubSub {
    own: RegionId,
    connections: PublicationQueues,
    /// The queues for messages to one peer.
    direct: Mutex<BTreeMap<RegionId, PublicationQueues>>,
    subscribers: PublicationQueues,
    /// The count of dropped messages.
    pub metrics: PubSubMetrics,
}

metrics! {
    /// The instruments of publications.
    pub struct PubSubMetrics {}

    section "Shared editing" {
        /// Awareness and PUBLISH messages between regions that a full queue dropped.
        IntCounter "tombolo_publications_dropped_total" => dropped;
    }
}

/// The receiving end of a queue. Dropping it unsubscribes.
#[derive(Debug)]
pub struct Subscriber(mpsc::Receiver<QueuedPublication>);

type QueuedPublication = (RegionId, Publication, OwnedSemaphorePermit);

#[derive(Debug, Default)]
struct PublicationQueues(Mutex<Vec<PublicationQueue>>);

#[derive(Debug)]
struct PublicationQueue {
    prefix: &'static [u8],
    sender: mpsc::Sender<QueuedPublication>,
    bytes: Arc<Semaphore>,
}

/// The messages for one connection. A slow link holds them back, because it answers heartbeats late.
#[derive(Debug)]
pub(crate) struct PeerQueue {
    subscriber: Subscriber,
    direct: Subscriber,
    in_flight_bytes: usize,
    /// The send time of a heartbeat, and the bytes that its answer confirms.
    mark: Option<(u64, usize)>,
}

impl PubSub {
    pub(crate) fn new(own: RegionId) -> Self {
        Self {
            own,
            connections: PublicationQueues::default(),
            direct: Mutex::default(),
            subscribers: PublicationQueues::default(),
            metrics: PubSubMetrics::default(),
        }
    }

    /// Sends a message to the other regions. Drops one that exceeds [`Publication::BYTES_MAX`].
    pub fn publish(&self, message: &Publication) {
        if message.bytes() > Publication::BYTES_MAX {
            return self.metrics.dropped.inc();
        }
        self.metrics.dropped.inc_by(self.connections.offer(self.own, message));
    }

    /// Works like [`Self::publish`] for one peer. The message passes the published ones, so they cannot crowd it out.
    pub fn send(&self, peer: RegionId, message: &Publication) {
        if message.bytes() > Publication::BYTES_MAX {
            return self.metrics.dropped.inc();
        }
        let direct = self.direct.lock();
        if let Some(queues) = direct.get(&peer) {
            self.metrics.dropped.inc_by(queues.offer(self.own, message));
        }
    }

    /// Subscribes to the other regions' messages whose channels begin with `prefix`.
    pub fn subscribe(&self, prefix: &'static [u8]) -> Subscriber {
        self.subscribers.add(prefix)
    }

    pub(crate) fn connect(&self, peer: RegionId) -> PeerQueue {
        let mut queues = self.direct.lock();
        let direct = queues.entry(peer).or_default().add(b"");
        PeerQueue { subscriber: self.connections.add(b""), direct, in_flight_bytes: 0, mark: None }
    }

    pub(crate) fn deliver(&self, peer: RegionId, message: &Publication) {
        self.metrics.dropped.inc_by(self.subscribers.offer(peer, message));
    }
}

impl Subscriber {
    /// Waits for a message and its region. Returns `None` once the region is gone. Cancel safe.
    pub async fn next(&mut self) -> Option<(RegionId, Publication)> {
        self.0.recv().await.map(|(region, message, _)| (region, message))
    }
}

impl PublicationQueues {
    fn add(&self, prefix: &'static [u8]) -> Subscriber {
        let (sender, receiver) = mpsc::channel(PUBLICATIONS_QUEUED_MAX);
        let mut queues = self.0.lock();
        queues.retain(|queue| !queue.sender.is_closed());
        queues.push(PublicationQueue {
            prefix,
            sender,
            bytes: Arc::new(Semaphore::new(PUBLICATIONS_BYTES_MAX)),
        });
        Subscriber(receiver)
    }

    /// Returns the number of queues that were full.
    fn offer(&self, region: RegionId, message: &Publication) -> u64 {
        let send = |queue: &PublicationQueue| {
            let bytes = u32::try_from(message.bytes()).ok()?;
            let permit = Arc::clone(&queue.bytes).try_acquire_many_owned(bytes).ok()?;
            queue.sender.try_send((region, message.clone(), permit)).ok()
        };
        let queues = self.0.lock();
        let open = queues.iter().filter(|queue| !queue.sender.is_closed());
        let matching = open.filter(|queue| message.channel.starts_with(queue.prefix));
        matching.map(|queue| u64::from(send(queue).is_none())).sum()
    }
}

impl PeerQueue {
    /// Waits for a message. Returns `None` while too much is in flight. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Publication> {
        if self.in_flight_bytes + Publication::BYTES_MAX > PUBLICATIONS_IN_FLIGHT_BYTES_MAX {
            return None;
        }
        let (_, message) = tokio::select! {
            biased;
            direct = self.direct.next() => direct?,
            published = self.subscriber.next() => published?,
        };
        self.in_flight_bytes += message.bytes();
        Some(message)
    }

    /// Returns true if so much is in flight that heartbeats should confirm it soon.
    pub(crate) fn is_busy(&self) -> bool {
        self.in_flight_bytes >= PUBLICATIONS_BUSY_BYTES
    }

    /// Records a heartbeat, and the send time of the latest one that the peer has answered.
    pub(crate) fn record_heartbeat(&mut self, sent_us: u64, answered_us: u64) {
        if let Some((_, bytes)) = self.mark.take_if(|(marked_us, _)| *marked_us <= answered_us) {
            self.in_flight_bytes -= bytes;
        }
        self.mark.get_or_insert((sent_us, self.in_flight_bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(channel: u8, bytes: usize) -> Publication {
        Publication { channel: vec![channel], payload: vec![0; bytes - 1] }
    }

    #[tokio::test]
    async fn a_subscriber_gets_its_channels_until_its_queue_is_full() {
        let peer = RegionId::new("b").unwrap();
        let pubsub = PubSub::new(RegionId::new("a").unwrap());
        let mut subscriber = pubsub.subscribe(b"x");
        pubsub.publish(&message(b'x', 2));
        pubsub.deliver(peer, &message(b'y', 1));
        (0..=PUBLICATIONS_QUEUED_MAX).for_each(|_| pubsub.deliver(peer, &message(b'x', 1)));
        assert_eq!(pubsub.metrics.dropped.get(), 1);
        assert_eq!(subscriber.next().await, Some((peer, message(b'x', 1))));
    }

    #[tokio::test]
    async fn a_slow_peer_gets_no_publications_until_it_answers() {
        let pubsub = PubSub::new(RegionId::new("a").unwrap());
        let mut queue = pubsub.connect(RegionId::new("b").unwrap());
        let largest = message(0, Publication::BYTES_MAX);
        pubsub.publish(&message(0, Publication::BYTES_MAX + 1));
        (0..=PUBLICATIONS_BYTES_MAX / largest.bytes()).for_each(|_| pubsub.publish(&largest));
        assert_eq!(pubsub.metrics.dropped.get(), 2);
        for _ in 0..PUBLICATIONS_IN_FLIGHT_BYTES_MAX / largest.bytes() {
            assert_eq!(queue.next().await.as_ref(), Some(&largest));
        }
        queue.record_heartbeat(10, 0);
        queue.record_heartbeat(20, 0);
        assert_eq!(queue.next().await, None);
        queue.record_heartbeat(30, 10);
        assert_eq!(queue.next().await, Some(largest));
    }
}
