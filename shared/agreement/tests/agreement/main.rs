//! Nodes elect, agree, change their voters and found groups, through the public interface.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

mod cluster;
mod faults;
mod safety;
mod splits;

use tombolo_agreement::{Packet, VoterState};
use tombolo_causality::VersionVector;

use self::cluster::{Cluster, name};

#[test]
fn a_new_cluster_agrees_before_any_tick_and_its_first_member_leads() {
    for (members, voters) in [(1, 1), (2, 1), (3, 3), (5, 5)] {
        let mut cluster = Cluster::new(members, 0);
        assert_eq!((cluster.leader(members - 1), cluster.voters(0).len()), (Some(0), voters));
        assert!(cluster.agrees(members - 1));
    }
}

#[test]
fn only_the_first_of_two_concurrent_proposals_is_agreed() {
    let mut cluster = Cluster::new(3, 0);
    let calls = [cluster.propose(1), cluster.propose(2)];
    cluster.deliver_all();
    assert_eq!(calls.map(|call| cluster.knows(0, call)), [true, false]);
}

#[test]
fn two_survivors_keep_their_majority_over_restarts() {
    let mut cluster = Cluster::new(3, 0);
    cluster.kill(0);
    for survivor in [1, 2] {
        cluster.start(survivor);
        cluster.run(2);
        assert!(cluster.agrees(survivor));
    }
}

#[test]
fn packets_are_relayed_around_a_cut_without_an_election() {
    let mut cluster = Cluster::new(3, 0);
    let before = cluster.regions[2].status.leadership;
    cluster.cuts.insert((0, 2));
    cluster.run(10);
    assert!(cluster.agrees(2));
    assert_eq!(cluster.regions[2].status.leadership, before);
}

#[test]
fn an_elected_witness_hands_over_its_changes_and_leadership() {
    let mut cluster = Cluster::new(2, 1);
    cluster.isolate(1);
    assert!(cluster.agrees(0) && cluster.agrees(0));
    cluster.kill(0);
    cluster.cuts.clear();
    cluster.run(4);
    assert_eq!(cluster.leader(1), Some(1), "{:?}", cluster.regions[2].status);
    assert_eq!(cluster.regions[1].applied, cluster.regions[0].applied);
    assert!(cluster.agrees(1));
}

#[test]
fn a_removed_leader_hands_over_and_one_voter_always_stays() {
    let mut cluster = Cluster::new(4, 0);
    for voters in [vec![1, 2, 3], vec![2], vec![3]] {
        cluster.members.remove(0);
        cluster.deliver_all();
        assert_eq!((cluster.leader(3), cluster.voters(3)), (Some(voters[0]), voters));
        assert!(cluster.agrees(3));
    }
}

#[test]
fn a_removed_sole_voter_keeps_its_seat_until_a_successor_is_heard() {
    let mut cluster = Cluster::new(2, 0);
    cluster.isolate(1);
    cluster.members.remove(0);
    cluster.deliver_all();
    assert_eq!(cluster.voters(0), [0]);
    cluster.cuts.clear();
    cluster.run(1);
    assert_eq!(cluster.voters(1), [1]);
}

#[test]
fn the_second_of_two_leads_only_once_the_first_is_declared_lost() {
    let mut cluster = Cluster::new(2, 0);
    let term = cluster.regions[0].status.term;
    cluster.kill(0);
    cluster.run(10);
    assert_eq!(cluster.leader(1), None);
    cluster.with(1, |node| node.declare_lost(name(0)));
    assert!(cluster.agrees(1) && cluster.regions[1].status.term > term);

    // The first member returns. It must change nothing before it learns of the promotion.
    cluster.isolate(0);
    cluster.start(0);
    cluster.run(2);
    assert!(!cluster.agrees(0));
    cluster.cuts.clear();
    cluster.run(2);
    assert_eq!(cluster.voters(1), [0]);
    assert!(cluster.agrees(0));
}

#[test]
fn a_group_whose_voters_are_gone_is_founded_anew_in_a_later_term() {
    for restored in [2, 3] {
        let mut cluster = Cluster::new(3, 0);
        assert!(cluster.agrees(0));
        let term = cluster.regions[0].status.term;
        for at in 0..restored {
            cluster.regions[at].disk = VoterState::default();
            cluster.start(at);
        }
        cluster.run(3);
        assert!(cluster.agrees(2) && cluster.regions[2].status.term > term);
    }
}

#[test]
fn a_snapshot_keeps_the_latest_changes_and_older_ones_come_from_peers() {
    let mut cluster = Cluster::new(3, 0);
    cluster.kill(2);
    assert!((0..70).all(|_| cluster.agrees(0)));
    assert_eq!(cluster.regions[0].status.snapshot.as_ref().unwrap().recent.len(), 64);
    cluster.start(2);
    cluster.deliver_all();
    assert_eq!(cluster.regions[2].applied, VersionVector::new());
    cluster.run(1);
    assert!(cluster.agrees(2));
}

#[test]
fn a_leader_without_a_majority_keeps_few_proposals() {
    let mut cluster = Cluster::new(3, 0);
    cluster.isolate(0);
    assert!((0..20).all(|_| !cluster.agrees(0)));
    assert_eq!(cluster.regions[0].disk.log.as_ref().unwrap().entries.len(), 8);
}

#[test]
fn a_packet_that_no_peer_would_send_is_invalid() {
    let mut cluster = Cluster::new(3, 0);
    cluster.propose(0);
    let (.., append) = cluster.in_flight.pop_front().unwrap();
    let flaws: [fn(&mut Packet); 5] = [
        |it| it.messages[0].term = u64::MAX,
        |it| it.messages[0].index = u64::MAX,
        |it| it.messages[0].log_term = 0,
        |it| it.messages[0].context = vec![0; 25],
        |it| it.messages = vec![it.messages[0].clone(); 5],
    ];
    for flaw in flaws {
        let mut packet = append.clone();
        flaw(&mut packet);
        assert!(!packet.is_valid(), "{packet:?}");
    }
}
