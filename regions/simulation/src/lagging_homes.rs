//! A table never moves to a region behind a backlog while another can serve it.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::sleep;
use tombolo_causality::Session;
use tombolo_datatypes::{JsonText, Operation};
use tombolo_region::{Client, ClientContext, Region, RequestError};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemWrite, WriteOptions};
use tombolo_replication::{Acks, LeaderFollower, SemiSync, Strategy, TableDefinition, Takeover};

use crate::detours::{put, write};
use crate::network::{Narrowing, RegionIndex};
use crate::test_cluster::{Cluster, TABLE};
use crate::{Random, WorldPlan};

const HOME: RegionIndex = 0;
/// The first candidate for the table.
const FIRST: RegionIndex = 1;
const SECOND: RegionIndex = 2;
const HOMED: &str = "homed";
const SEMI_SYNC: Acks = Acks::SemiSync(SemiSync { followers: 1 });

/// The backlog takes five minutes to cross this line.
const THIN: Narrowing =
    Narrowing::Bandwidth { bytes_per_s: 5_000, queue_us_max: 50_000, is_crowded: false };
const BACKLOG_WRITES: u64 = 150;
const BACKLOG_WRITE_BYTES: usize = 10_000;
/// The time in which a region that has started is connected again.
const RECONNECT_MS: u64 = 3_000;

/// The two directions that have little bandwidth.
#[derive(Clone, Copy, Debug)]
enum ThinLines {
    To(RegionIndex),
    From(RegionIndex),
}

impl ThinLines {
    fn all(self) -> Vec<(RegionIndex, RegionIndex)> {
        match self {
            Self::To(to) => others(to).map(|from| (from, to)).collect(),
            Self::From(from) => others(from).map(|to| (from, to)).collect(),
        }
    }
}

fn start(acks: Acks) -> Cluster {
    let mut cluster = Cluster::start(3, 1);
    (0..3).for_each(|at| cluster.answer_forwarded_calls(at));
    let home = cluster.regions[HOME].name();
    let settings = LeaderFollower { home, acks, failover_after_ms: Some(1_500), group: None };
    cluster.define(HOMED, Strategy::LeaderFollower(settings));
    cluster.wait(5_000);
    cluster
}

fn others(region: RegionIndex) -> impl Iterator<Item = RegionIndex> {
    (0..3).filter(move |other| *other != region)
}

/// Writes a backlog to another table.
fn write_backlog(cluster: &Cluster, at: RegionIndex) {
    let mut random = Random::new(1);
    for nth in 0..BACKLOG_WRITES {
        let words = (0..BACKLOG_WRITE_BYTES / 8).map(|_| format!("{:016x}", random.next_u64()));
        let value = JsonText::from_checked(&format!("{:?}", words.collect::<Vec<_>>().concat()));
        let entry = ItemWrite { operation: Operation::Put(value), ..put(TABLE, &nth.to_string()) };
        write(cluster, at, entry, &WriteOptions::default()).unwrap();
    }
    cluster.wait(1_000);
}

/// Starts a cluster in which a backlog waits at the `thin` lines.
fn start_with_backlog(acks: Acks, thin: ThinLines) -> Cluster {
    let cluster = start(acks);
    thin.all().iter().for_each(|(from, to)| cluster.narrow(*from, *to, THIN));
    write_backlog(&cluster, thin.all()[0].0);
    cluster
}

fn table(region: &Region) -> Arc<TableDefinition> {
    Arc::clone(region.data().view().catalog().by_name(HOMED).unwrap())
}

/// Returns the serving home, as the region `at` knows it.
fn serving_home(cluster: &Cluster, at: RegionIndex) -> Option<RegionIndex> {
    let table = table(&cluster.regions[at]);
    cluster.regions.iter().position(|region| table.reign.is_held_by(region.replica()))
}

fn takes_writes(cluster: &Cluster, at: RegionIndex) -> bool {
    write(cluster, at, put(HOMED, "key"), &WriteOptions::default()).is_ok()
}

