//! The leader commits the planned prunings of one table as one change.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::Operation;
use tombolo_replication::leader::{ItemCommand, Pruned, Pruning, WriteCommand};
use tombolo_replication::scheduler::Ticket;
use tombolo_replication::tentative::CommitPoint;
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::scheduled::{Items, Scheduled};
use super::{CommitWaiter, LeaderActor, send_reply};
use crate::error::SubmitError;

/// Prunes idle items. The reply is the number of ended conflicts, and comes when the change is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Prune {
    pub(crate) prunings: Vec<Pruning>,
    /// The commit point, if the table has a home.
    pub(crate) commit_point: Option<CommitPoint>,
    pub(crate) clock_ms: u64,
    pub(crate) prefetched: Prefetched,
    pub(crate) reply: oneshot::Sender<Result<usize, SubmitError>>,
}

impl Scheduled for Prune {
    fn items(&self) -> Items<'_> {
        Box::new(self.prunings.iter().map(Pruning::item).map(|item| (&item.table, &item.key)))
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        overlay.look_up_items(&mut self.items(), Needed::All, &self.prefetched)
    }

    fn run(self, _: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let Self { prunings, commit_point, clock_ms, prefetched, reply } = self;
        let check = |pruning: &Pruning| ItemCommand::new(pruning.item().clone(), Operation::Check);
        let items = prunings.iter().map(check).collect();
        let command = WriteCommand { items, commit_point, clock_ms, ..WriteCommand::default() };
        let pruned = leader.admitted_states(&command, &prefetched).and_then(|states| {
            leader.check_unconfirmed(&command, &states)?;
            Ok(leader.machine.prune(leader.clock.now_ms(), &command, prunings, &states)?)
        });
        match pruned {
            Ok(Some(Pruned { decided, conflicts })) => {
                let states = decided.states();
                let answer = move |result: Result<(), SubmitError>| {
                    send_reply(reply, result.map(|()| conflicts));
                };
                leader.stage(decided.change, states, ctx, CommitWaiter::Other(Box::new(answer)));
            }
            Ok(None) => send_reply(reply, Ok(0)),
            Err(error) => send_reply(reply, Err(error)),
        }
    }
}
