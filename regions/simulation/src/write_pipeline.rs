//! A write, a batch and a repeated settlement keep the same promises, also where worlds seldom look.

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tombolo_causality::{Dot, Session};
use tombolo_datatypes::{Operation, SettleAction, Settlement};
use tombolo_region::{Client, ClientContext, ConfirmationScope, Region};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemWrite, Ttl, WriteOptions, Written};
use tombolo_replication::{
    Acks, Key, LeaderFollower, MemberAddress, MemberCommand, Preset, Quorum, Reconfiguration,
    Strategy, TableName,
};

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE};

fn entry(operation: Operation) -> [ItemWrite; 1] {
    let key = Key::new("k").unwrap();
    [ItemWrite { table: TABLE.to_owned(), key, operation, condition: None, ttl: Ttl::Unnamed }]
}

/// Runs `call` with a new client of the region `at`.
fn with_client<T: 'static>(
    cluster: &Cluster,
    at: RegionIndex,
    call: impl AsyncFnOnce(&mut Client<'_>) -> T + 'static,
) -> T {
    let region = cluster.regions[at].clone();
    let task = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        call(&mut Client::new(&region, &mut context)).await
    };
    cluster.run_all([(at, task)]).remove(0)
}

fn put(cluster: &Cluster, at: RegionIndex, value: i64) -> Result<Dot, ErrorCode> {
    with_client(cluster, at, async move |client| {
        let written =
            client.write(&entry(Operation::Put(value.into())), &WriteOptions::default()).await;
        written.map(|written| written.dot.unwrap()).map_err(|error| error.failure().code)
    })
}

fn put_in_batch(cluster: &Cluster, at: RegionIndex) -> Result<(), ErrorCode> {
    with_client(cluster, at, async |client| {
        let results =
            client.batch(&entry(Operation::Put(0.into())), &WriteOptions::default()).await;
        let result = results.map_err(|error| error.failure().code)?.remove(0);
        result.map(drop).map_err(|failure| failure.code)
    })
}

pub(crate) async fn set_strategy(region: Region, strategy: Strategy) {
    let name = TableName::new(TABLE).unwrap();
    let operation =
        TableOperation::Reconfigure(Box::new(Reconfiguration::Strategy(strategy, None)));
    let command = TableCommand { name, operation, condition: None, request: None };
    region.cluster().call_table(command, ConfirmationScope::Here).await.unwrap();
}

pub(crate) fn make_first_region_the_home(cluster: &Cluster, acks: Acks) {
    let home = cluster.regions[0].clone();
    let settings = LeaderFollower { home: home.name(), acks, failover_after_ms: None, group: None };
    cluster.run_all([(0, set_strategy(home, Strategy::LeaderFollower(settings)))]);
    cluster.wait_until(Cluster::has_converged);
}

/// Returns a quorum whose writes read nothing first, and need one copy.
fn one_copy(members: usize) -> Strategy {
    Strategy::Quorum(Quorum { is_ordered: false, ..Quorum::preset(Preset::WriteHeavy, members) })
}

#[test]
fn a_write_and_a_batch_that_need_one_copy_take_no_permit_to_wait() {
    let cluster = Cluster::boot(2, &WorldPlan::single(1, 1), |_, _, settings| {
        settings.http.waiting_requests_max = 1;
    });
    cluster.wait_until(Cluster::is_linked);
    cluster.define(TABLE, one_copy(2));
    let _only_permit = cluster.regions[0].peers().wait_permit(None).unwrap();
    put(&cluster, 0, 1).unwrap();
    put_in_batch(&cluster, 0).unwrap();
}

#[test]
fn a_write_and_a_batch_in_a_joining_region_count_their_unmet_concerns() {
    const JOINING: RegionIndex = 2;
    let plan = WorldPlan::single(1, 1);
    let mut cluster = Cluster::boot(3, &plan, |at, _, settings| {
        let alone = settings.cluster.regions.split_off(JOINING);
        if at == JOINING {
            settings.cluster.regions = alone;
        }
    });
    cluster.wait_until(Cluster::is_linked);
    cluster.define(TABLE, one_copy(2));

    // An added region keeps joining until it reaches every member.
    cluster.set_cuts(|from, to| from == JOINING && to == 1);
    let founder = cluster.regions[0].clone();
    let mut settings = cluster.regions[JOINING].settings().clone();
    settings.cluster.joins = true;
    settings.cluster.regions.insert(0, founder.settings().cluster.regions[0].clone());
    let region = settings.region.name;
    let address = MemberAddress::new(&format!("{region}:1")).unwrap();
    let add = MemberCommand::Add { region, address };
    let former_process = cluster.replace_process(JOINING, &plan);
    cluster.run_all([(JOINING, async move { former_process.end() })]);
    cluster.run_all([(0, async move { founder.cluster().call_members(add).await.unwrap() })]);
    let start = Region::start_on(Arc::new(SimulatedDisk::new(1)), settings);
    cluster.regions[JOINING] = cluster.run_all([(JOINING, start)]).remove(0).unwrap();
    cluster.wait_until(|cluster| put(cluster, JOINING, 1).is_ok());

    cluster.set_cuts(|from, to| from == JOINING && to != JOINING);
    assert_eq!(put(&cluster, JOINING, 2), Err(ErrorCode::WriteConcernUnmet));
    assert_eq!(put_in_batch(&cluster, JOINING), Err(ErrorCode::WriteConcernUnmet));
    assert_eq!(cluster.regions[JOINING].metrics().concerns_unmet.get(), 2);
}

