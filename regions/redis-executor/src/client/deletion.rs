//! A framework clears its cache with one `DEL` of 100,000 keys, which no change holds.
//!
//! Outside a transaction, such a deletion works in steps, and other writers get turns between them. Each step is a
//! pipeline with one `DEL` for each key, so the leader or a home takes as many as fit its turn. The client's region
//! drives the steps, so a home sees only ordinary pipelines, each within its timeout.

use core::time::Duration;

use tombolo_keyspace::{item_key, long_key_error};
use tombolo_replication::Change;
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::{Frontend, RedisClient};
use crate::background::KEEPS_CHANGING;
use crate::error::error_reply;
use crate::pipeline::{Pipeline, table_of};
use crate::unit::{Invocation, Unit};

/// The keys of the first step. Nobody knows their sizes yet.
const FIRST_STEP_KEYS: usize = 16;
/// The keys of a full step.
const STEP_KEYS: usize = 256;
/// The number of keys of a full step in a database with a home, where a step may take a round trip.
const HOME_STEP_KEYS: usize = 1024;

/// A deletion that has begun repeats a refused step for this long.
const RETRY_TIME: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The progress of a deletion in steps.
#[derive(Debug, Default)]
pub struct DeletionProgress {
    deleted: usize,
    /// The keys that the last step has taken.
    step_keys: Option<usize>,
}

impl DeletionProgress {
    /// Returns the reply for an `error` that stops the deletion. It is `UNCONFIRMED` once a key is deleted.
    pub fn stopped_by(&self, error: Reply) -> Reply {
        match error {
            Reply::Error(line) if self.deleted > 0 => {
                let cause = line.split_once(' ').map_or(&*line, |(_, cause)| cause);
                Reply::error(format!("UNCONFIRMED the command stopped halfway: {cause}"))
            }
            error => error,
        }
    }
}

impl Unit {
    /// Returns the keys of a lone `DEL` or `UNLINK`. Other units have none.
    fn deleted_keys(&self) -> &[Bytes] {
        match self {
            Self::One(Invocation { command, request, .. })
                if matches!(command.name, "del" | "unlink") =>
            {
                &request[1..]
            }
            _ => &[],
        }
    }

    /// True if it is a deletion that has failed as a whole, and may succeed in steps. No later unit may run before that.
    pub(crate) fn needs_steps_after(&self, reply: &Reply) -> bool {
        let Reply::Error(line) = reply else { return false };
        let is_too_large = line.starts_with("ERR") || line == KEEPS_CHANGING;
        is_too_large && self.can_delete_in_steps()
    }

    pub(crate) fn can_delete_in_steps(&self) -> bool {
        self.deleted_keys().len() > 1
    }
}

impl<F: Frontend> RedisClient<F> {
    /// Takes the first units from a pipeline on the selected database, and returns a reply for each. The caller repeats
    /// this until the pipeline is empty.
    pub async fn execute(&mut self, pipeline: &mut Pipeline) -> Vec<Reply> {
        let units = pipeline.units();
        let atomic = units.iter().take_while(|unit| unit.deleted_keys().len() <= Change::ITEMS_MAX);
        let mut part = pipeline.first(atomic.count());
        let mut replies = Vec::new();
        if part.is_empty() {
            replies.push(Box::pin(self.delete_in_steps(pipeline.first_unit())).await);
        } else {
            replies = self.execute_atomic(&mut part).await;
            if let Some((unit, reply)) = units.iter().zip(&mut replies).next_back()
                && unit.needs_steps_after(reply)
            {
                *reply = Box::pin(self.delete_in_steps(unit)).await;
            }
        }
        pipeline.advance(replies.len());
        replies
    }

    async fn delete_in_steps(&mut self, unit: &Unit) -> Reply {
        let keys = unit.deleted_keys();
        if let Err(refusal) = self.check_keys(keys).await {
            return refusal;
        }
        let mut progress = DeletionProgress::default();
        match self.delete_keys(self.database, keys, &mut progress).await {
            Ok(()) => Reply::count(progress.deleted),
            Err(error) => progress.stopped_by(error),
        }
    }

    /// Finds the refusals that would otherwise stop the deletion halfway.
    async fn check_keys(&self, keys: &[Bytes]) -> Result<(), Reply> {
        let table = table_of(self.database);
        for chunk in keys.chunks(Change::ITEMS_MAX) {
            for key in chunk {
                let key = item_key(key).ok_or_else(|| Reply::error(long_key_error()))?;
                for scope in [Scope::Read, Scope::Write] {
                    self.context.grants().check(scope, table, key.as_str()).map_err(error_reply)?;
                }
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Deletes keys in steps. The caller passes an error to [`DeletionProgress::stopped_by`].
    pub async fn delete_keys(
        &mut self,
        database: usize,
        mut keys: &[Bytes],
        progress: &mut DeletionProgress,
    ) -> Result<(), Reply> {
        let table = self.table(table_of(database));
        let has_home = table.is_some_and(|table| table.shape.strategy.home().is_some());
        let full_step = if has_home { HOME_STEP_KEYS } else { STEP_KEYS };
        let mut advanced_at = tokio::time::Instant::now();
        while !keys.is_empty() {
            let wanted =
                progress.step_keys.map_or(FIRST_STEP_KEYS, |taken| (2 * taken).clamp(1, full_step));
            let replies = self.delete_step(database, &keys[..wanted.min(keys.len())]).await;
            progress.deleted += replies.iter().filter(|reply| **reply == Reply::Integer(1)).count();
            let taken =
                replies.iter().take_while(|reply| matches!(reply, Reply::Integer(_))).count();
            progress.step_keys = Some(taken);
            keys = &keys[taken..];
            if taken > 0 {
                advanced_at = tokio::time::Instant::now();
            }
            if let Some(error) = replies.into_iter().nth(taken) {
                // The deletion itself may have overloaded the region.
                let is_transient =
                    matches!(&error, Reply::Error(line) if line.starts_with("TRYAGAIN"));
                if !is_transient || progress.deleted == 0 || advanced_at.elapsed() >= RETRY_TIME {
                    return Err(error);
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Deletes the first of `keys`, and returns a reply for each of those.
    async fn delete_step(&mut self, database: usize, keys: &[Bytes]) -> Vec<Reply> {
        let name = Bytes::from(*b"del");
        let requests = keys.iter().map(|key| vec![name.clone(), key.clone()]);
        let units = requests.filter_map(Invocation::parse).map(Unit::One).collect();
        let mut pipeline = Pipeline::new(database, self.protocol, units);
        if database == self.database {
            self.execute_atomic(&mut pipeline).await
        } else {
            self.execute_unwatched(&mut pipeline).await
        }
    }
}
