//! The materializer actor moves sealed layers into the state database.
//!
//! It runs on its own low-priority thread, so that requests come first on a busy machine.

use core::time::Duration;
use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tokio::time::sleep;
use tombolo_storage::{MaterializedLayer, Materializer, RetiredLayer, SealedLayer, StorageError};

use super::detection::Detection;
use crate::host::busy_time::BusyTime;
use crate::host::clock::instant;
use crate::host::lower_priority;
use crate::status::metrics::RegionMetrics;

/// The time in which requests usually let go of a retired layer. Freeing it would stall their worker.
const READERS_GRACE: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(crate) struct MaterializerActor {
    machine: Materializer,
    detection: Detection,
    metrics: Arc<RegionMetrics>,
    busy_time: Arc<BusyTime>,
    /// Signals the close. It must be dropped after `machine`, which owns the database.
    closed: Option<oneshot::Sender<()>>,
}

/// Writes a sealed layer to the state file. With `None`, it runs one slice of an index build or of the expiry sweep.
#[derive(Debug, Message)]
#[rtype(result = "Result<MaterializedLayer, StorageError>")]
pub(crate) struct Materialize(pub(crate) Option<SealedLayer>);

/// Frees a retired layer off the leader's thread.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Retire(pub(crate) RetiredLayer);

/// Closes the database and stops the actor. Dropping `closed` signals the end.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct CloseState {
    pub(crate) closed: oneshot::Sender<()>,
}

impl MaterializerActor {
    pub(crate) fn new(
        machine: Materializer,
        detection: Detection,
        metrics: Arc<RegionMetrics>,
        busy_time: Arc<BusyTime>,
    ) -> Self {
        Self { machine, detection, metrics, busy_time, closed: None }
    }

    fn write_layer(&mut self, sealed: &SealedLayer) -> Result<MaterializedLayer, StorageError> {
        self.detection.run();
        let began = instant();
        let written = self.machine.materialize(sealed)?;
        self.metrics.materialize.observe((instant() - began).as_secs_f64());
        Ok(written)
    }

    /// A slice takes only the time that layers leave, so it does not count as busy.
    fn write_slice(&mut self) -> Result<MaterializedLayer, StorageError> {
        self.busy_time.end(instant());
        let written = self.machine.write_slice();
        self.busy_time.begin(instant());
        written
    }

    /// Looks for anomalies now, and whenever that is due again.
    fn detect(&mut self, ctx: &mut Context<Self>) {
        self.detection.run();
        ctx.spawn(self.detection.due().into_actor(self).map(|(), actor, ctx| actor.detect(ctx)));
    }
}

impl Actor for MaterializerActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        lower_priority("materializer");
        self.detect(ctx);
    }
}

impl Handler<Materialize> for MaterializerActor {
    type Result = Result<MaterializedLayer, StorageError>;

    fn handle(&mut self, Materialize(sealed): Materialize, _: &mut Self::Context) -> Self::Result {
        let installed = match sealed {
            Some(sealed) => self.write_layer(&sealed)?,
            None => self.write_slice()?,
        };
        self.metrics.items_collected.inc_by(installed.collected);
        Ok(installed)
    }
}

impl Handler<Retire> for MaterializerActor {
    type Result = ();

    fn handle(&mut self, Retire(mut retired): Retire, ctx: &mut Self::Context) {
        if retired.release_view() {
            ctx.wait(sleep(READERS_GRACE).into_actor(self).map(|(), _, _| drop(retired)));
        }
    }
}

impl Handler<CloseState> for MaterializerActor {
    type Result = ();

    fn handle(&mut self, CloseState { closed }: CloseState, ctx: &mut Self::Context) {
        self.closed = Some(closed);
        ctx.stop();
    }
}
