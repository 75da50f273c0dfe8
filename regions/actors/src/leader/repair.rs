//! The leader repairs differing items by joining a peer's states.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::scheduler::Ticket;
use tombolo_replication::{Key, TableId};
use tombolo_storage::Imported;

use super::scheduled::{Items, Scheduled};
use super::{ImportError, LeaderActor};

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
