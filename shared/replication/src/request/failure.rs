//! A failure describes a failed request in terms that every protocol can report.

use core::fmt;
use std::collections::BTreeMap;

use tombolo_causality::RegionId;

use super::ErrorCode;

/// The effect of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestOutcome {
    /// It has no effect, now or later.
    NotApplied,
    /// It is durable in one region.
    AppliedLocally,
    /// It may have been done, or may be done later.
    Unknown,
}

impl RequestOutcome {
    /// Returns the word that clients get.
    pub fn name(self) -> &'static str {
        match self {
            Self::NotApplied => "not_applied",
            Self::AppliedLocally => "applied_locally",
            Self::Unknown => "unknown",
        }
    }
}

/// A failed request, as its client learns of it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct Failure {
    /// The stable code.
    pub code: ErrorCode,
    /// The explanation for people.
    pub detail: String,
    /// The request's effect.
    pub outcome: RequestOutcome,
    /// True if repeating this exact request is safe and may succeed.
    pub is_retryable: bool,
    /// The time until a repetition may succeed, or 0 if it is unknown.
    pub retry_after_ms: u64,
    /// The regions that the request waits for, if the error names any.
    pub regions: Option<Vec<RegionId>>,
    /// The quorum that was not met.
    pub shortfall: Option<Shortfall>,
    /// The place of the refused entry among several, from 0.
    pub index: Option<usize>,
    /// Each region's share of a bounded counter whose allowance is exhausted.
    pub shares: Option<BTreeMap<RegionId, i64>>,
}

impl Failure {
    /// Describes a failure with the usual outcome of its code.
    pub fn new(code: ErrorCode, detail: String) -> Self {
        Self {
            code,
            detail,
            outcome: code.outcome(),
            is_retryable: code.is_transient(),
            retry_after_ms: 0,
            regions: None,
            shortfall: None,
            index: None,
            shares: None,
        }
    }
}

/// Too few regions have answered.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Shortfall {
    /// The size of the quorum.
    pub needed: usize,
    /// The regions that count, this one included.
    pub received: Vec<RegionId>,
    /// The cause for each region that does not count.
    pub causes: BTreeMap<RegionId, String>,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} required regions answered", self.received.len(), self.needed)?;
        if !self.received.is_empty() {
            let names: Vec<_> = self.received.iter().map(RegionId::as_str).collect();
            write!(f, " ({})", names.join(", "))?;
        }
        self.causes.iter().try_for_each(|(region, cause)| write!(f, "; {region}: {cause}"))
    }
}
