//! The leader repairs differing items by joining a peer's states.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::{Key, TableId};
use tombolo_storage::Imported;

use super::fetching::{Items, ReadsItems};
use super::{ImportError, LeaderActor};
use crate::error::SubmitError;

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

impl Handler<RepairItems> for LeaderActor {
    type Result = ();

    fn handle(&mut self, repair: RepairItems, ctx: &mut Self::Context) {
        if let Some(repair) = self.unless_fetching(repair, ctx) {
            self.repair_items(repair, ctx);
        }
    }
}

impl ReadsItems for RepairItems {
    fn items(&self) -> Items<'_> {
        Box::new(self.items.iter().map(|(key, _)| (&self.table, key)))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.repair_items(*self, ctx);
    }
}

impl LeaderActor {
    fn repair_items(&mut self, repair: RepairItems, ctx: &mut Context<Self>) {
        if self.disk_space.is_short() {
            // The region may not write now, and a repair must be durable together with its announcement.
            return self.handle_with_capacity(repair, ctx);
        }
        let RepairItems { table, items, authority, read_at, reply } = repair;
        let is_open = self.check_repairable().map_err(ImportError::from);
        let repaired =
            is_open.and_then(|()| Ok(self.states().repair(table, items, &authority, &read_at)?));
        if let Ok(repaired) = &repaired {
            self.metrics.states_joined.inc_by(repaired.changed);
        }
        self.reply_to_import(repaired, reply, ctx);
    }

    pub(super) fn check_repairable(&self) -> Result<(), SubmitError> {
        match self.admission_error() {
            None | Some(SubmitError::StorageFull | SubmitError::Overloaded) => Ok(()),
            Some(error) => Err(error),
        }
    }
}
