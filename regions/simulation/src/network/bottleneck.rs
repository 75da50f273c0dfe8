//! A bottleneck gives one direction of a link little bandwidth and a queue, or drops its large packets.
//!
//! It shows what TCP makes of that. A long frame arrives packet by packet. All connections wait in one queue, whose
//! length is bounded because the senders slow down. A full queue drops packets, and each loss stalls its connection for
//! two round trips through the queue. A packet that is too large stalls it until the bottleneck is gone.

use std::collections::BTreeMap;

use super::{ConnectionId, Delivery, NetworkEvent, RegionIndex};
use crate::Random;
use crate::queue::TimedQueue;

/// The payload of a full packet.
const PACKET_BYTES: usize = 1_400;

/// A full queue drops one in so many packets.
const LOSS_ONE_IN: u64 = 100;

/// The shortest time in which TCP repairs a loss.
const REPAIR_US_MIN: u64 = 200_000;

/// The kind of a bottleneck.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Narrowing {
    Bandwidth {
        bytes_per_s: u64,
        queue_us_max: u64,
        /// True if another program keeps the queue full.
        is_crowded: bool,
    },
    /// Longer packets vanish. With 0, no connection opens either.
    Mtu { bytes: usize },
}

impl Narrowing {
    /// A tunnel that drops full packets.
    pub(crate) const SMALL_MTU: Self = Self::Mtu { bytes: PACKET_BYTES - 1 };
}

#[derive(Debug)]
pub(super) struct Bottleneck {
    pub(super) narrowing: Narrowing,
    /// The time by which the line has carried all that was sent.
    idle_at_us: u64,
    /// The arrival time of each connection's last packet.
    last_us: BTreeMap<ConnectionId, u64>,
    /// The deliveries in transit, with their senders.
    pub(super) in_transit: TimedQueue<(RegionIndex, Delivery)>,
}

impl Bottleneck {
    pub(super) fn new(narrowing: Narrowing) -> Self {
        Self { narrowing, idle_at_us: 0, last_us: BTreeMap::new(), in_transit: TimedQueue::new() }
    }

    /// Returns the time that a packet waits in the queue.
    pub(super) fn queue_us(&self, now_us: u64) -> u64 {
        match self.narrowing {
            Narrowing::Bandwidth { queue_us_max, is_crowded: true, .. } => queue_us_max,
            Narrowing::Bandwidth { queue_us_max, .. } => {
                self.idle_at_us.saturating_sub(now_us).min(queue_us_max)
            }
            Narrowing::Mtu { .. } => 0,
        }
    }

    /// Takes a `delivery` of `from` that would arrive at `at_us` without the bottleneck.
    pub(super) fn send(
        &mut self,
        (now_us, at_us): (u64, u64),
        from: RegionIndex,
        delivery: Delivery,
        random: &mut Random,
    ) {
        let Delivery { connection, to, arrival } = delivery;
        let mut left =
            if let NetworkEvent::Frame { bytes, .. } = &arrival { bytes.len() } else { 0 };
        let mut first = Some(arrival);
        while first.is_some() || left > 0 {
            let bytes = left.min(PACKET_BYTES);
            left -= bytes;
            let arrival = match first.take() {
                Some(NetworkEvent::Frame { bytes, .. }) => {
                    NetworkEvent::Frame { bytes, withheld: left }
                }
                Some(other) => other,
                None => NetworkEvent::Packet { withheld: left },
            };
            let at_us = self.carry((now_us, at_us), connection, bytes, random);
            self.in_transit.schedule(at_us, (from, Delivery { connection, to, arrival }));
        }
    }

    /// Returns the arrival time of a packet.
    fn carry(
        &mut self,
        (now_us, at_us): (u64, u64),
        connection: ConnectionId,
        bytes: usize,
        random: &mut Random,
    ) -> u64 {
        let queue_us = self.queue_us(now_us);
        let last_us = self.last_us.entry(connection).or_default();
        let takes_us = match self.narrowing {
            Narrowing::Bandwidth { bytes_per_s, queue_us_max, .. } => {
                let line_us = bytes as u64 * 1_000_000 / bytes_per_s;
                self.idle_at_us = self.idle_at_us.max(now_us) + line_us;
                let is_lost = queue_us == queue_us_max && random.one_in(LOSS_ONE_IN);
                line_us + if is_lost { REPAIR_US_MIN + 2 * queue_us } else { 0 }
            }
            Narrowing::Mtu { bytes: bytes_max } if bytes > bytes_max => u64::MAX,
            Narrowing::Mtu { .. } => 0,
        };
        *last_us = (at_us + queue_us).max(*last_us).saturating_add(takes_us);
        *last_us
    }

    /// Removes all deliveries in transit, in the order of their arrival.
    pub(super) fn drain(&mut self) -> Vec<(RegionIndex, Delivery)> {
        core::iter::from_fn(|| self.in_transit.pop_due(u64::MAX)).map(|(_, sent)| sent).collect()
    }
}
