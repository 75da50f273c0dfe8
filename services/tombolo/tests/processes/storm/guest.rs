//! A storm client reads and writes items of every type in changing regions. It retries unanswered idempotent
//! requests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tombolo_causality::VersionVector;
use tombolo_datatypes::DataType;
use tombolo_replication::Consistency;
use tombolo_simulation::Random;
use tombolo_simulation::history::{Asked, Condition, Outcome};

use crate::support::{Caller, Cluster, How, NAMES, Recorder, Tokens, rarely};

/// One table per resolver, named after it.
pub(super) const TABLES: [(&str, DataType); 10] = [
    ("last_write_wins", DataType::Register),
    ("first_write_wins", DataType::Register),
    ("siblings", DataType::Register),
    ("max", DataType::Register),
    ("min", DataType::Register),
    ("merge", DataType::Counter),
    ("add_wins", DataType::Set),
    ("remove_wins", DataType::Set),
    ("enable_wins", DataType::Flag),
    ("disable_wins", DataType::Flag),
];

const ELEMENTS: [&str; 4] = ["1", "\"x\"", "\"y\"", "null"];
const KEYS: u64 = 4;

/// The response timeout. A suspended region never responds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two requests.
const THINKS: Duration = Duration::from_millis(8);
const REPEATS_AFTER: Duration = Duration::from_millis(100);
const REPETITIONS_MAX: usize = 5;
/// After more stale refusals than this, the client begins a new session: writes lost in a rollback never
/// return.
const STALE_MAX: usize = 3;

/// A client and its current region.
#[derive(Debug)]
pub(super) struct Guest {
    nth: usize,
    region: &'static str,
    caller: Caller,
    random: Random,
    steps: u64,
    stale: usize,
    /// The last seen version of each item.
    seen: BTreeMap<(&'static str, String), VersionVector>,
}

impl Guest {
    /// Creates a client. Every third one sends no token.
    pub(super) fn new(
        cluster: &Cluster,
        nth: usize,
        random: Random,
        recorder: &Arc<Recorder>,
    ) -> Self {
        let tokens = if nth % 3 == 2 { Tokens::None } else { Tokens::Kept };
        let caller = Caller::new(cluster, nth, tokens, recorder).that_waits(ANSWER_TIMEOUT);
        let region = NAMES[nth % NAMES.len()];
        Self { nth, region, caller, random, steps: 0, stale: 0, seen: BTreeMap::new() }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).unwrap()
    }

    /// Sends one request, and retries it if it is idempotent and unanswered.
    pub(super) fn step(&mut self) {
        self.steps += 1;
        rarely(THINKS);
        if self.random.one_in(8) {
            self.region = NAMES[self.below(NAMES.len())];
        }
        let (table, data_type) = TABLES[self.below(TABLES.len())];
        // An immutable item accepts only one write, so use more keys.
        let keys = if table == "first_write_wins" { 20 * KEYS } else { KEYS };
        let key = format!("k{}", self.random.below(keys));
        let (asked, how) = if self.random.one_in(3) {
            (Asked::Read, How { level: self.level(), ..How::default() })
        } else {
            (self.write(table, data_type), self.how((table, &key)))
        };
        for _ in 0..=REPETITIONS_MAX {
            let outcome = self.caller.ask(self.region, (table, &key), asked.clone(), how.clone());
            self.learns((table, &key), &outcome);
            if outcome != Outcome::Unknown || how.name.is_none() {
                break;
            }
            rarely(REPEATS_AFTER);
            if self.random.one_in(4) {
                self.region = NAMES[self.below(NAMES.len())];
            }
        }
    }

    fn learns(&mut self, (table, key): (&'static str, &str), outcome: &Outcome) {
        match outcome {
            Outcome::Done(answer) => {
                self.stale = 0;
                let is_there = answer.shown.as_ref().is_some_and(|shown| !shown.is_empty());
                if let Some(version) = answer.version.clone().filter(|_| is_there) {
                    self.seen.insert((table, key.to_owned()), version);
                }
            }
            Outcome::Refused(code) => {
                self.stale += usize::from(code == "stale_replica");
                if self.stale > STALE_MAX {
                    self.caller.begin_session();
                    self.stale = 0;
                }
                if ["unreachable", "stale_replica", "storage_full"].contains(&&**code) {
                    rarely(REPEATS_AFTER);
                    self.region = NAMES[self.below(NAMES.len())];
                }
            }
            Outcome::Unknown => {}
        }
    }

    fn level(&mut self) -> Option<Consistency> {
        match self.random.below(6) {
            0 => Some(Consistency::ReadYourWrites),
            1 => Some(Consistency::MonotonicReads),
            _ => None,
        }
    }

    fn how(&mut self, (table, key): (&'static str, &str)) -> How {
        let condition = match self.random.below(12) {
            0 => Some(Condition::Absent),
            1 => Some(Condition::Present),
            2 | 3 => self.seen.get(&(table, key.to_owned())).cloned().map(Condition::Version),
            _ => None,
        };
        let name = self.random.one_in(2).then(|| format!("{}-{}", self.nth, self.steps));
        How { condition, name, level: None }
    }

    fn write(&mut self, table: &str, data_type: DataType) -> Asked {
        if self.random.one_in(8) && table != "first_write_wins" {
            return Asked::Delete;
        }
        match data_type {
            DataType::Counter => {
                let by = i64::try_from(self.random.below(1_000)).unwrap() - 300;
                Asked::Increment(if by == 0 { 1 } else { by })
            }
            DataType::Flag => Asked::Switch(self.random.one_in(2)),
            DataType::Set => {
                let mut sides = ELEMENTS.map(|element| (element.to_owned(), self.random.below(3)));
                sides[self.below(ELEMENTS.len())].1 = 0;
                let of = |side| {
                    let named = sides.iter().filter(|(_, of)| *of == side);
                    named.map(|(element, _)| element.clone()).collect::<Vec<_>>()
                };
                if self.random.one_in(5) {
                    return Asked::Put(format!("[{}]", of(0).join(",")));
                }
                Asked::Elements { added: of(0), removed: of(1) }
            }
            DataType::Register if ["max", "min"].contains(&table) => {
                let high = self.random.below(1_000) * 1_000_000;
                Asked::Put((high + self.steps * 10 + self.nth as u64).to_string())
            }
            DataType::Register => Asked::Put(format!("\"{}-{}\"", self.nth, self.steps)),
        }
    }
}
