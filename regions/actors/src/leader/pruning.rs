//! The leader commits the planned prunings of one table as one change.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::Operation;
use tombolo_replication::leader::{ItemCommand, Pruned, Pruning, WriteCommand};
use tombolo_replication::tentative::CommitPoint;
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::fetching::{Items, ReadsItems};
use super::{CommitWaiter, LeaderActor, send_reply};
use crate::error::SubmitError;
use crate::host::clock::wall_ms;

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

impl Handler<Prune> for LeaderActor {
    type Result = ();

    fn handle(&mut self, prune: Prune, ctx: &mut Self::Context) {
        if let Some(prune) = self.unless_fetching(prune, ctx) {
            self.prune(prune, ctx);
        }
    }
}

impl ReadsItems for Prune {
    fn items(&self) -> Items<'_> {
        Box::new(self.prunings.iter().map(Pruning::item).map(|item| (&item.table, &item.key)))
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        overlay.look_up_items(&mut self.items(), Needed::All, &self.prefetched)
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.prune(*self, ctx);
    }
}

impl LeaderActor {
    fn prune(&mut self, prune: Prune, ctx: &mut Context<Self>) {
        let Prune { prunings, commit_point, clock_ms, prefetched, reply } = prune;
        let check = |pruning: &Pruning| ItemCommand::new(pruning.item().clone(), Operation::Check);
        let items = prunings.iter().map(check).collect();
        let command = WriteCommand { items, commit_point, clock_ms, ..WriteCommand::default() };
        let pruned = self.admit(&command, &prefetched).and_then(|states| {
            self.check_unconfirmed(&command, &states)?;
            Ok(self.machine.prune(wall_ms(), &command, prunings, &states)?)
        });
        match pruned {
            Ok(Some(Pruned { decided, conflicts })) => {
                let states = decided.states();
                let answer = move |result: Result<(), SubmitError>| {
                    send_reply(reply, result.map(|()| conflicts));
                };
                self.stage(decided.change, states, ctx, CommitWaiter::Other(Box::new(answer)));
            }
            Ok(None) => send_reply(reply, Ok(0)),
            Err(error) => send_reply(reply, Err(error)),
        }
    }
}
