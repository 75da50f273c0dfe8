//! The `devices` benchmark runs `benchmarks/devices/run`, and makes a report of its figures.

use std::fs;
use std::process::Command;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;

use crate::binary::workspace;
use crate::report::ReportTable;
use crate::run::{BenchRun, Benchmark};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The options of benchmarks/devices/run.
    #[arg(last = true)]
    options: Vec<String>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let file = run.site.folder().join("figures.json");
        let mut command = Command::new(workspace().join("benchmarks/devices/run"));
        command.args(&self.options).arg("--json").arg(&file);
        // A missed goal fails the script too, but only right results give a file.
        let status = command.env("TOMBOLO_BIN", &run.site.binary.path).status()?;
        let figures = fs::read(file).with_context(|| format!("the script failed: {status}"))?;
        let mut table = ReportTable::new("", [("median", 0)]);
        for (name, figure) in serde_json::from_slice::<Vec<(String, f64)>>(&figures)? {
            table.push_with(name, if figure < 100.0 { 2 } else { 0 }, [figure]);
        }
        let verdict = if status.success() { "All goals are met." } else { "A goal is MISSED." };
        run.report.push("Devices", verdict, table);
        Ok(())
    }
}
