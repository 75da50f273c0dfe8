//! A report renders a run as terminal tables, an HTML page with charts, and JSON for later comparison.
//!
//! A [`BenchReport`] lists [`ReportSection`]s of plain data. The terminal shows the tables, the page adds the charts,
//! and the JSON holds every figure and histogram. Pages need no scripts and no network.

pub(crate) mod chart;
mod compare;
mod figures;
mod goal;
mod page;
mod table;
mod times;

use std::fmt;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::binary;
use crate::machine::RunMetadata;
use crate::noise::MachineNoise;
use chart::{HeatMap, TimeChart};
pub(crate) use compare::Options as CompareOptions;
pub(crate) use compare::run as compare;
pub(crate) use figures::{mebibytes, median, milliseconds, per_second, quotient, whole};
pub(crate) use goal::{GoalThreshold, PerformanceGoal, table as goal_table};
pub(crate) use table::{ReportCell, ReportTable};
pub(crate) use times::{LatencyCurve, Percentiles};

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
    /// The heading, by which `compare` matches sections.
    pub(crate) title: String,
    /// The caption, which may be empty.
    pub(crate) text: String,
    pub(crate) content: SectionContent,
}

/// The figures of a section.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SectionContent {
    /// Nothing but the section's text.
    Text,
    /// Data for the JSON only.
    Data(Value),
    /// Figures in rows and columns.
    Table(ReportTable),
    /// Times by their percentiles, as curves.
    Times(Vec<LatencyCurve>),
    /// Figures in two dimensions, as colours.
    HeatMap(HeatMap),
    /// Figures over time.
    Course(TimeChart),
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
        let circumstances = RunMetadata::now(&binary::for_tests(), Path::new("/"));
        Self::new(benchmark, "", circumstances, &()).unwrap()
    }

    pub(crate) fn push(&mut self, title: &str, text: &str, content: impl Into<SectionContent>) {
        let (title, text) = (title.to_owned(), text.to_owned());
        self.sections.push(ReportSection { title, text, content: content.into() });
    }

    /// Records the error that ended the measurement.
    pub(crate) fn fail(&mut self, error: &anyhow::Error) {
        self.push(FAILED, &format!("{error:#}"), ());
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

    /// Writes the JSON and the page, by default to cargo's target directory, and prints their paths.
    pub(crate) fn write(&self, json: Option<&Path>, html: Option<&Path>) -> anyhow::Result<()> {
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        for (named, extension, text) in [(json, "json", text), (html, "html", page::render(self)?)]
        {
            let file = match named {
                Some(file) => file.to_owned(),
                None => self.own_file(extension)?,
            };
            let written = fs::write(&file, text);
            written.with_context(|| format!("cannot write {}", file.display()))?;
            progress(&format!("wrote {}", file.display()));
        }
        Ok(())
    }

    /// Reads an earlier run's JSON.
    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        let report = serde_json::from_slice(&text);
        report.with_context(|| format!("{} is not the JSON of a benchmark", file.display()))
    }

    fn own_file(&self, extension: &str) -> anyhow::Result<PathBuf> {
        let folder = binary::target_dir()?.join(FOLDER);
        fs::create_dir_all(&folder)
            .with_context(|| format!("cannot create {}", folder.display()))?;
        let started_at = self.circumstances.started_at.replace([':', '-'], "");
        Ok(folder.join(format!("{}-{started_at}.{extension}", self.benchmark)))
    }
}

/// Renders the texts, tables and verdicts for the terminal.
impl fmt::Display for BenchReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for section in &self.sections {
            let ReportSection { title, text, content } = section;
            match content {
                SectionContent::Text => writeln!(f, "\n{title}\n{text}")?,
                SectionContent::Table(table) => {
                    writeln!(f, "\n{title}")?;
                    if !text.is_empty() {
                        writeln!(f, "{text}")?;
                    }
                    write!(f, "{table}")?;
                }
                _ => {}
            }
        }
        if !self.goals.is_empty() {
            write!(f, "\nGoals\n{}", goal::table(&self.goals))?;
        }
        write!(f, "\n{}", self.surroundings)
    }
}

impl From<()> for SectionContent {
    fn from((): ()) -> Self {
        Self::Text
    }
}

impl From<Value> for SectionContent {
    fn from(data: Value) -> Self {
        Self::Data(data)
    }
}

impl From<ReportTable> for SectionContent {
    fn from(table: ReportTable) -> Self {
        Self::Table(table)
    }
}

impl From<Vec<LatencyCurve>> for SectionContent {
    fn from(times: Vec<LatencyCurve>) -> Self {
        Self::Times(times)
    }
}

impl From<HeatMap> for SectionContent {
    fn from(map: HeatMap) -> Self {
        Self::HeatMap(map)
    }
}

impl From<TimeChart> for SectionContent {
    fn from(chart: TimeChart) -> Self {
        Self::Course(chart)
    }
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
    use std::io::PipeWriter;

    use serde_json::json;

    use super::chart::{ChartAnnotation, Line};
    use super::*;

    /// Returns a pipe without a reader.
    fn closed() -> PipeWriter {
        io::pipe().unwrap().1
    }

    #[test]
    fn a_closed_pipe_is_ignored_and_a_full_disk_fails() {
        show_on(closed(), &"more").unwrap();
        let full = fs::File::options().write(true).open("/dev/full").unwrap();
        assert!(show_on(full, &"more").unwrap_err().to_string().contains("standard output"));
    }

    fn report() -> BenchReport {
        let circumstances = RunMetadata::now(&binary::for_tests(), Path::new("/"));
        let options = json!({"rate": 1_000});
        let mut report = BenchReport::new("latency", "How long", circumstances, &options).unwrap();
        let mut table = ReportTable::new("ms", [("p50", 1)]);
        table.push("PUT", [0.5]);
        report.push("Writes", "Durable.", table);
        let lines = vec![Line { name: "lag".to_owned(), points: vec![(0.0, 1.5)] }];
        let marks = vec![ChartAnnotation { name: "cut".to_owned(), from_s: 0.0, to_s: 1.0 }];
        report.push("Lag", "", TimeChart { height: "ms".to_owned(), lines, marks });
        report.push("Rounds", "", json!([1, 2]));
        report.push("Checks", "all hold", ());
        report.add_goal("p50 ms", GoalThreshold::AtMost(3.0), 0.5);
        report
    }

    #[test]
    fn a_written_report_is_read_back_whole() {
        let folder = tempfile::tempdir().unwrap();
        let [json, html] = ["a.json", "a.html"].map(|file| folder.path().join(file));
        let report = report();
        report.write(Some(&json), Some(&html)).unwrap();
        let read = BenchReport::read(&json).unwrap();
        assert_eq!(serde_json::to_value(&read).unwrap(), serde_json::to_value(&report).unwrap());
        let refused = BenchReport::read(&html).unwrap_err().to_string();
        assert!(refused.ends_with("a.html is not the JSON of a benchmark"), "{refused}");
    }

    #[test]
    fn the_terminal_shows_tables_and_texts_and_nothing_that_is_drawn() {
        let shown = report().to_string();
        assert!(
            shown.starts_with("\nWrites\nDurable.\nms    p50\nPUT   0.5\n\nChecks\nall hold\n"),
            "{shown}"
        );
        assert!(shown.contains("\nGoals\n"), "{shown}");
    }

    #[test]
    fn a_page_needs_nothing_from_elsewhere_and_runs_nothing() {
        let page = page::render(&report()).unwrap();
        for outside in ["<script", "src=", "href=", "url(", "@import"] {
            assert!(!page.contains(outside), "{outside}");
        }
    }
}
