//! Folding runs a custom resolver's function on an item's concurrent writes, for readers only.
//!
//! ```text
//! reader ─▶ cache ─ miss ─▶ lane of the table ─▶ thread ─▶ engine
//! ```
//!
//! A result is never stored or shipped, so no function can damage data or make regions diverge.

mod cache;
mod failures;
mod pool;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use tombolo_actors::SubmitError;
use tombolo_actors::host::clock;
use tombolo_actors::metrics::{Histogram, IntCounter, metrics};
use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, JsonText};
use tombolo_memory::{Account, Meter};
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{Catalog, Digest, Function, ItemKey, TableDefinition, TableName};
use tombolo_resolvers::{Engine, FoldError, Input, SourceError, Watchdog};

use self::cache::FoldCache;
use self::failures::Failures;
pub use self::failures::ResolverFailure;
use self::pool::FunctionPool;
pub(crate) use self::pool::FunctionQueue;

/// The longest wait for a function. It outlasts a call that is abandoned, so that a reader gets the siblings.
const FOLD_WAIT_MAX: Duration = Duration::from_secs(25);

#[derive(Debug)]
pub(crate) struct Folding {
    pub(crate) pool: FunctionPool,
    cache: Arc<FoldCache>,
    pub(crate) failures: Arc<Failures>,
    pub(crate) metrics: FoldMetrics,
}

metrics! {
    /// The instruments of custom resolvers. They leave rehearsals out.
    pub struct FoldMetrics {}

    section "Custom resolvers" {
        /// The time of one run of a custom resolver's function, without rehearsals.
        Histogram "tombolo_resolver_run_seconds" => runs;
        /// Runs of a function that threw, passed a limit or were abandoned.
        IntCounter "tombolo_resolver_failures_total" => failures;
        /// Results of a function that were taken from the cache.
        IntCounter "tombolo_resolver_cache_hits_total" => cached;
    }
}

impl Folding {
    pub(crate) fn new(engine: Arc<dyn Engine>, cache_bytes: usize) -> Self {
        let metrics = FoldMetrics::default();
        let cache = Arc::new(FoldCache::new(cache_bytes));
        Self { pool: FunctionPool::new(engine), cache, failures: Arc::default(), metrics }
    }

    pub(crate) fn resize_cache(&self, bytes: usize) {
        self.cache.resize(bytes);
    }

    /// Returns the function's result, and notes a failure. Concurrent readers share one run.
    pub(crate) async fn fold(
        &self,
        fold: &Fold,
        bytes_max: usize,
        meter: Meter,
    ) -> Result<Folded, SubmitError> {
        let id = fold.id();
        let mut slot = self.cache.slot(&id).lock_owned().await;
        if let Some(folded) = &*slot {
            self.metrics.cached.inc();
            return Ok(folded.clone().inspect_err(|error| self.failures.note(fold, id, error)));
        }
        let source = Digest::of_row(fold.function.source.as_bytes());
        let lane = FunctionQueue { table: Some(fold.item.table), source };
        let cache = Arc::clone(&self.cache);
        let failures = Arc::clone(&self.failures);
        let fold = fold.clone();
        let metrics = self.metrics.clone();
        let run = self.pool.run(lane, meter, move |engine, watchdog| {
            let began = clock::instant();
            let folded = engine.fold(&fold.function.source, &fold.writes, bytes_max, watchdog);
            metrics.runs.observe((clock::instant() - began).as_secs_f64());
            cache.weigh(&id, &folded);
            *slot = Some(folded.clone());
            folded.inspect_err(|error| {
                metrics.failures.inc();
                failures.note(&fold, id, error);
            })
        });
        run.await
    }
}

/// Waits for functions. One that has begun runs on afterwards.
pub(crate) async fn in_time<T, E: From<SubmitError>>(
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    timeout(FOLD_WAIT_MAX, work).await.map_err(|_| SubmitError::Overloaded)?
}

/// Makes one call of a function. It waits for memory outside `call`, whose lane and cache slot others may need.
pub(crate) async fn with_memory<T, F: Future<Output = Result<T, SubmitError>>>(
    account: &Account,
    call: impl Fn(Meter) -> F,
) -> Result<T, SubmitError> {
    let meter = account.meter();
    in_time(meter.retry(async || call(meter.clone()).await)).await
}

