//! A delivery may bring a peer's backlog of seconds, and clients must not wait for it.
//!
//! So the leader applies it in *chunks* of small work, and the rest goes through the mailbox again. A larger change is a
//! chunk of its own, and [takes turns](super::turns) as a client's write does. Without clients, chunks share a sync.

use std::vec;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::Work;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::leader::JoinedChange;
use tombolo_replication::{Body, ItemKey};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::commands::States;
use super::fetching::{Items, ReadsItems};
use super::prepared::free_elsewhere;
use super::turns::{Pace, TakesTurns, Ticket};
use super::{ApplyDelivery, LeaderActor, RejectedChange, send_reply};

/// The unapplied rest of a delivery.
struct RemainingDelivery {
    changes: vec::IntoIter<DeliveredChange>,
    /// The number of changes in the next chunk.
    chunk_len: usize,
    prefetched: Prefetched,
    reply: oneshot::Sender<Result<(), Box<RejectedChange>>>,
    ticket: Ticket,
    joined: Option<JoinedChange>,
}

impl RemainingDelivery {
    fn chunk(&self) -> &[DeliveredChange] {
        &self.changes.as_slice()[..self.chunk_len]
    }
}

fn is_horizon(delivered: &DeliveredChange) -> bool {
    matches!(delivered.sealed.change.body, Body::Collect(..))
}

/// True if the work of the change depends on the size of its items.
fn clears_leaves(delivered: &DeliveredChange) -> bool {
    delivered.sealed.change.deltas().iter().any(|item| item.delta.clears_leaves())
}

/// Counts the first `changes` that are within `work_max` together, or else the first alone.
fn chunk_len(changes: &[DeliveredChange], work_max: Work) -> usize {
    let mut work = Work::NONE;
    let end = changes.iter().position(|delivered| {
        work += delivered.sealed.work();
        work > work_max || clears_leaves(delivered)
    });
    end.map_or(changes.len(), |end| end.max(1))
}

impl Handler<ApplyDelivery> for LeaderActor {
    type Result = ();

    fn handle(
        &mut self,
        ApplyDelivery { delivery, prefetched, reply }: ApplyDelivery,
        ctx: &mut Self::Context,
    ) {
        let changes = delivery.take().into_iter();
        let ticket = Ticket::default();
        self.begin_chunk(
            RemainingDelivery { changes, chunk_len: 0, prefetched, reply, ticket, joined: None },
            ctx,
        );
    }
}

impl ReadsItems for RemainingDelivery {
    fn items(&self) -> Items<'_> {
        let deltas = self.chunk().iter().flat_map(|delivered| delivered.sealed.change.deltas());
        Box::new(deltas.map(|item| (&item.table, &item.key)))
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        let item_count = |delivered: &DeliveredChange| delivered.sealed.change.deltas().len();
        let needed = Needed::First(self.chunk().first().map_or(0, item_count));
        let lookup = overlay.look_up_items(&mut self.items(), needed, &self.prefetched)?;
        if let Some(covered) = lookup.stopped_after {
            let mut items = 0;
            let whole_changes = self.chunk().iter().take_while(|delivered| {
                items += item_count(delivered);
                items <= covered
            });
            self.chunk_len = whole_changes.count();
        }
        Ok(lookup)
    }

    fn is_prepared(&self) -> bool {
        self.joined.is_some()
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.continue_delivery(*self, ctx);
    }
}

impl TakesTurns for RemainingDelivery {
    fn ticket(&mut self) -> &mut Ticket {
        &mut self.ticket
    }
}

impl LeaderActor {
    fn begin_chunk(&mut self, mut delivery: RemainingDelivery, ctx: &mut Context<Self>) {
        delivery.chunk_len = chunk_len(delivery.changes.as_slice(), self.limits.turns.small);
        delivery.ticket = Ticket::default();
        let Some(wait) = self.wait_for_evictions(delivery.chunk(), ctx) else {
            return self.fetch_chunk(delivery, ctx);
        };
        self.schedule_flush(ctx);
        Self::spawn_then(ctx, wait, |leader, _, ctx| leader.fetch_chunk(delivery, ctx));
    }

