//! A client may send many commands before it reads a reply. Together they need only one sync, or one round trip to a home.

use core::ops::Range;
use std::sync::{Arc, LazyLock};

use tombolo_datatypes::Work;
pub use tombolo_keyspace::DATABASES;
use tombolo_keyspace::item_key;
use tombolo_replication::leader::TurnLimits;
use tombolo_replication::{Change, Key};
use tombolo_resp::{Bytes, Protocol};

use crate::events::PipelineAuthor;
use crate::unit::{Invocation, Unit};

/// Consecutive units of one connection on one database. Clones share the units.
///
/// A unit that names versions must come before all writes, because versions ignore the writes of the same attempt.
#[derive(Clone, Debug)]
pub struct Pipeline {
    pub(crate) database: usize,
    pub(crate) table: &'static str,
    pub(crate) protocol: Protocol,
    /// True if the database's home must answer even if the pipeline only reads.
    pub(crate) needs_home: bool,
    /// True if its client is in another region.
    pub(crate) is_forwarded: bool,
    pub(crate) author: PipelineAuthor,
    units: Arc<Vec<Unit>>,
    unanswered: Range<usize>,
    /// The work of the unanswered units.
    work: Work,
}

/// Returns the name of a database's table.
pub fn table_of(database: usize) -> &'static str {
    static NAMES: LazyLock<[String; DATABASES]> =
        LazyLock::new(|| core::array::from_fn(|database| format!("redis-{database}")));
    &NAMES[database]
}

impl Pipeline {
    /// Creates a pipeline whose client reads replies in `protocol`.
    pub fn new(database: usize, protocol: Protocol, units: Vec<Unit>) -> Self {
        let table = table_of(database);
        let unanswered = 0..units.len();
        Self {
            database,
            table,
            protocol,
            needs_home: false,
            is_forwarded: false,
            author: PipelineAuthor::Anyone,
            work: units.iter().map(Unit::work).sum(),
            units: Arc::new(units),
            unanswered,
        }
    }

    /// True once all units have their replies.
    pub fn is_empty(&self) -> bool {
        self.unanswered.is_empty()
    }

    /// Returns the units that have no reply yet.
    pub(crate) fn units(&self) -> &[Unit] {
        &self.units[self.unanswered.clone()]
    }

    pub(crate) fn first_unit(&self) -> &Unit {
        &self.units[self.unanswered.start]
    }

    /// Calls `execute` with a list of the units. The usual single unit needs no allocation.
    pub(crate) fn with_units<T>(&self, execute: impl FnOnce(&[&Unit]) -> T) -> T {
        match self.units() {
            [unit] => execute(&[unit]),
            units => execute(&units.iter().collect::<Vec<_>>()),
        }
    }

    pub(crate) fn advance(&mut self, answered: usize) {
        self.work = if answered < self.units().len() {
            let answered: Work = self.units()[..answered].iter().map(Unit::work).sum();
            Work(self.work.0 - answered.0)
        } else {
            Work::NONE
        };
        self.unanswered.start += answered;
    }

    /// Returns a pipeline of the first `count` units.
    pub(crate) fn first(&self, count: usize) -> Self {
        let start = self.unanswered.start;
        let mut first = self.clone();
        if count < self.units().len() {
            first.unanswered = start..start + count;
            first.work = first.units().iter().map(Unit::work).sum();
        }
        first
    }

    /// True if it takes or returns a cursor, which only the region that made it knows.
    pub(crate) fn has_cursor(&self) -> bool {
        self.units().iter().flat_map(Unit::commands).any(|command| command.name == "scan")
    }

    pub(crate) fn work(&self) -> Work {
        self.work
    }

    /// True if its arguments need no turn of the leader. Its stored keys or its scripts still may.
    pub(crate) fn is_small(&self) -> bool {
        self.work() <= TurnLimits::DEFAULT.small
    }

    pub(crate) fn writes(&self) -> bool {
        self.units().iter().any(Unit::writes)
    }

    /// False if it needs neither the database nor its home.
    pub(crate) fn uses_keys(&self) -> bool {
        self.units().iter().any(Unit::uses_keys)
    }

    /// Returns the keys in the arguments of its commands.
    pub(crate) fn named_keys(&self) -> impl Iterator<Item = &Bytes> {
        self.units().iter().flat_map(Unit::invocations).flat_map(Invocation::keys)
    }

    /// Returns the first keys that the commands name, without consecutive repeats. A script may use others.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let mut keys = Vec::with_capacity(self.units().len());
        for unit in self.units() {
            match unit {
                Unit::One(_) => {}
                Unit::Watch(watched) => keys.extend(watched),
                Unit::Multi { watched, .. } => keys.extend(watched.iter().step_by(2)),
            }
            for invocation in unit.invocations() {
                keys.extend(invocation.keys());
            }
        }
        keys.truncate(Change::ITEMS_MAX);
        keys.dedup();
        keys.into_iter().filter_map(|key| item_key(key)).collect()
    }
}
