//! The leader repairs differing items by joining a peer's states.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::Voices;
use tombolo_replication::{Key, TableId};
use tombolo_storage::States;

use super::Leader;
use crate::error::SubmitError;

/// Joins a peer's states of distinct items. `reply` fires once the result is durable, and the other channel
/// once the leader has capacity for more.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Join {
    pub(crate) table: TableId,
    pub(crate) items: Vec<(Key, Arc<ItemState>)>,
    pub(crate) voices: Voices,
    pub(crate) reply: oneshot::Sender<Result<Joined, JoinError>>,
    pub(crate) taken: oneshot::Sender<()>,
}

/// The result of a repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(crate) struct Joined {
    /// The number of items whose state changed.
    pub(crate) changed: u64,
    /// The number of items that could not be joined.
    pub(crate) left_over: u64,
}

/// The reason why a repair failed.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum JoinError {
    #[error(transparent)]
    Closed(#[from] SubmitError),
    #[error("a state was refused: {detail}")]
    Refused { detail: String },
    #[error("the present state cannot be read: {detail}")]
    Unreadable { detail: String },
}

impl Handler<Join> for Leader {
    type Result = ();

    fn handle(&mut self, join: Join, ctx: &mut Self::Context) {
        let Join { table, items, voices, reply, taken } = join;
        match self.join(table, items, &voices) {
            Ok(joined) => {
                self.schedule_flush(ctx);
                self.when_durable(move |result| {
                    super::answer(reply, result.map(|()| joined).map_err(JoinError::from));
                });
            }
            Err(error) => super::answer(reply, Err(error)),
        }
        self.when_roomy(move || super::answer(taken, ()), ctx);
    }
}

impl Leader {
    /// Joins and stages `items`. Stages none if one is refused.
    fn join(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        voices: &Voices,
    ) -> Result<Joined, JoinError> {
        // A full disk or overlay delays the sender instead of failing, as for shipped changes.
        let is_full = |error: &SubmitError| {
            matches!(error, SubmitError::StorageFull | SubmitError::Overloaded)
        };
        if let Some(error) = self.closed().filter(|error| !is_full(error)) {
            return Err(error.into());
        }
        let repaired = self.states().repair(table, items, voices).map_err(|error| {
            if !error.is_refused() {
                return JoinError::Unreadable { detail: error.to_string() };
            }
            self.meters.states_refused.inc();
            tracing::warn!(%table, %error, "a peer's state was refused");
            JoinError::Refused { detail: error.to_string() }
        })?;
        for error in &repaired.left_over {
            tracing::info!(%table, %error, "a peer's state was not joined");
        }
        self.meters.states_joined.inc_by(repaired.changed);
        Ok(Joined { changed: repaired.changed, left_over: repaired.left_over.len() as u64 })
    }

    /// Returns the interface that joins peers' states into the overlay.
    pub(super) fn states(&mut self) -> States<'_> {
        States { machine: &mut self.machine, overlay: &mut self.overlay }
    }
}
