//! A finding says what is wrong, how bad it is, and what to do.

use std::collections::BTreeSet;

use tombolo_bodies::spaces::DEFAULT_SPACE;

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::format;
use crate::impact::TableImpact;
use crate::remedy::Remedy;

/// One fault or risk. The doctor does not show the members after `remedies`, and they may be empty.
#[derive(Debug)]
pub struct Finding {
    /// How bad it is.
    pub severity: Severity,
    /// The check that found it.
    pub check: Check,
    /// The spaces that it concerns.
    pub spaces: Vec<String>,
    /// The facts, in words that stand alone. It has no capital and no full stop.
    pub problem: String,
    /// The advice, in sentences. The last one is the step that `remedies` take.
    pub advice: String,
    /// The commands that follow the advice.
    pub remedies: Vec<Remedy>,
    /// Names the cause of an alarm. It stays the same while consequences come and go.
    pub id: String,
    /// The heading of an alarm.
    pub title: String,
    /// The time at which it began.
    pub since: Option<String>,
    /// The changes that it holds up, one line for each direction.
    pub waiting: String,
    /// The effects on single tables.
    pub effects: Vec<TableImpact>,
    /// The effect on all tables.
    pub effect: String,
    /// The tables in which some requests fail. A table of another space is `SPACE/TABLE`.
    pub failing: BTreeSet<String>,
    /// True if it stops every table of a space, and their names are unknown.
    pub(crate) stops_all_tables: bool,
    /// The other faults that this one explains, after [`by_cause`](crate::by_cause).
    pub consequences: Vec<Finding>,
    pub(crate) fault: AlarmSubject,
}

/// The severity of a finding, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Something fails now, or is about to. The console calls it critical.
    Error,
    /// Something will fail, or would in an outage.
    Warning,
    /// Nothing fails, but an operator has a step left. A script that waits for a healthy cluster goes on.
    Notice,
}

impl Finding {
    /// Returns a finding without details for the console.
    pub fn new(
        severity: Severity,
        check: Check,
        problem: String,
        advice: impl Into<String>,
    ) -> Self {
        Self {
            severity,
            check,
            spaces: vec![DEFAULT_SPACE.to_owned()],
            problem,
            advice: advice.into(),
            remedies: Vec::new(),
            id: String::new(),
            title: String::new(),
            since: None,
            waiting: String::new(),
            effects: Vec::new(),
            effect: String::new(),
            failing: BTreeSet::new(),
            stops_all_tables: false,
            consequences: Vec::new(),
            fault: AlarmSubject::Independent,
        }
    }

    /// Returns an error.
    pub fn error(check: Check, problem: String, advice: impl Into<String>) -> Self {
        Self::new(Severity::Error, check, problem, advice)
    }

    /// Returns a warning.
    pub fn warning(check: Check, problem: String, advice: impl Into<String>) -> Self {
        Self::new(Severity::Warning, check, problem, advice)
    }

    /// Returns true for an error.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// Returns true if it concerns `space`.
    pub fn concerns(&self, space: &str) -> bool {
        self.spaces.iter().any(|name| name == space)
    }

    pub(crate) fn includes_spaces_of(&self, other: &Self) -> bool {
        other.spaces.iter().all(|space| self.concerns(space))
    }

    /// Returns the advice, its commands and their costs as one text.
    pub fn remedy(&self) -> String {
        if self.remedies.is_empty() {
            return self.advice.clone();
        }
        let commands: Vec<_> =
            self.remedies.iter().map(|remedy| format!("`{}`", remedy.command)).collect();
        let mut costs: Vec<_> = self.remedies.iter().map(|remedy| remedy.cost.as_str()).collect();
        costs.dedup();
        format!("{} To do so, run {}. {}", self.advice, format::list(&commands), costs.join(" "))
    }
}

impl Severity {
    /// Returns the word that `tombolo doctor` prints.
    pub fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Notice => "notice",
        }
    }
}
