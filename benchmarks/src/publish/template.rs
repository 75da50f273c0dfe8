//! Fills the template of a page with the figures of one run. A template has three kinds of placeholders:
//!
//! - `{machine}` describes the day and the machine.
//! - `{idle; NAME}` is the figure of that benchmark's goal, or the text of its section, with that name.
//! - `{peers; ROW > ROW; COLUMN; COLUMN}` is some cells of one row in one of that benchmark's tables.
//!   `{endurance --user shop; …}` takes them from that user's run.

use anyhow::{Context as _, bail};

use crate::ratios::gather;
use crate::report::{BenchReport, whole};

/// Stands for each figure of a benchmark that has no report.
const LEFT_OUT: &str = "n/a";

/// Larger figures of goals are shown without decimals.
const WHOLE_FROM: f64 = 20.0;

pub(super) fn fill(template: &str, reports: &[BenchReport]) -> anyhow::Result<String> {
    let mut page = String::new();
    let mut rest = template;
    while let Some((before, opened)) = rest.split_once('{') {
        let (placeholder, after) = opened.split_once('}').context("a placeholder has no end")?;
        let text = resolve(placeholder, reports);
        page += before;
        page += &text.with_context(|| format!("cannot fill {{{placeholder}}}"))?;
        rest = after;
    }
    Ok(page + rest)
}

fn resolve(placeholder: &str, reports: &[BenchReport]) -> anyhow::Result<String> {
    if placeholder == "machine" {
        return machine(reports);
    }
    let names: Vec<_> = placeholder.split("; ").collect();
    let [benchmark, name, columns @ ..] = names.as_slice() else { bail!("it names no figure") };
    let (benchmark, user) = benchmark.split_once(" --user ").unwrap_or((benchmark, ""));
    let mut own: Vec<_> = reports.iter().filter(|report| report.benchmark == benchmark).collect();
    own.retain(|report| report.settings["user"].as_str().unwrap_or_default() == user);
    let found: Vec<_> = own.iter().filter_map(|report| cells(name, columns, report)).collect();
    match own.as_slice() {
        [] => Ok(vec![LEFT_OUT; columns.len().max(1)].join(" | ")),
        _ if columns.is_empty() => goal_or_text(name, &own).context("it was not measured"),
        _ => match &*found {
            [] => bail!("no table has these cells"),
            [cells] => Ok(cells.clone()),
            _ => bail!("there are two reports of `{benchmark}`; use its --rounds"),
        },
    }
}

fn machine(reports: &[BenchReport]) -> anyhow::Result<String> {
    let (first, others) = reports.split_first().context("there is no report")?;
    let mut all = first.clone();
    for report in others {
        all.surroundings.add(report.surroundings.clone());
    }
    Ok(all.machine())
}

/// Returns a goal's median over all `reports`, or a section's text with each further line as an item of a list.
fn goal_or_text(name: &str, reports: &[&BenchReport]) -> Option<String> {
    let mut goals = Vec::new();
    for report in reports {
        gather(&mut goals, report.goals.clone());
    }
    if let Some(goal) = goals.iter().find(|goal| goal.name == name) {
        let figure = goal.figure?;
        return Some(if figure < WHOLE_FROM { format!("{figure:.2}") } else { whole(figure) });
    }
    let section = reports.first()?.sections.iter().find(|section| section.title == name)?;
    Some(section.text.replace('\n', "\n- "))
}

fn cells(path: &str, columns: &[&str], report: &BenchReport) -> Option<String> {
    let path: Vec<_> = path.split(" > ").collect();
    let mut tables = report.sections.iter().filter_map(|section| section.table.as_ref());
    Some(tables.find_map(|table| table.cells(&path, columns))?.join(" | "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{GoalThreshold, ReportTable};

    fn peers() -> BenchReport {
        let mut table = ReportTable::new("", [("ours", 1), ("other", 1), ("ours", 0)]);
        table.push("writes", [1.0, 2.0, 3.0]);
        table.push("  p50", [4.0, 5.0, 6.0]);
        table.push("reads", [7.0, 8.0, 9.0]);
        table.push("  p50", [10.0, 11.0, 12.0]);
        let mut report = BenchReport::for_tests("peers");
        report.push("Stores", "one\ntwo", table);
        report
    }

    fn heal(rate: f64) -> BenchReport {
        let mut report = BenchReport::for_tests("heal");
        report.add_goal("rate", GoalThreshold::AtLeast(1e6), rate);
        report.add_goal("ratio", GoalThreshold::AtLeast(1.0), 0.5);
        report
    }

    #[test]
    fn each_placeholder_gives_plain_figures() {
        let shop = BenchReport { settings: serde_json::json!({"user": "shop"}), ..heal(70.0) };
        let reports = [heal(9_000.0), peers(), heal(1_100.4), heal(5.0), shop];
        for (template, expected) in [
            ("a {heal; rate} b {heal; ratio} c", "a 1,100 b 0.50 c"),
            ("{heal --user shop; rate}, {heal --user cache; rate}", "70, n/a"),
            ("| {peers; reads > p50; ours; ours} |", "| 10.0 | 12 |"),
            ("- {peers; Stores}", "- one\n- two"),
            ("{idle; cpu}, {idle; row; a; b}", "n/a, n/a | n/a"),
        ] {
            assert_eq!(fill(template, &reports).unwrap(), expected);
        }
        let machine = fill("{machine}", &reports).unwrap();
        assert!(machine.contains(" cores of ") && !machine.contains("commit"), "{machine}");
    }

    #[test]
    fn a_missing_or_ambiguous_figure_is_refused() {
        let reports = [peers(), peers()];
        for (template, expected) in [
            ("{peers; gone}", "it was not measured"),
            ("{peers; gone > p50; ours}", "no table has these cells"),
            ("{peers; reads; gone}", "no table has these cells"),
            ("{peers; reads; ours}", "there are two reports of `peers`; use its --rounds"),
        ] {
            let error = fill(template, &reports).unwrap_err();
            assert_eq!(format!("{error:#}"), format!("cannot fill {template}: {expected}"));
        }
    }
}
