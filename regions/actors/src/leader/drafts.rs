//! The leader drafts catalog changes for the agreement, without staging them.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::leader::{CatalogCommand, CatalogDraft, WriteRefusal};
use tombolo_replication::{Catalog, RunningHash};

use super::LeaderActor;
use crate::error::SubmitError;

/// Drafts `command` as the next change of `stream`. The region must have applied `frontier`.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct DraftChange {
    pub(crate) command: CatalogCommand,
    pub(crate) stream: ReplicaId,
    pub(crate) frontier: VersionVector,
    pub(crate) reply: oneshot::Sender<Result<DraftedChange, SubmitError>>,
}

/// A decision that is valid only if no change outside `basis` is agreed before it.
#[derive(Debug)]
pub(crate) struct DraftedChange {
    pub(crate) draft: Result<CatalogDraft, WriteRefusal>,
    pub(crate) basis: VersionVector,
    pub(crate) hash_before: RunningHash,
}

/// Fails if the leader would refuse every catalog change now.
#[derive(Debug, Message)]
#[rtype(result = "Result<(), SubmitError>")]
pub(crate) struct CheckWritable;

impl Handler<DraftChange> for LeaderActor {
    type Result = ();

    fn handle(&mut self, message: DraftChange, _: &mut Self::Context) {
        let DraftChange { command, stream, frontier, reply } = message;
        let error = match command {
            CatalogCommand::Table(_)
            | CatalogCommand::Function(_)
            | CatalogCommand::Reigns(_)
            | CatalogCommand::ClaimTerm(_) => self.admission_error(),
            // A region whose writes are stopped must still be able to remove a member.
            CatalogCommand::Members(_)
            | CatalogCommand::Remove { .. }
            | CatalogCommand::Space(_)
            | CatalogCommand::CaughtUp { .. }
            | CatalogCommand::Upgrade { .. } => self.commit_error(),
        };
        if let Some(error) = error {
            return super::send_reply(reply, Err(error));
        }
        let mut basis = Catalog::changes(&self.machine.catalog().named(), self.machine.applied());
        basis.join(&frontier);
        let request =
            if let CatalogCommand::Table(table) = &command { table.request } else { None };
        let draft = match self.repeated(request) {
            Ok(None) => self.machine.draft(
                self.clock.now_ms(),
                stream,
                &basis,
                self.membership.founding(),
                command,
            ),
            Ok(Some((record, _))) => Ok(CatalogDraft::Unchanged(Some(record.dot))),
            Err(SubmitError::Refused(refusal)) => Err(refusal),
            Err(error) => return super::send_reply(reply, Err(error)),
        };
        let hash_before = self.overlay.position().streams.get(&stream).hash;
        super::send_reply(reply, Ok(DraftedChange { draft, basis, hash_before }));
    }
}

impl Handler<CheckWritable> for LeaderActor {
    type Result = Result<(), SubmitError>;

    fn handle(&mut self, _: CheckWritable, _: &mut Self::Context) -> Self::Result {
        self.commit_error().map_or(Ok(()), Err)
    }
}
