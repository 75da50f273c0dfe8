//! Each message that reads items passes the scheduler. This file says what such a message must tell and do.

use actix::prelude::*;
use tombolo_memory::{Account, MemoryBudget, Meter};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::scheduler::{Sender, Ticket};
use tombolo_replication::{Key, TableId};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::LeaderActor;
use crate::error::SubmitError;

/// The items that a message reads.
pub(super) type Items<'a> = Box<dyn Iterator<Item = (&'a TableId, &'a Key)> + 'a>;

/// The idempotent requests that a message looks up.
pub(super) type Requests<'a> = Box<dyn Iterator<Item = RequestIdentity> + 'a>;

/// A message that may have to wait before it runs.
pub(super) trait Scheduled: 'static {
    fn sender(&self) -> Sender {
        Sender::Region
    }

    fn items(&self) -> Items<'_> {
        Box::new(core::iter::empty())
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(core::iter::empty())
    }

    /// Looks up its items. A message that can be split shrinks to those that the lookup has covered.
    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        overlay.look_up_items(&mut self.items(), Needed::All, &Prefetched::default())
    }

    /// Returns the memory of a client's write.
    fn memory(&mut self) -> Option<&mut ReservedMemory> {
        None
    }

    /// Drops the states that it has read, before it waits for a turn.
    fn release_states(&mut self) {}

    /// Answers a client whose message cannot wait. No other message is refused.
    fn refuse(self, _: SubmitError)
    where
        Self: Sized,
    {
    }

    /// Handles the message, once its items are in memory.
    fn run(self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>)
    where
        Self: Sized;
}

/// A message is boxed only when it waits, so that a small write allocates nothing for the scheduler.
pub(super) trait Waiting: Scheduled {
    fn refuse_boxed(self: Box<Self>, error: SubmitError);

    fn run_boxed(
        self: Box<Self>,
        ticket: Ticket,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    );
}

impl<M: Scheduled> Waiting for M {
    fn refuse_boxed(self: Box<Self>, error: SubmitError) {
        (*self).refuse(error);
    }

    fn run_boxed(
        self: Box<Self>,
        ticket: Ticket,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        (*self).run(ticket, leader, ctx);
    }
}

/// The memory that a client's write has reserved. Its message keeps it, even if the client hangs up.
#[derive(Debug, Default)]
pub struct ReservedMemory {
    /// The reservations of the request and of its change.
    _meters: [Option<Meter>; 2],
    /// The request's account. A small request has none.
    account: Option<Account>,
    load_meter: Option<Meter>,
}

impl ReservedMemory {
    /// Keeps the account of a request, and the reservations of the request and of its change.
    #[inline]
    pub fn new(account: Option<Account>, meters: [Option<Meter>; 2]) -> Self {
        Self { _meters: meters, account, load_meter: None }
    }

    /// Returns the meter of the items that the message loads beyond their cache.
    pub(super) fn load_meter(&mut self, budget: &MemoryBudget) -> Meter {
        let account = self.account.get_or_insert_with(|| budget.account());
        self.load_meter.get_or_insert_with(|| account.meter()).clone()
    }
}
