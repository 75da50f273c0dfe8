//! This is the part of a write that runs on the leader's thread.
//!
//! For a `SET`, it attempts the command on the leader's table, and writes the drafted key there. The leader returns
//! the [`Attempt`] once that change is durable.

use tombolo_actors::{LeaderTable, Prefetched, Procedure};
use tombolo_keyspace::Abort;
use tombolo_replication::Key;

use crate::allowance::Allowance;
use crate::attempt::{Attempt, UnitEffects, together_or_singly};
use crate::background::Drafted;
use crate::combining::Combination;
use crate::error::{abort, error_reply};
use crate::executor::PipelineJob;
use crate::pipeline::Pipeline;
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
    Commit(Box<Drafted>),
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

    pub(crate) fn commit(drafted: &Drafted) -> Self {
        Self { keys: drafted.reads.keys(), work: LeaderWork::Commit(Box::new(drafted.clone())) }
    }
}

impl Procedure for RedisProcedure {
    type Output = Attempt;

    fn keys(&self) -> &[Key] {
        &self.keys
    }

    fn prepare(&mut self, prefetched: &mut Prefetched) {
        if let LeaderWork::Combine { combination, joined, .. } = &mut self.work {
            *joined = combination.close(prefetched);
        }
    }

    fn run(self, table: &mut LeaderTable<'_>) -> Attempt {
        match self.work {
            LeaderWork::Execute { job, allowance } => {
                job.pipeline.with_units(|units| execute(table, &job, units, allowance))
            }
            LeaderWork::Combine { job, joined, .. } => {
                let joined_units = joined.iter().flat_map(Pipeline::units);
                let units: Vec<_> = job.pipeline.units().iter().chain(joined_units).collect();
                execute(table, &job, &units, Allowance::SHORT)
            }
            LeaderWork::Commit(drafted) => match drafted.reads.is_outdated(table) {
                Ok(true) => Attempt::Overtaken,
                Ok(false) => write(table, drafted.effects).into(),
                Err(error) => Attempt::Done(UnitEffects::reply(error_reply(error))),
            },
        }
    }
}

fn execute(
    table: &mut LeaderTable<'_>,
    job: &PipelineJob,
    units: &[&Unit],
    allowance: Allowance,
) -> Attempt {
    together_or_singly(units, |units| {
        let now_ms = table.now_ms();
        let effects = job.attempt(RowSource::Leader(table), now_ms, units, allowance)?;
        write(table, effects)
    })
}

/// Makes one change of the writes, and returns the other effects.
fn write(table: &mut LeaderTable<'_>, mut effects: UnitEffects) -> Result<UnitEffects, Abort> {
    table.write(core::mem::take(&mut effects.writes)).map_err(abort)?;
    Ok(effects)
}
