//! A peer can send states faster than this region stores them.
//!
//! So the leader answers a step of a repair or a state transfer only once it is durable and there is room for
//! another. A full disk or overlay thus delays the sender instead of failing, as for shipped changes.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::scheduler::Ticket;
use tombolo_replication::{Key, TableId};
use tombolo_storage::{Imported, StateImportError, StateImporter};

use super::scheduled::{Items, Scheduled};
use super::{LeaderActor, send_reply};
use crate::error::SubmitError;
use crate::host::supervisor::spawn;

/// The failure of a step.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ImportError {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error(transparent)]
    Rejected(#[from] StateImportError),
}

impl ImportError {
    /// Returns true if changes from the log may let the step succeed.
    pub(crate) fn needs_log(&self) -> bool {
        matches!(self, Self::Rejected(error) if error.needs_log())
    }

    /// Returns true if no correct region could have sent the data.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(self, Self::Rejected(error) if error.is_refused())
    }
}

impl LeaderActor {
    /// Returns the interface that joins peers' states into the overlay.
    pub(super) fn states(&mut self) -> StateImporter<'_> {
        StateImporter { leader: &mut self.machine, overlay: &mut self.overlay }
    }

    pub(super) fn check_running(&self) -> Result<(), SubmitError> {
        if self.is_failed {
            return Err(SubmitError::Unknown);
        }
        if self.stopping.is_some() {
            return Err(SubmitError::Stopping);
        }
        Ok(())
    }

    pub(super) fn check_repairable(&self) -> Result<(), SubmitError> {
        match self.commit_error() {
            None | Some(SubmitError::StorageFull | SubmitError::Overloaded) => Ok(()),
            Some(error) => Err(error),
        }
    }

    /// Starts `message` again, once the layers and the disk have room.
    pub(super) fn start_with_room(
        &mut self,
        message: impl Scheduled + Send,
        ctx: &mut Context<Self>,
    ) {
        Self::spawn_then(ctx, self.room_for_peers(), |leader, _, ctx| {
            leader.start(Ticket::new(message.sender()), message, ctx);
        });
    }

    /// Commits what a step has staged, even if it then failed, and sends its result.
    pub(super) fn reply_to_import<T: 'static>(
        &mut self,
        result: Result<T, ImportError>,
        reply: oneshot::Sender<Result<T, ImportError>>,
        ctx: &mut Context<Self>,
    ) {
        if self.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown.into()));
        }
        let (notify, durable) = oneshot::channel();
        self.when_durable(move |committed| send_reply(notify, committed));
        self.schedule_flush(ctx);
        let has_room = self.room_for_peers();
        spawn(async move {
            let ready = async {
                durable.await.map_err(|_| SubmitError::Stopping)??;
                has_room.await.map_err(|_| SubmitError::Stopping)?;
                result
            };
            send_reply(reply, ready.await);
        });
    }
}

/// Joins a peer's states of distinct items, apart from large ones.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct RepairItems {
    pub(crate) table: TableId,
    pub(crate) items: Vec<(Key, Arc<ItemState>)>,
    pub(crate) authority: MergeAuthority,
    /// The peer's vector when it read the items.
    pub(crate) read_at: VersionVector,
    pub(crate) reply: oneshot::Sender<Result<Imported, ImportError>>,
}

impl Scheduled for RepairItems {
    fn items(&self) -> Items<'_> {
        Box::new(self.items.iter().map(|(key, _)| (&self.table, key)))
    }

    fn run(self, _: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        if leader.disk_space.is_short() {
            // The region may not write now, and a repair must be durable together with its announcement.
            return leader.start_with_room(self, ctx);
        }
        let Self { table, items, authority, read_at, reply } = self;
        let is_open = leader.check_repairable().map_err(ImportError::from);
        let repaired = is_open
            .and_then(|()| Ok(leader.states().repair(table, items, &authority, &read_at)?));
        if let Ok(repaired) = &repaired {
            leader.metrics.states_joined.inc_by(repaired.changed);
        }
        leader.reply_to_import(repaired, reply, ctx);
    }
}
