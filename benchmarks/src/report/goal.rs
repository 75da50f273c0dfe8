//! A goal compares a measured figure with its threshold.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::figures::{format_figure, median};
use super::{ReportCell, ReportTable};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct PerformanceGoal {
    /// The figure's name, with its unit.
    pub(crate) name: String,
    pub(crate) wanted: GoalThreshold,
    /// The result, or `None` if it was not measured.
    pub(crate) figure: Option<f64>,
    /// The figures of the rounds, of which `figure` is the median. Empty for a single measurement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) figures: Vec<f64>,
}

/// An inclusive bound.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum GoalThreshold {
    /// More is better.
    AtLeast(f64),
    /// Less is better.
    AtMost(f64),
}

impl PerformanceGoal {
    /// Creates a goal. A non-finite figure counts as unmeasured.
    pub(crate) fn new(name: &str, wanted: GoalThreshold, figure: Option<f64>) -> Self {
        let figure = figure.filter(|figure| figure.is_finite());
        Self { name: name.to_owned(), wanted, figure, figures: Vec::new() }
    }

    /// Creates a goal from the median of the rounds.
    pub(crate) fn of_rounds(name: &str, wanted: GoalThreshold, figures: &[f64]) -> Self {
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

    /// Returns true if the goal is met.
    pub(crate) fn is_satisfied(&self) -> bool {
        self.figure.is_some_and(|figure| self.wanted.is_met_by(figure))
    }

    pub(super) fn verdict(&self) -> String {
        match self.figure {
            None => "NOT MEASURED".to_owned(),
            Some(_) if self.is_satisfied() => "met".to_owned(),
            Some(_) => "MISSED".to_owned(),
        }
    }
}

impl GoalThreshold {
    fn is_met_by(self, figure: f64) -> bool {
        match self {
            Self::AtLeast(bound) => figure >= bound,
            Self::AtMost(bound) => figure <= bound,
        }
    }
}

impl fmt::Display for GoalThreshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, bound) = match self {
            Self::AtLeast(bound) => ('≥', bound),
            Self::AtMost(bound) => ('≤', bound),
        };
        // Bounds are round figures, so trailing zeros are dropped.
        let bound = format_figure(*bound, 2);
        write!(f, "{sign} {}", bound.trim_end_matches('0').trim_end_matches('.'))
    }
}

pub(crate) fn table<'a>(goals: impl IntoIterator<Item = &'a PerformanceGoal>) -> ReportTable {
    let columns = [("wanted", 0), ("found", 2), ("rounds that met it", 0), ("", 0)];
    let mut table = ReportTable::new("", columns);
    for goal in goals {
        let wanted = ReportCell::Text(goal.wanted.to_string());
        let rounds = goal.rounds().map(|(all, met)| ReportCell::Text(format!("{met} of {all}")));
        let rounds = rounds.unwrap_or(ReportCell::Nothing);
        let verdict = ReportCell::Text(goal.verdict());
        table.push(&*goal.name, [wanted, goal.figure.into(), rounds, verdict]);
    }
    table
}

