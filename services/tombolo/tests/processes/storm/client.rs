//! A storm client reads and writes items of every type in changing regions. It retries unanswered idempotent
//! requests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tombolo_causality::VersionVector;
use tombolo_datatypes::DataType;
use tombolo_replication::Consistency;
use tombolo_simulation::Random;
use tombolo_simulation::history::{RecordedCondition, RecordedOutcome, RecordedRequest};

use crate::support::{
    CallOptions, LocalCluster, NAMES, Recorder, RecordingClient, SessionTokens, throttle,
};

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
const THINK_TIME: Duration = Duration::from_millis(8);
const RETRY_DELAY: Duration = Duration::from_millis(100);
const RETRIES_MAX: usize = 5;
/// After more stale refusals than this, the client begins a new session: writes lost in a rollback never
/// return.
const STALE_MAX: usize = 3;

#[derive(Debug)]
pub(super) struct StormClient {
    nth: usize,
    region: &'static str,
    caller: RecordingClient,
    random: Random,
    steps: u64,
    stale: usize,
    /// The last seen version of each item.
    seen: BTreeMap<(&'static str, String), VersionVector>,
}

impl StormClient {
    /// Creates a client. Every third one sends no token.
    pub(super) fn new(
        cluster: &LocalCluster,
        nth: usize,
        random: Random,
        recorder: &Arc<Recorder>,
    ) -> Self {
        let tokens = if nth % 3 == 2 { SessionTokens::None } else { SessionTokens::Kept };
        let caller =
            RecordingClient::new(cluster, nth, tokens, recorder).with_timeout(ANSWER_TIMEOUT);
        let region = NAMES[nth % NAMES.len()];
        Self { nth, region, caller, random, steps: 0, stale: 0, seen: BTreeMap::new() }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).unwrap()
    }

    /// Sends one request, and retries it if it is idempotent and unanswered.
    pub(super) fn step(&mut self) {
        self.steps += 1;
        throttle(THINK_TIME);
        if self.random.one_in(8) {
            self.region = NAMES[self.below(NAMES.len())];
        }
        let (table, data_type) = TABLES[self.below(TABLES.len())];
        // An immutable item accepts only one write, so use more keys.
        let keys = if table == "first_write_wins" { 20 * KEYS } else { KEYS };
        let key = format!("k{}", self.random.below(keys));
        let (request, options) = if self.random.one_in(3) {
            (RecordedRequest::Read, CallOptions { level: self.level(), ..CallOptions::default() })
        } else {
            (self.write(table, data_type), self.options((table, &key)))
        };
        for _ in 0..=RETRIES_MAX {
            let outcome =
                self.caller.send(self.region, (table, &key), request.clone(), options.clone());
            self.observe((table, &key), &outcome);
            if outcome != RecordedOutcome::Unknown || options.idempotency_key.is_none() {
                break;
            }
            throttle(RETRY_DELAY);
            if self.random.one_in(4) {
                self.region = NAMES[self.below(NAMES.len())];
            }
        }
    }

    fn observe(&mut self, (table, key): (&'static str, &str), outcome: &RecordedOutcome) {
        match outcome {
            RecordedOutcome::Done(answer) => {
                self.stale = 0;
                let is_there = answer.shown.as_ref().is_some_and(|shown| !shown.is_empty());
                if let Some(version) = answer.version.clone().filter(|_| is_there) {
                    self.seen.insert((table, key.to_owned()), version);
                }
            }
            RecordedOutcome::Refused(code) => {
                self.stale += usize::from(code == "stale_replica");
                if self.stale > STALE_MAX {
                    self.caller.begin_session();
                    self.stale = 0;
                }
                if ["unreachable", "stale_replica", "storage_full"].contains(&&**code) {
                    throttle(RETRY_DELAY);
                    self.region = NAMES[self.below(NAMES.len())];
                }
            }
            RecordedOutcome::Unknown => {}
        }
    }

    fn level(&mut self) -> Option<Consistency> {
        match self.random.below(6) {
            0 => Some(Consistency::ReadYourWrites),
            1 => Some(Consistency::MonotonicReads),
            _ => None,
        }
    }

    fn options(&mut self, (table, key): (&'static str, &str)) -> CallOptions {
        let condition = match self.random.below(12) {
            0 => Some(RecordedCondition::Absent),
            1 => Some(RecordedCondition::Present),
            2 | 3 => {
                self.seen.get(&(table, key.to_owned())).cloned().map(RecordedCondition::Version)
            }
            _ => None,
        };
        let idempotency_key = self.random.one_in(2).then(|| format!("{}-{}", self.nth, self.steps));
        CallOptions { condition, idempotency_key, level: None }
    }

    fn write(&mut self, table: &str, data_type: DataType) -> RecordedRequest {
        if self.random.one_in(8) && table != "first_write_wins" {
            return RecordedRequest::Delete;
        }
        match data_type {
            DataType::Counter => {
                let by = i64::try_from(self.random.below(1_000)).unwrap() - 300;
                RecordedRequest::Increment(if by == 0 { 1 } else { by })
            }
            DataType::Flag => RecordedRequest::Switch(self.random.one_in(2)),
            DataType::Set => {
                let mut sides = ELEMENTS.map(|element| (element.to_owned(), self.random.below(3)));
                sides[self.below(ELEMENTS.len())].1 = 0;
                let of = |side| {
                    let named = sides.iter().filter(|(_, of)| *of == side);
                    named.map(|(element, _)| element.clone()).collect::<Vec<_>>()
                };
                if self.random.one_in(5) {
                    return RecordedRequest::Put(format!("[{}]", of(0).join(",")));
                }
                RecordedRequest::Elements { added: of(0), removed: of(1) }
            }
            DataType::Register if ["max", "min"].contains(&table) => {
                let high = self.random.below(1_000) * 1_000_000;
                RecordedRequest::Put((high + self.steps * 10 + self.nth as u64).to_string())
            }
            DataType::Register
            | DataType::Document
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text
            | DataType::BoundedCounter => {
                RecordedRequest::Put(format!("\"{}-{}\"", self.nth, self.steps))
            }
        }
    }
}
