//! Records the operations of concurrent clients as a history that can be checked.

use std::fs::File;
use std::io::BufWriter;
use std::time::Instant;

use parking_lot::{Condvar, Mutex, MutexGuard};
use tombolo_causality::RegionId;
use tombolo_simulation::history::{ClientHistory, HistoryEvent, Moment, Operation};

use super::WAIT_TIMEOUT;

/// A history that client threads share.
#[derive(Debug)]
pub(crate) struct Recorder {
    record: Mutex<RecorderState>,
    grows: Condvar,
    started: Instant,
}

#[derive(Debug, Default)]
struct RecorderState {
    moments: u64,
    operations: usize,
    history: ClientHistory,
}

impl Recorder {
    /// Begins a history of these tables, each with the name of its resolver.
    pub(crate) fn new(tables: &[(&str, &str)]) -> Self {
        let table = |(name, resolver): &(&str, &str)| HistoryEvent::Table {
            name: (*name).to_owned(),
            resolver: resolver.parse().unwrap(),
        };
        let history = ClientHistory { events: tables.iter().map(table).collect() };
        let record = Mutex::new(RecorderState { history, ..RecorderState::default() });
        Self { record, grows: Condvar::new(), started: Instant::now() }
    }

    fn moment(&self, record: &mut MutexGuard<'_, RecorderState>) -> Moment {
        record.moments += 1;
        let at_us = u64::try_from(self.started.elapsed().as_micros()).unwrap();
        Moment { order: record.moments, at_us }
    }

    /// Returns the start moment of an operation.
    pub(crate) fn begin(&self) -> Moment {
        self.moment(&mut self.record.lock())
    }

    /// Records an operation that ends now.
    pub(crate) fn end(&self, operation: Operation) {
        let mut record = self.record.lock();
        let ended = self.moment(&mut record);
        record.operations += 1;
        record.history.events.push(HistoryEvent::Operation(Operation { ended, ..operation }));
        self.grows.notify_all();
    }

    /// Records that a region will start on a directory that may have lost writes. Returns the moment.
    pub(crate) fn record_rollback(&self, region: RegionId) -> u64 {
        let mut record = self.record.lock();
        let at = self.moment(&mut record).order;
        record.history.events.push(HistoryEvent::Forgot { region, at });
        at
    }

    /// Records that writes have stopped and all regions have converged.
    pub(crate) fn record_convergence(&self) {
        let mut record = self.record.lock();
        let at = self.moment(&mut record).order;
        record.history.events.push(HistoryEvent::Level { at });
    }

    /// Waits until `count` operations have ended.
    pub(crate) fn wait_for(&self, count: usize) {
        let mut record = self.record.lock();
        let is_short = |record: &mut RecorderState| record.operations < count;
        let waited = self.grows.wait_while_for(&mut record, is_short, WAIT_TIMEOUT);
        let ended = record.history.events.clone();
        drop(record);
        let last = &ended[ended.len().saturating_sub(20)..];
        assert!(!waited.timed_out(), "{} of {count} operations: {last:#?}", ended.len());
    }

    /// Returns the number of ended operations.
    pub(crate) fn len(&self) -> usize {
        self.record.lock().operations
    }

    pub(crate) fn history(&self) -> ClientHistory {
        self.record.lock().history.clone()
    }
}

/// Asserts that a history breaks no guarantee. A failing history is saved to a file.
#[track_caller]
pub(crate) fn assert_guarantees(history: &ClientHistory) {
    let broken = history.violations();
    if broken.is_empty() {
        return;
    }
    let path = std::env::temp_dir().join(format!("history-{}.jsonl", std::process::id()));
    history.write_lines(&mut BufWriter::new(File::create(&path).unwrap())).unwrap();
    let few: Vec<_> = broken.iter().take(5).map(ToString::to_string).collect();
    panic!("{} times broken, see {}:\n{}", broken.len(), path.display(), few.join("\n\n"));
}
