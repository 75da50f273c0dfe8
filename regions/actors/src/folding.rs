//! Folding runs a custom resolver's function on an item's concurrent writes, for readers only.
//!
//! ```text
//! reader ─▶ cache ─ miss ─▶ lane of the table ─▶ thread ─▶ engine
//! ```
//!
//! A result is never stored or shipped, so no function can damage data or make regions diverge.

mod cache;
mod failures;
mod fold;
mod pool;

use std::sync::Arc;
use std::time::Duration;

use prometheus::{Histogram, IntCounter};
use tokio::time::timeout;
use tombolo_datatypes::JsonText;
use tombolo_replication::Digest;
use tombolo_resolvers::{Engine, FoldError, Input, SourceError};

use self::cache::Cache;
use self::failures::Failures;
pub use self::failures::ResolverFailure;
pub use self::fold::{Fold, Folded};
pub(crate) use self::pool::Lane;
use self::pool::Pool;
use crate::error::SubmitError;
use crate::host::clock;
use crate::status::metrics::{counter, durations};

/// The longest wait for a function. It ends a request, and never decides a result.
const FOLD_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Folding {
    pub(crate) pool: Pool,
    cache: Arc<Cache>,
    pub(crate) failures: Failures,
    pub(crate) metrics: FoldMetrics,
}

/// The instruments of custom resolvers. They leave rehearsals out.
#[derive(Clone, Debug)]
pub struct FoldMetrics {
    /// The time of one run, in seconds.
    pub runs: Histogram,
    /// Runs that threw or passed a limit.
    pub failures: IntCounter,
    /// Results that were taken from the cache.
    pub cached: IntCounter,
}

impl Folding {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Self {
        let metrics = FoldMetrics { runs: durations(), failures: counter(), cached: counter() };
        Self {
            pool: Pool::new(engine),
            cache: Arc::default(),
            failures: Failures::default(),
            metrics,
        }
    }

    /// Returns the function's result, and notes a failure. Concurrent readers share one run.
    pub(crate) async fn fold(&self, fold: &Fold, bytes_max: usize) -> Result<Folded, SubmitError> {
        let id = fold.id();
        let mut slot = self.cache.slot(&id).lock_owned().await;
        let folded = if let Some(folded) = slot.clone() {
            self.metrics.cached.inc();
            folded
        } else {
            let (source, writes) = (Arc::clone(&fold.function.source), fold.writes.clone());
            let lane =
                Lane { table: Some(fold.item.table), source: Digest::of_row(source.as_bytes()) };
            let (cache, metrics, id) = (Arc::clone(&self.cache), self.metrics.clone(), id.clone());
            let run = self.pool.run(lane, move |engine| {
                let began = clock::instant();
                let folded = engine.fold(&source, &writes, bytes_max);
                metrics.runs.observe((clock::instant() - began).as_secs_f64());
                metrics.failures.inc_by(folded.is_err().into());
                cache.weigh(&id, &folded);
                slot.insert(folded).clone()
            });
            run.await?
        };
        if let Err(error) = &folded {
            self.failures.note(fold, id, error);
        }
        Ok(folded)
    }
}

/// Waits for functions. One that has begun runs on afterwards.
pub(crate) async fn in_time<T, E: From<SubmitError>>(
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    timeout(FOLD_WAIT_MAX, work).await.map_err(|_| SubmitError::Overloaded)?
}

/// The engine of a region that is handed none.
#[derive(Debug)]
pub(crate) struct NoEngine;

const NO_ENGINE: &str = "this region runs no functions";

impl Engine for NoEngine {
    fn check(&self, _: &str) -> Result<(), SourceError> {
        Err(SourceError { line: None, message: NO_ENGINE.to_owned() })
    }

    fn fold(&self, _: &str, _: &[Input], _: usize) -> Result<Option<JsonText>, FoldError> {
        Err(FoldError(NO_ENGINE.to_owned()))
    }
}
