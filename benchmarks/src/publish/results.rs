//! Renders the reports of one run as Markdown. A figure that has a goal appears only among the goals.

use std::fmt::Write as _;

use anyhow::{Context as _, ensure};

use super::check;
use crate::noise::MachineNoise;
use crate::ratios::gather;
use crate::report::{BenchReport, ReportSection, ReportTable, goal_table};

/// One table of the page, taken from a section of a report.
struct Excerpt {
    benchmark: &'static str,
    section: &'static str,
    heading: &'static str,
    introduction: &'static str,
    /// The rows and columns that the goals already give.
    omitted: &'static [&'static str],
}

/// The section that gives the versions and settings of the compared stores.
const STORES: &str = "The stores";

const WRITE: Excerpt = Excerpt {
    benchmark: "write",
    section: "Durable writes, and reads",
    heading: "One region",
    introduction: "The *floor* is a minimal durable server on the same HTTP framework.",
    omitted: &["÷ floor"],
};

const EXCERPTS: [Excerpt; 5] = [
    WRITE,
    Excerpt {
        benchmark: "peers",
        section: "Side by side",
        heading: "Other stores",
        introduction: "The stores take turns under the same load. Compare only within this table.",
        omitted: &["Tombolo ÷ it"],
    },
    Excerpt {
        benchmark: "latency",
        section: "Acknowledged in one region → readable in another",
        heading: "Replication latency",
        introduction: "Three regions run at their real distances.",
        omitted: &["beyond: p50", "beyond: p99"],
    },
    Excerpt {
        benchmark: "wire",
        section: "Bytes between regions",
        heading: "Traffic between regions",
        introduction: "The figures are bytes per change.",
        omitted: &["÷ payload"],
    },
    Excerpt {
        benchmark: "workloads",
        section: "Workloads",
        heading: "YCSB",
        introduction: "All regions run YCSB's core workloads at once.",
        omitted: &[],
    },
];

/// Renders the run's circumstances, its goals and its tables. It names the `expected` benchmarks that are missing.
pub(super) fn all(reports: &[BenchReport], expected: &[&str]) -> anyhow::Result<String> {
    let circumstances = check(reports)?.circumstances.without_paths();
    let (mut goals, mut noise) = (Vec::new(), MachineNoise::default());
    for report in reports {
        gather(&mut goals, report.goals.clone());
        noise.add(report.surroundings.clone());
    }
    let mut text = format!("```\n{circumstances}\n{noise}\n```\n");
    let is_missing = |name: &&str| !reports.iter().any(|report| report.benchmark == *name);
    let missing: Vec<_> = expected.iter().copied().filter(is_missing).collect();
    if !missing.is_empty() {
        writeln!(text, "\nThis run left out: {}.", missing.join(", "))?;
    }
    write!(text, "\n### Goals\n\n{}", block(&goal_table(&goals)))?;
    for excerpt in EXCERPTS.iter().filter(|excerpt| !is_missing(&excerpt.benchmark)) {
        let Excerpt { heading, introduction, omitted, .. } = excerpt;
        let (report, caption, table) = excerpt.find(reports)?;
        let is_kept = |name: &str| !omitted.contains(&name.trim());
        let table = block(&table.select(is_kept, is_kept));
        let caption = caption.trim_end_matches('.');
        write!(text, "\n### {heading}\n\n{introduction}\n{caption}.\n\n{table}")?;
        if let Some(stores) = section(report, STORES) {
            writeln!(text, "\n- {}", stores.text.replace('\n', "\n- "))?;
        }
    }
    Ok(text)
}

/// Renders the table of the README.
pub(super) fn headline(reports: &[BenchReport]) -> anyhow::Result<String> {
    let (_, _, table) = WRITE.find(reports)?;
    let is_shown = |column: &str| ["/s", "p50 ms"].contains(&column.trim_start_matches("floor: "));
    Ok(table.select(|_| true, is_shown).markdown())
}

