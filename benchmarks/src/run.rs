//! Runs a benchmark with the binary under test and a temporary folder. A failed run is reported too.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::Args;
use serde::Serialize;
use tempfile::TempDir;

use crate::binary::{self, Binary};
use crate::machine::RunMetadata;
use crate::report::{self, BenchReport};

/// Each benchmark implements this trait on its options.
pub(crate) trait Benchmark: Args + Serialize {
    /// The name on the command line.
    const NAME: &'static str;

    /// Returns a one-line description.
    fn title(&self) -> String;

    /// Measures and adds the results to the report. Results from before an error are kept.
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()>;
}

/// A benchmark on the command line.
#[derive(Debug, Args)]
pub(crate) struct BenchCommand<B: Args> {
    #[command(flatten)]
    benchmark: B,
    /// Writes all figures to this file, as JSON, instead of target/benchmarks.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Writes the page with the charts to this file instead of target/benchmarks.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Measures this binary instead of target/dist/tombolo.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

#[derive(Debug)]
pub(crate) struct BenchRun {
    pub(crate) binary: Binary,
    pub(crate) report: BenchReport,
    folder: TempDir,
}

#[derive(Debug)]
pub(crate) struct FinishedRun {
    /// The results, including any failure.
    pub(crate) report: BenchReport,
    /// The error that ended the measurement, if any.
    pub(crate) measured: anyhow::Result<()>,
}

impl BenchRun {
    /// Returns the temporary data folder, which is on the measured disk.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }
}

impl<B: Benchmark> BenchCommand<B> {
    /// Runs the benchmark, then prints and writes its report. Fails only in setup or output; the returned
    /// value holds any measurement error.
    pub(crate) async fn run(&self) -> anyhow::Result<FinishedRun> {
        self.check_files()?;
        let binary = Binary::find(self.binary.as_deref())?;
        let prefix = format!("tombolo-{}-", B::NAME);
        let folder = tempfile::Builder::new().prefix(&prefix).tempdir_in(binary::target_dir()?)?;
        let circumstances = RunMetadata::now(&binary, folder.path());
        let report =
            BenchReport::new(B::NAME, &self.benchmark.title(), circumstances, &self.benchmark)?;
        report::show(&report.head())?;
        let mut run = BenchRun { binary, report, folder };
        let measured = self.benchmark.measure(&mut run).await;
        if let Err(error) = &measured {
            run.report.fail(error);
        }
        let shown = report::show(&run.report);
        run.report.write(self.json.as_deref(), self.html.as_deref())?;
        shown?;
        Ok(FinishedRun { report: run.report, measured })
    }

    /// Refuses unwritable output files before the measurement starts.
    fn check_files(&self) -> anyhow::Result<()> {
        let named = [&self.json, &self.html].map(Option::as_ref);
        if let [Some(json), Some(html)] = named
            && json == html
        {
            bail!("--json and --html name the same file: {}", json.display());
        }
        for file in named.into_iter().flatten() {
            check_file(file).with_context(|| format!("cannot write {}", file.display()))?;
        }
        Ok(())
    }
}

/// Checks that `file` is writable, without changing it.
pub(crate) fn check_file(file: &Path) -> io::Result<()> {
    if file.exists() {
        return File::options().append(true).open(file).map(drop);
    }
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
    tempfile::tempfile_in(folder.unwrap_or(Path::new("."))).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::GoalThreshold;

    #[derive(Debug, Args, Serialize)]
    struct BreaksOff {}

    impl Benchmark for BreaksOff {
        const NAME: &'static str = "breaks-off";

        fn title(&self) -> String {
            "One that ends half way".to_owned()
        }

        async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
            run.report.add_goal("p50 ms", GoalThreshold::AtMost(3.0), 0.5);
            bail!("the disk is gone")
        }
    }

    #[test]
    fn files_that_cannot_be_written_are_refused_before_anything_is_measured() {
        let folder = tempfile::tempdir().unwrap();
        let (there, absent) = (folder.path().join("a"), folder.path().join("absent/a"));
        let refused = |json: &Path, html: &Path| {
            let files = [json, html].map(|file| Some(file.to_owned()));
            let [json, html] = files;
            let command = BenchCommand { benchmark: BreaksOff {}, json, html, binary: None };
            command.check_files().map_err(|error| error.to_string())
        };
        assert!(refused(&there, &absent).unwrap_err().contains("absent/a"));
        assert!(refused(folder.path(), &there).unwrap_err().contains("cannot write"));
        assert!(refused(&there, &there).unwrap_err().contains("the same file"));
        assert_eq!(refused(&there, &folder.path().join("b")), Ok(()));
        // Nothing was left there.
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
    }

    #[test]
    fn a_failed_run_reports_its_results_and_error() {
        let folder = tempfile::tempdir().unwrap();
        let [json, html] = ["a.json", "a.html"].map(|file| folder.path().join(file));
        let binary = std::env::current_exe().unwrap();
        let command = BenchCommand {
            benchmark: BreaksOff {},
            json: Some(json.clone()),
            html: Some(html.clone()),
            binary: Some(binary),
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let done = runtime.block_on(command.run()).unwrap();
        assert_eq!(done.measured.unwrap_err().to_string(), "the disk is gone");
        let written = BenchReport::read(&json).unwrap();
        assert_eq!(written.goals, done.report.goals);
        assert_eq!(written.goals.len(), 1);
        assert!(written.to_string().contains("\nFailed\nthe disk is gone\n"), "{written}");
        assert!(std::fs::read_to_string(html).unwrap().contains("the disk is gone"));
    }
}
