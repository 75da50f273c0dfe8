//! This is the part of a write that runs on the leader's thread.
//!
//! For a `SET`, it attempts the command on the leader's table, and writes the drafted key there. The leader returns
//! the [`AttemptOutcome`] once that change is durable.

use tombolo_datatypes::{Operation, OperationError, Work};
use tombolo_keyspace::Abort;
use tombolo_region::{
    ChangeAnnotation, LeaderTable, Needed, Prefetched, Procedure, ProcedureWrite, RequestError,
    SubmitError,
};
use tombolo_replication::Key;
use tombolo_replication::leader::{TurnLimits, WriteRefusal};

use crate::allowance::Allowance;
use crate::attempt::{AttemptOutcome, UnitEffects, together_or_singly};
use crate::background::Drafted;
use crate::combining::Combination;
use crate::error::{error_reply, with_remedy};
use crate::executor::PipelineJob;
use crate::pipeline::Pipeline;
use crate::recording::Recorder;
use crate::store::RowSource;
use crate::unit::Unit;

#[derive(Debug)]
pub(crate) struct RedisProcedure {
    keys: Vec<Key>,
    work: LeaderWork,
}

#[derive(Debug)]
enum LeaderWork {
    /// Executes a pipeline.
    Execute { job: PipelineJob, allowance: Allowance },
    /// Executes a pipeline, and then those that have joined it.
    Combine { job: PipelineJob, combination: Combination, joined: Vec<Pipeline> },
    /// Writes what a blocking thread has drafted.
    Commit { job: PipelineJob, drafted: Box<Drafted> },
}

impl RedisProcedure {
    pub(crate) fn execute(job: &PipelineJob, allowance: Allowance) -> Self {
        let work = LeaderWork::Execute { job: job.clone(), allowance };
        Self { keys: job.pipeline.keys(), work }
    }

    pub(crate) fn combine(job: &PipelineJob, combination: Combination) -> Self {
        let work = LeaderWork::Combine { job: job.clone(), combination, joined: Vec::new() };
        // Each pipeline of a combination prefetches its own keys.
        Self { keys: Vec::new(), work }
    }

    pub(crate) fn commit(job: &PipelineJob, drafted: &Drafted) -> Self {
        let work = LeaderWork::Commit { job: job.clone(), drafted: Box::new(drafted.clone()) };
        // A `FLUSHDB` writes keys that it has only scanned.
        let mut keys = drafted.reads.keys();
        keys.extend(drafted.effects.writes.iter().map(|(key, _)| key.clone()));
        keys.sort_unstable();
        keys.dedup();
        Self { keys, work }
    }

    /// Adds the keys that an earlier attempt has opened. A script need not name them.
    pub(crate) fn with_keys(mut self, keys: &[Key]) -> Self {
        self.keys.extend_from_slice(keys);
        self
    }
}

impl Procedure for RedisProcedure {
    type Output = AttemptOutcome;

    fn keys(&self) -> &[Key] {
        &self.keys
    }

    fn needed_keys(&self) -> Needed {
        match &self.work {
            // Only the first key must be loaded. A unit that meets an unloaded key is run again later.
            LeaderWork::Execute { allowance: Allowance { leader_work: Some(_), .. }, .. } => {
                Needed::First(1)
            }
            _ => Needed::All,
        }
    }

    fn keep_first_keys(&mut self, count: usize) {
        self.keys.truncate(count);
    }

    fn work(&self) -> Work {
        match &self.work {
            // A small pipeline gets a large allowance only after it has run out of a small one. Its size
            // then says nothing about its cost, so it counts as a whole turn.
            LeaderWork::Execute { job, allowance }
                if allowance.steps > Allowance::SMALL.steps && job.pipeline.is_small() =>
            {
                TurnLimits::DEFAULT.turn
            }
            LeaderWork::Execute { job, .. } | LeaderWork::Combine { job, .. } => {
                job.pipeline.work()
            }
            LeaderWork::Commit { .. } => Work(self.keys.len() * Work::ITEM.0),
        }
    }

    fn drafted_writes(&self) -> &[(Key, Operation)] {
        match &self.work {
            LeaderWork::Execute { .. } | LeaderWork::Combine { .. } => &[],
            LeaderWork::Commit { drafted, .. } => &drafted.effects.writes,
        }
    }

