//! Counts and reports the outcomes of a load.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use indicatif::ProgressBar;
use parking_lot::{Condvar, Mutex};
use serde_json::{Map, Value, json};
use tombolo_files::{FileItem, TextPosition};

use super::writer::ItemOutcome;
use crate::cli::OutputFormat;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The most skipped keys that the summary lists.
const REPORTED_MAX: u64 = 10;

/// The counters that the writer threads share.
#[derive(Debug)]
pub(super) struct LoadProgress {
    bar: ProgressBar,
    seen: AtomicU64,
    created: AtomicU64,
    replaced: AtomicU64,
    expired: AtomicU64,
    skipped: AtomicU64,
    skipped_keys: Mutex<Vec<String>>,
    /// True if data was left out, although no write has failed.
    has_omissions: AtomicBool,
    failed: AtomicU64,
    /// The largest exit code of the failures; 0 without any.
    code: AtomicU8,
    is_stopped: AtomicBool,
    /// The first item that was not written because the load had stopped.
    stopped_at: Mutex<Option<TextPosition>>,
    /// Notified when the load stops.
    stop: Condvar,
}

impl LoadProgress {
    pub(super) fn new(bar: &ProgressBar) -> Self {
        Self {
            bar: bar.clone(),
            seen: AtomicU64::new(0),
            created: AtomicU64::new(0),
            replaced: AtomicU64::new(0),
            expired: AtomicU64::new(0),
            skipped: AtomicU64::new(0),
            skipped_keys: Mutex::default(),
            has_omissions: AtomicBool::new(false),
            failed: AtomicU64::new(0),
            code: AtomicU8::new(0),
            is_stopped: AtomicBool::new(false),
            stopped_at: Mutex::default(),
            stop: Condvar::new(),
        }
    }

    /// Returns true if the load has stopped: the region is gone, full or overloaded, or did not answer.
    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    pub(super) fn count_read(&self) {
        self.seen.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an item that was not tried because the load had stopped.
    pub(super) fn count_abandoned(&self, at: TextPosition) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        self.stop(at);
    }

    fn stop(&self, at: TextPosition) {
        self.is_stopped.store(true, Ordering::Relaxed);
        let mut first = self.stopped_at.lock();
        if first.is_none_or(|first| (at.line, at.column) < (first.line, first.column)) {
            *first = Some(at);
        }
        self.stop.notify_all();
    }

    /// Waits for `pause`, or until the load stops. Returns true if the load continues.
    pub(super) fn continues_after(&self, pause: Duration) -> bool {
        let mut first = self.stopped_at.lock();
        self.stop.wait_while_for(&mut first, |first| first.is_none(), pause);
        first.is_none()
    }

    pub(super) fn wrote(&self, item: &FileItem, outcome: ItemOutcome) {
        self.wrote_key(&item.key, outcome);
    }

    pub(super) fn wrote_key(&self, key: &str, outcome: ItemOutcome) {
        let counter = match outcome {
            ItemOutcome::Created => &self.created,
            ItemOutcome::Replaced => &self.replaced,
            ItemOutcome::Skipped => &self.skipped,
            ItemOutcome::Expired => &self.expired,
        };
        let before = counter.fetch_add(1, Ordering::Relaxed);
        if outcome == ItemOutcome::Skipped && before < REPORTED_MAX {
            let mut keys = self.skipped_keys.lock();
            keys.push(plain(key));
        }
    }

    /// Counts an item that was not written, and reports why. Stops the load if the region would not
    /// write others either.
    pub(super) fn failed(&self, at: TextPosition, failure: &CliError) {
        if !matches!(failure, CliError::Refused(problem) if problem.is_final()) {
            self.stop(at);
        }
        self.count_failed(failure.code(), &format!("{}: {failure}", at.of_item()));
    }

    /// Counts and reports an invalid line of a stream.
    pub(super) fn refused(&self, failure: &CliError) {
        self.count_failed(failure.code(), &failure.to_string());
    }

