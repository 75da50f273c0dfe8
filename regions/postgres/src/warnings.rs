//! A warning can repeat with every transaction, as that of a coming wraparound does.
//!
//! So the log gets each kind once a minute. The server's source file and line tell the kind: its text is translated.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio_postgres::error::DbError;
use tombolo_storage::current_space;

const INTERVAL: Duration = Duration::from_mins(1);
/// The kinds that a space logs within one interval.
const KINDS: usize = 32;

/// A kind of warning in one space. Another space may have another database.
type Kind = (Option<String>, String);

/// The time at which each kind was logged. All sessions share it, as they share the log.
static LOGGED: Mutex<BTreeMap<Kind, Instant>> = Mutex::new(BTreeMap::new());

/// Returns true if the server has stopped waiting for its standbys. It then reports the commit as a success.
pub(crate) fn is_unconfirmed_commit(warning: &DbError) -> bool {
    warning.file().is_some_and(|file| file.ends_with("syncrep.c"))
}

/// Logs a warning without its detail, which may quote a row.
pub(crate) fn of_server(warning: &DbError) {
    let source = format!("{}:{}", warning.file().unwrap_or("?"), warning.line().unwrap_or(0));
    if is_due(&source) {
        let hint = warning.hint();
        tracing::warn!(
            warning = warning.message(),
            hint,
            source,
            "the database has sent a warning"
        );
    }
}

pub(crate) fn of_refused_login(cause: &str, open: usize) {
    if is_due("login") {
        tracing::warn!(cause, open, "cannot open a connection to the database; calls wait for one");
    }
}

fn is_due(kind: &str) -> bool {
    let mut logged = LOGGED.lock();
    logged.retain(|_, at| at.elapsed() < INTERVAL);
    let space = current_space().map(|name| name.to_string());
    let kinds = logged.keys().filter(|(other, _)| *other == space).count();
    let kind = (space, kind.to_owned());
    let is_due = kinds < KINDS && !logged.contains_key(&kind);
    if is_due {
        logged.insert(kind, Instant::now());
    }
    is_due
}