/// Compares the goals of two runs. A missing goal has no verdict.
pub(super) fn side_by_side(a: &[PerformanceGoal], b: &[PerformanceGoal]) -> ReportTable {
    let mut table = ReportTable::new("", [("wanted", 0), ("A", 2), ("", 0), ("B", 2), ("", 0)]);
    let of = |goals: &'_ [PerformanceGoal], name: &str| {
        goals.iter().find(|goal| goal.name == name).cloned()
    };
    let only_in_b = b.iter().filter(|goal| of(a, &goal.name).is_none());
    for goal in a.iter().chain(only_in_b) {
        let mut row = vec![ReportCell::Text(goal.wanted.to_string())];
        for side in [a, b] {
            let found = of(side, &goal.name);
            row.push(found.as_ref().and_then(|found| found.figure).into());
            row.push(found.map_or(ReportCell::Nothing, |found| ReportCell::Text(found.verdict())));
        }
        table.push(&*goal.name, row);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the rows with their whitespace collapsed.
    fn rows(table: &ReportTable) -> Vec<String> {
        let words = |row: &str| row.split_whitespace().collect::<Vec<_>>().join(" ");
        table.to_string().lines().skip(1).map(words).collect()
    }

    #[test]
    fn a_bound_itself_is_good_enough_and_nothing_measured_is_not() {
        let is_met = |wanted, figure| PerformanceGoal::new("", wanted, figure).is_satisfied();
        assert!(
            is_met(GoalThreshold::AtLeast(0.8), Some(0.8))
                && !is_met(GoalThreshold::AtLeast(0.8), Some(0.79))
        );
        assert!(
            is_met(GoalThreshold::AtMost(3.0), Some(3.0))
                && !is_met(GoalThreshold::AtMost(3.0), Some(3.01))
        );
        assert!(
            !is_met(GoalThreshold::AtMost(3.0), Some(f64::NAN))
                && !is_met(GoalThreshold::AtMost(3.0), None)
        );
    }

    #[test]
    fn the_table_shows_threshold_figure_and_verdict() {
        let goals = [
            PerformanceGoal::of_rounds(
                "PUT ÷ floor",
                GoalThreshold::AtLeast(0.75),
                &[0.9, 0.6, 0.4],
            ),
            PerformanceGoal::of_rounds("GET ÷ floor", GoalThreshold::AtLeast(0.75), &[]),
            PerformanceGoal::new("drain, /s", GoalThreshold::AtLeast(1e5), Some(123_456.0)),
            PerformanceGoal::new("p50 ms", GoalThreshold::AtMost(1.5), Some(1.0)),
            PerformanceGoal::new("growth", GoalThreshold::AtMost(32.0), Some(f64::NAN)),
        ];
        assert_eq!(
            rows(&table(&goals)),
            [
                "PUT ÷ floor ≥ 0.75 0.60 1 of 3 MISSED",
                "GET ÷ floor ≥ 0.75 NOT MEASURED",
                "drain, /s ≥ 100,000 123,456.00 met",
                "p50 ms ≤ 1.5 1.00 met",
                "growth ≤ 32 NOT MEASURED",
            ]
        );
        let text = serde_json::to_string(&goals).unwrap();
        assert_eq!(serde_json::from_str::<Vec<PerformanceGoal>>(&text).unwrap(), goals);
    }

    #[test]
    fn a_repeated_goal_is_judged_by_all_rounds() {
        let of_rounds = |figures: &[f64]| {
            PerformanceGoal::of_rounds("÷ floor", GoalThreshold::AtLeast(0.8), figures)
        };
        let mut goal = of_rounds(&[0.5, 0.6, 0.7]);
        goal.join(&of_rounds(&[0.9, 0.8, 0.8]));
        goal.join(&of_rounds(&[0.9]));
        assert_eq!(goal, of_rounds(&[0.5, 0.6, 0.7, 0.9, 0.8, 0.8, 0.9]));
        assert!(goal.is_satisfied());
        let as_a_whole =
            |figure| PerformanceGoal::new("p99 ms", GoalThreshold::AtMost(10.0), figure);
        let mut goal = as_a_whole(Some(9.0));
        for figure in [Some(20.0), None, Some(11.0)] {
            goal.join(&as_a_whole(figure));
        }
        assert_eq!((goal.figure, goal.rounds()), (Some(11.0), Some((3, 1))));
    }

    #[test]
    fn two_runs_are_compared_by_their_verdicts_whichever_goals_they_have() {
        let goal =
            |name, figure| PerformanceGoal::new(name, GoalThreshold::AtMost(2.0), Some(figure));
        let (a, b) = ([goal("p99", 1.9), goal("old", 1.0)], [goal("new", 1.0), goal("p99", 2.1)]);
        assert_eq!(
            rows(&side_by_side(&a, &b)),
            ["p99 ≤ 2 1.90 met 2.10 MISSED", "old ≤ 2 1.00 met", "new ≤ 2 1.00 met"]
        );
    }
}
