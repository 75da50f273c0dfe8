//! A delivery may bring a peer's backlog of seconds, and clients must not wait for it.
//!
//! So the leader applies it in *chunks* of small work, and the rest goes through the mailbox again. A larger change is a
//! chunk of its own, and takes turns as a client's write does. Without clients, chunks share a sync.

use std::vec;

use actix::prelude::*;
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tombolo_datatypes::Work;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::leader::JoinedChange;
use tombolo_replication::scheduler::{Ticket, Wait};
use tombolo_replication::{Body, ItemKey};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::commands::States;
use super::prepared::free_elsewhere;
use super::scheduled::{Items, Scheduled};
use super::scheduling::Paced;
use super::{ApplyDelivery, LeaderActor, RejectedChange, send_reply};

/// The unapplied rest of a delivery.
struct RemainingDelivery {
    changes: vec::IntoIter<DeliveredChange>,
    /// The number of changes in the next chunk.
    chunk_len: usize,
    prefetched: Prefetched,
    reply: oneshot::Sender<Result<(), Box<RejectedChange>>>,
    joined: Option<JoinedChange>,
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
        let delivery = RemainingDelivery { changes, chunk_len: 0, prefetched, reply, joined: None };
        delivery.begin_chunk(self, ctx);
        self.poll_scheduler(ctx);
    }
}

impl Scheduled for RemainingDelivery {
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

    fn run(self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if leader.is_ending() {
            // Dropping the reply channel tells the intake that the leader has stopped.
        } else if leader.scheduler.delays_horizons() && self.chunk().iter().any(is_horizon) {
            leader.scheduler.hold(ticket, Box::new(self), Wait::Preparation);
        } else if let Err(error) = self.pace_chunk(ticket, leader, ctx) {
            leader.fail(&error);
        }
    }
}

impl RemainingDelivery {
    fn chunk(&self) -> &[DeliveredChange] {
        &self.changes.as_slice()[..self.chunk_len]
    }

    fn begin_chunk(mut self, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        self.chunk_len = chunk_len(self.changes.as_slice(), leader.limits.turns.small);
        let ticket = Ticket::new(self.sender());
        let Some(wait) = leader.backpressure(self.chunk(), ctx) else {
            return leader.start(ticket, self, ctx);
        };
        leader.schedule_flush(ctx);
        LeaderActor::spawn_then(ctx, wait, move |leader, (), ctx| leader.start(ticket, self, ctx));
    }

    fn pace_chunk(
        mut self,
        mut ticket: Ticket,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) -> Result<(), StorageError> {
        if let Some(joined) = &self.joined {
            if joined.is_current(&leader.machine, &self.chunk_states(&leader.overlay)?) {
                leader.begin_staging(&mut ticket);
                self.apply_chunk(leader, ctx);
                return Ok(());
            }
            leader.metrics.preparations_outdated.inc();
            free_elsewhere(self.joined.take());
        }
        let work = self.chunk_work(leader)?;
        match leader.pace(&mut ticket, self, work) {
            Paced::Decide(delivery) => delivery.apply_chunk(leader, ctx),
            Paced::Prepare(delivery) => {
                let states = delivery.chunk_states(&leader.overlay)?;
                leader.prepare(ticket, delivery, ctx, move |delivery, preparer| {
                    delivery.joined = preparer.remote(&delivery.chunk()[0].sealed.change, &states);
                });
                // This chunk is delayed, so the earlier ones are committed without it.
                leader.schedule_flush(ctx);
            }
            Paced::Held => {}
        }
        Ok(())
    }

    fn chunk_work(&self, leader: &LeaderActor) -> Result<Work, StorageError> {
        let work: Work = self.chunk().iter().map(|delivered| delivered.sealed.work()).sum();
        Ok(match self.chunk() {
            [only] if clears_leaves(only) => {
                let states = self.chunk_states(&leader.overlay)?;
                work + states.iter().flatten().map(|state| state.removal_work()).sum()
            }
            // A change without deltas cannot be prepared on another thread, so it counts as small work.
            [only] if only.sealed.change.deltas().is_empty() => work.min(leader.limits.turns.small),
            _ => work,
        })
    }

    fn chunk_states(&self, overlay: &Overlay) -> Result<States, StorageError> {
        let items = self.items().map(|(table, key)| ItemKey { table: *table, key: key.clone() });
        items.map(|item| overlay.latest_with(&item, &self.prefetched)).collect()
    }

    fn apply_chunk(mut self, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let chunk = self.changes.by_ref().take(self.chunk_len);
        if let Err(rejected) = leader.apply(chunk, self.joined.take(), &self.prefetched, ctx) {
            return send_reply(self.reply, Err(rejected));
        }
        if self.changes.len() == 0 {
            leader.schedule_flush(ctx);
            return leader.when_room_for_peers(move || send_reply(self.reply, Ok(())));
        }
        let has_room = leader.room_for_peers();
        // If this chunk has spent a turn, the next turn enters the mailbox first. The next chunk would otherwise wait
        // for it, and cause a commit.
        let is_due = async {
            has_room.await.ok();
            yield_now().await;
        };
        LeaderActor::spawn_then(ctx, is_due, |leader, (), ctx| self.begin_chunk(leader, ctx));
    }
}
