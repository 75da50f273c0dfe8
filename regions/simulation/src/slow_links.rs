//! Thin lines, deep queues and short outages lose no change, move no home and move no clock.

use tombolo_causality::RegionId;
use tombolo_region::LinkState;
use tombolo_replication::request::{ErrorCode, WriteOptions};
use tombolo_replication::{Acks, LeaderFollower, SemiSync, Strategy};

use crate::WorldPlan;
use crate::detours::{put, read_strongly, write};
use crate::network::{Narrowing, RegionIndex};
use crate::test_cluster::Cluster;

const HOME: RegionIndex = 0;
const FOLLOWERS: [RegionIndex; 2] = [1, 2];
const HOMED: &str = "homed";

/// Starts three regions with a table whose home fails over after that long.
fn start(failover_after_ms: u64) -> Cluster {
    start_with(Acks::SemiSync(SemiSync { followers: 1 }), failover_after_ms)
}

fn start_with(acks: Acks, failover_after_ms: u64) -> Cluster {
    let mut cluster = Cluster::start(3, 1);
    (0..3).for_each(|at| cluster.answer_forwarded_calls(at));
    let home = cluster.regions[HOME].name();
    let failover_after_ms = Some(failover_after_ms);
    cluster.define(
        HOMED,
        Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, group: None }),
    );
    cluster.wait(5_000);
    cluster
}

fn home(cluster: &Cluster) -> RegionId {
    let view = cluster.regions[FOLLOWERS[0]].data().view();
    view.catalog().by_name(HOMED).unwrap().shape.strategy.home().unwrap()
}

fn has_moved(cluster: &Cluster) -> bool {
    home(cluster) != cluster.regions[HOME].name()
}

fn thin(bytes_per_s: u64, queue_ms: u64) -> Narrowing {
    Narrowing::Bandwidth { bytes_per_s, queue_us_max: queue_ms * 1_000, is_crowded: false }
}

/// Lets another program's download fill a queue in front of the home. It doubles with each round trip, as TCP's does.
fn download(cluster: &Cluster, full_ms: u64) {
    let mut queue_ms = 125;
    while queue_ms <= full_ms {
        let queue_us_max = queue_ms * 1_000;
        let crowded = Narrowing::Bandwidth { bytes_per_s: 625_000, queue_us_max, is_crowded: true };
        for from in FOLLOWERS {
            cluster.narrow(from, HOME, crowded);
        }
        cluster.wait(200 + queue_ms);
        queue_ms *= 2;
    }
}

fn bytes_sent(cluster: &Cluster) -> u64 {
    cluster.links(HOME).iter().map(|link| link.bytes_sent).sum()
}

#[test]
fn a_large_change_crosses_a_thin_line_with_a_deep_queue_about_once() {
    let cluster = start(1_500);
    for to in FOLLOWERS {
        cluster.narrow(HOME, to, thin(125_000, 1_000));
    }
    let before = bytes_sent(&cluster);
    cluster.put_noise(HOME, 480_000);
    cluster.wait_until(Cluster::has_converged);
    assert!(bytes_sent(&cluster) - before < 3 * 2 * 500_000, "{}", bytes_sent(&cluster) - before);
    assert!(!has_moved(&cluster));
}

#[test]
fn a_path_of_16_kib_in_30_s_carries_every_change_in_the_end() {
    let mut cluster = Cluster::start(2, 1);
    cluster.narrow(HOME, 1, thin((16 << 10) / 30, 1_000));
    cluster.put_noise(HOME, 100_000);
    cluster.put([HOME], 1);
    let written = cluster.regions[HOME].data().view().vector().clone();
    cluster.wait(300_000);
    assert!(cluster.regions[1].data().view().vector().descends(&written));
}

#[test]
fn a_silent_connection_is_replaced_if_a_new_one_works() {
    let mut cluster = Cluster::start(2, 1);
    cluster.narrow(HOME, 1, Narrowing::SMALL_MTU);
    cluster.put_noise(HOME, 2_000);
    cluster.wait(100);
    // The stalled connection never recovers, as when a firewall has forgotten it.
    cluster.narrow(HOME, 1, thin(1 << 30, 0));
    cluster.put([HOME], 2);
}

#[test]
fn a_download_beside_the_home_moves_neither_it_nor_its_clock() {
    let cluster = start(1_500);
    download(&cluster, 4_000);
    for _ in 0..300 {
        cluster.wait(100);
        for link in (0..3).flat_map(|at| cluster.links(at)) {
            assert_eq!(link.wrong_clock, None, "{link:?}");
        }
    }
    assert!(cluster.links(HOME).iter().all(|link| link.rtt_ms > Some(4_000.0)));
    assert!(!has_moved(&cluster));
}

