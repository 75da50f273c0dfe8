//! A batch of ten documents should not wait for thirty batches of a thousand, and those must not wait for ever.
//!
//! So messages leave in the order in which they would end if all ran at once, as in fair queueing.

use std::collections::BTreeMap;

use tombolo_datatypes::Work;

pub(super) struct FairQueue<T> {
    /// The messages by their virtual end and their arrival.
    waiting: BTreeMap<(Work, u64), (Work, T)>,
    /// The virtual time. Each message that leaves advances it by its share.
    now: Work,
    arrivals: u64,
}

impl<T> Default for FairQueue<T> {
    fn default() -> Self {
        Self { waiting: BTreeMap::new(), now: Work::NONE, arrivals: 0 }
    }
}

impl<T> FairQueue<T> {
    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn push(&mut self, work: Work, message: T) {
        self.arrivals += 1;
        self.waiting.insert((self.now + work, self.arrivals), (work, message));
    }

    pub(super) fn pop(&mut self) -> Option<T> {
        let (_, (work, message)) = self.waiting.pop_first()?;
        self.now += Work(work.0.div_ceil(self.len() + 1));
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_messages_pass_a_long_one_until_they_have_had_their_share() {
        let mut queue = FairQueue::default();
        queue.push(Work(30), 'L');
        let mut order = String::new();
        for _ in 0..6 {
            queue.push(Work(10), 's');
            order.extend(queue.pop());
        }
        assert_eq!(order, "ssssLs");
    }
}
