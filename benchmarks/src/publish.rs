//! The `publish` benchmark measures everything that the documents quote, and rewrites their figures.
//!
//! All figures then come from one run of one binary. Only the text between two marks changes.

mod template;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;

use crate::binary::{target_dir, workspace};
use crate::ratios;
use crate::report::{BenchReport, progress, write_file};
use crate::run::{BenchRun, Benchmark};

/// The command lines to run. The longest benchmarks get less than their default sizes.
pub(crate) const RUNS: [&str; 31] = [
    "documents --seconds 3 --rounds 4",
    "write --connections 1,64 --seconds 3 --rounds 6",
    "peers --rounds 4",
    "redis",
    "heal",
    "latency",
    "wire --rounds 6",
    "security",
    "archive",
    "reactions",
    "batches",
    "scans",
    "idle",
    "workloads --items 20000 --seconds 2 --rounds 3",
    "filters --rounds 5",
    "sets",
    "growth --items 10000,1000000,10000000 --updates 3 --rounds 6 --only-goals",
    "growth --items 100000000",
    "strategies",
    "spaces --rounds 3",
    "devices",
    "application --expired 1000000 --rounds 3",
    "collections --rounds 3 --connections 16",
    "keys --writes 2000000 --seconds 5 --rounds 4",
    "join --items 2000000",
    "database --items 2000000 --seconds 5",
    "endurance --minutes 15",
    "endurance --user shop --shop-rate 500 --minutes 2",
    "endurance --user cache --cache-rate 2500 --minutes 2",
    "endurance --user notes --devices 1000 --minutes 2",
    "instructions",
];

/// Each page, with the template of the text between its marks.
const PAGES: [(&str, &str); 2] = [
    ("benchmarks/README.md", "benchmarks/src/publish/results.txt"),
    ("README.md", "benchmarks/src/publish/headline.txt"),
];

const BEGIN: &str = "<!-- The benchmark `publish` writes from here. -->\n";
const END: &str = "<!-- The benchmark `publish` writes up to here. -->\n";

/// The options of `publish`.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// Measures nothing, and publishes these JSON reports of one binary.
    #[arg(long, value_name = "FILE", num_args = 1..)]
    from: Vec<PathBuf>,
    /// Keeps the good reports of an earlier `publish` of this binary, and measures the rest.
    #[arg(long, conflicts_with = "from")]
    resume: bool,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let given = self.from.iter().map(|file| BenchReport::read(file));
        let mut reports = given.collect::<anyhow::Result<Vec<_>>>()?;
        if reports.is_empty() {
            reports = self.run_all(run).await?;
        }
        check(&reports)?;
        for (page, template) in PAGES {
            let text = replace(&read(page)?, &template::fill(&read(template)?, &reports)?);
            let text = text.with_context(|| format!("{page} lacks its marks"))?;
            write_file(&workspace().join(page), &text)?;
        }
        Ok(())
    }
}

impl Options {
    /// Runs each line. A fault is shown at once, but does not waste the other benchmarks' time.
    async fn run_all(&self, run: &BenchRun) -> anyhow::Result<Vec<BenchReport>> {
        let mut reports = Vec::new();
        for (nth, line) in RUNS.into_iter().enumerate() {
            progress(&format!("== {line}"));
            let file = format!("benchmarks/publish-{nth:02}-{}.json", line.replace(' ', ""));
            let file = target_dir()?.join(file);
            let report = match BenchReport::read(&file) {
                Ok(kept) if self.resume && check(&[run.report.clone(), kept.clone()]).is_ok() => {
                    kept
                }
                _ => ratios::measure(line, run).await?.report,
            };
            report.write(Some(&file))?;
            let name = report.benchmark.clone();
            reports.push(report);
            if !RUNS[nth + 1..].iter().any(|line| line.starts_with(&name)) {
                let mut own = reports.clone();
                own.retain(|report| report.benchmark == name);
                let try_page = |(_, template)| template::fill(&read(template)?, &own).map(drop);
                if let Err(error) = check(&own).and(PAGES.into_iter().try_for_each(try_page)) {
                    progress(&format!("CANNOT PUBLISH: {error:#}"));
                }
            }
        }
        Ok(reports)
    }
}

fn read(file: &str) -> anyhow::Result<String> {
    fs::read_to_string(workspace().join(file)).with_context(|| format!("cannot read {file}"))
}

/// Puts `figures` between the marks of `page`.
fn replace(page: &str, figures: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n{figures}\n{END}{after}"))
}

