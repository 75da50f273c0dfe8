//! A message starts once its items are in memory, and the layers and the cache have room for it.
//!
//! The leader never waits for a long read. A *load* does that on a blocking thread, and its messages wait for its end.
//! A load reads either the rows of many messages from a database, in one statement, or the large items of one message.
//!
//! A written large item stays in the cache, *pinned*, until its layer is stored. So a message may have to wait for the
//! pins of others to end. Meanwhile no write may renew a pin, or the message could wait for ever.

use core::iter::from_fn;
use std::collections::{BTreeMap, BTreeSet};

use super::{
    Held, LeaderStatus, Output, PinnedBytes, Pressure, Scheduler, Ticket, Wait, WriteClass,
};

/// The loads of large items that run at once.
const CONCURRENT_LOADS: usize = 16;

/// After this many loads of rows in vain, the first message gets a load of its own.
const SHARED_ROW_LOADS: u8 = 2;

/// After this many loads of rows in vain, the leader reads those of the first message itself, and meets any error.
const ROW_LOADS_PER_MESSAGE: u8 = 4;

/// The id of a load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoadId(pub(super) u64);

/// The result of looking up a message's items.
#[derive(Debug)]
pub enum Needs {
    /// All are small, and in memory.
    Nothing,
    /// Some rows are only in the database.
    Rows,
    /// Some items are large.
    LargeItems(LargeItems),
}

/// The large items of one message.
#[derive(Debug)]
pub struct LargeItems {
    /// The stored keys of the large items that are not in memory.
    pub unloaded: BTreeSet<Vec<u8>>,
    /// The memory of the large items that no layer pins.
    pub unpinned: PinnedBytes,
    /// True if the items are too small for a pin, even together.
    pub is_below_pin_size: bool,
}

/// The answer to whether a message can start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The leader handles it now.
    Now,
    /// The leader [holds](Scheduler::hold) it. For [`Wait::OwnLoad`] it also begins that load.
    After(Wait),
}

/// The messages that have waited for a load.
#[derive(Debug, PartialEq, Eq)]
pub struct EndedLoad<M> {
    /// The message whose large items it has read.
    pub owner: Option<Held<M>>,
    /// The other messages that have waited. They must go on before any message that would evict their items.
    pub sharers: Vec<Held<M>>,
}

#[derive(Debug, Default)]
pub(super) struct Loads {
    last_id: LoadId,
    of_rows: Option<LoadId>,
    of_items: BTreeMap<LoadId, LargeItems>,
    /// The arrival of the first message in the cache's queue, while another try would find no more room.
    tried_for_cache: Option<u64>,
    /// True while a message waits for pins to end.
    is_unpinning: bool,
}

impl Loads {
    pub(super) fn reads_rows(&self, id: LoadId) -> bool {
        self.of_rows == Some(id)
    }

    pub(super) fn is_running(&self, id: LoadId) -> bool {
        self.reads_rows(id) || self.of_items.contains_key(&id)
    }

    pub(super) fn retry_cache_queue(&mut self) {
        self.tried_for_cache = None;
        self.is_unpinning = false;
    }

    fn next_id(&mut self) -> LoadId {
        self.last_id.0 += 1;
        self.last_id
    }

    /// Begins a load if `items` need one.
    fn load_if_needed(&mut self, items: LargeItems) -> Start {
        if items.unloaded.is_empty() {
            return Start::Now;
        }
        let id = self.next_id();
        self.of_items.insert(id, items);
        Start::After(Wait::OwnLoad(id))
    }
}

impl Ticket {
    /// False if the message must not report [`Needs::Rows`]: loads of its rows have failed too often, or it has just got
    /// large items or room. Other messages would take those during another wait.
    pub fn may_wait_for_rows(&self) -> bool {
        self.row_loads < ROW_LOADS_PER_MESSAGE && !self.has_waited_for_storage
    }
}

impl<M> Scheduler<M> {
    /// Decides whether a message can start. This is the leader's first question.
    pub fn start(&mut self, ticket: &Ticket, needs: Needs, pressure: &Pressure) -> Start {
        let lacks_room = |class| ticket.is_from_writer() && !pressure.has_room_for(class);
        match needs {
            _ if pressure.status == LeaderStatus::Ending => Start::Now,
            Needs::Rows => Start::After(Wait::Rows),
            _ if lacks_room(WriteClass::Small) => Start::After(Wait::Layers(WriteClass::Small)),
            Needs::Nothing => Start::Now,
            // A prepared change skips backpressure: it holds its memory already, and other writes could outdate it
            // during a wait.
            Needs::LargeItems(items) if ticket.is_prepared => self.loads.load_if_needed(items),
            Needs::LargeItems(_) if lacks_room(WriteClass::Large) => {
                Start::After(Wait::Layers(WriteClass::Large))
            }
            Needs::LargeItems(items) => self.start_large(ticket, items, pressure),
        }
    }

