//! `WATCH` notes the versions of keys, and `EXEC` runs only if their home still has these versions.
//!
//! A void write can escape this check. A client watches a balance of 100, and then reads 150 from a write that a
//! failover voids. The home has the watched version again, and `EXEC` would store 151. So a command that sees a watched
//! key compares its version too, and a difference aborts the transaction. Aborting at every failover would be simpler,
//! but most failovers void nothing.

use core::iter::zip;
use std::collections::BTreeMap;

use tombolo_keyspace::Command;
use tombolo_resp::{Bytes, Parser, Reply};

use super::{Frontend, RedisClient};
use crate::pipeline::{DATABASES, Pipeline, table_of};
use crate::unit::{Invocation, Unit};

/// The keys that a connection watches.
#[derive(Debug, Default)]
pub struct WatchedKeys {
    /// The version of each key, by database.
    versions: [BTreeMap<Bytes, Bytes>; DATABASES],
    /// True if a `WATCH` has failed. A pipelining client may send `EXEC` before it reads that error.
    is_incomplete: bool,
    /// True if a command has seen another version of a key.
    has_changed: bool,
    bytes: usize,
}

impl WatchedKeys {
    /// Returns the memory of the keys and their versions.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// True if a `WATCH` has failed, so that the transaction must not run.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// Returns the keys of `database`, each followed by its version.
    fn of(&self, database: usize) -> Vec<Bytes> {
        self.versions[database].iter().flat_map(pair).collect()
    }

    /// Returns the watched keys that `unit` may see, each followed by its version.
    fn seen_by(&self, database: usize, unit: &Unit) -> Vec<Bytes> {
        if sees_any_key(unit) {
            return self.of(database);
        }
        let keys = unit.invocations().iter().flat_map(Invocation::keys);
        keys.filter_map(|key| self.versions[database].get_key_value(key)).flat_map(pair).collect()
    }

    /// Turns the first `units` into transactions on the watched keys that they see, as long as they see any.
    ///
    /// A write runs alone, because the units after a failed comparison are run again. A unit that may read any key also
    /// runs alone.
    fn guard(&self, database: usize, units: &[Unit]) -> Vec<Unit> {
        let mut guarded = Vec::new();
        for unit in units {
            let watched = self.seen_by(database, unit);
            let goes_alone = unit.writes() || sees_any_key(unit);
            if watched.is_empty() || (goes_alone && !guarded.is_empty()) {
                break;
            }
            guarded.push(Unit::Multi { watched, invocations: unit.invocations().to_vec() });
            if goes_alone {
                break;
            }
        }
        guarded
    }
}

fn pair((key, version): (&Bytes, &Bytes)) -> [Bytes; 2] {
    [key.clone(), version.clone()]
}

fn sees_any_key(unit: &Unit) -> bool {
    unit.has_script() || unit.commands().any(Command::scans)
}

impl<F: Frontend> RedisClient<F> {
    /// Watches keys of the selected database.
    pub async fn watch(&mut self, keys: &[Bytes]) -> Result<Reply, Reply> {
        let versions = match self.execute_one(self.database, Unit::Watch(keys.to_vec())).await {
            Reply::Array(versions) => versions,
            error => {
                self.watched.is_incomplete = true;
                return Err(error);
            }
        };
        for (key, version) in zip(keys, versions) {
            let version =
                if let Reply::Bulk(version) = version { version } else { Bytes::default() };
            let watched = &mut self.watched;
            if let Some(earlier) = watched.versions[self.database].get(key) {
                watched.has_changed |= *earlier != version;
            } else {
                watched.bytes += Parser::bytes_of(&pair((key, &version)));
                watched.versions[self.database].insert(key.clone(), version);
            }
        }
        Ok(Reply::OK)
    }

    /// Runs a transaction, and ends the watching. The error is nil if a watched key has changed.
    pub async fn exec(
        &mut self,
        database: usize,
        invocations: Vec<Invocation>,
    ) -> Result<Vec<Reply>, Reply> {
        let watched = core::mem::take(&mut self.watched);
        if watched.has_changed {
            return Err(Reply::NullArray);
        }
        // The keys of other databases are checked just before.
        for other in (0..DATABASES).filter(|other| *other != database) {
            let watched = watched.of(other);
            if !watched.is_empty() {
                self.transact(other, Unit::Multi { watched, invocations: Vec::new() }).await?;
            }
        }
        self.transact(database, Unit::Multi { watched: watched.of(database), invocations }).await
    }

    /// Returns the replies to a transaction's commands. A home compares the versions, even if the commands only read.
    async fn transact(&mut self, database: usize, unit: Unit) -> Result<Vec<Reply>, Reply> {
        let reply = if unit.names_versions() {
            self.execute_at_home(database, unit).await
        } else {
            self.execute_one(database, unit).await
        };
        if let Reply::Array(replies) = reply { Ok(replies) } else { Err(reply) }
    }

    /// True if commands on the selected database must compare the versions of watched keys.
    pub(super) fn compares_versions(&self) -> bool {
        if self.watched.versions[self.database].is_empty() || self.watched.has_changed {
            return false;
        }
        let table = self.table(table_of(self.database));
        table.is_some_and(|table| table.shape.strategy.home().is_some())
    }

    /// Takes units from a pipeline of single commands, and returns a reply for each. It may take none if a watched
    /// key has changed.
    pub(super) async fn execute_and_compare(&mut self, pipeline: &mut Pipeline) -> Vec<Reply> {
        let database = self.database;
        let guarded = self.watched.guard(database, pipeline.units());
        let mut replies = Vec::new();
        if guarded.is_empty() {
            let units = pipeline.units().iter();
            let unwatched =
                units.take_while(|unit| self.watched.seen_by(database, unit).is_empty());
            let mut part = pipeline.first(unwatched.count());
            replies = self.execute_unwatched(&mut part).await;
        } else {
            for reply in
                self.execute_unwatched(&mut Pipeline::new(database, self.protocol, guarded)).await
            {
                match reply {
                    Reply::Array(single) => replies.extend(single),
                    Reply::Null | Reply::NullArray => {
                        self.watched.has_changed = true;
                        break;
                    }
                    error => replies.push(error),
                }
            }
        }
        pipeline.advance(replies.len());
        replies
    }
}