/// The engine of a region that is handed none.
#[derive(Debug)]
pub(crate) struct NoEngine;

const NO_ENGINE: &str = "this region runs no functions";

impl Engine for NoEngine {
    fn check(&self, _: &str, _: Watchdog) -> Result<(), SourceError> {
        Err(SourceError { line: None, message: NO_ENGINE.to_owned() })
    }

    fn fold(
        &self,
        _: &str,
        _: &[Input],
        _: usize,
        _: Watchdog,
    ) -> Result<Option<JsonText>, FoldError> {
        Err(FoldError(NO_ENGINE.to_owned()))
    }
}

/// A function's result: a value, or `None` if it leaves the siblings to people.
pub type Folded = Result<Option<JsonText>, FoldError>;

/// An item's concurrent writes, with the function that combines them for a reader.
#[derive(Clone, Debug)]
pub struct Fold {
    table: TableName,
    item: ItemKey,
    function: Arc<Function>,
    writes: Vec<Input>,
}

/// Folds with equal ids have equal results. It covers the values, because a repair can change one under its dot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct FoldId {
    function: Dot,
    writes: Vec<(Dot, Option<Digest>)>,
}

impl Fold {
    /// Returns the call that `item`, as it was read from `state`, needs. Most items need none.
    pub fn of(
        catalog: &Catalog,
        table: &TableDefinition,
        item: &Item,
        state: &ItemState,
    ) -> Option<Self> {
        Self::of_writes(catalog, table, item, || Input::contested(state))
    }

    pub(crate) fn of_writes(
        catalog: &Catalog,
        table: &TableDefinition,
        item: &Item,
        writes: impl FnOnce() -> Option<Vec<Input>>,
    ) -> Option<Self> {
        let function = catalog.function_of(table).filter(|_| item.value.is_some())?;
        let writes = writes()?;
        let function = Arc::clone(function);
        Some(Self { table: table.name.clone(), item: item.id.clone(), function, writes })
    }

    /// The function, in the version that runs.
    pub fn function(&self) -> &Function {
        &self.function
    }

    /// Returns a result as the value of the latest write.
    pub(crate) fn value(&self, folded: Folded) -> Option<ItemValue> {
        Some(ItemValue::Json(folded.ok()??, self.writes.last()?.written))
    }

    fn id(&self) -> FoldId {
        let digest = |value: &JsonText| Digest::of_row(value.as_str().as_bytes());
        let writes =
            self.writes.iter().map(|write| (write.written.dot, write.value.as_ref().map(digest)));
        FoldId { function: self.function.installed_by, writes: writes.collect() }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;
    use tombolo_memory::MemoryBudget;
    use tombolo_replication::{Function, FunctionName, ItemKey, Key, TableId, TableName};

    use super::*;

    #[tokio::test]
    async fn an_abandoned_call_fails_like_any_other() {
        let dot = Dot::new("a:0000000000000001:0".parse().unwrap(), 1);
        let name = FunctionName::new("f").unwrap();
        let fold = Fold {
            table: TableName::new("t").unwrap(),
            item: ItemKey { table: TableId(dot), key: Key::new("k").unwrap() },
            function: Arc::new(Function { name, version: 1, source: "".into(), installed_by: dot }),
            writes: Vec::new(),
        };
        let mut folding = Folding::new(Arc::new(NoEngine), usize::MAX);
        folding.pool.watchdog = || true;
        let error = FoldError(NO_ENGINE.to_owned());
        for _ in 0..2 {
            let meter = MemoryBudget::unlimited().account().meter();
            assert_eq!(folding.fold(&fold, 1, meter).await.unwrap(), Err(error.clone()));
        }
        let listed = folding.failures.list(|_| Ok::<_, ()>(Some(fold.clone())));
        assert_eq!((&listed[0].error, listed[0].count), (&error, 2));
        assert_eq!(folding.metrics.runs.get_sample_count(), 1);
    }
}
