//! One cut link fails no write, `strong` read or claim, and moves no home.

use tombolo_causality::{RegionId, Session, VersionVector};
use tombolo_datatypes::Operation;
use tombolo_region::{Client, ClientContext};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::Condition;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, Guarantees, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Acks, Consistency, Key, LeaderFollower, SemiSync, Strategy};

use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE};
use crate::write_pipeline::{make_first_region_the_home, set_strategy};

const HOME: RegionIndex = 0;
const HOMED: &str = "homed";
const SEMI_SYNC: Acks = Acks::SemiSync(SemiSync { followers: 1 });
/// The time in which the regions notice a cut or its end. A failover would have begun by then.
const NOTICE_MS: u64 = 5_000;

/// The version of an item, and the other region that has answered.
type Answer = Result<(VersionVector, Option<RegionId>), ErrorCode>;

#[derive(Clone, Copy, Debug)]
enum Cut {
    BothWays,
    OneWay,
    /// Only the dials of one end fail.
    Dials,
}

fn start(count: usize) -> Cluster {
    let mut cluster = Cluster::start(count, 1);
    (0..count).for_each(|at| cluster.answer_forwarded_calls(at));
    cluster.wait(NOTICE_MS);
    cluster
}

fn cut(cluster: &Cluster, kind: Cut, from: RegionIndex, to: RegionIndex) {
    match kind {
        Cut::BothWays => cluster.set_cuts(|one, other| (one, other) == (from, to)),
        Cut::OneWay => cluster.wire.with(|state| state.network.cut(from, to)),
        Cut::Dials => cluster.bar(from, to),
    }
}

fn heal(cluster: &Cluster) {
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(Cluster::is_linked);
    cluster.wait(NOTICE_MS);
}

pub(crate) fn put(table: &str, key: &str) -> ItemWrite {
    let key = Key::new(key).unwrap();
    let operation = Operation::Put(1.into());
    ItemWrite { table: table.to_owned(), key, operation, condition: None, ttl: Ttl::Unnamed }
}

pub(crate) fn write(
    cluster: &Cluster,
    at: RegionIndex,
    entry: ItemWrite,
    options: &WriteOptions,
) -> Answer {
    let region = cluster.regions[at].clone();
    let options = *options;
    let task = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        let written = Client::new(&region, &mut context).write(&[entry], &options).await;
        let mut written = written.map_err(|error| error.failure().code)?;
        Ok((written.items.remove(0).item.version, context.served_by))
    };
    cluster.run_all([(at, task)]).remove(0)
}

pub(crate) fn read_strongly(
    cluster: &Cluster,
    at: RegionIndex,
    table: &'static str,
    key: &str,
) -> Answer {
    let region = cluster.regions[at].clone();
    let key = Key::new(key).unwrap();
    let guarantees = Guarantees { consistency: Some(Consistency::Strong), ..Guarantees::default() };
    let task = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        let found = Client::new(&region, &mut context).get(table, &key, None, guarantees).await;
        let found = found.map_err(|error| error.failure().code)?;
        Ok((found.item.version, context.served_by))
    };
    cluster.run_all([(at, task)]).remove(0)
}

/// Writes, reads and claims a new key in the region `at`.
fn assert_served(cluster: &Cluster, at: RegionIndex, key: &str) {
    let written = write(cluster, at, put(HOMED, key), &WriteOptions::default());
    let home = (at != HOME).then(|| cluster.regions[HOME].name());
    assert_eq!(written.as_ref().map(|(_, served_by)| *served_by), Ok(home), "{key}");
    assert_eq!(read_strongly(cluster, at, HOMED, key), written, "{key}");

    let claim = ItemWrite { condition: Some(Condition::Absent), ..put(TABLE, key) };
    let mut global = WriteOptions::default();
    global.guarantees.is_global = true;
    assert_eq!(write(cluster, at, claim, &global).map(drop), Ok(()), "{key}");
}

