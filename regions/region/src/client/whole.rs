//! A whole export reads the states of items, and its import makes writes that no region can forward.
//!
//! So neither has a typed form. If another region must answer, it gets the client's HTTP request. For example, the edit
//! of a Redis key is valid only on the state from which it was drafted, so the table's home gets the whole import.

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::RequestError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_memory::Meter;
use tombolo_replication::TableDefinition;
use tombolo_replication::request::Guarantees;

use super::call::Routing;
use super::{CheckedView, Client};

impl Client<'_> {
    /// Runs `read` on a blocking thread, as one of the region's scans. It gets a view that meets `guarantees`, the time
    /// by which it judges deadlines, and the meter of its result.
    pub async fn scan_view<T: Send + 'static>(
        &mut self,
        table: &str,
        guarantees: Guarantees,
        read: impl FnOnce(CheckedView, u64, Meter) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        let view = self.view(Some(table), None, guarantees).await?;
        let permit = self.region.0.scan_permits.acquire().await?;
        self.context.session.record_read(view.vector());
        let now_ms = self.expiry_ms();
        let meter = self.meter();
        Ok(run_blocking(permit, move || read(view, now_ms, meter)).await?)
    }

    /// Returns the table once this region can decide its writes. Otherwise the error holds the answer of a region that can.
    pub async fn decide_here(
        &mut self,
        table: &str,
        guarantees: Guarantees,
    ) -> Result<Arc<TableDefinition>, RequestError> {
        self.catch_up(Some(table), None, guarantees).await?;
        let table = self.table(table)?;
        let deadline = Instant::now() + guarantees.timeout;
        match self.call(guarantees, None)?.find_home(&[table.id], deadline).await? {
            Routing::Here(_) | Routing::Rerouted => Ok(table),
            Routing::Elsewhere(reply) => Err(reply.relayed()),
        }
    }
}