    fn prepare(&mut self, prefetched: &mut Prefetched) {
        if let LeaderWork::Combine { combination, joined, .. } = &mut self.work {
            *joined = combination.close(prefetched);
        }
    }

    fn run(self, table: &mut LeaderTable<'_>) -> AttemptOutcome {
        match self.work {
            LeaderWork::Execute { job, allowance } => job.pipeline.with_units(|units| {
                let units = fitting(units, job.pipeline.work(), allowance);
                execute(table, &self.keys, &job, units, allowance)
            }),
            LeaderWork::Combine { job, joined, .. } => {
                let joined_units = joined.iter().flat_map(Pipeline::units);
                let units: Vec<_> = job.pipeline.units().iter().chain(joined_units).collect();
                let work = job.pipeline.work() + joined.iter().map(Pipeline::work).sum::<Work>();
                let units = fitting(&units, work, Allowance::COMBINED);
                execute(table, &self.keys, &job, units, Allowance::COMBINED)
            }
            LeaderWork::Commit { job, drafted } => match drafted.reads.is_outdated(table) {
                Ok(true) => AttemptOutcome::Overtaken,
                Ok(false) => {
                    let units = [job.pipeline.first_unit()];
                    let recorder = &mut Recorder::new(&job);
                    write(table, recorder, &units, &UnitEffects::default(), drafted.effects, None)
                        .into()
                }
                Err(error) => AttemptOutcome::Done(UnitEffects::reply(error_reply(error))),
            },
        }
    }
}

/// Returns the first units that fit the allowance. The client sends the others again, so they wait for another turn.
fn fitting<'a>(units: &'a [&'a Unit], work_of_all: Work, allowance: Allowance) -> &'a [&'a Unit] {
    let Some(work_max) = allowance.leader_work.filter(|max| work_of_all > *max) else {
        return units;
    };
    let mut work = Work::NONE;
    let fitting = units.iter().take_while(|unit| {
        work += unit.work();
        work <= work_max
    });
    &units[..fitting.count()]
}

fn execute(
    table: &mut LeaderTable<'_>,
    declared: &[Key],
    job: &PipelineJob,
    units: &[&Unit],
    allowance: Allowance,
) -> AttemptOutcome {
    if units.is_empty() {
        return AttemptOutcome::TooLong;
    }
    let mut recorder = Recorder::new(job);
    together_or_singly(units, |units, earlier| {
        let now_ms = table.now_ms();
        let effects =
            job.attempt(RowSource::Leader { table, declared }, now_ms, units, allowance)?;
        write(table, &mut recorder, units, earlier, effects, allowance.leader_work)
    })
}

/// Makes one change of the writes, and returns the other effects. The units before had the effects `earlier`.
fn write(
    table: &mut LeaderTable<'_>,
    recorder: &mut Recorder<'_>,
    units: &[&Unit],
    earlier: &UnitEffects,
    mut effects: UnitEffects,
    work_max: Option<Work>,
) -> Result<UnitEffects, Abort> {
    let writes = core::mem::take(&mut effects.writes);
    let annotation = effects.events.pop().map(|events| events as ChangeAnnotation);
    if writes.is_empty() {
        if let Some(annotation) = annotation {
            table.report_annotation(annotation);
        }
        return Ok(effects);
    }
    let record = recorder.record(earlier, &effects)?;
    let error =
        match table.with_annotation(annotation, |table| table.write(writes, work_max, record)) {
            Ok(ProcedureWrite::Done) => {
                recorder.advance(earlier, &effects);
                return Ok(effects);
            }
            Ok(ProcedureWrite::GaveWay) => return Err(Abort::Exhausted),
            Err(error) => error,
        };
    let RequestError::Submit(SubmitError::Refused(refusal)) = &error else {
        return Err(Abort::Failed(error_reply(error)));
    };
    let reply = if let Some(protocol_min) = refusal.missing_protocol() {
        error_reply(recorder.job.executor.region.upgrade_needed(protocol_min))
    } else if let (
        WriteRefusal::Operation(OperationError::TooLarge { .. }) | WriteRefusal::TooManyKeys { .. },
        [unit],
    ) = (refusal, units)
    {
        with_remedy(error_reply(error), unit)
    } else {
        error_reply(error)
    };
    Err(Abort::Failed(reply))
}
