//! A long unit must be atomic, but nobody should wait for it. An example is a script that clears a million fields.
//!
//! So it runs optimistically, on a view and on a blocking thread. The leader then takes its writes, unless the keys that
//! it has read have changed. In that case the unit is *overtaken*, and runs again with [locks](crate::key_locks).

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, RwLock};
use tombolo_causality::CollectFew as _;
use tombolo_keyspace::Abort;
use tombolo_region::host::permits::{ReadPermits, run_blocking};
use tombolo_region::{CheckedView, ClientContext, RequestError, RestrictedRegion};
use tombolo_replication::Key;
use tombolo_resp::Reply;

use crate::allowance::{Allowance, ScriptLimits};
use crate::attempt::{AttemptOutcome, UnitEffects};
use crate::error::with_remedy;
use crate::executor::PipelineJob;
use crate::key_locks::KeyLocks;
use crate::memory::Interruption;
use crate::pipeline::{DATABASES, table_of};
use crate::procedure::RedisProcedure;
use crate::read_set::ReadSet;
use crate::store::RowSource;

/// The times that a long unit runs before it gives way to other writers.
const BACKGROUND_ATTEMPTS: usize = 4;

/// A unit begins again after this many slow loads at most. It loads further keys within its attempt.
pub(crate) const SLOW_LOADS: usize = 2;

/// The long scripts that run at once.
const BACKGROUND_SCRIPTS: usize = 1;

const EXCEEDED: &str =
    "ERR the command or script exceeded its limit of steps, time or memory; nothing was written";
pub(crate) const KEEPS_CHANGING: &str =
    "TRYAGAIN other clients keep changing the keys of this long command or script";

/// The permits and locks by which long units take turns.
#[derive(Debug)]
pub(crate) struct BackgroundTurns {
    pub(crate) command_permits: ReadPermits,
    /// Scripts have permits of their own, so that a runaway script delays no scan.
    script_permits: ReadPermits,
    /// Long scripts share their table's lock until they have written. One that was overtaken takes it alone, so that
    /// they cannot starve each other.
    script_locks: BTreeMap<&'static str, RwLock<()>>,
    pub(crate) key_locks: KeyLocks,
}

/// The effects of a long unit, and the reads on which they rest.
#[derive(Clone, Debug)]
pub(crate) struct Drafted {
    /// The unit's reads. The worker keeps them too, so that the leader spends no time on freeing them.
    pub(crate) reads: Arc<ReadSet>,
    pub(crate) effects: UnitEffects,
}

impl BackgroundTurns {
    pub(crate) fn new(region: &RestrictedRegion) -> Self {
        let tables = (0..DATABASES).map(table_of);
        Self {
            command_permits: ReadPermits::for_pages(region.settings().memory_shares()),
            script_permits: ReadPermits::new(BACKGROUND_SCRIPTS),
            script_locks: tables.map(|table| (table, RwLock::default())).collect_few(),
            key_locks: KeyLocks::default(),
        }
    }
}

impl PipelineJob {
    /// Executes the first unit, which only reads.
    pub(crate) async fn read_long(
        &self,
        view: CheckedView,
        now_ms: u64,
    ) -> Result<UnitEffects, Interruption> {
        let permit = self.take_turn().await?;
        Ok(self.draft(permit, view, now_ms).await?.effects)
    }

