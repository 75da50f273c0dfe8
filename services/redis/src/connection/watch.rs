//! `WATCH` notes the versions of keys, and `EXEC` runs only if their home still has these versions.
//!
//! A void write can escape this check. A client watches a balance of 100, and then reads 150 from a write that a
//! failover voids. The home has the watched version again, and `EXEC` would store 151. So a command that sees a watched
//! key compares its version too, and a difference aborts the transaction.

use core::iter::zip;
use std::collections::BTreeMap;

use tombolo_resp::{Bytes, Parser, Reply};

use super::Connection;
use super::commands::Answer;
use crate::batch::{Batch, DATABASES, Unit, table_of};

#[derive(Default)]
pub(super) struct Watched {
    /// The version of each key, by database.
    versions: [BTreeMap<Bytes, Bytes>; DATABASES],
    /// True if a key could not be watched. A client that pipelines has not seen that.
    pub(super) is_incomplete: bool,
    /// True if a command has seen another version of a key.
    pub(super) has_changed: bool,
    pub(super) bytes: usize,
}

impl Watched {
    /// Returns the keys of `database`, each followed by its version.
    pub(super) fn of(&self, database: usize) -> Vec<Bytes> {
        self.versions[database].iter().flat_map(pair).collect()
    }

    /// Does the same for the keys that `unit` may see.
    fn seen_by(&self, database: usize, unit: &Unit) -> Vec<Bytes> {
        if sees_any_key(unit) {
            return self.of(database);
        }
        let keys = unit.calls().iter().flat_map(|call| call.command.keys_of(&call.request));
        keys.filter_map(|key| self.versions[database].get_key_value(key)).flat_map(pair).collect()
    }

    /// Turns the first `units` into transactions on the watched keys that they see, as long as they see any.
    ///
    /// A write goes alone, because the units after a failed comparison are run again. So does one that takes all keys.
    fn guard(&self, database: usize, units: &[Unit]) -> Vec<Unit> {
        let mut guarded = Vec::new();
        for unit in units {
            let watched = self.seen_by(database, unit);
            let goes_alone = unit.writes() || sees_any_key(unit);
            if watched.is_empty() || goes_alone && !guarded.is_empty() {
                break;
            }
            guarded.push(Unit::Multi { watched, calls: unit.calls().to_vec() });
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
    unit.has_script() || unit.calls().iter().any(|call| call.command.scans())
}

impl Connection<'_> {
    pub(super) async fn watch(&mut self, keys: &[Bytes]) -> Answer {
        if self.multi.is_some() {
            return Err(Reply::error("ERR WATCH inside MULTI is not allowed"));
        }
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

    pub(super) fn unwatch(&mut self) -> Answer {
        self.watched = Watched::default();
        Ok(Reply::OK)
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
    pub(super) async fn execute_and_compare(&mut self, batch: &mut Batch) -> Vec<Reply> {
        let database = self.database;
        let guarded = self.watched.guard(database, batch.units());
        let mut replies = Vec::new();
        if guarded.is_empty() {
            let units = batch.units().iter();
            let unwatched =
                units.take_while(|unit| self.watched.seen_by(database, unit).is_empty());
            let mut part = batch.first(unwatched.count());
            replies = self.execute(&mut part).await;
        } else {
            for reply in self.execute(&mut Batch::new(database, self.protocol, guarded)).await {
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
        batch.advance(replies.len());
        replies
    }
}
