//! A finding says what is wrong, and what to do.

use std::borrow::Borrow;
use std::time::Duration;

use indicatif::HumanDuration;
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    /// The check's name in the manual. Scripts may rely on it.
    pub(super) check: &'static str,
    pub(super) problem: String,
    pub(super) remedy: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Severity {
    /// Something fails now.
    Error,
    /// Something will fail, or would in an outage.
    Warning,
}

impl Finding {
    pub(super) fn error(check: &'static str, problem: String, remedy: impl Into<String>) -> Self {
        Self { severity: Severity::Error, check, problem, remedy: remedy.into() }
    }

    pub(super) fn warning(check: &'static str, problem: String, remedy: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(check, problem, remedy) }
    }
}

impl Severity {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
        }
    }
}

pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns `a`, `a and b`, or `a, b and c`.
pub(super) fn listed<T: Borrow<str>>(names: &[T]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => {
            format!("{} and {}", first.join(", "), last.borrow())
        }
        _ => names.concat(),
    }
}

pub(super) fn duration(time: Duration) -> String {
    if time < Duration::from_secs(2) {
        format!("{} ms", time.as_millis())
    } else {
        HumanDuration(time).to_string()
    }
}
