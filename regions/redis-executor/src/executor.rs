//! The executor chooses where a pipeline runs: on a view if it only reads, and otherwise in the leader.
//!
//! A `SET` first tries to share a change with other connections. If it cannot, it goes to the leader alone. A unit that
//! is too long for either place goes to the [background](crate::background).

use core::fmt::Debug;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tombolo_keyspace::{Abort, Script};
use tombolo_region::host::permits::ReadPermits;
use tombolo_region::memory::{HeldItemsLimits, NoMemory};
use tombolo_region::{
    CheckedView, ClientContext, Executed, RequestError, RestrictedRegion, SubmitError,
};
use tombolo_replication::access::Principal;
use tombolo_replication::idempotency::{LatestSendings, Sending};
use tombolo_resp::Reply;

use crate::allowance::{Allowance, ScriptLimits};
use crate::attempt::{AttemptOutcome, UnitEffects, together_or_singly};
use crate::background::BackgroundTurns;
use crate::channel::Subscribers;
use crate::combining::{Combined, Combiner};
use crate::cursors::{CursorNames, Cursors};
use crate::error::error_reply;
use crate::events::CommandListener;
use crate::memory::{Interruption, UnitMemory};
use crate::pipeline::Pipeline;
use crate::procedure::RedisProcedure;
use crate::script_cache::ScriptCache;
use crate::store::RowSource;

/// The times that a pipeline waits for more memory before it is refused.
const MEMORY_WAITS: usize = 8;

/// Runs a script. It fails with [`Abort::NeedsMemory`] at the limit of memory, and with [`Abort::Exhausted`] at the others.
pub type ScriptEngine = fn(Script<'_>, ScriptLimits) -> Result<Reply, Abort>;

/// The state that all Redis clients of a region share.
#[derive(Debug)]
pub struct Executor {
    pub(crate) region: RestrictedRegion,
    pub(crate) run_script: ScriptEngine,
    pub(crate) subscribers: Arc<dyn Subscribers>,
    pub(crate) observer: Box<dyn ExecutionObserver>,
    pub(crate) listener: OnceLock<Arc<dyn CommandListener>>,
    /// The scripts that other regions forward by their digests.
    pub(crate) forwarded_scripts: ScriptCache,
    pub(crate) cursors: Cursors,
    pub(crate) cursor_names: CursorNames,
    pub(crate) turns: BackgroundTurns,
    pub(crate) held_items_limits: HeldItemsLimits,
    pub(crate) string_bytes_max: usize,
    pub(crate) latest_sendings: Mutex<LatestSendings>,
}

/// A pipeline, with all that another thread needs to execute it.
#[derive(Clone, Debug)]
pub(crate) struct PipelineJob {
    pub(crate) executor: Arc<Executor>,
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) pipeline: Pipeline,
    pub(crate) memory: Arc<UnitMemory>,
    /// Set if its changes record their replies, because its client is in another region.
    pub(crate) sending: Option<Sending>,
}

impl Executor {
    /// Creates the executor of `region`.
    pub fn new(
        region: RestrictedRegion,
        run_script: ScriptEngine,
        subscribers: Arc<dyn Subscribers>,
        observer: Box<dyn ExecutionObserver>,
    ) -> Arc<Self> {
        let turns = BackgroundTurns::new(&region);
        let cursors = Cursors::default();
        let cursor_names = CursorNames::default();
        let held_items_limits = region.settings().held_items_limits();
        let string_bytes_max = region.settings().redis_string_bytes_max();
        let forwarded_scripts = ScriptCache::new(region.memory());
        Arc::new(Self {
            region,
            run_script,
            subscribers,
            observer,
            listener: OnceLock::new(),
            forwarded_scripts,
            cursors,
            cursor_names,
            turns,
            held_items_limits,
            string_bytes_max,
            latest_sendings: Mutex::default(),
        })
    }

    /// Sets the listener for the events of commands. Only the first call has an effect.
    pub fn set_listener(&self, listener: Arc<dyn CommandListener>) {
        self.listener.get_or_init(|| listener);
    }

    /// Returns the longest string, element or argument.
    pub fn string_bytes_max(&self) -> usize {
        self.string_bytes_max
    }

    /// Returns the permits that a command needs to run on a blocking thread.
    pub fn command_permits(&self) -> &ReadPermits {
        &self.turns.command_permits
    }

    pub(crate) fn unit_memory(&self, context: &mut ClientContext) -> Arc<UnitMemory> {
        UnitMemory::new(
            context.account(self.region.memory()),
            self.region.settings().region.memory_bytes_max,
        )
    }

    /// Executes the first units of `pipeline`, at least one. An error concerns all its units. The caller publishes
    /// the messages.
    pub(crate) async fn execute(
        self: &Arc<Self>,
        context: &mut ClientContext,
        memory: &Arc<UnitMemory>,
        combiner: Option<&Combiner>,
        pipeline: Pipeline,
    ) -> Result<UnitEffects, RequestError> {
        memory.release();
        let job = PipelineJob {
            memory: Arc::clone(memory),
            executor: Arc::clone(self),
            principal: context.principal.clone(),
            sending: context.sending().filter(|_| pipeline.is_forwarded),
            pipeline,
        };
        let mut waits = 0;
        let mut effects = loop {
            match job.run(context, combiner).await {
                Ok(effects) => break effects,
                Err(Interruption::Failed(error)) => return Err(error),
                Err(Interruption::NeedsMemory) => waits += 1,
            }
            if waits > MEMORY_WAITS {
                return Err(SubmitError::from(NoMemory::Full).into());
            }
            Box::pin(memory.wait(self.region.memory())).await.map_err(SubmitError::from)?;
        };
        if let Some(listener) = self.listener.get() {
            for events in effects.events.drain(..) {
                listener.without_change(events);
            }
        }
        self.count_lookups(effects.lookups);
        // A repaired key can name changes that the log has not brought. The session need not wait for those.
        effects.seen.meet(self.region.view().vector());
        context.session.record_read(&effects.seen);
        Ok(effects)
    }
}

