//! Runs the tour's steps against its cluster, prints them, and fails at the first wrong result.

use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::step::{City, Expected, Step, StepResult, Verdict};
use super::transcript::Transcript;
use super::{RETRY_INTERVAL, TIMEOUT, latency};
use crate::demo::plan::DemoRegion;
use crate::demo::test_cluster::TestCluster;
use crate::demo::{hints, this_program_without};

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

    /// Runs `step`, and prints it with its result.
    pub(super) async fn show(&self, step: &Step) -> anyhow::Result<()> {
        Transcript::command(&step.city.to_string(), &self.command_line(step))?;
        let began = Instant::now();
        let (result, runs) = self.execute_until_decided(step).await?;
        Transcript::result(&result.text)?;
        if runs > 1 {
            let seconds = began.elapsed().as_secs_f64();
            Transcript::result(&format!("[the tour repeated this command for {seconds:.1} s]"))?;
        }
        self.check(step, &result)
    }

    /// Runs `step` without printing it, and returns its result if that is right.
    pub(super) async fn run(&self, step: &Step) -> anyhow::Result<StepResult> {
        let (result, _) = self.execute_until_decided(step).await?;
        self.check(step, &result)?;
        Ok(result)
    }

    /// Returns the milliseconds that a write to `table` takes in `city`.
    pub(super) async fn time_write(&self, city: City, table: &str) -> anyhow::Result<f64> {
        let time = latency::of_write(self.region(city), table).await?;
        Ok(time.as_secs_f64() * 1e3)
    }

    /// Prints and returns the milliseconds that a write to `table` takes in `city`.
    pub(super) async fn show_write_time(&self, city: City, table: &str) -> anyhow::Result<f64> {
        let time_ms = self.time_write(city, table).await?;
        Transcript::result(&format!("[such a write takes {time_ms:.1} ms]"))?;
        Ok(time_ms)
    }

    /// Pauses the link between `city` and `peer`.
    pub(super) async fn cut(&self, city: City, peer: City) -> anyhow::Result<()> {
        self.show(&city.runs(format!("links pause {}", self.region(peer).name))).await
    }

    /// Pauses both links of `city`.
    pub(super) async fn cut_off(&self, city: City) -> anyhow::Result<()> {
        for peer in city.peers() {
            self.cut(city, peer).await?;
        }
        Ok(())
    }

    /// Resumes both links of `city`, and waits until all regions have the same data.
    pub(super) async fn reconnect(&mut self, city: City) -> anyhow::Result<()> {
        for peer in city.peers() {
            self.show(&city.runs(format!("links resume {}", self.region(peer).name))).await?;
        }
        self.converge().await?;
        Transcript::result("[the tour waited until all regions had the same data]")
    }

    /// Makes sure that Virginia leads `tables`, and that all regions have the same data. If the machine has stalled
    /// for some seconds, the tables have already failed over.
    pub(super) async fn restore_leader(&mut self, tables: &[&str]) -> anyhow::Result<()> {
        for table in tables {
            let move_back = City::Virginia.runs(format!("failover {table} --to us-east"));
            self.run(&move_back.expecting(Expected::EventualOutput("…us-east…serving  - …")))
                .await?;
        }
        self.converge().await
    }

    /// Waits until all regions have the same data.
    pub(super) async fn converge(&mut self) -> anyhow::Result<()> {
        self.cluster.converge(TIMEOUT).await.context("the regions did not converge")
    }

    fn command_line(&self, step: &Step) -> String {
        let url = hints::url_option(self.region(step.city));
        step.command_line(&hints::program()) + &url
    }

    fn check(&self, step: &Step, result: &StepResult) -> anyhow::Result<()> {
        ensure!(
            step.expected.judge(result) == Verdict::Right,
            "wrong result: `{}` should {}, but it printed: {}",
            self.command_line(step),
            step.expected,
            result.text.trim_end()
        );
        Ok(())
    }

    /// Repeats the command until its result is right, or wrong for good, or the time is up. Returns the last
    /// result, and the number of runs.
    async fn execute_until_decided(&self, step: &Step) -> anyhow::Result<(StepResult, u32)> {
        let deadline = Instant::now() + TIMEOUT;
        let mut runs = 1;
        loop {
            let result = self.execute(step).await.context("cannot run a command of the tour")?;
            if step.expected.judge(&result) != Verdict::NotYet || Instant::now() >= deadline {
                return Ok((result, runs));
            }
            runs += 1;
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn execute(&self, step: &Step) -> anyhow::Result<StepResult> {
        // The caller's variables may name a real cluster.
        let mut child = Command::from(this_program_without("TOMBOLO_")?)
            .args(step.arguments())
            .arg(format!("--url={}", self.region(step.city).api))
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
