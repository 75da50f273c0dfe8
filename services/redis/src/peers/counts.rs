//! `PUBSUB NUMSUB` must count the subscribers of other regions without a round trip, over links that lose messages.
//! socket.io sends it on the connection that publishes, so a round trip would hold up its messages.
//!
//! So each region keeps a copy of its peers' counts. A sender has one update under way, and repeats it until the peer
//! confirms it. Changes gather meanwhile, and a channel that comes and goes in that time costs nothing. If either side
//! has restarted, the sender begins a new copy.
//!
//! The counts end with their process, so they are not in the log. A channel travels as a digest of 8 bytes, so a long
//! name costs no more, but `PUBSUB CHANNELS` cannot list the channels of other regions.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_protocol::{ChannelDigest, CountsUpdate};

/// The channels of one update. They fit a publication.
const UPDATE_CHANNELS: usize = 4_096;

/// The subscribers of each channel that has any.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct SubscriberCounts(BTreeMap<ChannelDigest, u32>);

/// Keeps one peer's copy up to date.
#[derive(Debug)]
pub(super) struct CountsSender {
    /// The channels that a new copy still lacks.
    uncopied: BTreeSet<ChannelDigest>,
    /// The other channels that differ, each with the count that was last sent.
    changed: BTreeMap<ChannelDigest, u32>,
    /// The next update begins here, so that no changed channel waits for ever.
    cursor: ChannelDigest,
    /// The last update of this copy that the peer has applied, or 0.
    confirmed: u64,
    last_id: u64,
    pub(super) unconfirmed: Option<CountsUpdate>,
}

/// The copy of one peer's counts.
#[derive(Debug, Default)]
pub(super) struct CountsCopy {
    pub(super) counts: SubscriberCounts,
    /// The id of the last update, or 0.
    pub(super) applied: u64,
}

impl SubscriberCounts {
    pub(super) fn get(&self, channel: ChannelDigest) -> u32 {
        self.0.get(&channel).copied().unwrap_or(0)
    }

