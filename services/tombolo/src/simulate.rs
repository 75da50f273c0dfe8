//! `tombolo simulate` runs seeded worlds and reports their outcomes.
//!
//! It exits with 0 if every guarantee held or every planted bug was found, with 2 on wrong usage, and with 1
//! otherwise.

mod choices;
mod directed;

use std::io::{self, Write as _};
use std::ops::Range;
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;
use tombolo_server::logging;
use tombolo_simulation::{
    CampaignSummary, FailedWorld, FaultKind, PathKind, Scenario, WorldPlan, campaign, known_seeds,
    run as run_world, shrink,
};

use crate::cli::Simulate;
use crate::output::{Grid, LossyStdout, progress};

/// The number of failing worlds that are reported in full.
const FAILURES_REPORTED_MAX: usize = 3;

/// The number of lines printed from the end of a failing world's history.
const HISTORY_LINES: usize = 60;

/// A swarm of at least this many worlds must cover every fault and path. It includes the scenarios.
const COMPLETE_FROM: u64 = 1_000;

/// A run of at least this many worlds must cover the strategies' faults and paths. It includes their scenarios.
const STRATEGIES_COMPLETE_FROM: u64 = 100;

/// A planted bug must be found within this many worlds.
const HUNT_WORLDS_MAX: u64 = 500;

pub(crate) fn run(arguments: &Simulate) -> ExitCode {
    // Silence panics. A world reports them as violations, and catches those of a database that opens on a
    // corrupted disk.
    std::panic::set_hook(Box::new(|_| {}));
    let without = match faults(&arguments.without) {
        Ok(without) => without,
        Err(unknown) => {
            let names: Vec<_> = FaultKind::ALL.iter().map(|fault| fault.name()).collect();
            logging::print_error(&anyhow::anyhow!(
                "unknown fault {unknown:?}; use one of: {}",
                names.join(", ")
            ));
            return ExitCode::from(2);
        }
    };
    let scenario = arguments.scenario.as_deref().and_then(Scenario::named);
    if let (Some(unknown), None) = (&arguments.scenario, scenario) {
        let names: Vec<_> = Scenario::all().map(|scenario| scenario.name).collect();
        let names = names.join(", ");
        logging::print_error(&anyhow::anyhow!("unknown scenario {unknown:?}; use one of: {names}"));
        return ExitCode::from(2);
    }
    let plan = |seed| {
        let mut plan = if let Some(scenario) = scenario {
            scenario.plan(seed)
        } else if let Some(fixed) = choices::fixed(arguments) {
            WorldPlan::draw(seed, fixed)
        } else {
            WorldPlan::single(seed, arguments.minutes)
        };
        plan.run_ms = arguments.run_ms.unwrap_or(plan.run_ms);
        without.iter().fold(plan, |plan, fault| plan.without(*fault))
    };
    let count = arguments.seeds.unwrap_or(if arguments.mutants { HUNT_WORLDS_MAX } else { 0 });
    let Some(end) = arguments.seed.checked_add(count) else {
        logging::print_error(&anyhow::anyhow!(
            "{count} seeds starting at {} exceed the seed limit of {}",
            arguments.seed,
            u64::MAX
        ));
        return ExitCode::from(2);
    };
    let seeds = arguments.seed..end;
    let report = if arguments.mutants {
        directed::planted_bugs(arguments, &seeds)
    } else if arguments.seeds.is_some() {
        many(arguments, seeds, &plan)
    } else {
        one(arguments, &plan(arguments.seed))
    };
    match report {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            logging::print_error(
                &anyhow::Error::new(error).context("cannot write to standard output"),
            );
            ExitCode::FAILURE
        }
    }
}

fn faults(names: &[String]) -> Result<Vec<FaultKind>, &str> {
    let find = |name: &String| FaultKind::ALL.iter().copied().find(|f| f.name() == name.trim());
    names.iter().map(|name| find(name).ok_or(name.as_str())).collect()
}

fn one(arguments: &Simulate, plan: &WorldPlan) -> io::Result<bool> {
    let mut out = LossyStdout;
    let mut plan = plan.clone();
    plan.logs_events = arguments.tell;
    let outcome = run_world(&plan);
    for line in &outcome.history {
        writeln!(out, "{line}")?;
    }
    writeln!(
        out,
        "{} regions, {} simulated, {} requests answered, {} changes, {} events",
        plan.regions,
        format_duration(Duration::from_millis(outcome.simulated_ms)),
        outcome.answered,
        outcome.changes,
        outcome.events
    )?;
    match &outcome.violation {
        None => writeln!(out, "all guarantees held")?,
        Some(violation) => writeln!(out, "guarantee violated: {violation}")?,
    }
    if let (Some(goal), None) = (&outcome.missed, &outcome.violation) {
        writeln!(out, "this seed missed the scenario's goal: {goal}")?;
    }
    writeln!(out, "trace {}", outcome.trace)?;
    Ok(outcome.violation.is_none())
}

