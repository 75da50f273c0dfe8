//! A push to a queue of a million jobs that is only on disk needs a load of seconds. No other write may wait for it.
//!
//! So the leader *parks* such a message, and goes on with others. A message waits for one of these:
//!
//! - a load on a blocking thread. Its items are pinned until it resumes, so it ends even if they exceed the cache;
//! - room in the cache, in the order of arrival. The layers' pins end when they are materialized;
//! - room in the memory budget, if its items exceed the cache;
//! - room in the layers. Writes to large items wait first, and leave the rest of the room to small ones.
//!
//! Later messages overtake a parked one. A connection and the intake keep their order, because each awaits its reply.

use core::mem::take;
use core::time::Duration;
use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use actix::prelude::*;
use tokio::time::sleep;
use tombolo_storage::{ItemLookup, LoadError, Loaded, with_causes};

use super::LeaderActor;
use super::fetching::ReadsItems;
use crate::error::SubmitError;
use crate::host::clock::instant;
use crate::host::reads::in_background;

/// The loads for writes that run at once.
const CONCURRENT_LOADS: usize = 16;

/// Clients' writes that wait for room are refused once no layer was stored and no load has ended for this time.
const PARKED_TIME_MAX: Duration = Duration::from_secs(30);

/// The time between two checks whether waiting has become futile.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

type Parked = Box<dyn ReadsItems>;

/// The thing that a message waits for.
enum Obstacle {
    /// The layers have no room.
    Layers,
    /// The layers' pins must end first.
    Pins,
    /// Other loads must end first.
    OtherLoads,
    /// This running load has one of its items.
    SharedLoad(u64),
    /// It needs a load, which may begin.
    OwnLoad(ItemLookup),
}

struct RunningLoad {
    lookup: ItemLookup,
    message: Parked,
    /// The later messages that lack one of the same items.
    sharers: Vec<Parked>,
}

#[derive(Default)]
pub(super) struct ParkedMessages {
    for_layers: VecDeque<Parked>,
    for_cache: VecDeque<Parked>,
    /// By the load that has lacked the memory.
    for_memory: BTreeMap<u64, Parked>,
    /// True while the first of `for_cache` waits for pins to end. No write may renew one then.
    is_unpinning: bool,
    loads: BTreeMap<u64, RunningLoad>,
    next_load: u64,
    /// The first check since a layer was last stored or a load ended.
    stalled_since: Option<Instant>,
    is_check_scheduled: bool,
}

impl ParkedMessages {
    fn len(&self) -> usize {
        let loading: usize = self.loads.values().map(|load| 1 + load.sharers.len()).sum();
        self.for_layers.len() + self.for_cache.len() + self.for_memory.len() + loading
    }
}

impl LeaderActor {
    /// Returns `message` if its items are in memory and there is room for it. Otherwise parks it.
    pub(super) fn unless_parked<M: ReadsItems>(
        &mut self,
        mut message: M,
        ctx: &mut Context<Self>,
    ) -> Option<M> {
        let Some(obstacle) = self.obstacle(&mut message) else { return Some(message) };
        self.park(Box::new(message), obstacle, ctx);
        None
    }

    /// Resumes or parks a message that has waited.
    pub(super) fn resume_or_park(&mut self, mut message: Parked, ctx: &mut Context<Self>) {
        match self.obstacle(&mut *message) {
            Some(obstacle) => self.park(message, obstacle, ctx),
            None => message.resume(self, ctx),
        }
    }

    /// Returns true if a client's write to a large item would be parked for room now.
    pub(super) fn delays_large_writes(&self) -> bool {
        !self.overlay.has_room_for_bulk()
            || self.parked.is_unpinning
            || self.overlay.pins_overflow()
    }

    fn obstacle(&mut self, message: &mut dyn ReadsItems) -> Option<Obstacle> {
        if self.is_ending() {
            return None;
        }
        if message.is_from_client() && self.overlay.is_full() {
            return Some(Obstacle::Layers);
        }
        // After an error the handler reads the item again, and reports that.
        let lookup = message.look_up(&mut self.overlay).ok()?;
        if !lookup.has_large {
            return None;
        }
        if message.is_prepared() {
            // Its memory is taken already, and a wait would let other writes outdate it.
            return lookup.needs_load().then_some(Obstacle::OwnLoad(lookup));
        }
        if message.is_from_client() && !self.overlay.has_room_for_bulk() {
            return Some(Obstacle::Layers);
        }
        self.obstacle_in_cache(lookup)
    }

