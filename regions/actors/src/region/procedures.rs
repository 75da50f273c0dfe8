//! These calls serve a protocol with commands of its own.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_replication::request::Guarantees;

use super::Region;
use crate::error::SubmitError;
use crate::leader::{Finished, Procedure, ProcedureScope, RunProcedure};
use crate::peers::forwarding::ForwardHandler;

impl Region {
    /// Sets the handler for the commands that peers forward. The region holds it weakly.
    pub fn set_command_handler(&self, handler: &Arc<dyn ForwardHandler>) {
        self.0.handlers.set_command_handler(handler);
    }

    /// Runs `procedure` in the leader. Returns once all that it has read and written is durable here.
    pub(crate) async fn run_procedure(
        &self,
        procedure: Box<dyn Procedure>,
        scope: ProcedureScope,
    ) -> Result<Finished, SubmitError> {
        if self.0.views.load().is_state_behind() {
            Box::pin(self.wait_for_state_file(Instant::now() + Guarantees::default().timeout))
                .await;
        }
        let prefetched =
            self.prefetch_items(&mut procedure.keys().iter().map(|key| (&scope.table.id, key)));
        let clock_ms = self.clock_ms();
        let enqueued = self.enqueue(|enqueued, reply| RunProcedure {
            procedure,
            scope,
            clock_ms,
            prefetched,
            enqueued,
            reply,
        });
        enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
    }
}
