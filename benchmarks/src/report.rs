//! A report holds the tables and goals of a run. It is printed, and written as JSON for `compare` and `publish`.

mod compare;
mod figures;
mod goal;
mod table;
mod times;

use std::fmt;
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::binary;
use crate::machine::RunMetadata;
use crate::noise::MachineNoise;
pub(crate) use compare::{Options as CompareOptions, run as compare};
pub(crate) use figures::{median, mib, per_second, quotient, whole};
pub(crate) use goal::{GoalThreshold, PerformanceGoal};
pub(crate) use table::{ReportCell, ReportTable};
pub(crate) use times::Percentiles;

/// The default folder for reports, in cargo's target directory.
const FOLDER: &str = "benchmarks";

/// The title of the section that holds a run's error.
const FAILED: &str = "Failed";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct BenchReport {
    /// The benchmark's name on the command line.
    pub(crate) benchmark: String,
    /// A one-line description.
    pub(crate) title: String,
    /// The machine, the commit, the binary, the time.
    pub(crate) circumstances: RunMetadata,
    /// The options that it was run with.
    pub(crate) settings: Value,
    /// The machine's background load.
    pub(crate) surroundings: MachineNoise,
    pub(crate) sections: Vec<ReportSection>,
    #[serde(default)]
    pub(crate) goals: Vec<PerformanceGoal>,
}

/// One result under a heading.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ReportSection {
    pub(crate) title: String,
    /// The caption.
    pub(crate) text: String,
    pub(crate) table: Option<ReportTable>,
}

impl BenchReport {
    pub(crate) fn new(
        benchmark: &str,
        title: &str,
        circumstances: RunMetadata,
        options: &impl Serialize,
    ) -> anyhow::Result<Self> {
        Ok(Self {
            benchmark: benchmark.to_owned(),
            title: title.to_owned(),
            circumstances,
            settings: serde_json::to_value(options)?,
            surroundings: MachineNoise::default(),
            sections: Vec::new(),
            goals: Vec::new(),
        })
    }

    #[cfg(test)]
    pub(crate) fn for_tests(benchmark: &str) -> Self {
        let circumstances = RunMetadata::now(&binary::for_tests(), Path::new("/")).unwrap();
        Self::new(benchmark, "", circumstances, &()).unwrap()
    }

    pub(crate) fn push(&mut self, title: &str, text: &str, table: impl Into<Option<ReportTable>>) {
        let title = title.to_owned();
        let text = text.to_owned();
        self.sections.push(ReportSection { title, text, table: table.into() });
    }

    /// Records the error that ended the measurement.
    pub(crate) fn fail(&mut self, error: &anyhow::Error) {
        self.push(FAILED, &format!("{error:#}"), None);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.sections.iter().any(|section| section.title == FAILED)
    }

    /// Adds a goal with its figure, or `None` if it was not measured.
    pub(crate) fn add_goal(
        &mut self,
        name: &str,
        wanted: GoalThreshold,
        figure: impl Into<Option<f64>>,
    ) {
        self.goals.push(PerformanceGoal::new(name, wanted, figure.into()));
    }

    /// Adds a goal whose figure is the median of `rounds`.
    pub(crate) fn add_median_goal(&mut self, name: &str, wanted: GoalThreshold, rounds: &[f64]) {
        self.goals.push(PerformanceGoal::of_rounds(name, wanted, rounds));
    }

    /// Returns the title and the run's metadata.
    pub(crate) fn head(&self) -> String {
        format!("{}\n{}", self.title, self.circumstances)
    }

    /// Describes the day, the machine and its other load for a page.
    pub(crate) fn machine(&self) -> String {
        format!(
            "The run was on {}, on a machine with {}.\nThe processors' load from other work was {}.",
            self.circumstances.day(),
            self.circumstances.machine(),
            self.surroundings.other_work()
        )
    }

    /// Writes the JSON, by default to cargo's target directory, and prints its path.
    pub(crate) fn write(&self, file: Option<&Path>) -> anyhow::Result<()> {
        let folder = binary::target_dir()?.join(FOLDER);
        fs::create_dir_all(&folder)?;
        let started_at = self.circumstances.started_at.replace([':', '-'], "");
        let default = folder.join(format!("{}-{started_at}.json", self.benchmark));
        write_file(file.unwrap_or(&default), &(serde_json::to_string_pretty(self)? + "\n"))
    }

    /// Reads an earlier run's JSON.
    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        let report = serde_json::from_slice(&text);
        report.with_context(|| format!("{} is not the JSON of a benchmark", file.display()))
    }
}

/// Renders the texts, tables and verdicts for the terminal.
impl fmt::Display for BenchReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ReportSection { title, text, table } in &self.sections {
            writeln!(f, "\n{title}\n{text}")?;
            table.iter().try_for_each(|table| table.fmt(f))?;
        }
        if !self.goals.is_empty() {
            write!(f, "\nGoals\n{}", goal::table(&self.goals))?;
        }
        write!(f, "\n{}", self.surroundings)
    }
}

pub(crate) fn write_file(file: &Path, text: &str) -> anyhow::Result<()> {
    fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))?;
    progress(&format!("wrote {}", file.display()));
    Ok(())
}

/// Prints `text` to standard output. A closed pipe is not an error.
pub(crate) fn show(text: &impl fmt::Display) -> anyhow::Result<()> {
    show_on(io::stdout().lock(), text)
}

fn show_on(mut output: impl io::Write, text: &impl fmt::Display) -> anyhow::Result<()> {
    match writeln!(output, "{text}").and_then(|()| output.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(error).context("cannot write to standard output")
        }
        _ => Ok(()),
    }
}

/// Prints progress to standard error, ignoring failures.
pub(crate) fn progress(message: &str) {
    drop(writeln!(io::stderr(), "{message}"));
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_closed_pipe_is_ignored_and_a_full_disk_fails() {
        show_on(io::pipe().unwrap().1, &"more").unwrap();
        let full = fs::File::options().write(true).open("/dev/full").unwrap();
        assert!(show_on(full, &"more").unwrap_err().to_string().contains("standard output"));
    }

    #[test]
    fn a_written_report_is_read_back_and_shown_whole() {
        let mut report = BenchReport::for_tests("latency");
        let mut table = ReportTable::new("ms", [("p50", 1)]);
        table.push("PUT", [0.5]);
        report.push("Writes", "Durable.", table);
        report.push("Checks", "all hold", None);
        report.add_goal("p50 ms", GoalThreshold::AtMost(3.0), 0.5);
        let file = tempfile::NamedTempFile::new().unwrap();
        let refused = BenchReport::read(file.path()).unwrap_err().to_string();
        assert!(refused.ends_with("is not the JSON of a benchmark"), "{refused}");
        report.write(Some(file.path())).unwrap();
        let shown = BenchReport::read(file.path()).unwrap().to_string();
        assert!(
            shown.starts_with("\nWrites\nDurable.\nms    p50\nPUT   0.5\n\nChecks\nall hold\n"),
            "{shown}"
        );
        assert!(shown.contains("\nGoals\n"), "{shown}");
    }
}