    /// Executes the pipeline's only unit, which was too long for the leader.
    pub(crate) async fn write_long(
        &self,
        context: &mut ClientContext,
    ) -> Result<UnitEffects, Interruption> {
        let has_script = self.pipeline.first_unit().has_script();
        let script_lock = &self.executor.turns.script_locks[self.pipeline.table];
        let mut key_guard = None;
        let mut opened_keys = Vec::new();
        for round in 0..BACKGROUND_ATTEMPTS {
            let was_overtaken = round > 0;
            let allowance =
                if key_guard.is_some() { Allowance::CONTENDED } else { Allowance::SHORT };
            if was_overtaken && key_guard.is_none() {
                key_guard = Some(self.executor.turns.key_locks.lock(&self.pipeline).await);
            }
            // The leader tries again first. A short script may only have lost the processor. The answer also
            // follows the writes from before the lock, so the next view has them.
            if was_overtaken || has_script {
                let procedure = || RedisProcedure::execute(self, allowance).with_keys(&opened_keys);
                if let AttemptOutcome::Done(effects) = self.submit(context, &procedure).await? {
                    return Ok(effects);
                }
            }

            let mut exclusive_guard = None;
            let mut shared_guard = None;
            if has_script && was_overtaken {
                exclusive_guard = Some(script_lock.write().await);
            } else if has_script {
                shared_guard = Some(script_lock.read().await);
            }
            let permit = self.take_turn().await?;
            let (view, now_ms) = self.executor.region.client(context).timed_view()?;
            let mut drafted = self.draft(permit, view, now_ms).await?;
            // A unit without writes takes effect at the view's time, so nothing can overtake it. It still goes to
            // the leader, because a home must confirm what was read.
            if drafted.effects.writes.is_empty() {
                drafted.reads = Arc::new(ReadSet::new(now_ms));
                drop(exclusive_guard);
                drop(shared_guard);
            }

            let procedure = || RedisProcedure::commit(self, &drafted);
            if let AttemptOutcome::Done(effects) = self.submit(context, &procedure).await? {
                return Ok(effects);
            }
            opened_keys = drafted.reads.keys();
            self.executor.observer.overtaken();
        }
        Ok(UnitEffects::reply(Reply::error(KEEPS_CHANGING)))
    }

    async fn take_turn(&self) -> Result<OwnedSemaphorePermit, RequestError> {
        let turns = &self.executor.turns;
        let has_script = self.pipeline.first_unit().has_script();
        let permits = if has_script { &turns.script_permits } else { &turns.command_permits };
        let permit = permits.acquire().await?;
        self.executor.observer.began_in_background();
        Ok(permit)
    }

    /// Attempts the first unit on a blocking thread. A slow load happens between two attempts, so that it holds no
    /// permit and takes none of a script's time.
    async fn draft(
        &self,
        mut permit: OwnedSemaphorePermit,
        view: CheckedView,
        now_ms: u64,
    ) -> Result<Drafted, Interruption> {
        // These states stay in the cache for as long as they are held.
        let mut loaded = Vec::new();
        loop {
            let may_restart =
                loaded.len() < SLOW_LOADS && !self.pipeline.first_unit().can_delete_in_steps();
            let job = self.clone();
            let attempt_view = view.clone();
            let attempted = run_blocking(permit, move || {
                let mut slow_key = None;
                let drafted =
                    job.draft_once(&attempt_view, now_ms, may_restart.then_some(&mut slow_key));
                (drafted, slow_key)
            });
            let (drafted, slow_key) = attempted.await?;
            let Some(key) = slow_key else { return drafted };
            loaded.push(view.read(view.table(self.pipeline.table)?, &key).await?);
            permit = self.take_turn().await?;
        }
    }

    fn draft_once(
        &self,
        view: &CheckedView,
        now_ms: u64,
        slow_key: Option<&mut Option<Key>>,
    ) -> Result<Drafted, Interruption> {
        let mut reads = ReadSet::new(now_ms);
        let source = RowSource::Background {
            view,
            reads: &mut reads,
            began: ScriptLimits::LONG.stopwatch(),
            slow_key,
        };
        let unit = self.pipeline.first_unit();
        let allowance = if self.pipeline.is_forwarded || unit.writes() {
            Allowance::LONG
        } else {
            Allowance::long_read(self.executor.region.memory().total().bytes_max)
        };
        let effects = match self.attempt(source, now_ms, &[unit], allowance) {
            Ok(effects) => effects,
            Err(Abort::Failed(error)) => UnitEffects::reply(error),
            Err(Abort::Exhausted) => UnitEffects::reply(with_remedy(Reply::error(EXCEEDED), unit)),
            Err(Abort::NeedsMemory) => return Err(Interruption::NeedsMemory),
        };
        Ok(Drafted { reads: Arc::new(reads), effects })
    }
}