/// Refuses reports that would put a wrong figure, or two values of one figure, on a page.
fn check(reports: &[BenchReport]) -> anyhow::Result<()> {
    let first = reports.first().context("there is no report")?;
    for report in reports {
        let name = &report.benchmark;
        let time = &report.circumstances.started_at;
        ensure!(
            report.circumstances.has_binary_of(&first.circumstances),
            "`{name}` of {time} measured another binary than `{}`",
            first.benchmark
        );
        ensure!(!report.has_failed(), "`{name}` of {time} failed; repeat it with --resume");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::binary::{self, Binary};
    use crate::machine::RunMetadata;

    #[test]
    fn only_the_text_between_the_marks_is_replaced() {
        let page = format!("a\n{BEGIN}old\n{END}b\n");
        assert_eq!(replace(&page, "new\n").unwrap(), format!("a\n{BEGIN}\nnew\n\n{END}b\n"));
        assert_eq!(replace(&page.replace(END, ""), "new\n"), None);
    }

    #[test]
    fn reports_that_are_not_one_good_run_are_refused() {
        let report = || BenchReport::for_tests("heal");
        let refusal = |other| check(&[report(), other]).unwrap_err().to_string();
        let binary = Binary { path: "other".into(), ..binary::for_tests() };
        let circumstances = RunMetadata::now(&binary, Path::new("/")).unwrap();
        assert!(refusal(BenchReport { circumstances, ..report() }).contains("another binary"));
        let mut failed = report();
        failed.fail(&anyhow::anyhow!("no disk"));
        assert!(refusal(failed).contains("failed"));
    }

    fn published(page: &str) -> String {
        read(page).unwrap().split_once(BEGIN).unwrap().1.split_once(END).unwrap().0.to_owned()
    }

    /// The next run would undo an edit that is made to a page alone.
    #[test]
    fn each_page_has_the_text_of_its_template() {
        for (page, template) in PAGES {
            let text = published(page);
            let mut rest = text.as_str();
            for fixed in read(template).unwrap().split(['{', '}']).step_by(2) {
                rest = rest.split_once(fixed).unwrap_or_else(|| panic!("{page}: {fixed}")).1;
            }
            assert_eq!(rest.trim(), "", "{page}");
        }
    }

    /// A renamed row, column or goal would otherwise show only at the end of a whole run.
    #[test]
    fn each_word_of_a_placeholder_is_in_the_source_of_its_benchmark() {
        let list = |folder| fs::read_dir(folder).into_iter().flatten().map(|it| it.unwrap().path());
        let root = workspace().join("benchmarks");
        let top = || ["src", "devices/src"].into_iter().flat_map(|folder| list(root.join(folder)));
        let files: Vec<_> = top().chain(top().flat_map(list)).collect();
        let templates = PAGES.map(|page| read(page.1).unwrap()).concat();
        let placeholders = templates.split(['{', '}']).skip(1).step_by(2);
        for (benchmark, names) in placeholders.filter_map(|text| text.split_once("; ")) {
            assert!(RUNS.iter().any(|line| line.starts_with(benchmark)), "{benchmark}");
            let module = benchmark.split(' ').next().unwrap().replace("redis", "commands");
            let own = files.iter().filter(|file| {
                file.strip_prefix(&root).unwrap().to_string_lossy().contains(&module)
            });
            let source: String = own.filter_map(|file| fs::read_to_string(file).ok()).collect();
            // The names of regions are defined elsewhere.
            let words = names.split([' ', ',', ':', ';', '=']).filter(|word| !word.contains('-'));
            for word in words.filter(|word| word.starts_with(char::is_alphabetic)) {
                assert!(source.contains(word), "{benchmark}: {word}");
            }
        }
    }

    #[test]
    fn the_readme_repeats_only_figures_of_the_benchmarks_pages() {
        let figures = |text: &str| {
            let words = text.split_whitespace().map(|word| word.trim_end_matches('.').to_owned());
            words.filter(|word| word.starts_with(|c: char| c.is_ascii_digit())).collect::<Vec<_>>()
        };
        let headline = figures(&published("README.md"));
        let strategies = read("benchmarks/STRATEGIES.md").unwrap();
        let all = figures(&(published("benchmarks/README.md") + &strategies));
        assert!(headline.len() > 6, "{headline:?}");
        for figure in headline {
            assert!(all.contains(&figure), "{figure}");
        }
    }
}
