//! The `ratios` benchmark judges all goals for Tombolo's speed and size.
//!
//! Each benchmark defines its own goals. This one runs them in sequence with short options, and fails unless
//! every goal is met.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use clap::{Args, Parser as _};
use serde::Serialize;

use crate::report::{self, PerformanceGoal};
use crate::run::{BenchRun, Benchmark, FinishedRun};
use crate::{BenchAction, BenchCli};

/// These runs depend most on the machine's speed, which varies within minutes.
const WRITE: &str = "write --connections 1,64 --seconds 3 --rounds 2";
const LATENCY: &str = "latency";
const REDIS: &str = "peers --stores redis --rounds 8 --warm-up-seconds 0 --only-goals";
/// One round of `heal`, without its goal for memory.
const DRAIN: &str = "heal --linked-writes 1000 --seconds 4";
/// The command lines to run. Sensitive ones run three times and are judged together. Round counts are even,
/// so both orders of the sides occur equally often.
const RUNS: [&str; 28] = [
    WRITE,
    LATENCY,
    REDIS,
    "documents --parts times --apart",
    "heal",
    "strategies --only-goals",
    "reactions",
    "sets --rounds 4",
    "application",
    "wire --rounds 6",
    "security",
    "archive",
    "peers --stores postgres,pouchdb --rounds 2 --only-goals",
    WRITE,
    LATENCY,
    REDIS,
    "growth --items 10000,1000000,10000000 --updates 10 --rounds 10 --only-goals",
    DRAIN,
    "batches",
    "redis",
    "instructions",
    "scans",
    "filters",
    "idle",
    DRAIN,
    WRITE,
    LATENCY,
    REDIS,
];

/// The runs of `--only scale`.
const SCALE: [&str; 7] = [
    "growth --items 10000,10000000 --updates 0 --rounds 10 --only-goals",
    "batches",
    DRAIN,
    "scans",
    DRAIN,
    "idle",
    DRAIN,
];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// Runs only the benchmarks whose names begin with this. `scale` selects the goals for large sizes.
    #[arg(long, value_name = "NAME", default_value = "")]
    only: String,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let lines = lines(&self.only)?;
        let mut failures = Vec::new();
        for line in lines {
            run.report.surroundings.sample().await?;
            report::progress(&format!("== {line}"));
            let measured = match measure(line, run).await {
                Ok(FinishedRun { report, measured }) => {
                    gather(&mut run.report.goals, report.goals);
                    run.report.surroundings.add(report.surroundings);
                    measured
                }
                Err(error) => Err(error),
            };
            failures.extend(measured.err().map(|error| format!("{line}: {error:#}")));
        }
        conclude(&run.report.goals, &failures)
    }
}

/// Selects the command lines that start with `only`.
fn lines(only: &str) -> anyhow::Result<Vec<&'static str>> {
    if only == "scale" {
        return Ok(SCALE.into());
    }
    let lines: Vec<_> = RUNS.into_iter().filter(|line| line.starts_with(only)).collect();
    if lines.is_empty() {
        let names: BTreeSet<_> = RUNS.iter().filter_map(|line| line.split(' ').next()).collect();
        let names = Vec::from_iter(names).join(", ");
        bail!("no benchmark with goals matches `{only}`; use scale, or one of: {names}");
    }
    Ok(lines)
}

/// Merges new results into `goals` by name.
pub(crate) fn gather(goals: &mut Vec<PerformanceGoal>, found: Vec<PerformanceGoal>) {
    for found in found {
        match goals.iter_mut().find(|goal| goal.name == found.name) {
            Some(goal) => goal.join(&found),
            None => goals.push(found),
        }
    }
}

/// Runs a benchmark on the same binary.
pub(crate) async fn measure(line: &str, run: &BenchRun) -> anyhow::Result<FinishedRun> {
    let binary = run.site.binary.path.to_str().context("the binary's path is not valid UTF-8")?;
    let words = ["ratios"].into_iter().chain(line.split(' ')).chain(["--binary", binary]);
    let BenchAction::Measure(benchmark) = BenchCli::try_parse_from(words)?.action else {
        bail!("`{line}` is not a benchmark")
    };
    // A recursive future must be boxed.
    Box::pin(benchmark.run()).await
}

/// Fails if a benchmark failed or a goal is not met.
fn conclude(goals: &[PerformanceGoal], failures: &[String]) -> anyhow::Result<()> {
    let open = goals.iter().filter(|goal| !goal.is_satisfied()).count();
    let open = (open > 0).then(|| format!("goals that are not met: {open}"));
    let reasons: Vec<String> = failures.iter().cloned().chain(open).collect();
    if !reasons.is_empty() {
        bail!("{}", reasons.join("\n"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::*;
    use crate::publish::PublishedPart;
    use crate::report::GoalThreshold;

    #[test]
    fn all_that_is_run_can_be_run_by_hand() {
        let script = include_str!("../../ops/build").split_once("TRAINING=(").unwrap().1;
        let training = script.split_once(')').unwrap().0.split('\'').skip(1).step_by(2);
        let published = PublishedPart::value_variants().iter().flat_map(|part| part.runs());
        for line in RUNS.into_iter().chain(SCALE).chain(published.copied()).chain(training) {
            let words = ["ratios"].into_iter().chain(line.split(' '));
            let parsed = BenchCli::try_parse_from(words).map(|cli| cli.action);
            assert!(matches!(parsed, Ok(BenchAction::Measure(_))), "{line}: {parsed:?}");
        }
    }

    #[test]
    fn one_is_run_by_its_name_and_a_mistaken_name_is_refused() {
        assert_eq!(lines("").unwrap(), RUNS);
        assert_eq!(lines("heal").unwrap(), ["heal", DRAIN, DRAIN]);
        let refusal = lines("Heal").unwrap_err().to_string();
        assert!(
            refusal.contains(
                "one of: application, archive, batches, documents, filters, growth, heal,"
            ),
            "{refusal}"
        );
    }

    #[test]
    fn a_repeated_goal_is_reported_once() {
        let goal =
            |name, figure| PerformanceGoal::new(name, GoalThreshold::AtMost(3.0), Some(figure));
        let mut goals = vec![goal("p50", 2.0), goal("p99", 9.0)];
        gather(&mut goals, vec![goal("drain", 1.0), goal("p50", 4.0)]);
        let reported: Vec<_> = goals.iter().map(|goal| (&*goal.name, goal.figure)).collect();
        assert_eq!(reported, [("p50", Some(3.0)), ("p99", Some(9.0)), ("drain", Some(1.0))]);
    }

    #[test]
    fn success_requires_every_goal() {
        let goal = |figure| PerformanceGoal::new("p50 ms", GoalThreshold::AtMost(3.0), figure);
        conclude(&[goal(Some(3.0))], &[]).unwrap();
        let failed = |goals: &[PerformanceGoal], failures: &[&str]| {
            let failures: Vec<String> = failures.iter().map(ToString::to_string).collect();
            conclude(goals, &failures).unwrap_err().to_string()
        };
        assert_eq!(failed(&[goal(Some(3.1))], &[]), "goals that are not met: 1");
        assert_eq!(failed(&[goal(None)], &[]), "goals that are not met: 1");
        assert_eq!(failed(&[goal(Some(1.0))], &["heal: no disk"]), "heal: no disk");
    }
}
