//! Directed worlds reach the states that random ones seldom do, and show the planted bugs.

use std::io::{self, Write as _};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tombolo_simulation::{Bug, Coverage, HuntResult, Scenario, direct, hunt};

use super::{brief, cores, count_bar};
use crate::cli::Simulate;
use crate::output::{Grid, LossyStdout};

/// Runs the scenarios of the chosen workload, and adds their counts to `coverage`. Returns true if each has
/// reached its goal and broken nothing.
pub(super) fn scenarios(arguments: &Simulate, coverage: &mut Coverage) -> io::Result<bool> {
    let mut all = true;
    for scenario in Scenario::all().filter(|it| it.has_strategies() == arguments.strategies) {
        let (summary, missed) = direct(scenario, arguments.seed);
        coverage.add(&summary.coverage);
        let broken = summary.failed.first().map(|it| (it.seed, it.violation.to_string()));
        let missed =
            missed.map(|goal| (arguments.seed, format!("no world reached the goal: {goal}")));
        if let Some((seed, why)) = broken.or(missed) {
            all = false;
            let name = scenario.name;
            writeln!(LossyStdout, "{name}: {why}")?;
            writeln!(
                LossyStdout,
                "to reproduce: tombolo simulate --seed {seed} --scenario {name:?} --tell"
            )?;
        }
    }
    Ok(all)
}

/// Hunts the bugs that this binary can plant. Returns true if each was found.
pub(super) fn planted_bugs(arguments: &Simulate, seeds: &Range<u64>) -> io::Result<bool> {
    let mut grid = Grid::new(["INJECTED BUG", "WORLDS", "DETECTED BY", "DETAIL"]);
    let mut all = true;
    for (bug, caught) in &hunt_in_parallel(arguments, seeds) {
        let (by, how) = if let Some(failed) = &caught.by {
            (format!("{:?}", failed.violation.invariant), brief(&failed.violation.detail))
        } else {
            all = false;
            ("not detected".to_owned(), String::new())
        };
        grid.row([bug.name().to_owned(), caught.worlds.to_string(), by, how]);
    }
    let mut out = LossyStdout;
    grid.write(&mut out)?;
    writeln!(
        out,
        "{}",
        if all {
            "all injected bugs were detected"
        } else {
            "some injected bugs were not detected"
        }
    )?;
    Ok(all)
}

fn hunt_in_parallel(arguments: &Simulate, seeds: &Range<u64>) -> Vec<(Bug, HuntResult)> {
    let bugs: Vec<_> = Bug::ALL.iter().filter(|bug| bug.is_outside_region()).copied().collect();
    let bar = count_bar(bugs.len() as u64, "injected bugs checked");
    let next = AtomicUsize::new(0);
    let caught = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs.map_or_else(cores, usize::from) {
            scope.spawn(|| {
                while let Some(bug) = bugs.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let found = (*bug, hunt(*bug, seeds.clone()));
                    caught.lock().push(found);
                    bar.inc(1);
                }
            });
        }
    });
    bar.finish_and_clear();
    let mut caught = caught.into_inner();
    caught.sort_by_key(|(bug, _)| *bug);
    caught
}
