//! These calls serve a protocol with commands of its own.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{Reign, TableDefinition};
use tombolo_storage::View;

use super::Region;
use crate::error::SubmitError;
use crate::leader::{
    AwaitDurable, Finished, Procedure, ProcedureScope, ReservedMemory, RunProcedure,
};
use crate::peers::forwarding::ForwardHandler;

impl Region {
    /// Sets the handler for the commands that peers forward. The region holds it weakly.
    pub fn set_command_handler(&self, handler: &Arc<dyn ForwardHandler>) {
        self.0.handlers.set_command_handler(handler);
    }

    /// Tests each new view and acknowledgement until `is_done`, the deadline, or the region's stop.
    pub async fn await_progress(&self, deadline: Instant, mut is_done: impl FnMut(&View) -> bool) {
        self.0.replicas.until(deadline, |view| is_done(view).then_some(())).await;
    }

    /// Returns the holders of a write that its home has not confirmed. It leaves out those that may know of a cut
    /// that `view` lacks, and all while a takeover decides the write's fate. `reign` is the table's in `view`.
    pub fn unconfirmed_holders(&self, view: &View, reign: &Reign, dot: Dot) -> Vec<RegionId> {
        if reign.takeover.is_some() {
            return Vec::new();
        }
        let changes = VersionVector::from_iter([(dot.replica, dot.seq)]);
        let mut holders = self.0.replicas.followers(view, reign, &changes);
        holders.retain(|region| *region != self.name() || view.has_applied(&dot));
        holders
    }

    /// Returns the point up to which this home could acknowledge its writes in the epoch of `table`.
    pub(crate) fn commit_point(&self, table: &TableDefinition) -> CommitPoint {
        let view = self.view();
        let epoch = table.reign.epoch;
        let now = view.catalog().by_id(&table.id).filter(|now| now.reign.epoch == epoch);
        let seq = now.and_then(|now| {
            let acks = now.shape.strategy.leader_follower()?.acks;
            let copies = now.reign.redundancy(acks, &self.members()).copies;
            Some(self.0.replicas.committed_seq(&view, copies))
        });
        CommitPoint { epoch, seq: seq.unwrap_or(0) }
    }

    /// Waits until the writes that the leader has taken so far are visible.
    pub(crate) async fn await_durable(&self) -> Result<(), SubmitError> {
        self.enqueue(|_, reply| AwaitDurable { reply })?.await.unwrap_or(Err(SubmitError::Stopping))
    }

    /// Runs `procedure` in the leader. Returns once all that it has read and written is durable here.
    pub(crate) async fn run_procedure<P: Procedure>(
        &self,
        procedure: P,
        scope: ProcedureScope,
        memory: ReservedMemory,
    ) -> Result<Finished<P::Output>, SubmitError> {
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
            memory,
            prepared: None,
        });
        enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
    }
}
