//! These tests rule out three known misuses of Raft: responding before the sync, voting after losing state,
//! and trusting the locally known leader.

use tombolo_agreement::{MessageKind, VoterId, VoterState};

use crate::cluster::{Cluster, ELECTION_TICKS};

fn id(cluster: &Cluster, at: usize) -> VoterId {
    cluster.regions[at].disk.log.as_ref().unwrap().id
}

#[test]
fn no_entry_is_acknowledged_before_its_sync() {
    let mut cluster = Cluster::new(3, 0);
    cluster.kill(2);
    cluster.regions[1].is_stalled = true;
    let call = cluster.propose(0);
    cluster.deliver_all();
    assert!(!cluster.knows(0, call));
    cluster.regions[1].is_stalled = false;
    cluster.deliver_all();
    assert!(cluster.knows(0, call));

    // The follower's record alone recovers the change.
    cluster.kill(0);
    cluster.start(1);
    cluster.start(2);
    cluster.run(3);
    assert!(cluster.knows(2, call));
}

#[test]
fn term_and_vote_are_durable_before_the_vote_is_sent_even_without_entries() {
    let mut cluster = Cluster::new(3, 0);
    cluster.kill(0);
    let mut votes = 0;
    for _ in 0..2 * ELECTION_TICKS {
        cluster.tick();
        while let Some((from, to, packet)) = cluster.in_flight.pop_front() {
            for vote in packet.messages.iter().filter(|it| it.kind == MessageKind::VoteResponse) {
                let VoterState { term, log, .. } = cluster.regions[from].disk.clone();
                assert_eq!((term, log.unwrap().vote), (vote.term, Some(vote.to)));
                votes += 1;
            }
            cluster.deliver((from, to, packet));
        }
    }
    assert_eq!((votes, cluster.leader(2)), (1, Some(1)));
}

#[test]
fn an_empty_or_old_directory_does_not_vote_under_its_old_id() {
    for is_empty in [true, false] {
        let mut cluster = Cluster::new(3, 0);
        let old_id = id(&cluster, 1);
        let copy = cluster.regions[1].disk.clone();
        assert!(cluster.agrees(0));
        cluster.isolate(2);
        let call = cluster.propose(0);
        cluster.deliver_all();
        cluster.kill(0);

        // Together these two would elect a leader that lacks the change.
        cluster.regions[1].disk = if is_empty { VoterState::default() } else { copy };
        cluster.start(1);
        cluster.cuts.clear();
        cluster.run(10);
        assert_eq!([cluster.leader(1), cluster.leader(2)], [None, None]);
        assert_ne!(id(&cluster, 1), old_id);

        cluster.start(0);
        cluster.run(4);
        assert!(cluster.knows(2, call));
        cluster.kill(0);
        cluster.run(3);
        assert!(cluster.agrees(1), "it votes under its new id");
    }
}

#[test]
fn a_deposed_leader_confirms_no_read() {
    let mut cluster = Cluster::new(3, 0);
    cluster.with(0, |node| node.read(1));
    cluster.deliver_all();
    // Pause the leader while the others continue.
    let paused = cluster.regions[0].node.take();
    cluster.run(2);
    assert!(cluster.agrees(1));
    cluster.isolate(0);
    cluster.regions[0].node = paused;
    cluster.with(0, |node| node.read(2));
    cluster.deliver_all();
    let confirmed = |cluster: &Cluster| cluster.regions[0].status.confirmed.clone().unwrap();
    assert_eq!((cluster.leader(0), confirmed(&cluster).read), (Some(0), 1));

    cluster.cuts.clear();
    cluster.run(1);
    assert_eq!(confirmed(&cluster).read, 2);
    assert_eq!(confirmed(&cluster).frontier, cluster.regions[1].applied);
}

#[test]
fn a_read_takes_no_tick_and_no_sync() {
    let mut cluster = Cluster::new(3, 0);
    cluster.regions.iter_mut().for_each(|region| region.is_stalled = true);
    cluster.with(2, |node| node.read(7));
    cluster.deliver_all();
    assert_eq!(cluster.regions[2].status.confirmed.as_ref().unwrap().read, 7);
}
