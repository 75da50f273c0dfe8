//! The `publish` benchmark measures one [part](parts) of what the documents quote, and rewrites its figures.
//!
//! They then come from one run of one binary. Only the text between that part's marks changes.

mod parts;
mod template;

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;

use self::parts::PublishedPage;
pub(crate) use self::parts::PublishedPart;
use crate::binary::{target_dir, workspace};
use crate::ratios;
use crate::report::{BenchReport, progress, write_file};
use crate::run::{BenchRun, Benchmark};

/// The options of `publish`.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The figures to measure and rewrite.
    #[arg(default_value = "main")]
    part: PublishedPart,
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
        for page in self.part.pages() {
            let text = replace(&read(page.file)?, self.part, &fill(&page, &reports)?);
            let text = text.with_context(|| format!("{} lacks its marks", page.file))?;
            write_file(&workspace().join(page.file), &text)?;
        }
        Ok(())
    }
}

impl Options {
    /// Runs each line. A fault is shown at once, but does not waste the other benchmarks' time.
    async fn run_all(&self, run: &BenchRun) -> anyhow::Result<Vec<BenchReport>> {
        let lines = self.part.runs();
        let began = Instant::now();
        let mut reports = Vec::new();
        for (nth, line) in lines.iter().enumerate() {
            let elapsed_s = began.elapsed().as_secs();
            progress(&format!("== {} of {}, after {elapsed_s} s: {line}", nth + 1, lines.len()));
            let file = format!("benchmarks/publish-{}.json", line.replace([' ', '/'], ""));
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
            if !lines[nth + 1..].iter().any(|line| line.starts_with(&name)) {
                let mut own = reports.clone();
                own.retain(|report| report.benchmark == name);
                let try_page = |page| fill(page, &own).map(drop);
                if let Err(error) = check(&own).and(self.part.pages().iter().try_for_each(try_page))
                {
                    progress(&format!("CANNOT PUBLISH: {error:#}"));
                }
            }
        }
        progress(&format!("== all have ended after {} s", began.elapsed().as_secs()));
        Ok(reports)
    }
}

fn read(file: &str) -> anyhow::Result<String> {
    fs::read_to_string(workspace().join(file)).with_context(|| format!("cannot read {file}"))
}

fn fill(page: &PublishedPage, reports: &[BenchReport]) -> anyhow::Result<String> {
    template::fill(&read(&page.template)?, reports)
}

/// Puts `figures` between the marks of `part`.
fn replace(page: &str, part: PublishedPart, figures: &str) -> Option<String> {
    let [begin, end] = part.marks();
    let (before, rest) = page.split_once(&begin)?;
    let (_, after) = rest.split_once(&end)?;
    Some(format!("{before}{begin}\n{figures}\n{end}{after}"))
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

    use clap::ValueEnum as _;

    use super::*;
    use crate::binary::{self, Binary};
    use crate::machine::RunMetadata;

    #[test]
    fn only_the_text_between_the_marks_of_one_part_is_replaced() {
        let other = PublishedPart::Main.marks().join("kept\n");
        let [begin, end] = PublishedPart::Large.marks();
        let page = format!("{other}{begin}old\n{end}b\n");
        let replaced = |page| replace(page, PublishedPart::Large, "new\n");
        assert_eq!(replaced(&page).unwrap(), format!("{other}{begin}\nnew\n\n{end}b\n"));
        assert_eq!(replaced(&page.replace(&end, "")), None);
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

    fn published(page: &str, part: PublishedPart) -> String {
        let [begin, end] = part.marks();
        read(page).unwrap().split_once(&begin).unwrap().1.split_once(&end).unwrap().0.to_owned()
    }

    fn all_pages() -> impl Iterator<Item = (PublishedPart, PublishedPage)> {
        let parts = PublishedPart::value_variants().iter();
        parts.flat_map(|&part| part.pages().into_iter().map(move |page| (part, page)))
    }

    /// The next run would undo an edit that is made to a page alone.
    #[test]
    fn each_page_has_the_text_of_its_template() {
        for (part, PublishedPage { file, template }) in all_pages() {
            let text = published(file, part);
            let mut rest = text.as_str();
            for fixed in read(&template).unwrap().split(['{', '}']).step_by(2) {
                rest = rest.split_once(fixed).unwrap_or_else(|| panic!("{template}: {fixed}")).1;
            }
            assert_eq!(rest.trim(), "", "{template}");
        }
    }

    /// A renamed row, column or goal would otherwise show only at the end of a whole run.
    #[test]
    fn each_word_of_a_placeholder_is_in_the_source_of_its_benchmark() {
        let list = |folder| fs::read_dir(folder).into_iter().flatten().map(|it| it.unwrap().path());
        let root = workspace().join("benchmarks");
        let top = || ["src", "devices/src"].into_iter().flat_map(|folder| list(root.join(folder)));
        let files: Vec<_> = top().chain(top().flat_map(list)).collect();
        let templates: Vec<_> =
            all_pages().map(|(part, page)| (part, read(&page.template).unwrap())).collect();
        let placeholders = templates.iter().flat_map(|(part, template)| {
            let texts = template.split(['{', '}']).skip(1).step_by(2);
            texts.filter_map(move |text| Some((part, text.split_once("; ")?)))
        });
        for (part, (benchmark, names)) in placeholders {
            assert!(part.runs().iter().any(|line| line.starts_with(benchmark)), "{benchmark}");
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
        let headline = figures(&published("README.md", PublishedPart::Main));
        let strategies = read("benchmarks/STRATEGIES.md").unwrap();
        let all = figures(&(published("benchmarks/README.md", PublishedPart::Main) + &strategies));
        assert!(headline.len() > 6, "{headline:?}");
        for figure in headline {
            assert!(all.contains(&figure), "{figure}");
        }
    }
}
