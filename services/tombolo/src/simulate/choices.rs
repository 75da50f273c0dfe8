//! Each flag of a random world fixes one choice of its plan. The seed makes the others.

use tombolo_simulation::{FixedChoices, Workload as W};

use crate::cli::Simulate;

/// Returns the flag that names the workloads, with those, if one is set.
fn workloads(arguments: &Simulate) -> Option<(&'static str, &'static [W])> {
    let flags: [(bool, &str, &[W]); 8] = [
        (arguments.swarm, "--swarm", FixedChoices::NONE.workloads),
        (arguments.strategies, "--strategies", &[W::Strategies, W::Outage]),
        (
            arguments.application,
            "--application",
            &[W::Application, W::LostHome, W::Pruning, W::Caches],
        ),
        (arguments.stock, "--stock", &[W::Stock]),
        (arguments.devices, "--devices", &[W::Devices]),
        (arguments.snapshots, "--snapshots", &[W::Snapshots]),
        (arguments.retries, "--retries", &[W::Retries]),
        (arguments.failovers, "--failovers", &[W::Failovers]),
    ];
    flags.into_iter().find_map(|(is_set, flag, workloads)| is_set.then_some((flag, workloads)))
}

/// Returns the choices that the flags fix, or `None` if they ask for no random world.
pub(super) fn fixed(arguments: &Simulate) -> Option<FixedChoices> {
    let named = workloads(arguments).map(|(_, workloads)| workloads);
    (named.is_some() || arguments.databases || arguments.archives).then(|| FixedChoices {
        workloads: named.unwrap_or(FixedChoices::NONE.workloads),
        has_databases: arguments.databases,
        has_archives: arguments.archives,
    })
}

/// Returns the flags that fix a world's choices, as they are typed on the command line.
pub(super) fn flags(arguments: &Simulate) -> String {
    let flags = [
        workloads(arguments).map(|(flag, _)| flag),
        arguments.databases.then_some("--databases"),
        arguments.archives.then_some("--archives"),
    ];
    flags.into_iter().flatten().collect::<Vec<_>>().join(" ")
}
