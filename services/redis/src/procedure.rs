//! The leader executes a batch, or writes what a blocking thread has drafted.

use core::cell::OnceCell;
use std::sync::Arc;
use std::time::Instant;

use tombolo_actors::{Items, Procedure};
use tombolo_keyspace::Abort;
use tombolo_replication::Key;
use tombolo_resp::Reply;
use tombolo_storage::Prefetched;

use crate::attempt::{Allowance, Effects, Job, REPLIES_BYTES, Source, abort};
use crate::batch::Unit;
use crate::combining::Combination;
use crate::reads::Reads;

/// The leader's part of a job.
#[derive(Debug)]
pub(crate) struct Write {
    pub(crate) keys: OnceCell<Vec<Key>>,
    pub(crate) work: Work,
    /// The effects that it has had. There is no reply if the work was too long, or its reads are outdated.
    pub(crate) done: Effects,
}

#[derive(Clone, Debug)]
pub(crate) enum Work {
    Execute(Job, Allowance),
    Combined(Arc<Combination>),
    /// Writes the effects, unless the reads are outdated.
    Commit(Reads, Effects),
}

impl Procedure for Write {
    fn keys(&self) -> &[Key] {
        self.keys.get_or_init(|| match &self.work {
            Work::Execute(job, _) => job.batch.keys(),
            Work::Combined(_) => Vec::new(),
            Work::Commit(reads, _) => reads.keys(),
        })
    }

    fn take_prefetched(&mut self) -> Prefetched {
        if let Work::Combined(all) = &self.work { all.close() } else { Prefetched::default() }
    }

    fn run(&mut self, items: &mut dyn Items) {
        self.done = match &mut self.work {
            Work::Execute(job, allowance) => {
                job.batch.with_units(&mut |units| execute(job, units, *allowance, items))
            }
            Work::Combined(all) => {
                all.with_units(&mut |units| execute(&all.job, units, Allowance::SHORT, items))
            }
            Work::Commit(reads, effects) => outcome(commit(items, reads, core::mem::take(effects))),
        };
    }
}

fn execute(job: &Job, units: &[&Unit], allowance: Allowance, items: &mut dyn Items) -> Effects {
    together_or_singly(units, &mut |units| {
        let now_ms = items.now_ms();
        let effects = job.attempt(Source::Leader(items), now_ms, units, allowance)?;
        commit(items, &Reads::default(), effects)
    })
}

fn commit(items: &mut dyn Items, reads: &Reads, mut effects: Effects) -> Result<Effects, Abort> {
    if reads.is_outdated(items, effects.now_ms).map_err(abort)? {
        return Ok(Effects::default());
    }
    items.write(core::mem::take(&mut effects.writes)).map_err(abort)?;
    Ok(effects)
}

/// Attempts all units at once, which makes one change. If that fails, each gets its own result, until one is too long.
pub(crate) fn together_or_singly(
    units: &[&Unit],
    attempt: &mut dyn FnMut(&[&Unit]) -> Result<Effects, Abort>,
) -> Effects {
    let began = (units.len() > 1).then(Instant::now);
    let together = attempt(units);
    let Some(began) = began.filter(|_| together.is_err()) else { return outcome(together) };
    // The rest is attempted together again, so this must get at least as much time.
    let time = 2 * began.elapsed() + Allowance::SHORT.scripts.time;
    let mut all = Effects::default();
    let mut bytes = 0;
    for unit in units.chunks(1) {
        let Effects { mut replies, seen, publications, .. } = outcome(attempt(unit));
        let Some(reply) = replies.pop() else { break };
        bytes += Reply::bytes(&reply);
        all.replies.push(reply);
        all.seen.join(&seen);
        all.publications.extend(publications);
        if bytes >= REPLIES_BYTES || began.elapsed() > time {
            break;
        }
    }
    all
}

pub(crate) fn outcome(attempt: Result<Effects, Abort>) -> Effects {
    match attempt {
        Ok(effects) => effects,
        Err(Abort::Exhausted) => Effects::default(),
        Err(Abort::Failed(reply)) => Effects::reply(reply),
    }
}
