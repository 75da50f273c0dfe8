//! Runs a benchmark with the binary under test and a temporary folder. A failed run is reported too.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use serde::Serialize;
use tempfile::TempDir;
use tombolo_harness::Tether;

use crate::binary::{self, Binary};
use crate::machine::RunMetadata;
use crate::report::{self, BenchReport};

/// Each benchmark implements this trait on its options.
pub(crate) trait Benchmark: Args + Serialize {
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
    /// Measures this binary instead of target/dist/tombolo.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Only checks that the benchmark works, which a debug build can do too. The report cannot be published.
    #[arg(long)]
    smoke: bool,
}

#[derive(Debug)]
pub(crate) struct BenchRun {
    pub(crate) site: BenchSite,
    pub(crate) report: BenchReport,
}

/// A binary, and a folder for its data on the measured disk. The folder is removed with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct BenchSite {
    pub(crate) binary: Rc<Binary>,
    /// A program and its arguments, under which the servers run. Usually empty.
    pub(crate) launcher: Vec<String>,
    folder: Rc<TempDir>,
}

#[derive(Debug)]
pub(crate) struct FinishedRun {
    /// The results, including any failure.
    pub(crate) report: BenchReport,
    /// The error that ended the measurement, if any.
    pub(crate) measured: anyhow::Result<()>,
}

impl BenchSite {
    pub(crate) fn nested(&self) -> anyhow::Result<Self> {
        Ok(Self { folder: TempDir::new_in(self.folder())?.into(), ..self.clone() })
    }

    /// Builds a command that runs `server` under the launcher.
    pub(crate) fn command(&self, tether: Tether, server: &Path) -> Command {
        let [launcher, arguments @ ..] = &*self.launcher else { return tether.command(server) };
        let mut command = tether.command(launcher);
        command.args(arguments).arg(server);
        command
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }
}

impl<B: Benchmark> BenchCommand<B> {
    /// Runs the benchmark, then prints and writes its report. Fails only in setup or output; the returned
    /// value holds any measurement error.
    pub(crate) async fn run(&self, name: &str, title: &str) -> anyhow::Result<FinishedRun> {
        if cfg!(debug_assertions) && !self.smoke {
            bail!("cannot measure with a debug build; run with --release");
        }
        self.json.as_deref().map_or(Ok(()), check_file)?;
        let binary = Binary::find(self.binary.as_deref())?;
        let prefix = format!("tombolo-{name}-");
        let folder = tempfile::Builder::new().prefix(&prefix).tempdir_in(binary::target_dir()?)?;
        // PostgreSQL may run as another user.
        fs::set_permissions(&folder, Permissions::from_mode(0o711))?;
        let circumstances = RunMetadata::now(&binary, folder.path())?;
        let report = BenchReport::new(name, title, circumstances, &self.benchmark)?;
        report::show(&report.head())?;
        let site = BenchSite { binary: binary.into(), launcher: Vec::new(), folder: folder.into() };
        let mut run = BenchRun { site, report };
        run.report.surroundings.sample().await?;
        let measured = self.benchmark.measure(&mut run).await;
        if let Err(error) = &measured {
            run.report.fail(error);
        } else if self.smoke {
            run.report.fail(&anyhow!("the benchmark works, but --smoke gives no valid figures"));
        }
        let shown = report::show(&run.report);
        run.report.write(self.json.as_deref())?;
        shown?;
        Ok(FinishedRun { report: run.report, measured })
    }
}

/// Checks that `file` is writable, without changing it.
pub(crate) fn check_file(file: &Path) -> anyhow::Result<()> {
    let opened = if file.exists() {
        File::options().append(true).open(file)
    } else {
        tempfile::tempfile_in(file.with_file_name("."))
    };
    opened.map(drop).with_context(|| format!("cannot write {}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::GoalThreshold;

    #[derive(Debug, Args, Serialize)]
    struct BreaksOff {}

    impl Benchmark for BreaksOff {
        async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
            run.report.add_goal("p50 ms", GoalThreshold::AtMost(3.0), 0.5);
            anyhow::bail!("the disk is gone")
        }
    }

    #[derive(Debug, Args, Serialize)]
    struct Succeeds {}

    impl Benchmark for Succeeds {
        async fn measure(&self, _: &mut BenchRun) -> anyhow::Result<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_debug_build_gives_no_report_that_could_be_published() {
        let folder = tempfile::tempdir().unwrap();
        let run = async |smoke| {
            let json = Some(folder.path().join("a.json"));
            let binary = std::env::current_exe().ok();
            BenchCommand { benchmark: Succeeds {}, json, binary, smoke }.run("a", "").await
        };
        assert_eq!(run(false).await.is_err(), cfg!(debug_assertions));
        let done = run(true).await.unwrap();
        done.measured.unwrap();
        assert!(done.report.has_failed());
    }

    #[test]
    fn files_that_cannot_be_written_are_refused_before_anything_is_measured() {
        let folder = tempfile::tempdir().unwrap();
        check_file(&folder.path().join("absent/a")).unwrap_err();
        check_file(folder.path()).unwrap_err();
        check_file(&folder.path().join("a")).unwrap();
        // Nothing was left there.
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
    }

    #[tokio::test]
    async fn a_failed_run_reports_its_results_and_error() {
        let folder = tempfile::tempdir().unwrap();
        let json = folder.path().join("a.json");
        let binary = std::env::current_exe().ok();
        let command =
            BenchCommand { benchmark: BreaksOff {}, json: Some(json.clone()), binary, smoke: true };
        let done = command.run("a", "").await.unwrap();
        assert_eq!(done.measured.unwrap_err().to_string(), "the disk is gone");
        let written = BenchReport::read(&json).unwrap();
        assert_eq!(written.goals, done.report.goals);
        assert_eq!(written.goals.len(), 1);
        assert!(written.to_string().contains("\nFailed\nthe disk is gone\n"), "{written}");
    }
}
