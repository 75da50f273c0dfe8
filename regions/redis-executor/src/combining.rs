//! A change costs the leader more than a command does. Fifty connections that each send one `SET` should share a change.
//!
//! The first of them begins a *combination*, and sends it to the leader. While it waits in the mailbox, the others join
//! it. The leader closes it and executes the pipelines in order. The first connection then hands out the replies.
//!
//! The leader stops at a long unit. The pipelines that it has not reached run alone, so nobody waits for long work.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tombolo_causality::Dot;
use tombolo_region::{ClientContext, Prefetched, RequestError, SubmitError};
use tombolo_replication::Strategy;
use tombolo_replication::access::Principal;
use tombolo_replication::request::Failure;

use crate::attempt::{AttemptOutcome, UnitEffects};
use crate::events::PipelineAuthor;
use crate::executor::PipelineJob;
use crate::pipeline::Pipeline;
use crate::procedure::RedisProcedure;
use crate::unit::Unit;

/// No pipeline joins once this many units have.
const COMBINED_UNITS: usize = 256;

/// Combines the writes of the clients that have a clone of it. They must have the same executor. They should run on
/// one thread, because they wake each other.
#[derive(Clone, Debug, Default)]
pub struct Combiner(Arc<Mutex<Combinations>>);

/// A handle on one combination.
#[derive(Clone, Debug)]
pub(crate) struct Combination {
    combiner: Combiner,
    id: u64,
}

/// The outcome of combining for one pipeline.
pub(crate) enum Combined {
    /// Its first units, at least one, are executed and durable.
    Done(UnitEffects),
    /// Nothing of it is executed.
    MustRunAlone,
}

/// The combinations without replies. Pipelines join only the latest.
#[derive(Debug, Default)]
struct Combinations {
    by_id: BTreeMap<u64, CombinationState>,
    latest_id: u64,
}

#[derive(Debug)]
struct CombinationState {
    /// All pipelines have this table and this principal.
    table: &'static str,
    principal: Option<Arc<Principal>>,
    /// The units that may still join.
    room: usize,
    /// The pipelines that have joined, and the rows of all. The leader takes both.
    joined: Vec<Pipeline>,
    prefetched: Prefetched,
    /// The clients of the pipelines in `joined`, in the same order.
    joiners: Vec<Joiner>,
}

#[derive(Debug)]
struct Joiner {
    units: usize,
    sender: oneshot::Sender<JoinerOutcome>,
}

#[derive(Debug)]
enum JoinerOutcome {
    /// The effects rest on this replica's change `seq`, which is 0 if nothing was written.
    Done {
        effects: UnitEffects,
        seq: u64,
    },
    NotReached,
    Failed(Box<Failure>),
}

enum Entered {
    Began(CombinationOwner),
    Joined(oneshot::Receiver<JoinerOutcome>),
}

/// The first client of a combination holds this until it has answered the others. If it is dropped earlier, their
/// outcome is unknown.
struct CombinationOwner {
    combination: Combination,
    is_removed: bool,
}

impl Combiner {
    /// Writes the job's pipeline together with others.
    pub(crate) async fn write(
        &self,
        job: &PipelineJob,
        context: &mut ClientContext,
    ) -> Result<Combined, RequestError> {
        let Some(prefetched) = prefetch_if_combinable(job, context) else {
            return Ok(Combined::MustRunAlone);
        };
        let outcome = match self.enter(job, prefetched) {
            Entered::Began(owner) => return Box::pin(owner.submit(job, context)).await,
            Entered::Joined(outcome) => outcome.await,
        };
        match outcome {
            Ok(JoinerOutcome::Done { effects, seq }) => {
                if seq > 0 {
                    context.session.record_write(Dot::new(job.executor.region.replica(), seq));
                }
                Ok(Combined::Done(effects))
            }
            Ok(JoinerOutcome::NotReached) => Ok(Combined::MustRunAlone),
            Ok(JoinerOutcome::Failed(failure)) => Err(RequestError::Remote(failure)),
            Err(_owner_dropped) => Err(SubmitError::Unknown.into()),
        }
    }

    /// Joins the latest combination, or begins another.
    fn enter(&self, job: &PipelineJob, prefetched: Prefetched) -> Entered {
        let Combinations { by_id, latest_id } = &mut *self.0.lock();
        let units = job.pipeline.units().len();
        if let Some(latest) = by_id.get_mut(latest_id)
            && latest.room >= units
            && latest.table == job.pipeline.table
            && latest.principal == job.principal
        {
            let (sender, receiver) = oneshot::channel();
            latest.room -= units;
            latest.joined.push(job.pipeline.clone());
            latest.prefetched.extend(prefetched);
            latest.joiners.push(Joiner { units, sender });
            return Entered::Joined(receiver);
        }
        let state = CombinationState {
            table: job.pipeline.table,
            principal: job.principal.clone(),
            room: COMBINED_UNITS,
            joined: Vec::new(),
            prefetched,
            joiners: Vec::new(),
        };
        *latest_id += 1;
        by_id.insert(*latest_id, state);
        let combination = Combination { combiner: self.clone(), id: *latest_id };
        Entered::Began(CombinationOwner { combination, is_removed: false })
    }
}

