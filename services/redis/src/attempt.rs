//! An attempt executes units on a view or in the leader, within the limits of its thread. It only drafts their effects.

use core::cell::OnceCell;
use core::time::Duration;
use std::sync::Arc;
use std::time::Instant;

use tombolo_actors::{Items, RequestError};
use tombolo_causality::VersionVector;
use tombolo_datatypes::{ItemState, Operation};
use tombolo_keyspace::{Abort, Limits, Store, Transaction};
use tombolo_replication::access::{Grant, Principal, Scope};
use tombolo_replication::{ItemKey, Key};
use tombolo_resp::{Bytes, Reply};
use tombolo_storage::{KeyRange, View};

use crate::batch::{Batch, Unit};
use crate::channels::{By, check_grant, check_lengths};
use crate::error::failed;
use crate::reads::Reads;
use crate::{Server, random};

/// The elements that one command, transaction or script visits.
const REDIS_STEPS_MAX: usize = 20_000_000;

/// The size of its replies and writes, and the memory of a script.
const REDIS_RESULT_BYTES_MAX: usize = 32 << 20;

/// The memory of the collections that it opens, before the last one.
const REDIS_OPENED_BYTES_MAX: usize = 512 << 20;

/// What any key counts towards that. It bounds the keys that the leader checks again.
const OPENED_KEY_BYTES: usize = 4 << 10;

/// The instructions of a script.
const LUA_STEPS_MAX: u64 = 50_000_000;

/// The time of a script.
const LUA_TIME_MAX: Duration = Duration::from_secs(5);

/// A transaction or a script begins no further scan after this time.
const SCANNING_TIME: Duration = Duration::from_secs(5);

/// Once replies have this size, the remaining units wait until they are sent.
pub(crate) const REPLIES_BYTES: usize = 1 << 20;

/// The work that an attempt may do.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance {
    steps: usize,
    bytes: usize,
    /// The work of the store: bytes of opened keys, and comparisons with subscribers' patterns.
    store_work: usize,
    pub(crate) scripts: tombolo_lua::Limits,
}

impl Allowance {
    /// For the leader and the workers, for which other clients wait.
    pub(crate) const SHORT: Self = Self {
        steps: 20_000,
        bytes: 4 << 20,
        store_work: 64 << 20,
        scripts: tombolo_lua::Limits {
            steps: 100_000,
            memory_bytes: 1 << 20,
            time: Duration::from_millis(3),
        },
    };

    /// For the leader, once other writes have overtaken a blocking thread. It covers the largest collection.
    pub(crate) const CONTENDED: Self =
        Self { steps: 1_000_000, scripts: Self::SHORT.scripts, ..Self::LONG };

    /// For a blocking thread.
    pub(crate) const LONG: Self = Self {
        steps: REDIS_STEPS_MAX,
        store_work: REDIS_OPENED_BYTES_MAX,
        bytes: REDIS_RESULT_BYTES_MAX,
        scripts: tombolo_lua::Limits {
            steps: LUA_STEPS_MAX,
            memory_bytes: REDIS_RESULT_BYTES_MAX,
            time: LUA_TIME_MAX,
        },
    };

    /// Returns the reply to a unit that exceeds [`Self::LONG`].
    pub(crate) fn exceeded() -> Reply {
        Reply::error(
            "ERR the command or script exceeded its limit of steps, time or memory; nothing was written",
        )
    }
}

/// A client's batch.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub(crate) server: Arc<Server>,
    pub(crate) principal: Option<Arc<Principal>>,
    pub(crate) batch: Batch,
}

pub(crate) enum Source<'a> {
    Leader(&'a mut dyn Items),
    Worker(&'a View),
    /// Only a blocking thread scans. It began at this time.
    Background(&'a Arc<View>, &'a mut Reads, Instant),
}

/// The effects of the first units of a batch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Effects {
    /// The time by which deadlines were judged.
    pub(crate) now_ms: u64,
    pub(crate) replies: Vec<Reply>,
    /// The changes to the keys that were read. The connection's later reads must not fall behind them.
    pub(crate) seen: VersionVector,
    pub(crate) writes: Vec<(Key, Operation)>,
    /// Each channel and message.
    pub(crate) publications: Vec<[Bytes; 2]>,
}

struct Database<'a> {
    job: &'a Job,
    source: Source<'a>,
    now_ms: u64,
    seen: VersionVector,
    publications: Vec<[Bytes; 2]>,
    /// `None` once it is overdrawn. Only the next call fails, so one key of any size always fits.
    work_left: Option<usize>,
}

impl Effects {
    pub(crate) fn reply(reply: Reply) -> Self {
        Self { replies: vec![reply], ..Self::default() }
    }
}