#[test]
fn no_cut_of_one_link_fails_a_call_or_moves_the_home() {
    let cluster = start(3);
    let home = cluster.regions[HOME].name();
    let failover_after_ms = Some(1_500);
    let settings = LeaderFollower { home, acks: SEMI_SYNC, failover_after_ms, group: None };
    cluster.define(HOMED, Strategy::LeaderFollower(settings));
    cluster.wait(NOTICE_MS);
    let reign =
        || cluster.regions[HOME].data().view().catalog().by_name(HOMED).unwrap().reign.clone();
    let before = reign();
    for (one, other) in [(0, 1), (0, 2), (1, 2)] {
        for (kind, from, to) in [
            (Cut::BothWays, one, other),
            (Cut::OneWay, one, other),
            (Cut::OneWay, other, one),
            (Cut::Dials, one, other),
            (Cut::Dials, other, one),
        ] {
            cut(&cluster, kind, from, to);
            cluster.wait(NOTICE_MS);
            for at in 0..3 {
                assert_served(&cluster, at, &format!("{kind:?}-from-{from}-to-{to}-in-{at}"));
            }
            heal(&cluster);
            assert_eq!(reign(), before, "{kind:?} from {from} to {to}");
        }
    }
}

#[test]
fn a_read_that_meets_the_cut_is_sent_again_around_it() {
    let cluster = start(3);
    make_first_region_the_home(&cluster, SEMI_SYNC);
    cluster.wait(NOTICE_MS);
    let written = write(&cluster, 1, put(TABLE, "k"), &WriteOptions::default()).unwrap();
    cut(&cluster, Cut::BothWays, 1, HOME);
    assert_eq!(read_strongly(&cluster, 1, TABLE, "k"), Ok(written));
}

#[test]
fn a_write_finds_the_only_relay_that_reaches_the_home() {
    let cluster = start(5);
    make_first_region_the_home(&cluster, Acks::Async);
    for relay in 2..5 {
        // The home still dials the others, so each of them looks like a relay.
        (1..5).filter(|at| *at != relay).for_each(|at| cut(&cluster, Cut::Dials, at, HOME));
        cluster.wait(NOTICE_MS);
        let written = write(&cluster, 1, put(TABLE, "k"), &WriteOptions::default());
        assert_eq!(written.unwrap().1, Some(cluster.regions[HOME].name()));
        heal(&cluster);
    }
    assert_eq!(cluster.regions[1].metrics().detours.get(), 3);
}

#[test]
fn a_write_that_the_relay_gets_no_answer_to_is_unknown_and_its_retry_follows_it_to_the_far_end() {
    let cluster = start(3);
    make_first_region_the_home(&cluster, Acks::Async);
    cut(&cluster, Cut::BothWays, 1, HOME);
    cluster.wait(NOTICE_MS);
    // This opens the relay's connection for forwarding.
    write(&cluster, 1, put(TABLE, "earlier"), &WriteOptions::default()).unwrap();

    cut(&cluster, Cut::OneWay, HOME, 2);
    let request = IdempotentRequest { key: IdempotencyKeyHash([1; _]), hash: RequestHash([0; _]) };
    let keyed = WriteOptions { identity: Some(request.into()), ..WriteOptions::default() };
    assert_eq!(write(&cluster, 1, put(TABLE, "k"), &keyed), Err(ErrorCode::ForwardUnanswered));
    cluster.wait(NOTICE_MS);
    cluster.run_all([(1, set_strategy(cluster.regions[1].clone(), Strategy::MultiLeader))]);
    // The relay could decide the retry now, and would apply the write again.
    assert_eq!(write(&cluster, 1, put(TABLE, "k"), &keyed), Err(ErrorCode::ForwardUnanswered));

    cut(&cluster, Cut::BothWays, 1, HOME);
    cluster.wait(4 * NOTICE_MS);
    let (version, _) = write(&cluster, 1, put(TABLE, "k"), &keyed).unwrap();
    let authors: Vec<_> = version.iter().map(|(replica, _)| replica.region).collect();
    assert_eq!(authors, [cluster.regions[HOME].name()]);
}