/// Returns `None` if the pipeline could delay others: it may have to wait for a turn, a home, a database or its session.
/// Scripts, versions, messages and named authors also need an attempt of their own.
fn prefetch_if_combinable(job: &PipelineJob, context: &ClientContext) -> Option<Prefetched> {
    let is_plain = |unit: &Unit| !unit.has_script() && !unit.names_versions() && !unit.publishes();
    if !job.pipeline.is_small() || !job.pipeline.units().iter().all(is_plain) {
        return None;
    }
    if job.pipeline.author != PipelineAuthor::Anyone {
        return None;
    }
    let region = &job.executor.region;
    // A combination declares no keys, so the quotas of its writes would be unknown.
    if !region.settings().jwt.quotas.0.is_empty()
        && job.principal.as_ref().is_some_and(|it| it.is_user())
    {
        return None;
    }
    let view = region.view();
    let table = view.catalog().by_name(job.pipeline.table)?;
    if table.shape.strategy != Strategy::MultiLeader
        || view.is_remote()
        || !context.is_shown_by(view.vector())
    {
        return None;
    }
    let keys = if view.needs_prefetch() { job.pipeline.keys() } else { Vec::new() };
    Some(region.prefetch(&table.id, &keys))
}

impl Combination {
    /// Lets no more pipelines join, and takes those that have. It adds their rows to `prefetched`.
    pub(crate) fn close(&self, prefetched: &mut Prefetched) -> Vec<Pipeline> {
        let mut combinations = self.combiner.0.lock();
        let Some(state) = combinations.by_id.get_mut(&self.id) else { return Vec::new() };
        state.room = 0;
        let joined = core::mem::take(&mut state.joined);
        let rows = core::mem::take(&mut state.prefetched);
        drop(combinations);
        prefetched.extend(rows);
        joined
    }
}

impl CombinationOwner {
    /// Sends the combination to the leader, and answers the clients that have joined it.
    async fn submit(
        mut self,
        job: &PipelineJob,
        context: &mut ClientContext,
    ) -> Result<Combined, RequestError> {
        let procedure = || RedisProcedure::combine(job, self.combination.clone());
        let result = job.submit(context, &procedure).await;
        let joiners = self.remove();
        match result {
            Ok(AttemptOutcome::Done(mut effects)) => {
                let seq = context.session.written().get(&job.executor.region.replica());
                hand_out(job, &mut effects, seq, joiners);
                Ok(Combined::Done(effects))
            }
            Ok(AttemptOutcome::TooLong | AttemptOutcome::Overtaken) => {
                for joiner in joiners {
                    joiner.answer(JoinerOutcome::NotReached);
                }
                Ok(Combined::MustRunAlone)
            }
            Err(error) => {
                for joiner in joiners {
                    joiner.answer(JoinerOutcome::Failed(Box::new(error.failure())));
                }
                Err(error)
            }
        }
    }

    fn remove(&mut self) -> Vec<Joiner> {
        self.is_removed = true;
        let Combination { combiner, id } = &self.combination;
        let state = combiner.0.lock().by_id.remove(id);
        state.map(|state| state.joiners).unwrap_or_default()
    }
}

impl Drop for CombinationOwner {
    fn drop(&mut self) {
        if !self.is_removed {
            self.remove();
        }
    }
}

/// Sends each joiner its replies, and leaves those of the `first` job in `effects`.
fn hand_out(first: &PipelineJob, effects: &mut UnitEffects, seq: u64, joiners: Vec<Joiner>) {
    let own = effects.replies.len().min(first.pipeline.units().len());
    let mut others = effects.replies.split_off(own);
    if !others.is_empty() {
        first.executor.observer.combined(&mut others);
    }
    let mut others = others.into_iter();
    for joiner in joiners {
        let replies: Vec<_> = others.by_ref().take(joiner.units).collect();
        if replies.is_empty() {
            joiner.answer(JoinerOutcome::NotReached);
        } else {
            let effects =
                UnitEffects { replies, seen: effects.seen.clone(), ..UnitEffects::default() };
            joiner.answer(JoinerOutcome::Done { effects, seq });
        }
    }
}

impl Joiner {
    fn answer(self, outcome: JoinerOutcome) {
        // Its connection may have ended.
        self.sender.send(outcome).ok();
    }
}