#[test]
fn a_home_that_is_lost_behind_a_queue_still_fails_over() {
    let cluster = start(1_500);
    download(&cluster, 2_000);
    cluster.set_cuts(|from, _| from == HOME);
    cluster.wait_until(has_moved);
}

#[test]
fn an_outage_just_below_the_limit_moves_no_home() {
    for failover_after_ms in [1_500, 5_000, 30_000] {
        let cluster = start(failover_after_ms);
        for _ in 0..5 {
            cluster.set_cuts(|from, _| from == HOME);
            // The silence counts from the last heartbeat, and an idle link sends one every 300 ms.
            cluster.wait(failover_after_ms - 300);
            cluster.set_cuts(|_, _| false);
            cluster.wait(10_070);
        }
        assert!(!has_moved(&cluster), "{failover_after_ms}");
    }
}

#[test]
fn a_home_whose_connections_stay_stalled_after_an_outage_is_not_deposed() {
    let cluster = start(1_500);
    let both_ways = || FOLLOWERS.into_iter().flat_map(|other| [(HOME, other), (other, HOME)]);
    // TCP's backoff keeps the old connections silent for longer than the outage.
    both_ways().for_each(|(from, to)| cluster.narrow(from, to, Narrowing::Mtu { bytes: 0 }));
    cluster.wait(1_200);
    both_ways().for_each(|(from, to)| cluster.narrow(from, to, thin(1 << 30, 0)));
    cluster.wait(10_000);
    assert!(cluster.is_linked());
    assert!(!has_moved(&cluster));
}

#[test]
fn a_killed_or_lost_home_moves_as_soon_as_its_limit_has_passed() {
    let mut killed = start(1_500);
    killed.crash(HOME, &WorldPlan::single(1, 1));
    let lost = start(1_500);
    lost.set_cuts(|from, _| from == HOME);
    for cluster in [killed, lost] {
        let took_ms = cluster.wait_until(has_moved);
        assert!((1_200..3_000).contains(&took_ms), "{took_ms}");
    }
}

/// The stranded writes of an `async` home merge, so a late one would show.
#[test]
fn a_forwarded_write_that_was_held_up_takes_no_effect_after_its_failover() {
    let cluster = start_with(Acks::Async, 1_500);
    let put_at_follower =
        |key| write(&cluster, FOLLOWERS[0], put(HOMED, key), &WriteOptions::default());
    put_at_follower("before").unwrap();
    cluster.wait(1_000);
    cluster.set_cuts(|from, _| from == HOME);
    assert_eq!(put_at_follower("held-up"), Err(ErrorCode::ForwardUnanswered));
    cluster.wait_until(has_moved);
    cluster.set_cuts(|_, _| false);
    cluster.wait(10_000);
    assert!(cluster.has_converged());
    let exists = |key| !read_strongly(&cluster, HOME, HOMED, key).unwrap().0.is_empty();
    assert_eq!(["before", "held-up"].map(exists), [true, false]);
}

#[test]
fn a_link_without_large_packets_is_down_and_its_home_fails_over() {
    let cluster = start(1_500);
    for other in FOLLOWERS {
        cluster.narrow(HOME, other, Narrowing::SMALL_MTU);
        cluster.narrow(other, HOME, Narrowing::SMALL_MTU);
    }
    cluster.put_noise(HOME, 2_000);
    cluster.wait_until(has_moved);
    cluster.wait(5_000);
    for _ in 0..60 {
        let of_follower = cluster.links(FOLLOWERS[0]).remove(HOME);
        for link in cluster.links(HOME).into_iter().chain([of_follower]) {
            assert_eq!(link.state, LinkState::Down);
            assert!(link.reason.as_ref().is_some_and(|it| it.contains("MTU")), "{link:?}");
        }
        cluster.wait(1_000);
    }
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|it| it.is_linked() && it.has_converged());
}

#[test]
fn heartbeats_that_an_outage_has_held_up_do_not_hide_the_lag() {
    let mut cluster = Cluster::start(2, 1);
    cluster.wire.with(|state| state.network.cut(HOME, 1));
    cluster.wait(10_000);
    cluster.put([HOME], 1);
    cluster.wait(10_000);
    cluster.repair(HOME, 1);
    cluster.wait_until(|it| it.links(1)[0].inbound_lag_ms < 10_000);
    assert!(cluster.has_converged());
}
