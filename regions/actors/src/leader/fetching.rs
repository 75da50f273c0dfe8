//! With the state in a database, a message waits until the rows of its items are in memory.
//!
//! Messages keep their order. One statement fetches the rows for all that wait, while the leader commits a group.
//! On either engine, a message may then still be [parked](super::parking).

use core::iter::once;
use std::collections::VecDeque;

use actix::prelude::*;
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::{Key, TableId};
use tombolo_storage::{Fetch, ItemLookup, Needed, Overlay, Prefetched, StorageError, with_causes};

use super::{LeaderActor, Ticket};
use crate::error::SubmitError;
use crate::host::reads::in_background;

/// After this many fetches for the first message, the leader reads its rows itself, and meets any error. They may not
/// fit the cache.
const FETCHES_PER_MESSAGE: u8 = 4;

/// The items that a message reads.
pub(super) type Items<'a> = Box<dyn Iterator<Item = (&'a TableId, &'a Key)> + 'a>;

/// The idempotent requests that a message looks up.
pub(super) type Requests<'a> = Box<dyn Iterator<Item = RequestIdentity> + 'a>;

/// A message that reads items.
pub(super) trait ReadsItems: 'static {
    fn items(&self) -> Items<'_>;

    fn requests(&self) -> Requests<'_> {
        Box::new(core::iter::empty())
    }

    /// Looks up its items. A message that can be split shrinks to those that the lookup has covered.
    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        overlay.look_up_items(&mut self.items(), Needed::All, &Prefetched::default())
    }

    /// True if a blocking thread has prepared its change.
    fn is_prepared(&self) -> bool {
        false
    }

    /// Returns the ticket of a client's write. Any other sender has one message under way, and slows down by itself.
    fn client_ticket(&mut self) -> Option<&mut Ticket> {
        None
    }

    fn is_from_client(&mut self) -> bool {
        self.client_ticket().is_some()
    }

    /// Answers a client's write that cannot wait. No other message is refused.
    fn refuse(self: Box<Self>, _: SubmitError) {}

    /// Handles the message, once its rows are in memory.
    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>);
}

/// Returns the fetch that `messages` need, if any.
fn missing<'a>(
    overlay: &Overlay,
    messages: impl Iterator<Item = &'a dyn ReadsItems> + Clone,
) -> Option<Fetch> {
    let keys = messages.clone().flat_map(ReadsItems::requests).flat_map(|request| request.keys());
    overlay.missing_with(messages.flat_map(ReadsItems::items), keys)
}

#[derive(Default)]
pub(super) struct FetchQueue {
    messages: VecDeque<Box<dyn ReadsItems>>,
    is_fetching: bool,
    /// The fetches since a message last left.
    fetches: u8,
}

impl LeaderActor {
    /// Returns `message` if it can be handled now. Otherwise queues or parks it.
    pub(super) fn unless_fetching<M: ReadsItems>(
        &mut self,
        message: M,
        ctx: &mut Context<Self>,
    ) -> Option<M> {
        let is_ready = || {
            self.fetch_queue.messages.is_empty()
                && missing(&self.overlay, once(&message as _)).is_none()
        };
        if self.journal.health.lease.is_none() || self.is_ending() || is_ready() {
            return self.unless_parked(message, ctx);
        }
        self.fetch_queue.messages.push_back(Box::new(message));
        // A flush begins the fetch, once the mailbox is empty.
        self.schedule_flush(ctx);
        if self.fetch_queue.messages.len() >= self.limits.group_changes {
            self.begin_fetch(ctx);
            self.yield_thread(ctx);
        }
        None
    }

    /// Returns true if as many messages wait as the mailbox takes. A client's command is then refused.
    pub(super) fn is_fetch_queue_full(&self) -> bool {
        let is_full =
            self.fetch_queue.messages.len() + self.turns.len() >= self.limits.mailbox_commands;
        if is_full {
            self.metrics.refused_mailbox.inc();
        }
        is_full
    }

    pub(super) fn begin_fetch(&mut self, ctx: &mut Context<Self>) {
        if self.fetch_queue.messages.is_empty() || self.fetch_queue.is_fetching {
            return;
        }
        self.fetch_queue.is_fetching = true;
        let queued = self.fetch_queue.messages.iter();
        // If the rows of all did not fit, those of the first may.
        let count = if self.fetch_queue.fetches < 2 { usize::MAX } else { 1 };
        let fetch = missing(&self.overlay, queued.take(count).map(Box::as_ref));
        let fetched = in_background(move || fetch.map_or(Ok(()), Fetch::run));
        Self::spawn_then(ctx, fetched, |leader, result, ctx| {
            if let Err(error) = result {
                tracing::warn!(error = with_causes(&error), "cannot fetch the items of writes");
            }
            leader.fetch_queue.fetches += 1;
            leader.resume_fetched(ctx);
            leader.fetch_queue.is_fetching = false;
            leader.schedule_flush(ctx);
        });
    }

    /// Handles the first messages that need not wait any longer.
    pub(super) fn resume_fetched(&mut self, ctx: &mut Context<Self>) {
        loop {
            let gives_up = self.fetch_queue.fetches >= FETCHES_PER_MESSAGE || self.is_ending();
            let is_ready = |it: &mut Box<dyn ReadsItems>| {
                gives_up || missing(&self.overlay, once(&**it)).is_none()
            };
            let Some(message) = self.fetch_queue.messages.pop_front_if(is_ready) else { return };
            self.fetch_queue.fetches = 0;
            self.resume_or_park(message, ctx);
        }
    }

    /// Returns true if every message is refused without a read.
    pub(super) fn is_ending(&self) -> bool {
        self.is_failed || self.stopping.is_some()
    }
}