impl PipelineJob {
    async fn run(
        &self,
        context: &mut ClientContext,
        combiner: Option<&Combiner>,
    ) -> Result<UnitEffects, Interruption> {
        let region = &self.executor.region;
        if !self.pipeline.uses_keys() {
            self.read_view(region.view(), region.expiry_ms()).await
        } else if self.pipeline.writes() {
            if let Some(resend) = context.sending().filter(|sending| sending.is_resend())
                && let Some(effects) = Box::pin(self.recall(context, resend)).await?
            {
                return Ok(effects);
            }
            match region.cache_step_bytes(self.pipeline.table) {
                Some((table, step_bytes)) => {
                    Box::pin(self.write_to_cache(context, combiner, table, step_bytes)).await
                }
                None => self.write(context, combiner).await,
            }
        } else {
            self.read(context).await
        }
    }

    pub(crate) async fn write(
        &self,
        context: &mut ClientContext,
        combiner: Option<&Combiner>,
    ) -> Result<UnitEffects, Interruption> {
        let key_locks = &self.executor.turns.key_locks;
        if key_locks.is_in_use() {
            Box::pin(key_locks.wait(&self.pipeline)).await;
        }
        if let Some(combiner) = combiner
            && let Combined::Done(effects) = combiner.write(self, context).await?
        {
            return Ok(effects);
        }
        Box::pin(self.write_alone(context)).await
    }

    async fn write_alone(&self, context: &mut ClientContext) -> Result<UnitEffects, Interruption> {
        let small = self.pipeline.is_small().then_some(Allowance::SMALL);
        for allowance in small.into_iter().chain([Allowance::SHORT]) {
            let procedure = || RedisProcedure::execute(self, allowance);
            if let AttemptOutcome::Done(effects) = self.submit(context, &procedure).await? {
                return Ok(effects);
            }
        }
        let first = Self { pipeline: self.pipeline.first(1), ..self.clone() };
        Box::pin(first.write_long(context)).await
    }

    /// Sends a procedure to the leader, and waits until its writes have the table's guarantees. If another region
    /// must decide, that region gets the pipeline instead.
    pub(crate) async fn submit(
        &self,
        context: &mut ClientContext,
        procedure: &dyn Fn() -> RedisProcedure,
    ) -> Result<AttemptOutcome, RequestError> {
        let mut client = self.executor.region.client(context);
        match self.route(async |commands| client.run(commands, procedure).await).await {
            Ok(Executed::Here(attempt)) => Ok(attempt),
            Ok(Executed::Elsewhere(answer)) => Ok(AttemptOutcome::Done(self.read_answer(&answer))),
            // Only a lone unit needs all its keys at once, so the following units can still run.
            Err(RequestError::Submit(error @ SubmitError::ItemsTooLarge(_))) => {
                Ok(AttemptOutcome::Done(UnitEffects::reply(error_reply(error))))
            }
            Err(error) => Err(error),
        }
    }

    async fn read(&self, context: &mut ClientContext) -> Result<UnitEffects, Interruption> {
        let mut client = self.executor.region.client(context);
        let executed = self.route(async |commands| {
            if self.pipeline.needs_home {
                Box::pin(client.view_at_home(commands)).await
            } else if self.pipeline.has_cursor() {
                Box::pin(client.view_here(commands)).await
            } else {
                client.view_for(commands).await
            }
        });
        let view = match executed.await? {
            Executed::Here(view) => view,
            Executed::Elsewhere(answer) => {
                // If the memory for the replies cannot be reserved, drop the answer: a read can safely run again.
                let bytes = Reply::decoded_bytes(&answer);
                self.memory.cover_replies(bytes).map_err(|_| Interruption::NeedsMemory)?;
                return Ok(self.read_answer(&answer));
            }
        };
        let now_ms = client.expiry_ms();
        if view.is_remote()
            && let Some(table) = view.catalog().by_name(self.pipeline.table)
        {
            view.fetch(table, &self.pipeline.keys()).await?;
        }
        self.read_view(view, now_ms).await
    }

    async fn read_view(&self, view: CheckedView, now_ms: u64) -> Result<UnitEffects, Interruption> {
        let attempt = self.pipeline.with_units(|units| {
            together_or_singly(units, |units, _| {
                self.attempt(RowSource::Worker(&view), now_ms, units, Allowance::SHORT)
            })
        });
        if let AttemptOutcome::Done(effects) = attempt {
            return Ok(effects);
        }
        Box::pin(self.read_long(view, now_ms)).await
    }
}

/// Learns of the steps that not every command takes. The leader never calls it.
///
/// A reply does not tell which way its command took. An observer learns that, for metrics and the simulation's coverage.
pub trait ExecutionObserver: Debug + Send + Sync {
    /// A long unit begins on a blocking thread.
    fn began_in_background(&self);

    /// The leader has refused a long unit's writes, because its keys have changed.
    fn overtaken(&self) {}

    /// The leader has executed pipelines that joined another. Their replies are handed out next, so the simulation
    /// can plant a bug here.
    fn combined(&self, _replies: &mut Vec<Reply>) {}
}
