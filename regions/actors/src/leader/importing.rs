//! A peer can send states faster than this region stores them.
//!
//! So the leader answers a step of a repair or a state transfer only once it is durable and there is capacity for
//! another. A full disk or overlay thus delays the sender instead of failing, as for shipped changes.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_storage::{StateImportError, StateImporter};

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

    /// Handles `message` again, once the overlay and the disk have space.
    pub(super) fn handle_with_capacity<M>(&mut self, message: M, ctx: &mut Context<Self>)
    where
        M: Message + Send + 'static,
        Self: Handler<M, Result = ()> + Actor<Context = Context<Self>>,
    {
        let has_capacity = self.capacity(ctx);
        Self::spawn_then(ctx, has_capacity, |leader, _, ctx| leader.handle(message, ctx));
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
        let has_capacity = self.capacity(ctx);
        spawn(async move {
            let ready = async {
                durable.await.map_err(|_| SubmitError::Stopping)??;
                has_capacity.await.map_err(|_| SubmitError::Stopping)?;
                result
            };
            send_reply(reply, ready.await);
        });
    }

    fn capacity(&mut self, ctx: &mut Context<Self>) -> oneshot::Receiver<()> {
        let (wake, has_capacity) = oneshot::channel();
        self.when_capacity_available(move || send_reply(wake, ()), ctx);
        has_capacity
    }
}