    fn obstacle_in_cache(&self, lookup: ItemLookup) -> Option<Obstacle> {
        let ParkedMessages { loads, for_cache, is_unpinning, .. } = &self.parked;
        if let Some((id, _)) = loads.iter().find(|(_, load)| load.lookup.overlaps(&lookup)) {
            return Some(Obstacle::SharedLoad(*id));
        }
        if self.overlay.is_below_pin_size(&lookup) && loads.len() < CONCURRENT_LOADS {
            return lookup.needs_load().then_some(Obstacle::OwnLoad(lookup));
        }
        let mut added = lookup.unpinned;
        if lookup.needs_load() {
            added = loads.values().fold(added, |sum, load| sum.and(load.lookup.unpinned));
            let fits = loads.is_empty() || self.overlay.fits_cache(added);
            if !fits || !for_cache.is_empty() || loads.len() >= CONCURRENT_LOADS {
                return Some(Obstacle::OtherLoads);
            }
        }
        if *is_unpinning || !self.overlay.has_room_to_pin(added) {
            return Some(Obstacle::Pins);
        }
        lookup.needs_load().then_some(Obstacle::OwnLoad(lookup))
    }

    fn park(&mut self, mut message: Parked, obstacle: Obstacle, ctx: &mut Context<Self>) {
        if message.is_from_client() && self.parked.len() >= self.limits.mailbox_commands {
            self.metrics.refused_mailbox.inc();
            return message.refuse(SubmitError::Overloaded);
        }
        if let Some(ticket) = message.client_ticket() {
            ticket.was_parked = true;
        }
        match obstacle {
            Obstacle::Layers => self.parked.for_layers.push_back(message),
            Obstacle::OtherLoads => self.parked.for_cache.push_back(message),
            Obstacle::Pins => {
                self.parked.for_cache.push_back(message);
                self.parked.is_unpinning = true;
                self.seal_for_pins(ctx);
            }
            Obstacle::SharedLoad(id) => {
                self.parked.loads.entry(id).and_modify(|load| load.sharers.push(message));
            }
            Obstacle::OwnLoad(lookup) => self.begin_load(message, lookup, ctx),
        }
        self.watch_parked(ctx);
    }

    fn begin_load(&mut self, mut message: Parked, lookup: ItemLookup, ctx: &mut Context<Self>) {
        let mut load = self.overlay.begin_load(&mut message.items(), &lookup);
        let mut limits = self.limits.held_items;
        // The items may have grown since the first attempt. A final refusal would deny that it was applied.
        if message.requests().any(|request| self.may_have_record(&request)) {
            limits.bytes_max = usize::MAX;
        }
        if !message.is_prepared()
            && let Some(ticket) = message.client_ticket()
        {
            load.limit(ticket.load_meter(&self.memory), limits);
        }
        let id = self.parked.next_load;
        self.parked.next_load += 1;
        self.parked.loads.insert(id, RunningLoad { lookup, message, sharers: Vec::new() });
        let loaded = in_background(|| Ok(load.run()));
        let loaded = async { loaded.await? };
        Self::spawn_then(ctx, loaded, move |leader, loaded, ctx| leader.end_load(id, loaded, ctx));
    }

    fn end_load(
        &mut self,
        id: u64,
        mut loaded: Result<Loaded, LoadError>,
        ctx: &mut Context<Self>,
    ) {
        let Some(RunningLoad { message, sharers, .. }) = self.parked.loads.remove(&id) else {
            return;
        };
        match &mut loaded {
            Ok(loaded) => {
                self.overlay.finish_load(loaded);
                self.resume_loaded(message, ctx);
            }
            Err(LoadError::TooLarge(error)) => message.refuse((*error).into()),
            Err(LoadError::NoMemory(_)) => self.wait_for_memory(id, message, ctx),
            // The handler reads the item again, and reports the error.
            Err(LoadError::Storage(error)) => {
                tracing::warn!(error = with_causes(error), "cannot load the items of a write");
                self.resume_loaded(message, ctx);
            }
        }
        // The sharers go before any message that would evict their item.
        self.parked.is_unpinning = false;
        for message in sharers {
            self.resume_or_park(message, ctx);
        }
        drop(loaded);
        self.resume_for_cache(ctx);
    }

