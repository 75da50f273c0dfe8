//! Nobody knows beforehand how long a command takes: `SMEMBERS` may find one member or a million.
//!
//! So an attempt runs units within an [`Allowance`], and only drafts their effects. If they exceed it, nothing has
//! happened, and they can run again elsewhere.

use core::cell::OnceCell;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_datatypes::Operation;
use tombolo_keyspace::{
    Abort, Acquisition, BudgetLimits, KeyLookups, Script, Transaction, WantedEvents,
};
use tombolo_region::host;
use tombolo_replication::Key;
use tombolo_resp::Reply;

use crate::allowance::{Allowance, ScriptLimits};
use crate::channel::ChannelMessage;
use crate::error::is_table_full;
use crate::events::CommandEvents;
use crate::executor::PipelineJob;
use crate::memory::SHORT_REPLIES_BYTES;
use crate::pipeline::Pipeline;
use crate::store::{AttemptStore, RowSource};
use crate::unit::Unit;

/// Once replies have this size, the remaining units wait until they are sent.
const REPLIES_BYTES: usize = 1 << 20;

/// The outcome of an attempt.
#[derive(Debug)]
pub(crate) enum AttemptOutcome {
    /// The first units, at least one, have their replies. A reply may be an error.
    Done(UnitEffects),
    /// The first unit exceeds the allowance, or must wait for memory. Nothing is written.
    TooLong,
    /// The keys have changed since a blocking thread read them. Nothing is written.
    Overtaken,
}

/// The effects of the first units of a pipeline.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnitEffects {
    pub(crate) replies: Vec<Reply>,
    pub(crate) acquisitions: Vec<Acquisition>,
    pub(crate) lookups: KeyLookups,
    /// The changes to the keys that were read. The connection's later reads must not fall behind them.
    pub(crate) seen: VersionVector,
    pub(crate) writes: Vec<(Key, Operation)>,
    pub(crate) messages: Vec<ChannelMessage>,
    /// The events of each attempt, unless the leader has taken them.
    pub(crate) events: Vec<Arc<CommandEvents>>,
    /// True if it is known that all commands were writes, also within scripts.
    pub(crate) only_writes: bool,
}

impl UnitEffects {
    pub(crate) fn reply(reply: Reply) -> Self {
        Self { replies: vec![reply], ..Self::default() }
    }
}

impl From<Result<UnitEffects, Abort>> for AttemptOutcome {
    fn from(result: Result<UnitEffects, Abort>) -> Self {
        match result {
            Ok(effects) => Self::Done(effects),
            Err(Abort::Failed(error)) => Self::Done(UnitEffects::reply(error)),
            Err(Abort::Exhausted | Abort::NeedsMemory) => Self::TooLong,
        }
    }
}

