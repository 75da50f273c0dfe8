//! `INFO` counts the calls of each command, and a `GET` must not wait for a lock that all workers share.
//!
//! So a connection tallies a pipeline by itself, and adds the sums to a table of its worker. `CONFIG RESETSTAT` clears
//! those tables. It leaves the region's metrics alone, and `INFO` subtracts their values of that moment.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::{self, ThreadId};

use parking_lot::Mutex;
use tokio::time::Instant;
use tombolo_causality::CollectFew as _;

use crate::ServerState;

/// The distinct error codes that are counted. A script can invent any number of them.
const ERROR_CODES_MAX: usize = 128;

/// The length of such a code.
const ERROR_CODE_BYTES_MAX: usize = 32;

/// The time over which the rate of commands is measured.
const RATE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Statistics {
    workers: Mutex<Vec<(ThreadId, Arc<Mutex<CommandTotals>>)>>,
    errors: Mutex<BTreeMap<String, u64>>,
    /// The totals at the last reset.
    baseline: Mutex<BTreeMap<&'static str, u64>>,
    commands_per_second: Mutex<f64>,
}

#[derive(Debug, Default)]
pub(crate) struct CommandTotals {
    pub(crate) commands: BTreeMap<&'static str, CommandCalls>,
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CommandCalls {
    pub(crate) admitted: u64,
    pub(crate) rejected: u64,
    pub(crate) failed: u64,
    pub(crate) time: Duration,
}

/// The calls that one connection has yet to add to its worker's table.
pub(crate) struct CallTally {
    calls: Vec<(&'static str, CommandCalls)>,
    worker: Arc<Mutex<CommandTotals>>,
}

impl CommandTotals {
    fn add(&mut self, name: &'static str, calls: CommandCalls) {
        let sum = self.commands.entry(name).or_default();
        sum.admitted += calls.admitted;
        sum.rejected += calls.rejected;
        sum.failed += calls.failed;
        sum.time += calls.time;
    }
}

impl CallTally {
    pub(crate) fn of(&mut self, name: &'static str) -> &mut CommandCalls {
        let place = self.calls.iter().position(|(known, _)| *known == name).unwrap_or_else(|| {
            self.calls.push((name, CommandCalls::default()));
            self.calls.len() - 1
        });
        &mut self.calls[place].1
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.calls.is_empty()
    }

    pub(crate) fn flush(&mut self, received_bytes: u64, sent_bytes: u64) {
        let mut totals = self.worker.lock();
        totals.received_bytes += received_bytes;
        totals.sent_bytes += sent_bytes;
        for (name, calls) in self.calls.drain(..) {
            totals.add(name, calls);
        }
    }
}

impl Statistics {
    /// Returns a tally for a connection of this thread.
    pub(crate) fn tally(&self) -> CallTally {
        let thread = thread::current().id();
        let mut workers = self.workers.lock();
        let place = workers.iter().position(|(known, _)| *known == thread).unwrap_or_else(|| {
            workers.push((thread, Arc::default()));
            workers.len() - 1
        });
        CallTally { calls: Vec::new(), worker: Arc::clone(&workers[place].1) }
    }

    pub(crate) fn of_all_workers(&self) -> CommandTotals {
        let mut sum = CommandTotals::default();
        for (_, worker) in self.workers.lock().iter() {
            let totals = worker.lock();
            sum.received_bytes += totals.received_bytes;
            sum.sent_bytes += totals.sent_bytes;
            for (name, calls) in &totals.commands {
                sum.add(name, *calls);
            }
        }
        sum
    }

    /// Counts an error reply by its first word, or as `ERR` if that is no code.
    pub(crate) fn record_error(&self, line: &str) {
        let word = line.split(' ').next().unwrap_or_default();
        let is_code = (1..=ERROR_CODE_BYTES_MAX).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
        let mut errors = self.errors.lock();
        let has_room = errors.len() < ERROR_CODES_MAX || errors.contains_key(word);
        let code = if is_code && has_room { word } else { "ERR" };
        *errors.entry(code.to_owned()).or_default() += 1;
    }

    pub(crate) fn errors(&self) -> BTreeMap<String, u64> {
        self.errors.lock().clone()
    }

    pub(crate) fn commands_per_second(&self) -> f64 {
        *self.commands_per_second.lock()
    }
}

impl ServerState {
    /// Returns the counters that only grow, by their names in `INFO`.
    fn totals(&self) -> Vec<(&'static str, u64)> {
        let of_keys = self.region.key_metrics();
        vec![
            ("total_connections_received", self.clients.accepted() as u64),
            ("total_commands_processed", self.metrics.commands.get()),
            ("total_error_replies", self.metrics.errors.get()),
            ("keyspace_hits", of_keys.redis_hits.get()),
            ("keyspace_misses", of_keys.redis_misses.get()),
            ("expired_keys", of_keys.redis_expired.get()),
            ("evicted_keys", of_keys.redis_evicted.get()),
            ("evicted_clients", self.metrics.closed_memory.get()),
        ]
    }

    pub(crate) fn totals_since_reset(&self) -> Vec<(&'static str, u64)> {
        let baseline = self.statistics.baseline.lock();
        let mut totals = self.totals();
        for (name, total) in &mut totals {
            *total = total.saturating_sub(baseline.get(name).copied().unwrap_or(0));
        }
        totals
    }

    pub(crate) fn reset_statistics(&self) {
        *self.statistics.baseline.lock() = self.totals().into_iter().collect_few();
        self.statistics.errors.lock().clear();
        for (_, worker) in self.statistics.workers.lock().iter() {
            *worker.lock() = CommandTotals::default();
        }
    }

    /// Measures the rate of commands, until the task is aborted.
    pub(crate) async fn measure_rate(self: Arc<Self>) {
        loop {
            let began = Instant::now();
            let before = self.metrics.commands.get();
            tokio::time::sleep(RATE_INTERVAL).await;
            let commands = u32::try_from(self.metrics.commands.get() - before).unwrap_or(u32::MAX);
            let rate = f64::from(commands) / began.elapsed().as_secs_f64();
            *self.statistics.commands_per_second.lock() = rate;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invented_error_codes_count_as_err_beyond_their_limits() {
        let statistics = Statistics::default();
        statistics.record_error(&"X".repeat(ERROR_CODE_BYTES_MAX + 1));
        statistics.record_error("no:code here");
        for first in 'A'..='Z' {
            for second in 'A'..='J' {
                statistics.record_error(&format!("{first}{second} text"));
            }
        }
        let errors = statistics.errors();
        assert_eq!(errors.len(), ERROR_CODES_MAX);
        assert_eq!(errors["AA"], 1);
        assert_eq!(errors["ERR"], 2 + 260 - 127);
    }
}