#[test]
fn a_settlement_and_its_repetition_count_their_unmet_concerns() {
    let cluster = Cluster::start(2, 1);
    cluster.set_cuts(|from, to| from != to);
    let lost = put(&cluster, 0, 1).unwrap();
    cluster.wait(1_000);
    put(&cluster, 1, 2).unwrap();
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| cluster.is_linked() && cluster.has_converged());
    make_first_region_the_home(&cluster, Acks::Sync);

    cluster.set_cuts(|from, to| from != to);
    let errors = with_client(&cluster, 0, async move |client| {
        let key = IdempotencyKeyHash([1; _]);
        let identity = IdempotentRequest { key, hash: RequestHash([1; _]) }.into();
        let options = WriteOptions { identity: Some(identity), ..WriteOptions::default() };
        let settlement = Settlement { element: None, dot: lost, action: SettleAction::Restore };
        let first = client.write(&entry(Operation::Settle(settlement)), &options).await;
        let repeated = client.recall(identity, options.guarantees).await;
        [first.unwrap_err(), repeated.unwrap_err()]
    });
    assert_eq!(errors.map(|error| error.failure().code), [ErrorCode::WriteConcernUnmet; 2]);
    assert_eq!(cluster.regions[0].metrics().concerns_unmet.get(), 2);
}

#[test]
fn a_write_whose_table_loses_its_home_still_follows_its_session() {
    let cluster = Cluster::start(5, 1);
    make_first_region_the_home(&cluster, Acks::Async);
    // Region 1 cannot reach the home, and no region gets the session's write in region 4.
    cluster.set_cuts(|from, to| (from == 1 && to == 0) || (from == 4 && to != 4));
    cluster.wait(5_000);
    let mut session = Session::new();
    session.record_write(Dot::new(cluster.regions[4].replica(), 100));

    let region = cluster.regions[1].clone();
    let write = async move {
        let mut context = ClientContext::new(Hop::First, session);
        let mut options = WriteOptions::default();
        options.guarantees.wait = Duration::from_secs(5);
        let writes = entry(Operation::Put(1.into()));
        let written = Client::new(&region, &mut context).write(&writes, &options).await;
        written.err().map(|error| error.failure().code)
    };
    let alter = set_strategy(cluster.regions[2].clone(), Strategy::MultiLeader).map(|()| None);
    let errors = cluster.run_all([(1, write.boxed_local()), (2, alter.boxed_local())]);
    assert_eq!(errors[0], Some(ErrorCode::StaleReplica));
}

/// Begins a write in the first region, and goes on with it only after its table has got `strategy`.
fn write_during_change(cluster: &Cluster, session: Session, strategy: Strategy) -> Written {
    let region = cluster.regions[0].clone();
    let task = async move {
        let mut context = ClientContext::new(Hop::First, session);
        let mut client = Client::new(&region, &mut context);
        let mut options = WriteOptions::default();
        options.guarantees.wait = Duration::from_secs(20);
        let writes = entry(Operation::Put(1.into()));
        let mut write = pin!(client.write(&writes, &options));
        assert!((&mut write).now_or_never().is_none());
        set_strategy(region.clone(), strategy).await;
        write.await.unwrap()
    };
    cluster.run_all([(0, task)]).remove(0)
}

#[test]
fn a_write_whose_table_gets_a_home_while_it_waits_for_its_session_goes_there() {
    let mut cluster = Cluster::start(3, 1);
    cluster.answer_forwarded_calls(1);
    let mut session = Session::new();
    session.record_write(put(&cluster, 2, 0).unwrap());
    let home = cluster.regions[1].name();
    let settings = LeaderFollower { home, acks: Acks::Async, failover_after_ms: None, group: None };
    let written = write_during_change(&cluster, session, Strategy::LeaderFollower(settings));
    assert_eq!(written.dot.unwrap().replica.region, home);
}

#[test]
fn a_write_whose_table_gets_a_quorum_while_it_waits_for_the_leader_waits_for_that_quorum() {
    let cluster = Cluster::start(3, 1);
    let all = Strategy::Quorum(Quorum::preset(Preset::ReadHeavy, 3));
    let written = write_during_change(&cluster, Session::new(), all);
    assert_eq!(written.holders.map(|holders| holders.len()), Some(3));
}