fn has_backlog(cluster: &Cluster) -> bool {
    let items = |region: &Region| region.data().view().digest(None).unwrap().1;
    cluster.regions.iter().any(|region| items(region) < BACKLOG_WRITES)
}

/// Moves the table by a call to the region `at`.
fn move_to(
    cluster: &Cluster,
    at: RegionIndex,
    to: RegionIndex,
    kind: Takeover,
) -> Result<(), RequestError> {
    let region = cluster.regions[at].clone();
    let to = cluster.regions[to].name();
    let call = async move { region.cluster().homes().move_home(&table(&region), to, kind).await };
    cluster.run_all([(at, call)]).remove(0).map(drop)
}

fn preview(cluster: &Cluster, at: RegionIndex, to: RegionIndex) -> Result<(), RequestError> {
    let region = cluster.regions[at].clone();
    let to = cluster.regions[to].name();
    let call = async move {
        region.cluster().homes().preview(&[table(&region)], to, Takeover::Planned).await
    };
    cluster.run_all([(at, call)]).remove(0).map(drop)
}

#[track_caller]
fn assert_lags(result: Result<(), RequestError>) {
    let refusal = result.unwrap_err().to_string();
    assert!(refusal.contains("is lagging"), "{refusal}");
}

/// Stops a region as SIGTERM does.
fn stop(cluster: &Cluster, at: RegionIndex) {
    let region = cluster.regions[at].clone();
    cluster.run_all([(at, async move {
        region.cluster().hand_over().await;
        region.stop().await;
    })]);
}

/// Ends the process of a region, and drops what it has sent into the `thin` lines. Its peers would still hear it otherwise.
fn kill(cluster: &mut Cluster, at: RegionIndex, thin: ThinLines) {
    cluster.crash(at, &WorldPlan::single(1, 1));
    for (from, to) in thin.all().into_iter().filter(|(from, _)| *from == at) {
        cluster.bar(from, to);
        cluster.repair(from, to);
        cluster.narrow(from, to, THIN);
    }
}

fn revive(cluster: &mut Cluster, at: RegionIndex) {
    cluster.start_again(at);
    cluster.answer_forwarded_calls(at);
    cluster.wait(RECONNECT_MS);
}

fn restart(cluster: &mut Cluster, at: RegionIndex, thin: ThinLines) {
    stop(cluster, at);
    kill(cluster, at, thin);
    revive(cluster, at);
}

/// Returns true if the table has taken writes after each step of a rolling restart.
fn serves_through_rolling_restart(acks: Acks, laggard: RegionIndex) -> bool {
    let mut cluster = start_with_backlog(acks, ThinLines::To(laggard));
    let has_served = (0..3).all(|at| {
        restart(&mut cluster, at, ThinLines::To(laggard));
        others(laggard).all(|client| takes_writes(&cluster, client))
    });
    assert!(has_backlog(&cluster));
    has_served
}

#[test]
fn a_rolling_restart_beside_a_backlog_leaves_the_table_a_serving_home() {
    for acks in [Acks::Async, SEMI_SYNC] {
        for laggard in 0..3 {
            assert!(serves_through_rolling_restart(acks, laggard), "{acks:?}, {laggard}");
        }
    }
}

#[cfg(feature = "planted-bugs")]
pub(crate) fn table_is_left_without_a_serving_home() -> bool {
    !serves_through_rolling_restart(SEMI_SYNC, FIRST)
}

#[test]
fn a_planned_move_to_a_region_that_lags_is_refused_until_it_has_caught_up() {
    let cluster = start_with_backlog(SEMI_SYNC, ThinLines::To(FIRST));
    let epoch = table(&cluster.regions[HOME]).reign.epoch;
    for at in 0..3 {
        assert_lags(preview(&cluster, at, FIRST));
        assert_lags(move_to(&cluster, at, FIRST, Takeover::Planned));
    }
    assert_eq!(table(&cluster.regions[HOME]).reign.epoch, epoch);
    assert!(takes_writes(&cluster, SECOND));

    cluster.set_cuts(|_, _| false);
    cluster.wait_until(Cluster::has_converged);
    move_to(&cluster, SECOND, FIRST, Takeover::Planned).unwrap();
    assert_eq!(serving_home(&cluster, SECOND), Some(FIRST));
}

