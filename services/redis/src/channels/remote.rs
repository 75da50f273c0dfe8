//! A message travels to other regions in fragments, because a publication is short. If one is lost, so is the message.
//!
//! A payload has a random id of 8 bytes, the fragment's number from 0, the number of fragments, and the bytes.

use std::collections::HashMap;
use std::sync::Arc;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_keyspace::ChannelKind;
use tombolo_protocol::{DecodeError, EncodeError, Publication, RedisMessage};
use tombolo_region::host;
use tombolo_resp::Bytes;

use super::waiting::PublishedMessage;
use crate::ServerState;

/// The start of a publication's channel, if its fragments form a [`RedisMessage`]. The Redis channel follows.
const PREFIX: &[u8] = b"redis5/";

/// The same for a shard channel.
const SHARD_PREFIX: &[u8] = b"redis-shard/";

/// The same if they form only the content. An earlier release sends that until it has recorded protocol 5.
const BARE_PREFIX: &[u8] = b"redis/";

/// The start of all three.
const COMMON_PREFIX: &[u8] = b"redis";

/// The id, the fragment's number and the number of fragments.
const HEADER_BYTES: usize = 10;

const FRAGMENT_BYTES: usize = 60 << 10;

/// The fragments that have arrived from one region.
#[derive(Default)]
struct Assembly {
    id: [u8; 8],
    next: u8,
    bytes: Vec<u8>,
}

/// Returns the fragments of a message.
fn encode(published: &PublishedMessage) -> Result<Vec<Publication>, EncodeError> {
    let PublishedMessage { connection, after, kind, channel, content, .. } = published;
    let prefix = match kind {
        ChannelKind::Shard => SHARD_PREFIX,
        ChannelKind::Ordinary => PREFIX,
    };
    let message = RedisMessage { connection: *connection, after: after.clone(), content };
    Ok(fragments(&[prefix, channel].concat(), &message.encode()?))
}

/// Reads the assembled `bytes` of a publication's `channel`.
fn decode(region: RegionId, channel: &[u8], bytes: &[u8]) -> Result<PublishedMessage, DecodeError> {
    let (kind, channel, message) = if let Some(channel) = channel.strip_prefix(BARE_PREFIX) {
        let message = RedisMessage { connection: 0, after: VersionVector::new(), content: bytes };
        (ChannelKind::Ordinary, channel, message)
    } else if let Some(channel) = channel.strip_prefix(SHARD_PREFIX) {
        (ChannelKind::Shard, channel, RedisMessage::decode(bytes)?)
    } else {
        let unknown = DecodeError::Malformed { what: "channel of a Redis message" };
        (
            ChannelKind::Ordinary,
            channel.strip_prefix(PREFIX).ok_or(unknown)?,
            RedisMessage::decode(bytes)?,
        )
    };
    let RedisMessage { connection, after, content } = message;
    Ok(PublishedMessage {
        region,
        connection,
        after,
        kind,
        channel: channel.into(),
        content: content.into(),
    })
}

fn fragments(channel: &[u8], mut message: &[u8]) -> Vec<Publication> {
    let id = host::fast_random().to_be_bytes();
    let count = u8::try_from(message.len() / FRAGMENT_BYTES + 1).unwrap_or(0);
    let fragment = |nth| {
        let bytes = message.split_off(..FRAGMENT_BYTES).unwrap_or(message);
        Publication { channel: channel.to_vec(), payload: [&id[..], &[nth, count], bytes].concat() }
    };
    (0..count).map(fragment).collect()
}

impl Assembly {
    /// Returns the message that `payload` completes.
    fn add(&mut self, payload: &[u8]) -> Option<Bytes> {
        let (&[id @ .., nth, count], bytes) = payload.split_first_chunk::<HEADER_BYTES>()?;
        if nth == 0 {
            *self = Self { id, ..Self::default() };
        }
        if id != self.id || nth != self.next || nth >= count {
            return None;
        }
        self.bytes.extend_from_slice(bytes);
        self.next += 1;
        if self.next < count {
            return None;
        }
        Some(core::mem::take(self).bytes.into())
    }
}

impl ServerState {
    pub(super) fn send_to_regions(&self, published: &PublishedMessage) {
        match encode(published) {
            Ok(fragments) => {
                for fragment in &fragments {
                    self.region.pubsub().publish(fragment);
                }
            }
            Err(error) => tracing::warn!(%error, "cannot send a Redis message to other regions"),
        }
    }

    /// Accepts the messages of other regions, until this one stops.
    pub(crate) async fn receive_publications(self: Arc<Self>) {
        let mut subscriber = self.region.pubsub().subscribe(COMMON_PREFIX);
        let mut assemblies = HashMap::<RegionId, Assembly>::new();
        while let Some((region, Publication { channel, payload })) = subscriber.next().await {
            let Some(bytes) = assemblies.entry(region).or_default().add(&payload) else { continue };
            match decode(region, &channel, &bytes) {
                Ok(published) => self.accept(&mut self.channels.waiting.lock(), published),
                Err(error) => tracing::warn!(%region, %error, "invalid Redis message"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;

    #[test]
    fn a_message_names_its_writes_unless_an_earlier_release_sends_it_bare() {
        let region = RegionId::new("a").unwrap();
        let after: VersionVector =
            [(ReplicaId::new(region, Incarnation(1)), 5)].into_iter().collect();
        let sent = PublishedMessage {
            region,
            connection: 7,
            after: after.clone(),
            kind: ChannelKind::Ordinary,
            channel: Bytes::from(*b"c"),
            content: Bytes::from(*b"hi"),
        };
        let bare = fragments(b"redis/c", b"hi").remove(0);
        let whole = encode(&sent).unwrap().remove(0);
        for (fragment, channel, after) in
            [(bare, "redis/c", VersionVector::new()), (whole, "redis5/c", after)]
        {
            assert_eq!(fragment.channel, channel.as_bytes());
            let bytes = Assembly::default().add(&fragment.payload).unwrap();
            let received = decode(region, &fragment.channel, &bytes).unwrap();
            assert_eq!(received.after, after);
            assert_eq!(received.channel, sent.channel);
            assert_eq!(received.content, sent.content);
        }
    }

    #[test]
    fn a_message_arrives_whole_or_not_at_all() {
        let messages =
            [vec![], vec![1; 2 * FRAGMENT_BYTES], vec![2; 2 * FRAGMENT_BYTES + 1], vec![3]];
        let all: Vec<_> =
            messages.iter().flat_map(|message| fragments(b"redis/c", message)).collect();
        let last = &all[7];
        assert_eq!(last.channel, b"redis/c");
        assert_eq!(last.payload[8..], [0, 1, 3]);
        for (lost, arrived) in [(0..0, &[0, 1, 2, 3][..]), (2..3, &[0, 2, 3]), (2..5, &[0, 3])] {
            let mut sent = all.clone();
            let mut assembly = Assembly::default();
            sent.drain(lost);
            let received = sent.iter().filter_map(|fragment| assembly.add(&fragment.payload));
            assert!(received.eq(arrived.iter().map(|at| messages[*at].clone().into())));
        }
    }
}
