//! A batch of ten documents should not wait for thirty batches of a thousand, and those must not wait for ever.
//!
//! So messages leave a queue in the order in which they would end if all ran at once, as in fair queueing. Messages
//! without work leave in the order of their arrival.

use std::collections::BTreeMap;

use tombolo_datatypes::Work;

use super::{Held, Ticket, Wait};

/// All waiting messages, by what they wait for. It holds no empty queue.
#[derive(Debug)]
pub(super) struct Queues<M> {
    by_wait: BTreeMap<Wait, Queue<M>>,
    client_count: usize,
}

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
        Self { by_wait: BTreeMap::new(), client_count: 0 }
    }
}

impl<M> Queues<M> {
    pub(super) fn is_empty(&self) -> bool {
        self.by_wait.is_empty()
    }

    /// Counts the messages of clients.
    pub(super) fn client_count(&self) -> usize {
        self.client_count
    }

    /// Returns each reason for which messages wait, with their number.
    pub(super) fn lengths(&self) -> impl Iterator<Item = (Wait, usize)> {
        self.by_wait.iter().map(|(wait, queue)| (*wait, queue.messages.len()))
    }

    pub(super) fn len_of(&self, wait: Wait) -> usize {
        self.by_wait.get(&wait).map_or(0, |queue| queue.messages.len())
    }

    pub(super) fn contains(&self, wait: Wait) -> bool {
        self.by_wait.contains_key(&wait)
    }

    pub(super) fn iter(&self, wait: Wait) -> impl Iterator<Item = &Held<M>> + Clone {
        self.by_wait.get(&wait).into_iter().flat_map(|queue| queue.messages.values())
    }

    pub(super) fn first(&self, wait: Wait) -> Option<&Ticket> {
        self.by_wait.get(&wait)?.messages.first_key_value().map(|(_, held)| &held.ticket)
    }

    pub(super) fn push(&mut self, wait: Wait, held: Held<M>) {
        self.client_count += usize::from(held.ticket.is_from_client());
        let new = || Queue { messages: BTreeMap::new(), now: Work::NONE };
        let queue = self.by_wait.entry(wait).or_insert_with(new);
        let place = (queue.now + held.ticket.work, held.ticket.arrival);
        let displaced = queue.messages.insert(place, held);
        assert!(displaced.is_none(), "each waiting message has a ticket of its own");
    }

    pub(super) fn pop(&mut self, wait: Wait) -> Option<Held<M>> {
        self.pop_if(wait, |_| true)
    }

    pub(super) fn pop_client(&mut self, wait: Wait) -> Option<Held<M>> {
        self.pop_if(wait, Ticket::is_from_client)
    }

    pub(super) fn check_invariants(&self) {
        assert!(self.lengths().all(|(_, count)| count > 0), "no empty queue is kept");
        let messages = self.by_wait.values().flat_map(|queue| queue.messages.values());
        let clients = messages.filter(|held| held.ticket.is_from_client()).count();
        assert_eq!(self.client_count, clients, "the queues count the clients that wait in them");
    }

    /// Removes the first message whose ticket is accepted.
    fn pop_if(&mut self, wait: Wait, accepts: fn(&Ticket) -> bool) -> Option<Held<M>> {
        let queue = self.by_wait.get_mut(&wait)?;
        let (&place, _) = queue.messages.iter().find(|(_, held)| accepts(&held.ticket))?;
        let share_divisor = queue.messages.len();
        let held = queue.messages.remove(&place)?;
        queue.now += Work(held.ticket.work.0.div_ceil(share_divisor));
        if queue.messages.is_empty() {
            self.by_wait.remove(&wait);
        }
        self.client_count -= usize::from(held.ticket.is_from_client());
        Some(held)
    }
}