#[test]
fn a_backlog_of_a_third_region_prevents_no_planned_move() {
    for thin in [ThinLines::To(FIRST), ThinLines::From(FIRST)] {
        let cluster = start_with_backlog(SEMI_SYNC, thin);
        move_to(&cluster, HOME, SECOND, Takeover::Planned).unwrap();
        assert!(takes_writes(&cluster, HOME) && has_backlog(&cluster));
    }
}

/// Each poll finds the new home behind, so the third region must learn of its progress afterwards.
#[test]
fn a_planned_move_succeeds_while_the_home_writes() {
    let cluster = start(SEMI_SYNC);
    let home = cluster.regions[HOME].clone();
    cluster.spawn(HOME, async move {
        loop {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let entries = [put(TABLE, "busy")];
            Client::new(&home, &mut context)
                .write(&entries, &WriteOptions::default())
                .await
                .unwrap();
            sleep(Duration::from_millis(5)).await;
        }
    });
    cluster.wait(500);
    for (at, to) in [(SECOND, FIRST), (FIRST, HOME), (FIRST, SECOND)] {
        move_to(&cluster, at, to, Takeover::Planned).unwrap();
    }
}

#[test]
fn a_region_whose_own_writes_wait_gets_no_table_that_needs_followers() {
    let mut cluster = start_with_backlog(SEMI_SYNC, ThinLines::From(FIRST));
    assert_lags(move_to(&cluster, HOME, FIRST, Takeover::Planned));
    restart(&mut cluster, HOME, ThinLines::From(FIRST));
    assert_eq!(serving_home(&cluster, HOME), Some(SECOND));
    assert!(takes_writes(&cluster, HOME) && has_backlog(&cluster));
}

#[test]
fn an_unplanned_move_may_choose_a_region_that_lags_and_a_planned_one_undoes_it() {
    let cluster = start_with_backlog(SEMI_SYNC, ThinLines::To(FIRST));
    let pending = move_to(&cluster, HOME, FIRST, Takeover::Unplanned).unwrap_err();
    assert_eq!(pending.failure().code, ErrorCode::DefinitionPending);
    assert_eq!(serving_home(&cluster, HOME), None);
    move_to(&cluster, SECOND, HOME, Takeover::Planned).unwrap();
    assert!(takes_writes(&cluster, SECOND) && has_backlog(&cluster));
}

#[test]
fn a_failover_takes_the_first_candidate_that_keeps_up() {
    for (mut cluster, heir) in [
        (start(Acks::Async), FIRST),
        (start_with_backlog(Acks::Async, ThinLines::To(FIRST)), SECOND),
    ] {
        cluster.crash(HOME, &WorldPlan::single(1, 1));
        cluster.wait_until(|it| serving_home(it, heir).is_some_and(|home| home != HOME));
        assert_eq!(serving_home(&cluster, heir), Some(heir));
        assert_eq!(table(&cluster.regions[heir]).reign.epoch, 2);
        assert!(takes_writes(&cluster, heir));
    }
}

/// The lagging region is the only follower meanwhile, so no home could get a write confirmed.
#[test]
fn a_table_serves_as_soon_as_its_killed_home_is_back() {
    for thin in [ThinLines::To(FIRST), ThinLines::From(FIRST)] {
        let mut cluster = start_with_backlog(SEMI_SYNC, thin);
        kill(&mut cluster, HOME, thin);
        cluster.wait(15_000);
        revive(&mut cluster, HOME);
        assert!(takes_writes(&cluster, HOME) && takes_writes(&cluster, SECOND));
        assert!(has_backlog(&cluster));
    }
}

#[test]
fn a_home_whose_peers_both_lag_still_hands_over_when_it_stops() {
    let cluster = start_with_backlog(SEMI_SYNC, ThinLines::From(HOME));
    stop(&cluster, HOME);
    let home = table(&cluster.regions[HOME]).shape.strategy.home();
    assert_eq!(home, Some(cluster.regions[FIRST].name()));
}
