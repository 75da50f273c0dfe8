//! A stranger, such as a port scanner, can cause any number of refusals, and must not flood the log.
//!
//! Every refused handshake is counted. The log gets at most one line a second for each kind.

use core::time::Duration;
use std::time::Instant;

use parking_lot::Mutex;

/// The shortest time between two log lines of one kind.
const LOG_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The kind of a refused handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsRefusal {
    /// Plain text reached a port that requires TLS.
    PlainText,
    /// The handshake stalled.
    Timeout,
    /// The certificate is outside its time.
    Expired,
    /// The certificate is missing, or from another authority.
    Untrusted,
    /// The certificate names another region or cluster.
    WrongName,
    /// The two sides share no version, or the other side refused this one.
    Protocol,
}

impl TlsRefusal {
    /// All kinds, in the order of their discriminants.
    pub const ALL: [Self; 6] = [
        Self::PlainText,
        Self::Timeout,
        Self::Expired,
        Self::Untrusted,
        Self::WrongName,
        Self::Protocol,
    ];

    /// Returns the word in metrics and logs.
    pub fn name(self) -> &'static str {
        match self {
            Self::PlainText => "plain_text",
            Self::Timeout => "timeout",
            Self::Expired => "expired",
            Self::Untrusted => "untrusted",
            Self::WrongName => "wrong_name",
            Self::Protocol => "protocol",
        }
    }
}

/// A counter of events that a stranger can cause, and so must not flood the log.
#[derive(Debug, Default)]
pub struct Throttle(Mutex<ThrottleState>);

#[derive(Debug, Default)]
struct ThrottleState {
    total: u64,
    logged_at: Option<Instant>,
}

impl Throttle {
    /// Counts an event. Returns the total if this one should be logged.
    pub fn count(&self) -> Option<u64> {
        let mut state = self.0.lock();
        state.total += 1;
        if state.logged_at.is_some_and(|at| at.elapsed() < LOG_INTERVAL_MIN) {
            return None;
        }
        state.logged_at = Some(Instant::now());
        Some(state.total)
    }

    /// Returns the number of events.
    pub fn total(&self) -> u64 {
        self.0.lock().total
    }
}