    fn resume_loaded(&mut self, mut message: Parked, ctx: &mut Context<Self>) {
        if self.overlay.is_full() && message.is_from_client() {
            self.park(message, Obstacle::Layers, ctx);
        } else {
            message.resume(self, ctx);
        }
    }

    /// The message holds up no other meanwhile, because the request that has the memory may need a load too.
    fn wait_for_memory(&mut self, id: u64, mut message: Parked, ctx: &mut Context<Self>) {
        let Some(ticket) = message.client_ticket() else { return message.resume(self, ctx) };
        let meter = ticket.load_meter(&self.memory);
        self.parked.for_memory.insert(id, message);
        let room = async move { meter.make_room(0).await };
        Self::spawn_then(ctx, room, move |leader, room, ctx| {
            let Some(message) = leader.parked.for_memory.remove(&id) else { return };
            match room {
                Ok(_) => leader.resume_or_park(message, ctx),
                Err(error) => message.refuse(error.into()),
            }
        });
    }

    /// Resumes the messages for which a stored layer has made room, or all if the leader is ending.
    pub(super) fn resume_parked(&mut self, ctx: &mut Context<Self>) {
        if self.is_ending() {
            self.parked.for_cache.extend(take(&mut self.parked.for_memory).into_values());
            for load in take(&mut self.parked.loads).into_values() {
                self.parked.for_cache.push_back(load.message);
                self.parked.for_cache.extend(load.sharers);
            }
        }
        self.resume_for_cache(ctx);
        for message in take(&mut self.parked.for_layers) {
            self.resume_or_park(message, ctx);
        }
        self.watch_parked(ctx);
    }

    /// Goes through the messages that wait for the cache, until one has to go on waiting.
    fn resume_for_cache(&mut self, ctx: &mut Context<Self>) {
        self.parked.stalled_since = None;
        self.parked.is_unpinning = false;
        let mut rest = take(&mut self.parked.for_cache);
        while self.parked.for_cache.is_empty()
            && let Some(message) = rest.pop_front()
        {
            self.resume_or_park(message, ctx);
        }
        self.parked.for_cache.append(&mut rest);
        self.watch_parked(ctx);
    }

    fn watch_parked(&mut self, ctx: &mut Context<Self>) {
        let count = self.parked.len();
        self.metrics.parked_writes.set(count as u64);
        if count > 0 && !self.parked.is_check_scheduled {
            self.parked.is_check_scheduled = true;
            Self::spawn_then(ctx, sleep(CHECK_INTERVAL), |leader, (), ctx| {
                leader.check_parked(ctx);
            });
        }
    }

    /// Refuses the clients' writes that wait for room, if none will come.
    fn check_parked(&mut self, ctx: &mut Context<Self>) {
        self.parked.is_check_scheduled = false;
        if self.is_ending() || self.parked.len() == 0 {
            return self.resume_parked(ctx);
        }
        let stalled = instant() - *self.parked.stalled_since.get_or_insert_with(instant);
        let error = match self.admission_error() {
            None | Some(SubmitError::Overloaded) => {
                (stalled >= PARKED_TIME_MAX).then_some(SubmitError::Overloaded)
            }
            lasting => lasting,
        };
        if let Some(error) = error {
            for queue in [&mut self.parked.for_layers, &mut self.parked.for_cache] {
                for mut message in take(queue) {
                    if message.is_from_client() {
                        self.metrics
                            .refused_overlay
                            .inc_by(matches!(error, SubmitError::Overloaded).into());
                        message.refuse(error.clone());
                    } else {
                        queue.push_back(message);
                    }
                }
            }
        }
        self.watch_parked(ctx);
    }
}
