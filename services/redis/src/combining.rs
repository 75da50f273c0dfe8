//! While a batch waits for the leader, other connections of its worker add theirs to it. All then share one change.
//!
//! The first connection hands out the replies. A batch that gets none runs by itself, so nobody waits for long work.

use core::cell::RefCell;
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::oneshot;
use tombolo_actors::{ClientContext, RequestError, SubmitError};
use tombolo_causality::Dot;
use tombolo_replication::Strategy;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::Failure;
use tombolo_resp::Reply;
use tombolo_storage::Prefetched;

use crate::attempt::{Effects, Job};
use crate::batch::{Batch, Unit};
use crate::lock;
use crate::procedure::Work;

/// No batch joins once this many units have.
const COMBINED_UNITS: usize = 256;

thread_local! {
    static OPEN: RefCell<Weak<Combination>> = const { RefCell::new(Weak::new()) };
}

/// A batch's effects, and the sequence of this replica's change that they rest on.
type Outcome = Result<(Effects, u64), Box<Failure>>;

/// A job, and the batches of clients with the same table and rights.
#[derive(Debug)]
pub(crate) struct Combination {
    pub(crate) job: Job,
    joined: Mutex<Joined>,
}

#[derive(Debug)]
struct Joined {
    batches: Vec<(Batch, oneshot::Sender<Outcome>)>,
    /// The units that may still join.
    room: usize,
    prefetched: Prefetched,
}

impl Combination {
    /// Takes no more batches, and returns the rows that all have read ahead.
    pub(crate) fn close(&self) -> Prefetched {
        let mut joined = lock(&self.joined);
        joined.room = 0;
        core::mem::take(&mut joined.prefetched)
    }

    /// Calls `execute` with the units of all batches.
    pub(crate) fn with_units(&self, execute: &mut dyn FnMut(&[&Unit]) -> Effects) -> Effects {
        let joined = lock(&self.joined);
        let others = joined.batches.iter().flat_map(|(batch, _)| batch.units());
        execute(&self.job.batch.units().iter().chain(others).collect::<Vec<_>>())
    }

    fn join(&self, job: &Job, prefetched: &mut Prefetched) -> Option<oneshot::Receiver<Outcome>> {
        let Job { server, principal, batch } = &self.job;
        let is_alike = Arc::ptr_eq(server, &job.server)
            && batch.table == job.batch.table
            && *principal == job.principal;
        // Only the leader can hold the lock, and it has closed the combination then.
        let mut joined = self.joined.try_lock().ok().filter(|_| is_alike)?;
        joined.room = joined.room.checked_sub(job.batch.units().len())?;
        joined.prefetched.extend(core::mem::take(prefetched));
        let (sender, receiver) = oneshot::channel();
        joined.batches.push((job.batch.clone(), sender));
        Some(receiver)
    }
}

impl Job {
    /// Writes the batch together with others. There is no reply if it must run by itself.
    pub(crate) async fn write_combined(
        &self,
        context: &mut ClientContext,
    ) -> Result<Effects, RequestError> {
        let is_plain =
            |unit: &Unit| !unit.has_script() && !unit.names_versions() && !unit.publishes();
        if context.hop != Hop::First || !self.batch.units().iter().all(is_plain) {
            return Ok(Effects::default());
        }
        let Some(mut prefetched) = self.prefetch(context) else { return Ok(Effects::default()) };
        let Some(outcome) =
            OPEN.with_borrow(Weak::upgrade).and_then(|open| open.join(self, &mut prefetched))
        else {
            return Box::pin(self.begin_combination(context, prefetched)).await;
        };
        let (effects, seq) =
            outcome.await.or(Err(SubmitError::Unknown))?.map_err(RequestError::Remote)?;
        if seq > 0 {
            context.session.record_write(Dot::new(self.server.region.replica(), seq));
        }
        Ok(effects)
    }

    /// Returns `None` if the batch may have to wait for a home, a database or its session.
    fn prefetch(&self, context: &ClientContext) -> Option<Prefetched> {
        let view = self.server.region.view();
        if !context.is_shown_by(&view) {
            return None;
        }
        let table = view
            .catalog()
            .by_name(self.batch.table)
            .filter(|table| table.shape.strategy == Strategy::MultiLeader && !view.is_remote())?;
        let keys = if view.needs_prefetch() { self.batch.keys() } else { Vec::new() };
        Some(self.server.region.prefetch_items(&mut keys.iter().map(|key| (&table.id, key))))
    }

    async fn begin_combination(
        &self,
        context: &mut ClientContext,
        prefetched: Prefetched,
    ) -> Result<Effects, RequestError> {
        let joined = Mutex::new(Joined { batches: Vec::new(), room: COMBINED_UNITS, prefetched });
        let combination = Arc::new(Combination { job: self.clone(), joined });
        OPEN.set(Arc::downgrade(&combination));
        let mut result =
            self.in_leader(context, &|| Work::Combined(Arc::clone(&combination))).await;

        let seq = context.session.written().get(&self.server.region.replica());
        let own = |replies: &[Reply]| replies.len().min(self.batch.units().len());
        let seen = result.as_ref().map(|effects| effects.seen.clone()).unwrap_or_default();
        let mut others =
            result.as_mut().map(|it| it.replies.split_off(own(&it.replies)).into_iter());
        let mut joined = lock(&combination.joined);
        joined.room = 0;
        for (batch, sender) in joined.batches.drain(..) {
            let outcome = match &mut others {
                Ok(replies) => {
                    let replies = replies.take(batch.units().len()).collect();
                    Ok((Effects { replies, seen: seen.clone(), ..Effects::default() }, seq))
                }
                Err(error) => Err(Box::new(error.failure())),
            };
            // Its connection may have ended.
            sender.send(outcome).ok();
        }
        result
    }
}
