//! The `compare` command prints two runs of one benchmark with the ratio of each figure.
//!
//! Sections, rows and columns match by name. Unmatched figures are shown alone.
//! Differences in metadata come first, since they may explain the rest. The goals follow.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::PathBuf;

use clap::Args;
use serde_json::Value;

use super::figures::format_figure;
use super::{BenchReport, ReportCell, ReportSection, ReportTable, goal, show};

/// The runs to compare.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The JSON results of the first run.
    #[arg(value_name = "A.json")]
    a: PathBuf,
    /// The JSON results of the second run.
    #[arg(value_name = "B.json")]
    b: PathBuf,
}

/// A figure's row and column names, value and decimals.
type NamedFigure = (Vec<String>, f64, usize);

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let (a, b) = (BenchReport::read(&options.a)?, BenchReport::read(&options.b)?);
    if a.benchmark != b.benchmark {
        anyhow::bail!("cannot compare a run of `{}` with a run of `{}`", a.benchmark, b.benchmark);
    }
    let mut text = format!("{}\n\n{}\n", a.title, circumstances(&a, &b)?);
    if !(a.goals.is_empty() && b.goals.is_empty()) {
        writeln!(text, "Goals\n{}", goal::side_by_side(&a.goals, &b.goals))?;
    }
    for section in &a.sections {
        let other = b.sections.iter().find(|other| other.title == section.title);
        match other.map(|other| side_by_side(section, other)) {
            Some(None) => {}
            Some(Some(table)) => writeln!(text, "{}\n{table}", section.title)?,
            None => writeln!(text, "{}: only in A\n", section.title)?,
        }
    }
    for section in &b.sections {
        if a.sections.iter().all(|other| other.title != section.title) {
            writeln!(text, "{}: only in B\n", section.title)?;
        }
    }
    show(&text.trim_end())
}

/// Lists the differences in machine, commit and options.
fn circumstances(a: &BenchReport, b: &BenchReport) -> anyhow::Result<ReportTable> {
    let mut table = ReportTable::new("", [("A", 0), ("B", 0)]);
    let about = [
        (serde_json::to_value(&a.circumstances)?, serde_json::to_value(&b.circumstances)?),
        (a.settings.clone(), b.settings.clone()),
    ];
    for (a, b) in &about {
        let names: BTreeSet<&String> =
            [a, b].into_iter().filter_map(Value::as_object).flat_map(|o| o.keys()).collect();
        for name in names.into_iter().filter(|name| a.get(*name) != b.get(*name)) {
            table.push(name, [a, b].map(|side| text(side.get(name))));
        }
    }
    let busy = [a, b].map(|report| 100.0 * report.surroundings.share());
    table.push("busy with other work, %", busy);
    Ok(table)
}

fn text(value: Option<&Value>) -> ReportCell {
    match value {
        None | Some(Value::Null) => ReportCell::Nothing,
        Some(Value::String(text)) => ReportCell::Text(text.clone()),
        Some(other) => ReportCell::Text(other.to_string()),
    }
}

/// Builds a row per figure of either section. Returns `None` unless both hold tables.
fn side_by_side(a: &ReportSection, b: &ReportSection) -> Option<ReportTable> {
    let (a, b) = (of_table(a.table.as_ref()?), of_table(b.table.as_ref()?));
    let in_a: BTreeSet<_> = a.iter().map(|(names, ..)| names.clone()).collect();
    let mut table = ReportTable::new("", [("", 0), ("A", 0), ("B", 0), ("B ÷ A", 2)]);
    let mut last = String::new();
    for (names, figure, decimals) in a {
        let other = b.iter().find(|(others, ..)| *others == names);
        let [row, column] = names.as_slice() else { continue };
        let name = if *row == last { String::new() } else { row.clone() };
        last.clone_from(row);
        let shown = |figure| ReportCell::Text(format_figure(figure, decimals));
        let other = other.map(|(_, other, _)| *other);
        let quotient = other.filter(|_| figure != 0.0).map(|other| other / figure);
        let other = other.map_or(ReportCell::Nothing, shown);
        table.push(name, [column.as_str().into(), shown(figure), other, quotient.into()]);
    }
    for (names, figure, decimals) in b {
        let [row, column] = names.as_slice() else { continue };
        if !in_a.contains(&names) {
            let figure = ReportCell::Text(format_figure(figure, decimals));
            table.push(
                row,
                [column.as_str().into(), ReportCell::Nothing, figure, ReportCell::Nothing],
            );
        }
    }
    Some(table)
}

/// Lists a table's figures. Columns with the same name are numbered.
fn of_table(table: &ReportTable) -> Vec<NamedFigure> {
    let mut figures = Vec::new();
    for row in &table.rows {
        for (place, (column, cell)) in table.columns.iter().zip(&row.cells).enumerate() {
            let ReportCell::Figure(figure) = cell else { continue };
            let earlier = table.columns[..place].iter().filter(|one| one.name == column.name);
            let name = match earlier.count() {
                0 => column.name.clone(),
                count => format!("{} ({})", column.name, count + 1),
            };
            figures.push((vec![row.name.clone(), name], *figure, row.decimals_of(column)));
        }
    }
    figures
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(table: ReportTable) -> ReportSection {
        ReportSection { title: String::new(), text: String::new(), table: Some(table) }
    }

    #[test]
    fn figures_are_matched_by_row_and_column_wherever_they_stand() {
        let columns = [("/s", 0), ("p50 ms", 2), ("p50 ms", 2)];
        let mut a = ReportTable::new("", columns);
        let mut b = ReportTable::new("", columns);
        a.push("PUT", [1_000.0, 0.5, 4.0]);
        a.push("GET", [ReportCell::from("none")]);
        a.push("gone", [1.0]);
        b.push("new", [1.0]);
        b.push("PUT", [2_000.0, 0.25, 4.0]);
        let table = side_by_side(&section(a), &section(b)).unwrap().to_string();
        let lines: Vec<Vec<&str>> =
            table.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(
            lines,
            [
                vec!["A", "B", "B", "÷", "A"],
                vec!["PUT", "/s", "1,000", "2,000", "2.00"],
                vec!["p50", "ms", "0.50", "0.25", "0.50"],
                vec!["p50", "ms", "(2)", "4.00", "4.00", "1.00"],
                vec!["gone", "/s", "1"],
                vec!["new", "/s", "1"],
            ]
        );
    }
}