fn many(
    arguments: &Simulate,
    seeds: Range<u64>,
    plan: &(dyn Fn(u64) -> WorldPlan + Sync),
) -> io::Result<bool> {
    let count = seeds.end - seeds.start;
    let bar = count_bar(count, "worlds, {eta} left, {msg}");
    let began = Instant::now();
    let stop = AtomicBool::new(false);
    let mut summary = CampaignSummary::default();
    let jobs = arguments.jobs.map_or_else(cores, usize::from);
    if arguments.swarm {
        bar.set_message("running regression seeds first");
        summary.merge(campaign(known_seeds().into_iter(), jobs, plan, &stop, &|_| {}));
    }
    let last = Mutex::new((Instant::now(), 0));
    let report = |summary: &CampaignSummary| {
        let mut last = last.lock();
        // Report failures at once, so that the user can follow a long run and stop it.
        for failed in &summary.failed[last.1..] {
            let found = brief(&failed.violation.to_string());
            // If standard error is closed, the final report still counts the failure.
            bar.suspend(|| writeln!(io::stderr(), "seed {}: {found}", failed.seed)).ok();
        }
        last.1 = summary.failed.len();
        if last.0.elapsed() > Duration::from_millis(100) {
            last.0 = Instant::now();
            bar.set_position(summary.worlds);
            bar.set_message(format!("{} failed", summary.failed.len()));
        }
    };
    summary.merge(campaign(seeds, jobs, plan, &stop, &report));
    bar.finish_and_clear();
    let must_cover = arguments.swarm && count >= COMPLETE_FROM
        || arguments.strategies && count >= STRATEGIES_COMPLETE_FROM;
    let scenarios_hold = !must_cover || directed::scenarios(arguments, &mut summary.coverage)?;
    print_summary(&summary, began.elapsed())?;
    let missing = if must_cover { missing(arguments, &summary) } else { Vec::new() };
    let complete = missing.is_empty();
    if !complete {
        writeln!(LossyStdout, "not covered in {count} worlds: {}", missing.join(", "))?;
    }
    for failed in summary.failed.iter().take(FAILURES_REPORTED_MAX) {
        explain(arguments, &plan(failed.seed), failed)?;
    }
    Ok(summary.failed.is_empty() && scenarios_hold && complete)
}

/// Creates a progress bar up to `count` on standard error, if that is a terminal.
fn count_bar(count: u64, what: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(&format!("{{bar:40}} {{pos}}/{{len}} {what}"));
    progress(Some(count)).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

fn cores() -> usize {
    available_parallelism().map_or(1, usize::from)
}

/// The faults and paths of the chosen workload that no world has met.
fn missing(arguments: &Simulate, summary: &CampaignSummary) -> Vec<&'static str> {
    let faults = summary.coverage.faults().filter(|(_, count)| *count == 0).map(|(f, _)| f);
    let faults = faults.filter(|fault| fault.is_strategies_only() == arguments.strategies);
    let paths = summary.coverage.paths().filter(|(_, count)| *count == 0).map(|(path, _)| path);
    let paths = paths.filter(|path| {
        !path.is_application_only() && path.is_strategies_only() == arguments.strategies
    });
    faults.map(FaultKind::name).chain(paths.map(PathKind::name)).collect()
}

fn print_summary(summary: &CampaignSummary, took: Duration) -> io::Result<()> {
    let mut out = LossyStdout;
    let mut grid = Grid::new(["INJECTED FAULT", "TIMES"]);
    summary.coverage.faults().for_each(|(fault, n)| grid.row([fault.name().into(), n.to_string()]));
    grid.write(&mut out)?;
    writeln!(out)?;
    let mut grid = Grid::new(["CODE PATH", "TIMES"]);
    summary.coverage.paths().for_each(|(path, n)| grid.row([path.name().into(), n.to_string()]));
    grid.write(&mut out)?;
    let hours = summary.simulated().as_secs_f64() / 3_600.0;
    writeln!(
        out,
        "\n{} worlds, {} failed; {hours:.1} simulated hours in {} ({:.0} per minute); {} changes, {} events",
        summary.worlds,
        summary.failed.len(),
        format_duration(took),
        hours / (took.as_secs_f64() / 60.0),
        summary.changes,
        summary.events
    )
}

/// Shrinks a failing world, and prints its history and the command that reproduces it.
fn explain(arguments: &Simulate, plan: &WorldPlan, failed: &FailedWorld) -> io::Result<()> {
    let bar = progress(None);
    bar.set_message(format!("minimizing the failure of seed {}", failed.seed));
    bar.enable_steady_tick(Duration::from_millis(100));
    let (smallest, outcome) = shrink(plan, &failed.violation);
    bar.finish_and_clear();
    let mut out = LossyStdout;
    writeln!(out, "\nseed {}: {}", failed.seed, failed.violation)?;
    let begin = outcome.history.len().saturating_sub(HISTORY_LINES);
    writeln!(
        out,
        "end of the shortest failing history ({} lines in total):",
        outcome.history.len()
    )?;
    for line in &outcome.history[begin..] {
        writeln!(out, "  {line}")?;
    }
    let left_out = FaultKind::ALL.iter().filter(|f| plan.has(**f) && !smallest.has(**f));
    let mut without: Vec<_> = left_out.map(|fault| fault.name().to_owned()).collect();
    without.extend(arguments.without.iter().cloned());
    let kind = if let Some(name) = &arguments.scenario {
        format!("--scenario {name:?}")
    } else if choices::fixed(arguments).is_some() {
        format!("{} --run-ms {}", choices::flags(arguments), smallest.run_ms)
    } else {
        format!("--minutes {}", arguments.minutes)
    };
    let without = match &*without {
        [] => String::new(),
        without => format!(" --without \"{}\"", without.join(",")),
    };
    writeln!(out, "to reproduce: tombolo simulate --seed {} {kind}{without} --tell", failed.seed)
}

fn brief(text: &str) -> String {
    const CHARS: usize = 90;
    if text.chars().count() <= CHARS {
        return text.to_owned();
    }
    text.chars().take(CHARS).chain(['…']).collect()
}

fn format_duration(time: Duration) -> String {
    let s = time.as_secs();
    match s {
        0..60 => format!("{s}.{:03} s", time.subsec_millis()),
        60..3_600 => format!("{} min {} s", s / 60, s % 60),
        _ => format!("{} h {} min", s / 3_600, s / 60 % 60),
    }
}
