//! Lists the consistency levels that the benchmark reads at.

/// A value of `?consistency=`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    /// Never waits.
    Eventual,
    /// Waits for the session's writes.
    ReadYourWrites,
    /// Waits for the session's earlier reads.
    MonotonicReads,
    /// Waits for both.
    Session,
}

impl Level {
    pub(super) const ALL: [Self; 4] =
        [Self::Eventual, Self::ReadYourWrites, Self::MonotonicReads, Self::Session];

    /// Returns the query parameter's value.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Eventual => "eventual",
            Self::ReadYourWrites => "read_your_writes",
            Self::MonotonicReads => "monotonic_reads",
            Self::Session => "session",
        }
    }

    /// Builds the URL that reads `path` at this level, with `session` and the longest wait.
    pub(super) fn read(self, path: &str, session: &str) -> String {
        format!("{path}?consistency={}&wait_ms=10000&session={session}", self.name())
    }
}
