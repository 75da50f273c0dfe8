//! The `publish` benchmark measures everything that the documents quote, and rewrites their figures.
//!
//! All figures then come from one run of one binary. Only the text between two marks changes.

mod results;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;

use crate::binary::workspace;
use crate::ratios;
use crate::report::{BenchReport, progress, write_file};
use crate::run::{BenchRun, Benchmark};

/// The command lines to run. `heal` has no rounds of its own, so it is repeated.
const RUNS: [&str; 16] = [
    "write --connections 1,64 --seconds 3 --rounds 6",
    "heal",
    "latency",
    "peers --rounds 4",
    "heal",
    "wire --rounds 6",
    "security",
    "reactions",
    "sets",
    "application",
    "workloads --items 20000 --seconds 2 --rounds 3",
    "heal",
    "growth --items 10000,1000000,10000000 --updates 10 --rounds 10 --only-goals",
    "batches",
    "scans",
    "idle",
];

const BEGIN: &str = "<!-- The benchmark `publish` writes from here. -->\n";
const END: &str = "<!-- The benchmark `publish` writes up to here. -->\n";

/// The options of `publish`.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// Measures nothing, and publishes these JSON reports of one binary.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    from: Vec<PathBuf>,
}

impl Benchmark for Options {
    const NAME: &str = "publish";
    const TITLE: &str = "Tombolo, the published figures";

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let read = self.from.iter().map(|file| BenchReport::read(file));
        let mut reports = read.collect::<anyhow::Result<Vec<_>>>()?;
        if reports.is_empty() {
            // A failure is in its report, and does not waste the other benchmarks' time.
            for line in RUNS {
                progress(&format!("== {line}"));
                reports.push(ratios::measure(line, run).await?.report);
            }
        }
        let pages = [
            ("benchmarks/README.md", results::all(&reports, &names())?),
            ("README.md", results::headline(&reports)?),
        ];
        for (page, figures) in pages {
            let path = workspace().join(page);
            let text = fs::read_to_string(&path).with_context(|| format!("cannot read {page}"))?;
            let text =
                replace(&text, &figures).with_context(|| format!("{page} lacks its marks"))?;
            write_file(&path, &text)?;
        }
        Ok(())
    }
}

/// The benchmarks of a whole run, each once.
fn names() -> Vec<&'static str> {
    let mut names: Vec<_> = RUNS.iter().filter_map(|line| line.split(' ').next()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Puts `figures` between the marks of `page`.
fn replace(page: &str, figures: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n{figures}\n{END}{after}"))
}

/// Refuses reports that would put a wrong figure, or two values of one figure, on a page.
fn check(reports: &[BenchReport]) -> anyhow::Result<&BenchReport> {
    let first = reports.first().context("there is no report")?;
    for report in reports {
        let (name, time) = (&report.benchmark, &report.circumstances.started_at);
        ensure!(
            report.circumstances.has_binary_of(&first.circumstances),
            "`{name}` of {time} measured another binary than `{}`",
            first.benchmark
        );
        ensure!(
            !report.has_failed(),
            "`{name}` of {time} failed; repeat it, and pass the good reports to --from"
        );
    }
    Ok(first)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{Action, Cli};

    #[test]
    fn every_run_is_a_valid_command_line() {
        for line in RUNS {
            let parsed = Cli::try_parse_from(["benchmarks"].into_iter().chain(line.split(' ')));
            assert!(matches!(parsed.map(|cli| cli.action), Ok(Action::Measure(_))), "{line}");
        }
    }

    #[test]
    fn only_the_text_between_the_marks_is_replaced() {
        let page = format!("a\n{BEGIN}old\n{END}b\n");
        assert_eq!(replace(&page, "new\n").unwrap(), format!("a\n{BEGIN}\nnew\n\n{END}b\n"));
        assert_eq!(replace(&page.replace(END, ""), "new\n"), None);
    }

    #[test]
    fn the_readme_repeats_only_figures_of_the_benchmarks_page() {
        let figures = |page| {
            let text = fs::read_to_string(workspace().join(page)).unwrap();
            let marked = text.split_once(BEGIN).unwrap().1.split_once(END).unwrap().0;
            let words = marked.split_whitespace().map(str::to_owned);
            words.filter(|word| word.starts_with(|c: char| c.is_ascii_digit())).collect::<Vec<_>>()
        };
        let (headline, all) = (figures("README.md"), figures("benchmarks/README.md"));
        assert!(headline.len() > 6, "{headline:?}");
        for figure in headline {
            assert!(all.contains(&figure), "{figure}");
        }
    }
}
