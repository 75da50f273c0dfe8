//! A removal must take exactly what it has seen, while other regions add more.
//!
//! These clients add numbers to a hash and to lists, pop them, take a lock, and delete the keys. A change that adds a
//! field to the hash also increments its field `count`, which must thus count the others.

use core::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use tombolo_datatypes::redis::Kind;
use tombolo_redis_executor::{Unit, table_of};
use tombolo_resp::Reply;

use super::{AT_HOME, MERGED, command, numbers, transaction};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::redis_server::{DISCARD, LONG_DISCARD, strings};
use crate::survey::WorldSurvey;

/// A client moves the home once in this many commands, on average.
const COMMANDS_PER_MOVE: u64 = 100;

/// The list that gets each removed number in the same change. It tells of removals whose replies are lost.
const REMOVED: &str = "removed";

const HASH: SharedKey = SharedKey { database: MERGED, kind: Kind::Hash };
const LIST: SharedKey = SharedKey { database: MERGED, kind: Kind::List };
const QUEUE: SharedKey = SharedKey { database: AT_HOME, kind: Kind::List };
const LOCK: SharedKey = SharedKey { database: AT_HOME, kind: Kind::String };

/// A key that has the name of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SharedKey {
    database: usize,
    kind: Kind,
}

#[derive(Clone, Copy)]
enum KeyCommand {
    Add(u64),
    Pop,
    Delete { script: &'static str },
}

/// The effects of the acknowledged commands.
#[derive(Default)]
struct KnownNumbers {
    added: BTreeMap<u64, (SharedKey, RegionIndex)>,
    /// The numbers that were removed. In the end, the set also gets the removals whose replies were lost.
    removed: BTreeSet<u64>,
    /// True if a command has found a wrong count.
    is_miscounted: bool,
}

/// The state that the clients share.
pub(super) struct Removals<'a> {
    application: Application<'a>,
    known: RefCell<KnownNumbers>,
}

impl<'a> Removals<'a> {
    pub(super) fn new(application: Application<'a>) -> Self {
        Self { application, known: RefCell::default() }
    }