    fn count_failed(&self, code: u8, reason: &str) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        self.code.fetch_max(code, Ordering::Relaxed);
        self.bar.suspend(|| print_note(reason));
    }

    /// Names data of the file that the table will lack. The load goes on, and fails at its end.
    pub(super) fn leave_out(&self, what: &str) {
        self.has_omissions.store(true, Ordering::Relaxed);
        self.bar.suspend(|| print_note(&format!("not loaded: {what}")));
    }

    pub(super) fn written(&self) -> u64 {
        self.created.load(Ordering::Relaxed) + self.replaced.load(Ordering::Relaxed)
    }

    /// Counts the items that were left out, because they exist or have expired.
    pub(super) fn left_out(&self) -> u64 {
        self.skipped.load(Ordering::Relaxed) + self.expired.load(Ordering::Relaxed)
    }

    pub(super) fn summary(&self, format: OutputFormat, fields: &Map<String, Value>) -> String {
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let (created, replaced) = (count(&self.created), count(&self.replaced));
        let (skipped, failed) = (count(&self.skipped), count(&self.failed));
        let written = created + replaced;
        let expired = count(&self.expired);
        if format == OutputFormat::Json {
            let mut summary = json!({
                "written": written, "created": created, "replaced": replaced, "not_written": failed
            });
            if skipped > 0 {
                summary["left_as_they_were"] = skipped.into();
            }
            if expired > 0 {
                summary["expired"] = expired.into();
            }
            for (name, value) in fields {
                summary[name] = value.clone();
            }
            return summary.to_string();
        }
        let summary = format!(
            "{written} written ({created} created, {replaced} replaced), {failed} not written"
        );
        let summary = match expired {
            0 => summary,
            _ => format!("{summary}; {expired} skipped because they have expired"),
        };
        if skipped == 0 {
            return summary;
        }
        let mut keys = self.skipped_keys.lock().clone();
        keys.sort_unstable();
        let more = if skipped > REPORTED_MAX { ", …" } else { "" };
        format!(
            "{summary}; {skipped} skipped because they already exist: {}{more}",
            keys.join(", ")
        )
    }

    /// Fails if any item was not written, or any data was left out.
    pub(super) fn outcome(&self) -> Result<(), CliError> {
        let failed = &self.failed;
        let seen = &self.seen;
        let stopped_at = *self.stopped_at.lock();
        match self.code.load(Ordering::Relaxed) {
            0 if self.has_omissions.load(Ordering::Relaxed) => Err(CliError::LeftOut),
            0 => Ok(()),
            code if let Some(at) = stopped_at => Err(CliError::Stopped { at: at.of_item(), code }),
            code => Err(CliError::PartialLoad {
                failed: failed.load(Ordering::Relaxed),
                seen: seen.load(Ordering::Relaxed),
                code,
            }),
        }
    }

    /// Works like [`Self::outcome`], in the words of a dry run.
    pub(super) fn foreseen_outcome(&self) -> Result<(), CliError> {
        self.outcome().map_err(|failure| match failure {
            CliError::PartialLoad { failed, seen, code } => {
                CliError::PartialDryRun { failed, seen, code }
            }
            CliError::LeftOut => CliError::WouldLeaveOut,
            failure => failure,
        })
    }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::JsonText;

    use super::*;
    use crate::client::ProblemReply;
    use tombolo_files::{ItemContent, ItemExpiry};

    fn item(key: &str) -> FileItem {
        let content = ItemContent::Value(JsonText::from(1));
        FileItem {
            floor: None,
            redis: Vec::new(),
            at: TextPosition::START,
            key: key.to_owned(),
            content,
            expiry: ItemExpiry::Unnamed,
        }
    }

    fn refused(status: u16) -> CliError {
        CliError::Refused(ProblemReply::read(status, Vec::new()))
    }

    #[test]
    fn a_refusal_concerns_one_item_and_any_other_failure_ends_the_load() {
        let progress = LoadProgress::new(&ProgressBar::hidden());
        progress.count_read();
        progress.failed(TextPosition::line(1), &refused(422));
        assert!(!progress.is_stopped());
        let outcome = progress.outcome().unwrap_err().to_string();
        assert_eq!(outcome, "1 of 1 entries were not written");
        progress.failed(TextPosition::line(9), &CliError::Reported { code: 5 });
        assert!(progress.is_stopped());
        assert!(!progress.continues_after(Duration::MAX));
        // Another thread had this item queued.
        progress.count_abandoned(TextPosition::line(7));
        progress.count_abandoned(TextPosition::line(8));
        let outcome = progress.outcome().unwrap_err();
        let reported = "loading stopped at line 7; run the command again when the region accepts \
            writes (items already written are not duplicated)";
        assert_eq!((outcome.to_string().as_str(), outcome.code()), (reported, 5));
    }

    #[test]
    fn a_region_that_is_full_or_fails_ends_the_load() {
        for (status, is_stopped) in
            [(409, false), (429, true), (500, true), (503, true), (507, true)]
        {
            let progress = LoadProgress::new(&ProgressBar::hidden());
            progress.failed(TextPosition::START, &refused(status));
            assert_eq!(progress.is_stopped(), is_stopped, "{status}");
        }
    }

    #[test]
    fn the_summary_names_skipped_keys() {
        let progress = LoadProgress::new(&ProgressBar::hidden());
        progress.wrote(&item("a"), ItemOutcome::Created);
        progress.wrote(&item("b"), ItemOutcome::Replaced);
        let summary = "2 written (1 created, 1 replaced), 0 not written";
        assert_eq!(progress.summary(OutputFormat::Table, &Map::new()), summary);
        progress.wrote(&item("d"), ItemOutcome::Skipped);
        progress.wrote(&item("c"), ItemOutcome::Skipped);
        let summary = format!("{summary}; 2 skipped because they already exist: c, d");
        assert_eq!(progress.summary(OutputFormat::Table, &Map::new()), summary);
        let json: Value =
            serde_json::from_str(&progress.summary(OutputFormat::Json, &Map::new())).unwrap();
        assert_eq!((&json["written"], &json["left_as_they_were"]), (&2.into(), &2.into()));
        assert!(progress.outcome().is_ok());
    }
}
