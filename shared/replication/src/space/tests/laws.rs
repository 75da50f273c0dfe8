//! Seeded sequences of commands keep the laws of the list.

use std::collections::BTreeSet;

use super::*;

const REGIONS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Draws a command. A report may be of any earlier state in `reports`.
fn draw(
    cluster: &ListedCluster,
    reports: &[(SpaceId, SpaceCopy)],
    seed: u8,
    step: u8,
) -> SpaceCommand {
    let [kind, space, set, one, age, ..] = blake3::hash(&[seed, step]).as_bytes().map(usize::from);
    let space = ["s", "t"][space % 2];
    let one = REGIONS[one % REGIONS.len()];
    let regions: Vec<_> =
        (0..REGIONS.len()).filter(|bit| set & (1 << bit) != 0).map(|bit| REGIONS[bit]).collect();
    match kind % 16 {
        0 => SpaceCommand::Drop { name: name(space), condition: SpaceCondition::Always },
        1 => SpaceCommand::Lose(region(one)),
        2 => cluster.put_command(space, witnessed(&regions.join(" "), one)),
        3..9 => cluster.put_command(space, goal(&regions.join(" "))),
        _ => SpaceCommand::Finish(reports.iter().rev().skip(age % 24).take(3).copied().collect()),
    }
}

/// Returns true if `command` may move a copy from `before` to the state `after`.
fn allows(command: &SpaceCommand, id: SpaceId, before: SpaceCopy, after: CopyState) -> bool {
    match command {
        SpaceCommand::Put { .. } if before.state.has_ended() => after == CopyState::Joining,
        SpaceCommand::Put { .. } => before.state.stays() && after == CopyState::Leaving,
        SpaceCommand::Drop { .. } => before.state.runs() && after == CopyState::Erasing,
        SpaceCommand::Finish(reports) => {
            reports.contains(&(id, before)) && before.state.after_report() == Some(after)
        }
        SpaceCommand::Lose(lost) => before.region == *lost && after == CopyState::Lost,
    }
}

#[test]
fn no_sequence_of_commands_loses_a_copy_or_the_last_member() {
    let mut states = BTreeSet::new();
    for seed in 0..40 {
        let mut cluster = ListedCluster::new();
        let mut reports = Vec::new();
        for step in 0..100 {
            let place = format!("seed {seed}, step {step}");
            let before = cluster.clone();
            let command = draw(&cluster, &reports, seed, step);
            cluster.run(&command).ok();
            assert_ne!(cluster.run(&command), Ok(true), "{place}");
            assert_eq!(before.joined(&cluster), cluster.catalog, "{place}");
            reports.extend(cluster.reports());
            for earlier in &before.catalog.spaces().all {
                let space = cluster.catalog.spaces().get(earlier.id).unwrap();
                assert_eq!(space.serving().next().is_none(), space.is_dropped, "{place}");
                assert_eq!(
                    space.witness.and_then(|witness| space.live_copy(witness)),
                    None,
                    "{place}"
                );
                for copy in &earlier.copies {
                    let next = space.copy(copy.region).unwrap();
                    assert!(
                        next == *copy || allows(&command, space.id, *copy, next.state),
                        "{place}"
                    );
                    states.insert(next.state.name());
                }
            }
        }
        cluster.report_all();
        cluster.report_all();
        assert_eq!(cluster.reports(), [], "seed {seed}");
    }
    assert_eq!(states.len(), CopyState::ALL.len());
}
