//! Runs the tour's steps against its cluster, prints them, and fails at the first wrong result.

use std::env;
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::step::{City, Step, StepResult, Verdict};
use super::transcript::Transcript;
use super::{RETRY_INTERVAL, TIMEOUT, latency};
use crate::demo::plan::DemoRegion;
use crate::demo::test_cluster::TestCluster;
use crate::demo::walkthrough;

/// It has no `Debug`, because its cluster has none.
pub(super) struct Runner {
    cluster: TestCluster,
    pub(super) transcript: Transcript,
}

impl Runner {
    pub(super) fn new(cluster: TestCluster, transcript: Transcript) -> Self {
        Self { cluster, transcript }
    }

    pub(super) fn region(&self, city: City) -> &DemoRegion {
        &self.cluster.regions()[city as usize]
    }

    /// Runs and prints `step`. It repeats the command until the result is right, or wrong for good, or the
    /// time is up.
    pub(super) async fn show(&self, step: &Step) -> anyhow::Result<()> {
        let url = walkthrough::url_option(self.region(step.city));
        let command_line = step.command_line(&walkthrough::program()) + &url;
        Transcript::command(&step.city.to_string(), &command_line)?;

        let began = Instant::now();
        let mut is_repeated = false;
        let (result, verdict) = loop {
            let result = self.execute(step).await.context("cannot run a command of the tour")?;
            let verdict = step.expected.judge(&result);
            if verdict != Verdict::NotYet || began.elapsed() >= TIMEOUT {
                break (result, verdict);
            }
            is_repeated = true;
            tokio::time::sleep(RETRY_INTERVAL).await;
        };

        Transcript::result(&result.text)?;
        if is_repeated {
            Transcript::result(&format!("[repeated for {:.1} s]", began.elapsed().as_secs_f64()))?;
        }
        ensure!(
            verdict == Verdict::Right,
            "wrong result: `{command_line}` should {}, but it printed: {}",
            step.expected,
            result.text.trim_end()
        );
        Ok(())
    }

    /// Prints and returns the milliseconds that a write to `table` takes in `city`.
    pub(super) async fn time_write(&self, city: City, table: &str) -> anyhow::Result<f64> {
        let time = latency::of_write(self.region(city).api, table).await?;
        let time_ms = time.as_secs_f64() * 1e3;
        Transcript::result(&format!("[such a write takes {time_ms:.1} ms]"))?;
        Ok(time_ms)
    }

    /// Pauses both links of `city`.
    pub(super) async fn cut_off(&self, city: City) -> anyhow::Result<()> {
        self.change_links(city, "pause").await
    }

    /// Resumes both links of `city`, and waits until all regions have the same data.
    pub(super) async fn reconnect(&mut self, city: City) -> anyhow::Result<()> {
        self.change_links(city, "resume").await?;
        self.converge().await?;
        Transcript::result("[all regions now have the same data]")
    }

    /// Waits until all regions have the same data.
    pub(super) async fn converge(&mut self) -> anyhow::Result<()> {
        self.cluster.converge(TIMEOUT).await.context("the regions did not converge")
    }

    async fn change_links(&self, city: City, verb: &str) -> anyhow::Result<()> {
        for peer in City::ALL.into_iter().filter(|peer| *peer != city) {
            self.show(&city.runs(format!("links {verb} {}", self.region(peer).name))).await?;
        }
        Ok(())
    }

    async fn execute(&self, step: &Step) -> anyhow::Result<StepResult> {
        // The caller's variables may name a real cluster.
        let environment =
            env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(b"TOMBOLO_"));
        let mut child = Command::new(env::current_exe()?)
            .args(step.arguments())
            .arg(format!("--url={}", self.region(step.city).api))
            .env_clear()
            .envs(environment)
            // The commands keep their sessions in files.
            .current_dir(self.cluster.directory())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let (Some(mut pipe), Some(input)) = (child.stdin.take(), step.input) {
            pipe.write_all(input.as_bytes()).await?;
        }
        let output = child.wait_with_output().await?;
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        Ok(StepResult { is_success: output.status.success(), text })
    }
}