    pub(super) fn set(&mut self, channel: ChannelDigest, count: u32) {
        if count == 0 {
            self.0.remove(&channel);
        } else {
            self.0.insert(channel, count);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

impl CountsSender {
    /// Begins a copy of `own`. No earlier process may have used the ids after `last_id`.
    pub(super) fn new(own: &SubscriberCounts, last_id: u64) -> Self {
        Self {
            uncopied: own.0.keys().copied().collect(),
            changed: BTreeMap::new(),
            cursor: ChannelDigest::default(),
            confirmed: 0,
            last_id,
            unconfirmed: None,
        }
    }

    /// Counts the channels that wait. They never exceed those of the original and the copy together.
    pub(super) fn unsent(&self) -> usize {
        self.uncopied.len() + self.changed.len()
    }

    pub(super) fn record_change(&mut self, channel: ChannelDigest, before: u32, after: u32) {
        let sent = if self.uncopied.remove(&channel) { 0 } else { before };
        if *self.changed.entry(channel).or_insert(sent) == after {
            self.changed.remove(&channel);
        }
    }

    /// Records the last update that the peer has applied.
    pub(super) fn confirm(&mut self, applied: u64, own: &SubscriberCounts) {
        if self.unconfirmed.take_if(|update| update.id == applied).is_some() {
            self.confirmed = applied;
        } else if self.confirmed != 0 && self.confirmed != applied {
            *self = Self::new(own, self.last_id);
        }
    }

    /// Makes the next update, if one is due. Returns true if it did.
    pub(super) fn prepare(&mut self, own: &SubscriberCounts) -> bool {
        let is_current = self.confirmed != 0 && self.unsent() == 0;
        if is_current || self.unconfirmed.is_some() {
            return false;
        }
        // Changes and a new copy share the update, so neither holds up the other.
        let room = UPDATE_CHANNELS - self.uncopied.len().min(UPDATE_CHANNELS / 2);
        let changed = self.changed.range(self.cursor..).chain(self.changed.range(..self.cursor));
        let mut channels: Vec<_> = changed.map(|(channel, _)| *channel).take(room).collect();
        for channel in &channels {
            self.changed.remove(channel);
            self.cursor = *channel;
        }
        while channels.len() < UPDATE_CHANNELS
            && let Some(channel) = self.uncopied.pop_first()
        {
            channels.push(channel);
        }
        self.last_id += 1;
        let counts = channels.into_iter().map(|channel| (channel, own.get(channel))).collect();
        self.unconfirmed = Some(CountsUpdate { base: self.confirmed, id: self.last_id, counts });
        true
    }
}

impl CountsCopy {
    /// Applies an update, unless it follows another one than the last.
    pub(super) fn apply(&mut self, update: &CountsUpdate) {
        if update.base == 0 {
            *self = Self::default();
        }
        if update.base == self.applied {
            for (channel, count) in &update.counts {
                self.counts.set(*channel, *count);
            }
            self.applied = update.id;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Pair {
        own: SubscriberCounts,
        sender: CountsSender,
        copy: CountsCopy,
    }

    fn channel(number: usize) -> ChannelDigest {
        ChannelDigest::of_ordinary(&number.to_le_bytes())
    }

    impl Pair {
        fn new(copy: CountsCopy, last_id: u64) -> Self {
            let own = SubscriberCounts::default();
            Self { sender: CountsSender::new(&own, last_id), own, copy }
        }

        fn set(&mut self, channel: ChannelDigest, count: u32) {
            self.sender.record_change(channel, self.own.get(channel), count);
            self.own.set(channel, count);
        }

        fn deliver(&mut self) {
            if let Some(update) = &self.sender.unconfirmed {
                self.copy.apply(update);
            }
        }

        fn round_trip(&mut self) {
            self.sender.prepare(&self.own);
            self.deliver();
            self.sender.confirm(self.copy.applied, &self.own);
        }
    }

    #[test]
    fn the_copy_is_right_two_round_trips_after_any_losses_and_restarts() {
        const EVENTS: u64 = 7;
        const STEPS: u32 = 6;
        let channel = channel(0);
        for history in 0..EVENTS.pow(STEPS) {
            let mut pair = Pair::new(CountsCopy::default(), 0);
            pair.set(channel, 1);
            pair.round_trip();
            for step in 0..STEPS {
                match history / EVENTS.pow(step) % EVENTS {
                    0 => pair.set(channel, pair.own.get(channel) + 1),
                    1 => pair.set(channel, pair.own.get(channel).saturating_sub(1)),
                    2 => _ = pair.sender.prepare(&pair.own),
                    3 => pair.deliver(),
                    4 => pair.sender.confirm(pair.copy.applied, &pair.own),
                    5 => pair.copy = CountsCopy::default(),
                    _ => pair = Pair::new(pair.copy, pair.sender.last_id + 100),
                }
            }
            pair.round_trip();
            pair.round_trip();
            assert_eq!(pair.copy.counts, pair.own, "history {history}");
            assert!(!pair.sender.prepare(&pair.own), "history {history}");
        }
    }

    #[test]
    fn channels_that_come_and_go_during_a_cut_leave_nothing_to_send() {
        let mut pair = Pair::new(CountsCopy::default(), 0);
        for number in 0..100 {
            pair.set(channel(number), 1);
            pair.set(channel(number), 0);
        }
        assert_eq!(pair.sender.unsent(), 0);
    }

    #[test]
    fn a_new_subscription_passes_a_long_copy() {
        let mut pair = Pair::new(CountsCopy::default(), 0);
        for number in 1..3 * UPDATE_CHANNELS {
            pair.own.set(channel(number), 1);
        }
        pair.sender = CountsSender::new(&pair.own, 0);
        pair.set(channel(0), 1);
        pair.round_trip();
        assert_eq!(pair.copy.counts.len(), UPDATE_CHANNELS);
        assert_eq!(pair.copy.counts.get(channel(0)), 1);
        pair.round_trip();
        pair.round_trip();
        assert_eq!(pair.copy.counts, pair.own);
    }
}
