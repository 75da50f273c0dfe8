//! A message travels to other regions in fragments, because a publication is short. If one is lost, so is the message.
//!
//! A payload has a random id of 8 bytes, the fragment's number from 0, the number of fragments, and the bytes.

use std::collections::HashMap;
use std::sync::Arc;

use tombolo_protocol::Publication;
use tombolo_resp::Bytes;

use crate::{Server, lock, random};

/// The start of a publication's channel. The Redis channel follows.
const PREFIX: &[u8] = b"redis/";

const FRAGMENT_BYTES: usize = 60 << 10;

/// The fragments that have arrived from one region.
#[derive(Default)]
struct Assembly {
    id: [u8; 8],
    next: u8,
    bytes: Vec<u8>,
}

pub(super) fn fragments(channel: &[u8], mut message: &[u8]) -> Vec<Publication> {
    let (id, count) =
        (random().to_be_bytes(), u8::try_from(message.len() / FRAGMENT_BYTES + 1).unwrap_or(0));
    let fragment = |nth| {
        let bytes = message.split_off(..FRAGMENT_BYTES).unwrap_or(message);
        Publication {
            channel: [PREFIX, channel].concat(),
            payload: [&id[..], &[nth, count], bytes].concat(),
        }
    };
    (0..count).map(fragment).collect()
}

impl Assembly {
    /// Returns the message that `payload` completes.
    fn add(&mut self, payload: &[u8]) -> Option<Bytes> {
        let (&[id @ .., nth, count], bytes) = payload.split_first_chunk::<10>()?;
        if nth == 0 {
            *self = Self { id, ..Self::default() };
        }
        if (id, nth) != (self.id, self.next) || nth >= count {
            return None;
        }
        self.bytes.extend_from_slice(bytes);
        self.next += 1;
        (self.next == count).then(|| core::mem::take(self).bytes.into())
    }
}

impl Server {
    /// Delivers the messages of other regions, until this one stops.
    pub(crate) async fn receive_publications(self: Arc<Self>) {
        let (mut subscriber, mut assemblies) =
            (self.region.pubsub().subscribe(PREFIX), HashMap::<_, Assembly>::new());
        while let Some((region, Publication { channel, payload })) = subscriber.next().await {
            if let Some(message) = assemblies.entry(region).or_default().add(&payload) {
                self.deliver(&lock(&self.channels.0), &channel[PREFIX.len()..].into(), &message);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_arrives_whole_or_not_at_all() {
        let messages =
            [vec![], vec![1; 2 * FRAGMENT_BYTES], vec![2; 2 * FRAGMENT_BYTES + 1], vec![3]];
        let all: Vec<_> = messages.iter().flat_map(|it| fragments(b"c", it)).collect();
        assert_eq!((&all[7].channel[..], &all[7].payload[8..]), (&b"redis/c"[..], &[0, 1, 3][..]));
        for (lost, arrived) in [(0..0, &[0, 1, 2, 3][..]), (2..3, &[0, 2, 3]), (2..5, &[0, 3])] {
            let (mut sent, mut assembly) = (all.clone(), Assembly::default());
            sent.drain(lost);
            let received = sent.iter().filter_map(|it| assembly.add(&it.payload));
            assert!(received.eq(arrived.iter().map(|at| messages[*at].clone().into())));
        }
    }
}
