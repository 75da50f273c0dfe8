//! Voters that are put back, and promotions behind a cut, split the group. It mends itself once all are reachable.

use tombolo_causality::VersionVector;

use crate::cluster::{Cluster, name};
use crate::faults::{Random, heal, random_step};

/// Heals the cluster, and asserts that it has one history, with every change that a region has applied.
fn assert_mends(cluster: &mut Cluster, case: &str) {
    let mut applied = VersionVector::new();
    for region in &cluster.regions {
        applied.join(&region.applied);
    }
    heal(cluster);
    assert!(cluster.members.clone().into_iter().all(|at| cluster.agrees(at)), "{case}");
    cluster.run(1);
    let state = |at: usize| {
        let status = &cluster.regions[at].status;
        let snapshot = status.snapshot.as_ref().unwrap();
        (status.leadership, snapshot.index, snapshot.frontier.clone(), snapshot.seats.clone())
    };
    let count = cluster.regions.len();
    assert!((0..count).all(|at| state(at) == state(0)), "{case}");
    assert!(state(0).2.descends(&applied), "{case}");
    assert_eq!(cluster.voters(0).len(), if count < 3 { 1 } else { count }, "{case}");
}

/// Lets r1 elect r0, puts it back, and lets it elect r2 in the same term. Each side agrees on some changes.
fn split_term(first_changes: usize, second_changes: usize) -> Cluster {
    let mut cluster = Cluster::new(3, 0);
    cluster.may_split = true;
    assert!(cluster.agrees(0));
    let images = [0, 1, 2].map(|at| cluster.image(at));
    (0..3).for_each(|at| cluster.kill(at));
    for (leader, changes) in [(0, first_changes), (2, second_changes)] {
        cluster.put_back(1, &images[1]);
        cluster.start(1);
        cluster.start(leader);
        cluster.elect(leader);
        assert!((0..changes).all(|_| cluster.agrees(leader)));
        cluster.regions[leader].pause();
    }
    for at in [0, 2] {
        cluster.regions[at].resume();
    }
    let leadership = |at: usize| cluster.regions[at].status.leadership.unwrap();
    assert_eq!((leadership(0).leader, leadership(2).leader), (name(0), name(2)));
    assert_eq!(leadership(0).term, leadership(2).term);
    cluster
}

#[test]
fn a_term_with_two_leaders_ends() {
    for first in 0..3 {
        for second in 0..3 {
            assert_mends(&mut split_term(first, second), &format!("{first} and {second} changes"));
        }
    }
}

#[test]
fn a_split_mends_although_its_changes_have_left_different_catalogs() {
    let mut cluster = split_term(2, 1);
    let group = cluster.regions[0].status.snapshot.as_ref().unwrap().group;
    cluster.regions[2].digest = 1;
    assert_mends(&mut cluster, "different digests");
    assert!(cluster.regions[0].status.snapshot.as_ref().unwrap().group > group);
}

#[test]
fn a_sole_voter_that_was_put_back_agrees_on_nothing_before_it_has_its_lost_changes() {
    let mut cluster = Cluster::new(2, 0);
    cluster.may_split = true;
    let image = cluster.image(0);
    assert!(cluster.agrees(0) && cluster.agrees(0));
    cluster.kill(0);
    cluster.start(1);
    cluster.put_back(0, &image);
    cluster.start(0);
    // Changes spread only with ticks.
    cluster.deliver_all();
    assert!(!cluster.agrees(0));
    assert_mends(&mut cluster, "a sole voter");
}

fn world(seed: u64) {
    let mut random = Random(seed);
    let (members, witnesses) = [(3, 0), (2, 1), (2, 0), (4, 1), (5, 0)][random.below(5)];
    let mut cluster = Cluster::new(members, witnesses);
    cluster.may_split = true;
    let count = cluster.regions.len();
    let mut images: Vec<_> = (0..count).map(|at| cluster.image(at)).collect();
    for _ in 0..300 {
        let at = random.below(count);
        match random.below(100) {
            0..3 => images[at] = cluster.image(at),
            3..7 => {
                cluster.put_back(at, &images[at]);
                cluster.start(at);
                // A peer that restarts no longer knows that the record is old.
                cluster.start(random.below(count));
            }
            7..10 => cluster.isolate(at),
            10 if random.below(3) == 0 => {
                let silent = cluster.regions[at].status.silent.clone();
                cluster.with(at, |node| silent.iter().for_each(|it| node.declare_lost(*it)));
                cluster.with(at, |node| silent.iter().for_each(|it| node.withdraw_loss(*it)));
            }
            _ => {}
        }
        random_step(&mut cluster, &mut random);
    }
    assert_mends(&mut cluster, &format!("seed {seed}"));
}

#[test]
fn all_agree_again_after_voters_were_put_back_or_promoted_behind_cuts() {
    (0..16).for_each(world);
}

#[test]
fn a_founder_without_a_seat_replaces_a_group_whose_changes_no_member_has() {
    world(360);
}

#[test]
fn a_group_is_founded_anew_if_its_voters_know_only_ids_that_are_gone() {
    world(1436);
    world(1828);
}
