//! A goal compares a measured figure with its threshold.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::figures::{median, shown};
use super::{Cell, Table};

/// A figure and its threshold.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Goal {
    /// The figure's name, with its unit.
    pub(crate) name: String,
    pub(crate) wanted: Wanted,
    /// The result, or `None` if it was not measured.
    pub(crate) figure: Option<f64>,
    /// The figures of the rounds, of which `figure` is the median. Empty for a single measurement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) figures: Vec<f64>,
    /// The reason why the goal cannot be measured yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) exempt: Option<String>,
}

/// An inclusive bound.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Wanted {
    /// More is better.
    AtLeast(f64),
    /// Less is better.
    AtMost(f64),
}

impl Goal {
    /// Creates a goal. A non-finite figure counts as unmeasured.
    pub(crate) fn new(name: &str, wanted: Wanted, figure: Option<f64>) -> Self {
        let figure = figure.filter(|figure| figure.is_finite());
        Self { name: name.to_owned(), wanted, figure, figures: Vec::new(), exempt: None }
    }

    /// Creates a goal from the median of the rounds.
    pub(crate) fn of_rounds(name: &str, wanted: Wanted, figures: &[f64]) -> Self {
        let figure = (!figures.is_empty()).then(|| median(figures.iter().copied()));
        Self { figures: figures.to_vec(), ..Self::new(name, wanted, figure) }
    }

    /// Merges a repeated measurement and takes the median of all rounds. A single figure counts as a round.
    pub(crate) fn join(&mut self, again: &Self) {
        let rounds = |goal: &Self| match &*goal.figures {
            [] => goal.figure.into_iter().collect(),
            figures => figures.to_vec(),
        };
        let figures = [rounds(self), rounds(again)].concat();
        *self = Self::of_rounds(&self.name, self.wanted, &figures);
    }

    /// Returns the number of rounds, and the number that met the goal.
    fn rounds(&self) -> Option<(usize, usize)> {
        let met = self.figures.iter().filter(|figure| self.wanted.is_met_by(**figure)).count();
        (!self.figures.is_empty()).then_some((self.figures.len(), met))
    }

    /// Returns true if the goal is met or exempt.
    pub(crate) fn is_settled(&self) -> bool {
        self.exempt.is_some() || self.figure.is_some_and(|figure| self.wanted.is_met_by(figure))
    }

    pub(super) fn verdict(&self) -> String {
        match (&self.exempt, self.figure) {
            (Some(reason), _) => format!("does not apply: {reason}"),
            (None, None) => "NOT MEASURED".to_owned(),
            (None, Some(_)) if self.is_settled() => "met".to_owned(),
            (None, Some(_)) => "MISSED".to_owned(),
        }
    }
}

impl Wanted {
    fn is_met_by(self, figure: f64) -> bool {
        match self {
            Self::AtLeast(bound) => figure >= bound,
            Self::AtMost(bound) => figure <= bound,
        }
    }
}

impl fmt::Display for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, bound) = match self {
            Self::AtLeast(bound) => ('≥', bound),
            Self::AtMost(bound) => ('≤', bound),
        };
        // Bounds are round figures, so trailing zeros are dropped.
        let bound = shown(*bound, 2);
        write!(f, "{sign} {}", bound.trim_end_matches('0').trim_end_matches('.'))
    }
}

/// Builds a table with a row per goal.
pub(crate) fn table<'a>(goals: impl IntoIterator<Item = &'a Goal>) -> Table {
    let columns = [("wanted", 0), ("found", 2), ("rounds that met it", 0), ("", 0)];
    let mut table = Table::new("", columns);
    for goal in goals {
        let wanted = Cell::Text(goal.wanted.to_string());
        let rounds = goal.rounds().map(|(all, met)| Cell::Text(format!("{met} of {all}")));
        let (rounds, verdict) = (rounds.unwrap_or(Cell::Nothing), Cell::Text(goal.verdict()));
        table.push(&*goal.name, [wanted, goal.figure.into(), rounds, verdict]);
    }
    table
}