    /// Begins the load for the messages that wait for rows, unless one is running. They then share it.
    pub fn begin_row_load(&mut self) -> Option<LoadId> {
        let first = self.queues.first(Wait::Rows).filter(|_| self.loads.of_rows.is_none())?;
        let count = if first.row_loads < SHARED_ROW_LOADS { usize::MAX } else { 1 };
        let id = self.loads.next_id();
        self.loads.of_rows = Some(id);
        let mut messages = self.pop_up_to(count, Wait::Rows);
        // A load reads as many rows as fit their cache, so only the first message can expect its own.
        messages[0].ticket.row_loads += 1;
        for held in messages {
            self.queues.push(Wait::SharedLoad(id), held);
        }
        Some(id)
    }

    /// Ends a load, whether it has succeeded or not.
    ///
    /// # Panics
    /// Panics unless it is running.
    pub fn end_load(&mut self, id: LoadId) -> EndedLoad<M> {
        assert!(self.loads.is_running(id), "a load ends once");
        if self.loads.of_items.remove(&id).is_some() {
            self.note_progress();
        } else {
            self.loads.of_rows = None;
            self.outputs.push_back(Output::ScheduleCommit);
        }
        let owner = self.queues.pop(Wait::OwnLoad(id));
        EndedLoad { owner, sharers: self.pop_up_to(usize::MAX, Wait::SharedLoad(id)) }
    }

    /// Returns the message that has waited for the memory of its load, unless it has left since.
    pub fn end_wait_for_memory(&mut self, id: LoadId) -> Option<Held<M>> {
        self.queues.pop(Wait::Memory(id))
    }

    /// True if a client's write to a large item would wait for room now.
    pub fn delays_large_writes(&self, pressure: &Pressure) -> bool {
        !pressure.has_room_for(WriteClass::Large)
            || self.loads.is_unpinning
            || !pressure.pinned.fits(pressure.cache_bytes_max)
    }

    pub(super) fn note_wait_for_rows(&mut self) {
        let loading = self.loads.of_rows.map_or(0, |id| self.queues.len_of(Wait::SharedLoad(id)));
        if self.queues.len_of(Wait::Rows) + loading >= self.limits.group_changes {
            self.outputs.push_back(Output::LoadRows);
        }
    }

    pub(super) fn note_wait_for_cache(&mut self, ticket: &Ticket) {
        if self.queues.first(Wait::Cache) == Some(ticket) {
            self.loads.tried_for_cache = ticket.arrival;
        }
    }

    pub(super) fn next_for_cache(&mut self) -> Option<Held<M>> {
        if self.queues.first(Wait::Cache)?.arrival == self.loads.tried_for_cache {
            return None;
        }
        self.loads.retry_cache_queue();
        self.queues.pop(Wait::Cache)
    }

    fn start_large(&mut self, ticket: &Ticket, items: LargeItems, pressure: &Pressure) -> Start {
        let running = &self.loads.of_items;
        let shared = running.iter().find(|(_, load)| !load.unloaded.is_disjoint(&items.unloaded));
        if let Some((id, _)) = shared {
            return Start::After(Wait::SharedLoad(*id));
        }
        let may_load = running.len() < CONCURRENT_LOADS;
        if items.is_below_pin_size && may_load {
            return self.loads.load_if_needed(items);
        }
        let mut added = items.unpinned;
        if !items.unloaded.is_empty() {
            added = running.values().fold(added, |sum, load| sum.and(load.unpinned));
            let fits = running.is_empty() || added.fits(pressure.cache_bytes_max);
            if !fits || !may_load || self.has_earlier_for_cache(ticket) {
                return Start::After(Wait::Cache);
            }
        }
        if self.loads.is_unpinning || !pressure.has_room_to_pin(added) {
            self.loads.is_unpinning = true;
            self.outputs.push_back(Output::SealLayer);
            return Start::After(Wait::Cache);
        }
        self.loads.load_if_needed(items)
    }

    fn has_earlier_for_cache(&self, ticket: &Ticket) -> bool {
        let first = self.queues.first(Wait::Cache);
        first.is_some_and(|first| !ticket.has_waited() || first.arrival < ticket.arrival)
    }

    fn pop_up_to(&mut self, count: usize, wait: Wait) -> Vec<Held<M>> {
        from_fn(|| self.queues.pop(wait)).take(count).collect()
    }
}