    fn keys(&self) -> &'static [SharedKey] {
        if self.application.0.plan.may_lose_data() {
            &[HASH, LIST]
        } else {
            &[HASH, LIST, QUEUE, LOCK]
        }
    }

    /// Runs one client for each key and region, until the world heals.
    pub(super) async fn run(&self, seed: u64) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        let mut clients = Vec::new();
        for key in self.keys() {
            for region in 0..self.application.0.plan.regions {
                clients.push(self.work(*key, region, random.next_u64()));
            }
        }
        try_join_all(clients).await.map(drop)
    }

    async fn work(&self, key: SharedKey, region: RegionIndex, seed: u64) -> Result<(), Violation> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        while !workload.is_healed() {
            self.application.think(4, &mut random).await;
            if key.database == AT_HOME && random.one_in(COMMANDS_PER_MOVE) {
                self.application.move_home(table_of(AT_HOME), &mut random).await;
            }
            let command = match random.below(12) {
                0 => KeyCommand::Delete { script: random.pick([DISCARD, LONG_DISCARD]) },
                1..5 if key != HASH => KeyCommand::Pop,
                _ => KeyCommand::Add(workload.next_number()),
            };
            let answer = self.application.in_process(region, async move |api| {
                let mut client = api.redis.connect(key.database);
                let reply = client.execute_one(key.database, command.to_unit(key.kind)).await;
                (reply, client.context.served_by)
            });
            let Some((reply, served_by)) = answer.await else { continue };
            if key == LOCK && reply == Reply::OK && served_by.is_some() {
                workload.record_path(PathKind::LockedThroughPeer);
            }
            self.record(key, region, command, &reply)?;
        }
        Ok(())
    }

    fn record(
        &self,
        key: SharedKey,
        region: RegionIndex,
        command: KeyCommand,
        mut reply: &Reply,
    ) -> Result<(), Violation> {
        if matches!(reply, Reply::Error(_) | Reply::Null) {
            return Ok(());
        }
        let mut known = self.known.borrow_mut();
        if key == HASH
            && let Reply::Array(replies) = reply
            && let [count, fields, .., last] = &replies[..]
        {
            let count = numbers_in(count).pop().unwrap_or(0);
            known.is_miscounted |= count != numbers_in(fields).len() as u64;
            reply = last;
        }
        if let KeyCommand::Add(number) = command {
            known.added.insert(number, (key, region));
            return Ok(());
        }
        for number in numbers_in(reply) {
            let is_first = known.removed.insert(number);
            if key.database == AT_HOME && !is_first {
                return Err(Invariant::Linearizable.violated(format!("{number} is removed twice")));
            }
            if key == QUEUE {
                self.application.0.record_path(PathKind::PoppedAtHome);
            }
        }
        Ok(())
    }

    /// Compares the final keys with the replies.
    pub(super) async fn check(&self, survey: &WorldSurvey) -> Result<(), Violation> {
        let application = self.application;
        for key in self.keys() {
            let value =
                application.common_redis_value(key.database, key.kind.name(), survey).await?;
            let removed = application.common_redis_value(key.database, REMOVED, survey).await?;
            self.known.borrow_mut().removed.extend(numbers(&removed));
            if !survey.has_partial_streams {
                self.check_key(*key, &value, survey)?;
            }
        }
        Ok(())
    }

    fn check_key(
        &self,
        key: SharedKey,
        value: &serde_json::Value,
        survey: &WorldSurvey,
    ) -> Result<(), Violation> {
        let KnownNumbers { added, removed, is_miscounted } = &*self.known.borrow();
        let fail = |invariant: Invariant, what: &str| {
            Err(invariant.violated(format!("{key:?} {what}: {value}")))
        };
        let shown = numbers(value);
        let has_wrong_count =
            value.is_object() && value["count"].as_str() != Some(&shown.len().to_string());
        if *is_miscounted || has_wrong_count {
            return fail(Invariant::I3, "has or had a wrong count");
        }
        if survey.regions_with_losses > 0 {
            return Ok(());
        }
        let mut latest = BTreeMap::new();
        for number in &shown {
            if removed.contains(number) {
                return fail(Invariant::I4, &format!("has the removed {number}"));
            }
            let before = added.get(number).and_then(|(_, region)| latest.insert(region, number));
            if value.is_array() && before >= Some(number) {
                return fail(Invariant::I12, &format!("has {number} out of order"));
            }
        }
        for (number, (added_to, _)) in added {
            if *added_to == key && !removed.contains(number) && !shown.contains(number) {
                return fail(Invariant::I1, &format!("lacks {number}"));
            }
        }
        self.application.0.record_path(PathKind::RedisKeyCompared);
        Ok(())
    }
}

impl KeyCommand {
    fn to_unit(self, kind: Kind) -> Unit {
        let key = kind.name();
        let script = if let Self::Delete { script } = self { script } else { DISCARD };
        let discard = format!("EVAL {script} 2 {key} {REMOVED}");
        let after_count =
            |writes: &[&str]| transaction(&[&["HGET hash count", "HKEYS hash"], writes].concat());
        match (kind, self) {
            (Kind::Hash, Self::Add(number)) => {
                after_count(&[&format!("HSET hash {number} {number}"), "HINCRBY hash count 1"])
            }
            (Kind::Hash, _) => after_count(&[&format!("{discard} HKEYS hash")]),
            (Kind::List, Self::Add(number)) => command(&format!("RPUSH list {number}")),
            (Kind::List, Self::Pop) => command(&format!("LMOVE list {REMOVED} LEFT RIGHT")),
            (Kind::List, Self::Delete { .. }) => command(&format!("{discard} LRANGE list 0 -1")),
            (_, Self::Add(number)) => command(&format!("SET {key} {number} NX")),
            _ => command(&format!("{discard} GET {key}")),
        }
    }
}

fn numbers_in(reply: &Reply) -> Vec<u64> {
    strings(reply).iter().filter_map(|string| str::from_utf8(string).ok()?.parse().ok()).collect()
}