/// Compares the goals of two runs. A missing goal has no verdict.
pub(super) fn side_by_side(a: &[Goal], b: &[Goal]) -> Table {
    let mut table = Table::new("", [("wanted", 0), ("A", 2), ("", 0), ("B", 2), ("", 0)]);
    let of = |goals: &'_ [Goal], name: &str| goals.iter().find(|goal| goal.name == name).cloned();
    let only_in_b = b.iter().filter(|goal| of(a, &goal.name).is_none());
    for goal in a.iter().chain(only_in_b) {
        let mut row = vec![Cell::Text(goal.wanted.to_string())];
        for side in [a, b] {
            let found = of(side, &goal.name);
            row.push(found.as_ref().and_then(|found| found.figure).into());
            row.push(found.map_or(Cell::Nothing, |found| Cell::Text(found.verdict())));
        }
        table.push(&*goal.name, row);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rows with their whitespace collapsed.
    fn rows(table: &Table) -> Vec<String> {
        let words = |row: &str| row.split_whitespace().collect::<Vec<_>>().join(" ");
        table.to_string().lines().skip(1).map(words).collect()
    }

    #[test]
    fn a_bound_itself_is_good_enough_and_nothing_measured_is_not() {
        let is_met = |wanted, figure| Goal::new("", wanted, figure).is_settled();
        assert!(
            is_met(Wanted::AtLeast(0.8), Some(0.8)) && !is_met(Wanted::AtLeast(0.8), Some(0.79))
        );
        assert!(is_met(Wanted::AtMost(3.0), Some(3.0)) && !is_met(Wanted::AtMost(3.0), Some(3.01)));
        assert!(!is_met(Wanted::AtMost(3.0), Some(f64::NAN)) && !is_met(Wanted::AtMost(3.0), None));
    }

    #[test]
    fn the_table_says_what_is_wanted_what_was_found_and_the_verdict() {
        let goals = [
            Goal::of_rounds("PUT ÷ floor", Wanted::AtLeast(0.75), &[0.9, 0.6, 0.4]),
            Goal::of_rounds("GET ÷ floor", Wanted::AtLeast(0.75), &[]),
            Goal::new("drain, /s", Wanted::AtLeast(1e5), Some(123_456.0)),
            Goal::new("p50 ms", Wanted::AtMost(1.5), Some(1.0)),
            Goal::new("growth", Wanted::AtMost(32.0), Some(f64::NAN)),
            Goal {
                exempt: Some("not built".to_owned()),
                ..Goal::new("failover, s", Wanted::AtMost(5.0), None)
            },
        ];
        assert_eq!(
            rows(&table(&goals)),
            [
                "PUT ÷ floor ≥ 0.75 0.60 1 of 3 MISSED",
                "GET ÷ floor ≥ 0.75 NOT MEASURED",
                "drain, /s ≥ 100,000 123,456.00 met",
                "p50 ms ≤ 1.5 1.00 met",
                "growth ≤ 32 NOT MEASURED",
                "failover, s ≤ 5 does not apply: not built",
            ]
        );
        let text = serde_json::to_string(&goals).unwrap();
        assert_eq!(serde_json::from_str::<Vec<Goal>>(&text).unwrap(), goals);
    }

    #[test]
    fn what_is_measured_again_is_judged_by_all_rounds() {
        let of_rounds = |figures: &[f64]| Goal::of_rounds("÷ floor", Wanted::AtLeast(0.8), figures);
        let mut goal = of_rounds(&[0.5, 0.6, 0.7]);
        goal.join(&of_rounds(&[0.9, 0.8, 0.8]));
        goal.join(&of_rounds(&[0.9]));
        assert_eq!(goal, of_rounds(&[0.5, 0.6, 0.7, 0.9, 0.8, 0.8, 0.9]));
        assert!(goal.is_settled());
        let as_a_whole = |figure| Goal::new("p99 ms", Wanted::AtMost(10.0), figure);
        let mut goal = as_a_whole(Some(9.0));
        for figure in [Some(20.0), None, Some(11.0)] {
            goal.join(&as_a_whole(figure));
        }
        assert_eq!((goal.figure, goal.rounds()), (Some(11.0), Some((3, 1))));
    }

    #[test]
    fn two_runs_are_compared_by_their_verdicts_whichever_goals_they_have() {
        let goal = |name, figure| Goal::new(name, Wanted::AtMost(2.0), Some(figure));
        let (a, b) = ([goal("p99", 1.9), goal("old", 1.0)], [goal("new", 1.0), goal("p99", 2.1)]);
        assert_eq!(
            rows(&side_by_side(&a, &b)),
            ["p99 ≤ 2 1.90 met 2.10 MISSED", "old ≤ 2 1.00 met", "new ≤ 2 1.00 met"]
        );
    }
}