    fn fetch_chunk(&mut self, delivery: RemainingDelivery, ctx: &mut Context<Self>) {
        match self.unless_fetching(delivery, ctx) {
            Some(delivery) => self.continue_delivery(delivery, ctx),
            None => self.schedule_flush(ctx),
        }
    }

    fn continue_delivery(&mut self, delivery: RemainingDelivery, ctx: &mut Context<Self>) {
        if self.is_failed || self.stopping.is_some() {
            // Dropping the reply channel tells the intake that the leader has stopped.
        } else if self.turns.reserves_horizon() && delivery.chunk().iter().any(is_horizon) {
            self.turns.block(delivery);
            self.schedule_flush(ctx);
        } else if let Err(error) = self.pace_chunk(delivery, ctx) {
            self.fail(&error);
        }
    }

    fn pace_chunk(
        &mut self,
        mut delivery: RemainingDelivery,
        ctx: &mut Context<Self>,
    ) -> Result<(), StorageError> {
        if let Some(joined) = &delivery.joined {
            if joined.is_current(&self.machine, &self.chunk_states(&delivery)?) {
                self.spend(self.limits.turns.slice, ctx);
                self.apply_chunk(delivery, ctx);
                return Ok(());
            }
            self.metrics.preparations_outdated.inc();
            free_elsewhere(delivery.joined.take());
        }
        let work = self.chunk_work(&delivery)?;
        match self.pace(delivery, work, ctx) {
            Pace::Decide(delivery) => {
                self.apply_chunk(delivery, ctx);
                return Ok(());
            }
            Pace::Prepare(delivery) => {
                let states = self.chunk_states(&delivery)?;
                self.prepare(delivery, ctx, move |delivery, preparer| {
                    delivery.joined = preparer.remote(&delivery.chunk()[0].sealed.change, &states);
                });
            }
            Pace::Wait => {}
        }
        // This chunk is delayed, so the earlier ones are committed without it.
        self.schedule_flush(ctx);
        Ok(())
    }

    fn chunk_work(&self, delivery: &RemainingDelivery) -> Result<Work, StorageError> {
        let work: Work = delivery.chunk().iter().map(|delivered| delivered.sealed.work()).sum();
        Ok(match delivery.chunk() {
            [only] if clears_leaves(only) => {
                work + self
                    .chunk_states(delivery)?
                    .iter()
                    .flatten()
                    .map(|state| state.removal_work())
                    .sum()
            }
            // Only a change of items can be prepared.
            [only] if only.sealed.change.deltas().is_empty() => work.min(self.limits.turns.small),
            _ => work,
        })
    }

    fn chunk_states(&self, delivery: &RemainingDelivery) -> Result<States, StorageError> {
        let items =
            delivery.items().map(|(table, key)| ItemKey { table: *table, key: key.clone() });
        items.map(|item| self.overlay.latest_with(&item, &delivery.prefetched)).collect()
    }

    fn apply_chunk(&mut self, mut delivery: RemainingDelivery, ctx: &mut Context<Self>) {
        let chunk = delivery.changes.by_ref().take(delivery.chunk_len);
        if let Err(rejected) = self.apply(chunk, delivery.joined.take(), &delivery.prefetched, ctx)
        {
            return send_reply(delivery.reply, Err(rejected));
        }
        if delivery.changes.len() == 0 {
            self.schedule_flush(ctx);
            return self.when_capacity_available(move || send_reply(delivery.reply, Ok(())), ctx);
        }
        let (capacity, has_capacity) = oneshot::channel();
        self.when_capacity_available(move || send_reply(capacity, ()), ctx);
        Self::spawn_then(ctx, has_capacity, |leader, _, ctx| leader.begin_chunk(delivery, ctx));
    }
}
