//! A finding says what is wrong, how bad it is, and what to do.

use std::collections::BTreeSet;

use tombolo_bodies::spaces::DEFAULT_SPACE;

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::command::ShellCommand;
use crate::format;
use crate::impact::TableImpact;

/// One fault or risk. Only the console shows the members after `remedies`, and it leaves out empty ones.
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
    /// The tables in which some requests fail.
    pub failing: BTreeSet<String>,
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

/// A step that mends a finding.
#[derive(Debug)]
pub struct Remedy {
    /// The step, for which the console offers a button.
    pub action: RemedyAction,
    /// The command that takes it.
    pub command: ShellCommand,
}

/// The kinds of remedy.
#[derive(Debug)]
#[expect(missing_docs, reason = "the text of each variant names its fields")]
pub enum RemedyAction {
    /// The region `at` resumes its link to `peer`.
    Resume { at: String, peer: String },
    /// The home of `table` moves `to` a region. The `kind` is `planned`, `unplanned` or `forced`.
    FailOver { table: String, to: String, kind: &'static str },
    /// All tables of one home move.
    FailOverAll,
    /// The reachable regions form a new majority.
    Promote,
    /// An outsider becomes the witness of a space.
    AddWitness,
    /// The `member` leaves the cluster.
    Remove { member: String },
    /// The definition of `table` changes.
    Alter { table: String },
    /// The counter `key` of `table` is incremented.
    Increment { table: String, key: String },
    /// A double in the item `key` of `table` is corrected.
    Correct { table: String, key: String },
    /// The `function` that fails in `table` gets a new version.
    Install { function: String, table: String },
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

    /// Returns the advice and its commands as one text.
    pub fn remedy(&self) -> String {
        let commands: Vec<_> =
            self.remedies.iter().map(|remedy| format!("`{}`", remedy.command)).collect();
        if commands.is_empty() {
            self.advice.clone()
        } else {
            format!("{} To do so, run {}.", self.advice, format::list(&commands))
        }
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
