//! These tests show that fewer and shorter heartbeats break no promise.

use core::time::Duration;

use tombolo_causality::Session;
use tombolo_protocol::Publication;
use tombolo_region::{Client, ClientContext, Guarantees, LinkState};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{Acks, Consistency, Key, LeaderFollower, Strategy};

use crate::test_cluster::{Cluster, TABLE};
use crate::{WorldPlan, run};

/// The smallest cluster whose heartbeats pass on vectors in turn.
const REGIONS: usize = 6;
const LINKS: u64 = 30;

fn idle_cluster() -> Cluster {
    let cluster = Cluster::start(REGIONS, 1);
    cluster.wait(2_000);
    cluster
}

fn heartbeats_in_600_ms(cluster: &mut Cluster) -> u64 {
    cluster.traffic(|it| it.wait(600)).heartbeats.frames
}

/// Returns true if the first region serves a bounded read that asks for no wait.
fn serves_bounded_read(cluster: &Cluster, bound_ms: u64) -> bool {
    let region = cluster.regions[0].clone();
    let guarantees = Guarantees {
        consistency: Some(Consistency::Bounded),
        staleness_ms_max: Some(bound_ms),
        wait: Duration::ZERO,
        ..Guarantees::default()
    };
    let read = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        let key = Key::new("k").unwrap();
        let found = Client::new(&region, &mut context).get(TABLE, &key, None, guarantees).await;
        found.is_ok() && context.served_by.is_none()
    };
    cluster.run_all([(0, read)])[0]
}

#[test]
fn idle_links_beat_a_third_as_often_until_a_write() {
    let mut cluster = idle_cluster();
    assert_eq!(heartbeats_in_600_ms(&mut cluster), 2 * LINKS);
    assert!(cluster.is_linked());
    cluster.put([0], REGIONS);
    assert_eq!(heartbeats_in_600_ms(&mut cluster), 6 * LINKS);
}

#[test]
fn links_of_three_regions_stay_idle_beside_small_publications() {
    let mut cluster = Cluster::start(3, 1);
    let publish = |cluster: &Cluster, bytes| {
        let region = cluster.regions[0].clone();
        let message = Publication { channel: vec![0], payload: vec![0; bytes] };
        cluster.run_all([(0, async move { region.peers().pubsub().publish(&message) })]);
    };
    cluster.wait(2_000);
    publish(&cluster, 100);
    assert_eq!(heartbeats_in_600_ms(&mut cluster), 2 * 6);
    publish(&cluster, 16 << 10);
    cluster.wait(10);
    assert_eq!(heartbeats_in_600_ms(&mut cluster), 6 * 2 + 2 * 4);
}

#[test]
fn an_idle_link_shows_a_silent_peer_in_time() {
    for regions in [3, REGIONS] {
        let cluster = Cluster::start(regions, 1);
        cluster.wait(2_000);
        cluster.set_cuts(|from, _| from == 1);
        cluster.wait(1_100);
        let links = cluster.links(0);
        assert!(links[0].state == LinkState::Down && links[0].inbound_lag_ms > 1_000, "{links:?}");
        assert!(links[1..].iter().all(|it| it.state == LinkState::Up && it.inbound_lag_ms < 500));
        assert!(!serves_bounded_read(&cluster, 1_000));
    }
}

#[test]
fn a_bounded_read_wakes_idle_links_and_waits_for_their_answers() {
    // The reads meet both halves of the idle interval.
    for phase_ms in [0, 150] {
        let mut cluster = idle_cluster();
        cluster.wait(phase_ms);
        // The longest round trip with its jitter, and one interval of heartbeats, fit into the bound.
        let links = cluster.links(0);
        assert!(links.iter().all(|link| link.rtt_ms < Some(245.0)), "{links:?}");
        for _ in 0..20 {
            assert!(serves_bounded_read(&cluster, 345));
            cluster.wait(35);
        }
        assert_eq!(heartbeats_in_600_ms(&mut cluster), 6 * 5 + 2 * (LINKS - 5));
    }
}

#[test]
fn a_table_with_a_quick_failover_keeps_the_full_rate() {
    let mut cluster = idle_cluster();
    let home = cluster.regions[0].name();
    let failover_after_ms = Some(250);
    let settings = LeaderFollower { home, acks: Acks::Async, failover_after_ms, group: None };
    cluster.define("quick", Strategy::LeaderFollower(settings));
    cluster.wait(3_000);
    assert_eq!(heartbeats_in_600_ms(&mut cluster), 6 * LINKS);
}

#[test]
fn one_peer_passes_on_the_acknowledgements_of_all_others() {
    let mut cluster = idle_cluster();
    cluster.set_cuts(|from, to| from == 0 && to > 1);
    cluster.wait(2_000);
    cluster.put([0], REGIONS);
    assert!(cluster.has_converged());
}

/// The swarm's own heartbeats are too far apart for a link to slow down.
#[test]
fn every_invariant_holds_while_links_fall_idle_between_faults() {
    let mut plan = WorldPlan::single(super::seed(), 1);
    (plan.regions, plan.run_ms, plan.fault_every_ms) = (REGIONS, 15_000, 3_000);
    (plan.clients_per_region, plan.think_ms) = (1, 8_000);
    (plan.tuning.heartbeat_ms, plan.tuning.silence_ms_max) = (100, 1_000);
    assert_eq!(run(&plan).violation, None, "TOMBOLO_SEED={}", plan.seed);
}
