//! The leader drafts catalog changes for the agreement, without staging them.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::leader::{CatalogCommand, Draft, Refusal};
use tombolo_replication::{Catalog, RunningHash};

use super::Leader;
use crate::clock::wall_ms;
use crate::error::SubmitError;

/// Drafts `command` as the next change of `stream`. The region must have applied `frontier`.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct DraftChange {
    pub(crate) command: CatalogCommand,
    pub(crate) stream: ReplicaId,
    pub(crate) frontier: VersionVector,
    pub(crate) reply: oneshot::Sender<Result<Drafted, SubmitError>>,
}

/// A decision that is valid only if no change outside `basis` is agreed before it.
#[derive(Debug)]
pub(crate) struct Drafted {
    pub(crate) draft: Result<Draft, Refusal>,
    pub(crate) basis: VersionVector,
    pub(crate) hash_before: RunningHash,
}

/// Fails if the leader would refuse a write now.
#[derive(Debug, Message)]
#[rtype(result = "Result<(), SubmitError>")]
pub(crate) struct CheckOpen;

impl Handler<DraftChange> for Leader {
    type Result = ();

    fn handle(&mut self, message: DraftChange, _: &mut Self::Context) {
        let DraftChange { command, stream, frontier, reply } = message;
        if let Some(error) = self.closed() {
            return super::answer(reply, Err(error));
        }
        let mut basis = Catalog::changes(&self.machine.catalog().named(), self.machine.applied());
        basis.join(&frontier);
        let founding = self.roster.founding();
        let draft = self.machine.draft(wall_ms(), (stream, &basis), founding, command);
        let hash_before = self.overlay.position().streams.get(&stream).hash;
        super::answer(reply, Ok(Drafted { draft, basis, hash_before }));
    }
}

impl Handler<CheckOpen> for Leader {
    type Result = Result<(), SubmitError>;

    fn handle(&mut self, _: CheckOpen, _: &mut Self::Context) -> Self::Result {
        self.closed().map_or(Ok(()), Err)
    }
}
