//! Seeded runs inject crashes, cut links, lost records, and lost, duplicated or delayed packets.

use tombolo_agreement::VoterState;

use crate::cluster::Cluster;

/// Knuth's linear congruential generator.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }
}

pub(crate) fn random_step(cluster: &mut Cluster, random: &mut Random) {
    let count = cluster.regions.len();
    let at = random.below(count);
    match random.below(80) {
        0 => cluster.kill(at),
        1..=3 => cluster.start(at),
        4..=6 => cluster.cuts.extend([(at, random.below(count))]),
        7 | 8 => cluster.cuts.clear(),
        9 => {
            cluster.kill(at);
            cluster.regions[at].disk = VoterState::default();
        }
        10..40 => _ = cluster.propose(at),
        _ => {}
    }
    cluster.tick();
    for _ in 0..2 * cluster.in_flight.len() {
        let next = if random.below(10) == 0 { random.below(20) } else { 0 };
        let Some(packet) = cluster.in_flight.remove(next) else { continue };
        match random.below(30) {
            0 => continue,
            1 => cluster.in_flight.push_back(packet.clone()),
            _ => {}
        }
        cluster.deliver(packet);
    }
}

pub(crate) fn heal(cluster: &mut Cluster) {
    cluster.cuts.clear();
    for at in 0..cluster.regions.len() {
        if cluster.regions[at].node.is_none() {
            cluster.start(at);
        }
    }
    cluster.run(8);
}

#[test]
fn there_is_one_history_while_the_members_hear_of_new_witnesses_at_different_times() {
    for seed in 0..16 {
        let mut random = Random(seed);
        let mut cluster = Cluster::new(2, 2);
        let mut witness = None;
        for _ in 0..300 {
            match random.below(30) {
                0 => witness = [None, Some(2), Some(3)][random.below(3)],
                1..=4 => cluster.set_witness(random.below(2), witness),
                _ => {}
            }
            random_step(&mut cluster, &mut random);
        }
        (0..2).for_each(|at| cluster.set_witness(at, witness));
        heal(&mut cluster);
        assert!((0..2).all(|at| cluster.agrees(at)), "seed {seed}");
        let voters = witness.map_or(vec![0], |witness| vec![0, 1, witness]);
        assert_eq!(cluster.voters(0), voters, "seed {seed}");
    }
}

#[test]
fn there_is_one_history_and_all_agree_again_after_healing() {
    for seed in 0..16 {
        let mut random = Random(seed);
        let (members, witnesses) = [(3, 0), (2, 1), (2, 0), (4, 1)][random.below(4)];
        let mut cluster = Cluster::new(members, witnesses);
        (0..300).for_each(|_| random_step(&mut cluster, &mut random));
        heal(&mut cluster);
        assert!((0..members).all(|at| cluster.agrees(at)), "seed {seed}");
    }
}