impl Job {
    /// Executes at least one of `units`, all in one transaction. Deadlines up to `now_ms` have passed.
    pub(crate) fn attempt<'a>(
        &'a self,
        source: Source<'a>,
        now_ms: u64,
        units: &[&Unit],
        allowance: Allowance,
    ) -> Result<Effects, Abort> {
        let region = &self.server.region;
        let Allowance { steps, bytes, store_work, scripts } = allowance;
        // All scripts of the attempt share their time.
        let began = OnceCell::new();
        let eval = |source: &Bytes,
                    keys: &[Bytes],
                    arguments: &[Bytes],
                    call: &mut dyn FnMut(Vec<Bytes>) -> Option<Reply>,
                    lack: &dyn Fn(&str) -> Option<String>| {
            let time = scripts
                .time
                .checked_sub(began.get_or_init(Instant::now).elapsed())
                .ok_or(Abort::Exhausted)?;
            let limits = tombolo_lua::Limits { time, ..scripts };
            tombolo_lua::run(source, keys, arguments, limits, call, lack).or(Err(Abort::Exhausted))
        };
        let limits =
            Limits { value_bytes_max: region.settings().http.value_bytes_max, steps, bytes };
        let mut database = Database {
            job: self,
            source,
            now_ms,
            seen: VersionVector::new(),
            publications: Vec::new(),
            work_left: Some(store_work),
        };
        let mut transaction = Transaction::new(&mut database, &eval, limits, now_ms, random());
        let mut replies = Vec::with_capacity(units.len());
        let mut reply_bytes = 0;
        for unit in units {
            let reply = execute(&mut transaction, unit)?;
            reply_bytes += reply.bytes();
            replies.push(reply);
            if reply_bytes >= REPLIES_BYTES
                || began.get().is_some_and(|it| it.elapsed() > scripts.time / 2)
            {
                break;
            }
        }
        Ok(Effects {
            now_ms,
            replies,
            writes: transaction.finish(),
            seen: database.seen,
            publications: database.publications,
        })
    }

    fn grant(&self) -> &Grant {
        static UNRESTRICTED: Grant = Grant::ALL;
        self.principal.as_ref().map_or(&UNRESTRICTED, |principal| &principal.grant)
    }
}

fn execute(transaction: &mut Transaction<'_>, unit: &Unit) -> Result<Reply, Abort> {
    let mut replies = Vec::new();
    match unit {
        Unit::One(call) => return transaction.execute(call.command, &call.request),
        Unit::Watch(keys) => {
            for key in keys {
                replies.push(Reply::Bulk(transaction.version(key)?));
            }
        }
        Unit::Multi { watched, calls } => {
            for [key, version] in watched.as_chunks().0 {
                if !transaction.has_version(key, version)? {
                    return Ok(Reply::NullArray);
                }
            }
            for call in calls {
                replies.push(transaction.execute(call.command, &call.request)?);
            }
        }
    }
    Ok(Reply::Array(replies))
}

pub(crate) fn abort(error: impl Into<RequestError>) -> Abort {
    Abort::Failed(failed(&error.into()))
}

impl Store for Database<'_> {
    fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort> {
        let job = self.job;
        let name = self.job.batch.table;
        let get = |view: &View| {
            job.grant().check(Scope::Read, name, key.as_str()).map_err(abort)?;
            let Some(table) = view.catalog().by_name(name) else { return Ok(None) };
            view.get(&ItemKey { table: table.id, key: key.clone() }).map_err(abort)
        };
        let left = self.work_left.ok_or(Abort::Exhausted)?;
        let state = match &mut self.source {
            Source::Leader(items) => items.get(key).map_err(abort),
            Source::Worker(view) => get(view),
            Source::Background(view, reads, _) => {
                get(view).inspect(|state| reads.add_item(key.clone(), state.clone()))
            }
        }?;
        if let Some(state) = &state {
            self.seen.join(state.context());
        }
        self.work_left = left.checked_sub(
            OPENED_KEY_BYTES + state.as_ref().map_or(0, |it| it.footprint().shared_bytes),
        );
        Ok(state)
    }

    fn scan(
        &mut self,
        prefix: &str,
        after: Option<&Key>,
        visit: &mut dyn FnMut(&Key, Arc<ItemState>) -> bool,
    ) -> Result<(), Abort> {
        let (view, reads) = match &mut self.source {
            Source::Background(view, reads, began) if began.elapsed() < SCANNING_TIME => {
                (view, reads)
            }
            _ => return Err(Abort::Exhausted),
        };
        let grant = self.job.grant();
        let name = self.job.batch.table;
        grant.check(Scope::Read, name, &grant.key_prefix).map_err(abort)?;
        let prefix = if grant.key_prefix.starts_with(prefix) { &grant.key_prefix } else { prefix };
        let Some(table) = view.catalog().by_name(name).filter(|_| grant.may_read(name, prefix))
        else {
            return Ok(());
        };
        let range =
            after.into_iter().cloned().fold(KeyRange::all().with_prefix(prefix), KeyRange::after);
        // Without a home, a key that appears meanwhile counts as concurrent, like one from another region.
        let mut scanned =
            table.shape.strategy.home().map(|_| reads.add_scan(view, prefix, self.now_ms));
        for row in view.scan(&table.id, &range).map_err(abort)? {
            let (key, state) = row.map_err(abort)?;
            self.seen.join(state.context());
            if let Some(scanned) = &mut scanned {
                scanned.add_row(&state);
            }
            if !visit(&key, state) {
                break;
            }
        }
        Ok(())
    }

    fn save_cursor(&mut self, after: Key) -> u64 {
        self.job.server.cursors.save(after)
    }

    fn load_cursor(&mut self, cursor: u64) -> Option<Key> {
        self.job.server.cursors.load(cursor)
    }

    fn publish(&mut self, channel: &Bytes, message: &Bytes) -> Result<Reply, Abort> {
        if let Err(refusal) = check_lengths(channel, message) {
            return Ok(refusal);
        }
        // As with a key, `NOPERM` ends the whole unit, so that nothing of it is written.
        check_grant(self.job.grant(), Scope::Write, By::Name, channel).map_err(Abort::Failed)?;
        let channels = &self.job.server.channels;
        self.work_left = self
            .work_left
            .ok_or(Abort::Exhausted)?
            .checked_sub(channels.pattern_bytes() * channel.len());
        self.publications.push([channel.clone(), message.clone()]);
        Ok(Reply::count(channels.receivers(channel)))
    }

    fn published(&self) -> usize {
        self.publications.len()
    }

    fn keep_published(&mut self, count: usize) {
        self.publications.truncate(count);
    }
}
