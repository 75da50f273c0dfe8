//! Directed worlds reach the states that random ones seldom do, and show the planted bugs.

use std::io::{self, Write as _};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use tombolo_simulation::{Coverage, HuntResult, Mutant, Scenario, direct, hunt_mutant};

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

pub(super) fn mutants(arguments: &Simulate, seeds: &Range<u64>) -> io::Result<bool> {
    let mut grid = Grid::new(["INJECTED BUG", "WORLDS", "DETECTED BY", "DETAIL"]);
    let mut all = true;
    for (mutant, caught) in &find_mutants(arguments, seeds) {
        let (by, how) = if let Some(failed) = &caught.by {
            (format!("{:?}", failed.violation.invariant), brief(&failed.violation.detail))
        } else {
            all = false;
            ("not detected".to_owned(), String::new())
        };
        grid.row([mutant.name().to_owned(), caught.worlds.to_string(), by, how]);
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

/// Searches for all planted bugs in parallel.
fn find_mutants(arguments: &Simulate, seeds: &Range<u64>) -> Vec<(Mutant, HuntResult)> {
    let bar = count_bar(Mutant::ALL.len() as u64, "injected bugs checked");
    let next = AtomicUsize::new(0);
    let caught = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs.map_or_else(cores, usize::from) {
            scope.spawn(|| {
                while let Some(mutant) = Mutant::ALL.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let found = (*mutant, hunt_mutant(*mutant, seeds.clone()));
                    caught.lock().push(found);
                    bar.inc(1);
                }
            });
        }
    });
    bar.finish_and_clear();
    let mut caught = caught.into_inner();
    caught.sort_by_key(|(mutant, _)| *mutant);
    caught
}
