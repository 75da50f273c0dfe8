//! A batch of ten documents should not wait for thirty batches of a thousand, and those must not wait for ever.
//!
//! So messages leave a queue in the order in which they would end if all ran at once, as in fair queueing. Messages
//! without work leave in the order of their arrival.

use std::collections::BTreeMap;

use tombolo_datatypes::Work;

use super::{Held, Ticket, Wait};

/// All waiting messages, by what they wait for. It holds no empty queue.
#[derive(Debug)]
pub(super) struct Queues<M>(BTreeMap<Wait, Queue<M>>);

/// A message's virtual end, and its arrival.
type Place = (Work, Option<u64>);

#[derive(Debug)]
struct Queue<M> {
    messages: BTreeMap<Place, Held<M>>,
    /// The virtual time. Each message that leaves advances it by its share.
    now: Work,
}

impl<M> Default for Queues<M> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<M> Queues<M> {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.lengths().map(|(_, length)| length).sum()
    }

    /// Returns each reason for which messages wait, with their number.
    pub(super) fn lengths(&self) -> impl Iterator<Item = (Wait, usize)> {
        self.0.iter().map(|(wait, queue)| (*wait, queue.messages.len()))
    }

    pub(super) fn len_of(&self, wait: Wait) -> usize {
        self.0.get(&wait).map_or(0, |queue| queue.messages.len())
    }

    pub(super) fn contains(&self, wait: Wait) -> bool {
        self.0.contains_key(&wait)
    }

    pub(super) fn iter(&self, wait: Wait) -> impl Iterator<Item = &Held<M>> + Clone {
        self.0.get(&wait).into_iter().flat_map(|queue| queue.messages.values())
    }

    pub(super) fn first(&self, wait: Wait) -> Option<&Ticket> {
        self.0.get(&wait)?.messages.first_key_value().map(|(_, held)| &held.ticket)
    }

    pub(super) fn push(&mut self, wait: Wait, held: Held<M>) {
        let new = || Queue { messages: BTreeMap::new(), now: Work::NONE };
        let queue = self.0.entry(wait).or_insert_with(new);
        queue.messages.insert((queue.now + held.ticket.work, held.ticket.arrival), held);
    }

    pub(super) fn pop(&mut self, wait: Wait) -> Option<Held<M>> {
        self.pop_if(wait, |_| true)
    }

    pub(super) fn pop_client(&mut self, wait: Wait) -> Option<Held<M>> {
        self.pop_if(wait, Ticket::is_from_client)
    }

    /// Removes the first message whose ticket is accepted.
    fn pop_if(&mut self, wait: Wait, accepts: fn(&Ticket) -> bool) -> Option<Held<M>> {
        let queue = self.0.get_mut(&wait)?;
        let (&place, _) = queue.messages.iter().find(|(_, held)| accepts(&held.ticket))?;
        let share_divisor = queue.messages.len();
        let held = queue.messages.remove(&place)?;
        queue.now += Work(held.ticket.work.0.div_ceil(share_divisor));
        if queue.messages.is_empty() {
            self.0.remove(&wait);
        }
        Some(held)
    }
}