impl Excerpt {
    /// Returns the benchmark's only report, with the section's caption and table.
    fn find<'a>(
        &self,
        reports: &'a [BenchReport],
    ) -> anyhow::Result<(&'a BenchReport, &'a str, &'a ReportTable)> {
        let name = self.benchmark;
        let mut found = reports.iter().filter(|report| report.benchmark == name);
        let report = found.next().with_context(|| format!("there is no report of `{name}`"))?;
        ensure!(found.next().is_none(), "there are two reports of `{name}`; use its --rounds");
        match section(report, self.section) {
            Some(ReportSection { text, table: Some(table), .. }) => Ok((report, text, table)),
            _ => anyhow::bail!("the report of `{name}` has no table \"{}\"", self.section),
        }
    }
}

fn section<'a>(report: &'a BenchReport, title: &str) -> Option<&'a ReportSection> {
    report.sections.iter().find(|section| section.title == title)
}

/// Renders a table as a code block, which keeps the indentation of its rows.
fn block(table: &ReportTable) -> String {
    let table = table.to_string();
    let lines: Vec<_> = table.lines().map(str::trim_end).collect();
    format!("```\n{}\n```\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::binary::{self, Binary};
    use crate::machine::RunMetadata;
    use crate::report::GoalThreshold;

    fn report(benchmark: &str, binary: &Binary) -> BenchReport {
        BenchReport::new(benchmark, "", RunMetadata::now(binary, Path::new("/")).unwrap(), &())
            .unwrap()
    }

    fn write() -> BenchReport {
        let mut write = report("write", &binary::for_tests());
        let columns = [("/s", 0), ("p99 ms", 1), ("floor: /s", 0), ("÷ floor", 2)];
        let mut table = ReportTable::new("", columns);
        table.push("PUT", [30.0, 4.5, 40.0, 0.75]);
        write.push(WRITE.section, "rounds: 3", table);
        write.add_median_goal("PUT ÷ floor", GoalThreshold::AtLeast(0.8), &[0.7, 0.75, 0.9]);
        write
    }

    fn heal(rate: f64) -> BenchReport {
        let mut heal = report("heal", &binary::for_tests());
        heal.add_goal("drained /s", GoalThreshold::AtLeast(10.0), rate);
        heal
    }

    #[test]
    fn a_ratio_stands_once_and_a_repeated_goal_has_its_median() {
        let reports = [heal(90.0), write(), heal(11.0), heal(5.0)];
        let text = all(&reports, &["growth", "heal", "write"]).unwrap();
        assert_eq!(text.matches("0.75").count(), 1, "{text}");
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for expected in [
            "This run left out: growth.",
            "drained /s ≥ 10 11.00 2 of 3 met PUT ÷ floor ≥ 0.8 0.75 1 of 3 MISSED",
            "rounds: 3. ``` /s p99 ms floor: /s PUT 30 4.5 40 ```",
        ] {
            assert!(words.contains(expected), "{expected}: {text}");
        }
        let expected = "|  | /s | floor: /s |\n|---|--:|--:|\n| PUT | 30 | 40 |\n";
        assert_eq!(headline(&reports).unwrap(), expected);
    }

    #[test]
    fn reports_that_are_not_one_good_run_are_refused() {
        let refusal = |other| all(&[write(), other], &[]).unwrap_err().to_string();
        assert!(refusal(write()).contains("two reports of `write`"));
        let other = Binary { path: "other".into(), ..binary::for_tests() };
        assert!(refusal(report("heal", &other)).contains("another binary"));
        let mut failed = heal(1.0);
        failed.fail(&anyhow::anyhow!("no disk"));
        assert!(refusal(failed).contains("failed"));
    }

    /// A renamed table or column would otherwise show only at the end of a whole run.
    #[test]
    fn the_benchmarks_have_every_name_that_the_page_selects() {
        let sources = concat!(
            include_str!("../write.rs"),
            include_str!("../write/comparison.rs"),
            include_str!("../peers.rs"),
            include_str!("../peers/column.rs"),
            include_str!("../latency/findings.rs"),
            include_str!("../wire.rs"),
            include_str!("../workloads.rs"),
        );
        let names = EXCERPTS.iter().flat_map(|it| it.omitted.iter().chain([&it.section]));
        for name in names.chain([&STORES]) {
            assert!(sources.contains(&format!("{name}\"")), "{name}");
        }
    }
}