impl PipelineJob {
    /// Executes at least one of `units`, all in one transaction. Deadlines up to `now_ms` have passed.
    pub(crate) fn attempt<'a>(
        &'a self,
        source: RowSource<'a, '_>,
        now_ms: u64,
        units: &[&Unit],
        allowance: Allowance,
    ) -> Result<UnitEffects, Abort> {
        let Allowance { steps, bytes, store_work, scripts, .. } = allowance;
        // A thread runs one short attempt at a time, and the allowance bounds its memory.
        let is_metered = matches!(source, RowSource::Background { .. });
        // All scripts of the attempt share their time.
        let scripts_began = OnceCell::new();
        let eval = |script: Script<'_>| {
            let spent = scripts_began.get_or_init(|| scripts.stopwatch()).elapsed();
            let time = scripts.time.checked_sub(spent).ok_or(Abort::Exhausted)?;
            let run = |memory_bytes| {
                (self.executor.run_script)(script, ScriptLimits { memory_bytes, time, ..scripts })
            };
            if is_metered {
                self.memory.run_script(scripts.memory_bytes, run)
            } else {
                run(scripts.memory_bytes)
            }
        };
        let limits = BudgetLimits { value_bytes_max: self.executor.string_bytes_max, steps, bytes };
        let declared = if let RowSource::Leader { declared, .. } = source { declared } else { &[] };
        let reads_locally = matches!(source, RowSource::Worker(view) if !view.is_remote());
        let mut store = AttemptStore::new(self, source, store_work);
        let mut transaction =
            Transaction::new(&mut store, &eval, limits, now_ms, host::fast_random())
                .with_element_cursors(&*self.executor);
        transaction.expect_keys(declared);
        if reads_locally {
            transaction.promise_no_writes();
        }
        if is_metered {
            transaction.set_meter(self.memory.clone());
        }
        let listener = self.executor.listener.get();
        let wanted = listener.map_or(WantedEvents::None, |listener| listener.wanted());
        transaction.record_events(wanted);

        let mut replies = Vec::with_capacity(units.len());
        let mut reply_bytes = 0;
        for unit in units {
            let reply = unit.execute(&mut transaction)?;
            reply_bytes += reply.bytes();
            replies.push(reply);
            let is_late =
                scripts_began.get().is_some_and(|began| began.elapsed() > scripts.time / 2);
            if reply_bytes >= REPLIES_BYTES || is_late {
                break;
            }
        }
        let lookups = transaction.lookups();
        self.memory.cover_replies(reply_bytes)?;
        let acquisitions = transaction.take_acquisitions();
        let log = transaction.take_events();
        let only_writes = !log.has_read;
        let writes = transaction.finish();
        let mut events = Vec::new();
        if wanted != WantedEvents::None && !(writes.is_empty() && log.events.is_empty()) {
            let Pipeline { table, author, .. } = self.pipeline;
            events.push(Arc::new(CommandEvents { table, author, now_ms, log }));
        }
        Ok(UnitEffects {
            replies,
            lookups,
            acquisitions,
            writes,
            seen: store.seen,
            messages: store.messages,
            events,
            only_writes,
        })
    }
}

/// Attempts all units at once, which makes one change. If that fails, each gets its own attempt, until one is too long.
/// `attempt` also gets the effects of the units before.
pub(crate) fn together_or_singly(
    units: &[&Unit],
    mut attempt: impl FnMut(&[&Unit], &UnitEffects) -> Result<UnitEffects, Abort>,
) -> AttemptOutcome {
    let mut all = UnitEffects::default();
    if units.len() == 1 {
        return attempt(units, &all).into();
    }
    let began = Instant::now();
    if let Ok(effects) = attempt(units, &all) {
        return AttemptOutcome::Done(effects);
    }
    // The caller retries the remaining units together, which may fail again. Single attempts therefore run for at least
    // as long as the failed attempt took, so that the wasted time stays a bounded share.
    let time = 2 * began.elapsed() + Allowance::SHORT.scripts.time;
    let mut reply_bytes = 0;
    for unit in units {
        let AttemptOutcome::Done(effects) = attempt(&[unit], &all).into() else { break };
        // An earlier unit may have made room, which counts only once it is committed.
        if effects.replies.iter().any(is_table_full) && !all.replies.iter().all(is_table_full) {
            break;
        }
        reply_bytes += effects.replies.iter().map(Reply::bytes).sum::<usize>();
        let needs_steps = effects.replies.iter().any(|reply| unit.needs_steps_after(reply));
        all.replies.extend(effects.replies);
        all.acquisitions.extend(effects.acquisitions);
        all.lookups.add(effects.lookups);
        all.seen.join(&effects.seen);
        all.messages.extend(effects.messages);
        all.events.extend(effects.events);
        // Each attempt reserves memory only for its own replies, so stop before their total becomes large.
        if needs_steps || reply_bytes >= SHORT_REPLIES_BYTES || began.elapsed() > time {
            break;
        }
    }
    if all.replies.is_empty() { AttemptOutcome::TooLong } else { AttemptOutcome::Done(all) }
}
