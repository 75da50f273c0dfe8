//! A message waits until this region shows its publisher's writes.
//!
//! A client sends `SET price 2` and `PUBLISH changed price`. The message can reach a region before the write does, and
//! a cache that reloads on it would keep the old price for good. So a message that cannot wait is dropped. Waiting for
//! acknowledgements at the publisher instead would add a round trip.
//!
//! A message also waits behind the earlier messages of its connection, and those of its region on its channel. Others
//! pass it.

use core::time::Duration;
use std::collections::HashSet;

use tokio::time::Instant;
use tombolo_api::mount::{Fills, Resource};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_keyspace::ChannelKind;
use tombolo_resp::Bytes;

/// The messages that wait.
const WAITING_MESSAGES_MAX: usize = 16_384;

/// The size of their channels and contents. All of them fit a subscriber's outbox at once.
const WAITING_MESSAGES_BYTES_MAX: usize = 4 << 20;

/// The time that one waits.
const MESSAGE_WAIT_MAX: Duration = Duration::from_secs(10);

/// A message, and its publisher.
#[derive(Debug)]
pub(super) struct PublishedMessage {
    pub(super) region: RegionId,
    pub(super) connection: u64,
    /// The publisher's earlier writes.
    pub(super) after: VersionVector,
    pub(super) kind: ChannelKind,
    pub(super) channel: Bytes,
    pub(super) content: Bytes,
}

#[derive(Debug, Default)]
pub(super) struct WaitingMessages {
    /// The messages in the order of their arrival, each with its deadline.
    messages: Vec<(PublishedMessage, Instant)>,
    bytes: usize,
    connections: HashSet<(RegionId, u64)>,
    channels: HashSet<(RegionId, Bytes)>,
}

impl PublishedMessage {
    fn bytes(&self) -> usize {
        self.channel.len() + self.content.len()
    }
}

impl WaitingMessages {
    pub(super) fn len(&self) -> usize {
        self.messages.len()
    }

    pub(super) fn resources(&self) -> [Resource; 2] {
        let remedy = "Repair the link that `tombolo links` shows as lagging, or publish less.";
        [
            Resource::count(
                "redis_waiting_messages",
                "the Redis messages that wait for their publishers' writes",
                remedy,
            )
            .at(self.len(), WAITING_MESSAGES_MAX),
            Resource::bytes("redis_waiting_bytes", "the memory of waiting Redis messages", remedy)
                .at(self.bytes, WAITING_MESSAGES_BYTES_MAX),
        ]
        .map(|resource| resource.fills(Fills::InBursts))
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.messages.first().map(|(_, deadline)| *deadline)
    }

    /// True if a region that shows `visible` may deliver `message` before all that wait.
    pub(super) fn is_due(&self, message: &PublishedMessage, visible: &VersionVector) -> bool {
        visible.descends(&message.after)
            && !self.connections.contains(&(message.region, message.connection))
            && !self.channels.contains(&(message.region, message.channel.clone()))
    }

    /// Returns false if there is no room for `message`.
    pub(super) fn add(&mut self, message: PublishedMessage, now: Instant) -> bool {
        let has_room = self.len() < WAITING_MESSAGES_MAX
            && self.bytes + message.bytes() <= WAITING_MESSAGES_BYTES_MAX;
        if has_room {
            self.keep(message, now + MESSAGE_WAIT_MAX);
        }
        has_room
    }

    /// Delivers the messages that are due, and drops those that have waited too long. Returns how many it dropped.
    pub(super) fn release(
        &mut self,
        visible: &VersionVector,
        now: Instant,
        deliver: &mut dyn FnMut(PublishedMessage),
    ) -> u64 {
        let mut dropped = 0;
        for (message, deadline) in core::mem::take(self).messages {
            if self.is_due(&message, visible) {
                deliver(message);
            } else if now < deadline {
                self.keep(message, deadline);
            } else {
                dropped += 1;
            }
        }
        dropped
    }

    fn keep(&mut self, message: PublishedMessage, deadline: Instant) {
        self.bytes += message.bytes();
        self.connections.insert((message.region, message.connection));
        self.channels.insert((message.region, message.channel.clone()));
        self.messages.push((message, deadline));
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;

    fn region() -> RegionId {
        RegionId::new("a").unwrap()
    }

    fn up_to(seq: u64) -> VersionVector {
        [(ReplicaId::new(region(), Incarnation(1)), seq)].into_iter().collect()
    }

    fn message(connection: u64, channel: &str, after_seq: u64) -> PublishedMessage {
        PublishedMessage {
            region: region(),
            connection,
            after: up_to(after_seq),
            kind: ChannelKind::Ordinary,
            channel: channel.as_bytes().into(),
            content: Bytes::default(),
        }
    }

    /// Returns the connection and the channel of each delivered message, and the number of dropped ones.
    fn release(waiting: &mut WaitingMessages, visible_seq: u64, now: Instant) -> (String, u64) {
        let mut delivered = Vec::new();
        let dropped = waiting.release(&up_to(visible_seq), now, &mut |due| {
            delivered.push(format!("{}{}", due.connection, String::from_utf8_lossy(&due.channel)));
        });
        (delivered.join(" "), dropped)
    }

    #[test]
    fn a_message_holds_up_only_its_connection_and_its_channel() {
        let mut waiting = WaitingMessages::default();
        let now = Instant::now();
        for (connection, channel, after_seq) in [(1, "x", 5), (1, "y", 1), (2, "x", 1), (3, "z", 2)]
        {
            assert!(waiting.add(message(connection, channel, after_seq), now));
        }
        let elsewhere =
            PublishedMessage { region: RegionId::new("b").unwrap(), ..message(1, "x", 1) };
        assert!(waiting.is_due(&elsewhere, &up_to(1)));
        assert_eq!(release(&mut waiting, 1, now), (String::new(), 0));
        assert_eq!(release(&mut waiting, 4, now), ("3z".to_owned(), 0));
        assert_eq!(release(&mut waiting, 5, now), ("1x 1y 2x".to_owned(), 0));
        assert_eq!(waiting.next_deadline(), None);
    }

    #[test]
    fn a_message_whose_write_is_too_late_is_dropped_and_the_next_goes_on() {
        let mut waiting = WaitingMessages::default();
        let now = Instant::now();
        assert!(waiting.add(message(1, "x", 5), now));
        assert!(waiting.add(message(2, "x", 1), now));
        assert_eq!(waiting.next_deadline(), Some(now + MESSAGE_WAIT_MAX));
        assert_eq!(release(&mut waiting, 1, now + MESSAGE_WAIT_MAX / 2), (String::new(), 0));
        assert_eq!(release(&mut waiting, 1, now + MESSAGE_WAIT_MAX), ("2x".to_owned(), 1));
    }

    #[test]
    fn waiting_messages_are_limited_in_number_and_size() {
        let mut waiting = WaitingMessages::default();
        let now = Instant::now();
        for _ in 0..WAITING_MESSAGES_MAX {
            assert!(waiting.add(message(1, "x", 5), now));
        }
        assert!(!waiting.add(message(1, "x", 5), now));
        release(&mut waiting, 5, now);
        let content = vec![0; WAITING_MESSAGES_BYTES_MAX - 1].into();
        assert!(waiting.add(PublishedMessage { content, ..message(1, "x", 6) }, now));
        assert!(!waiting.add(message(1, "x", 6), now));
    }
}
