//! Changes of quorums, acknowledgements and members keep their guarantee, or warn.

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use tokio::time::sleep;
use tombolo_causality::Session;
use tombolo_datatypes::Operation;
use tombolo_region::{
    ChangeWarning, Client, ClientContext, ConfirmationScope, Guarantees, Region, TableAnswer,
    TableError,
};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::{Condition, TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{
    Acks, Consistency, Key, LeaderFollower, Preset, Quorum, Reconfiguration, SemiSync, Strategy,
    TableDefinition, TableName,
};

use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE, names};

const PAUSE: Duration = Duration::from_millis(25);

fn preset(preset: Preset, members: usize) -> Strategy {
    Strategy::Quorum(Quorum::preset(preset, members))
}

fn first_region_leads(acks: Acks) -> Strategy {
    let home = names(1)[0];
    Strategy::LeaderFollower(LeaderFollower {
        home,
        acks,
        failover_after_ms: Some(1_500),
        group: None,
    })
}

fn command(strategy: Strategy) -> TableCommand {
    let operation =
        TableOperation::Reconfigure(Box::new(Reconfiguration::Strategy(strategy, None)));
    TableCommand { name: TableName::new(TABLE).unwrap(), operation, condition: None, request: None }
}

fn table(region: &Region) -> Arc<TableDefinition> {
    Arc::clone(region.data().view().catalog().by_name(TABLE).unwrap())
}

fn call(cluster: &Cluster, command: TableCommand) -> Result<TableAnswer, TableError> {
    let region = cluster.regions[0].clone();
    let call =
        async move { region.cluster().call_table(command, ConfirmationScope::Everywhere).await };
    cluster.run_all([(0, call)]).remove(0)
}

fn alter(cluster: &Cluster, strategy: Strategy) {
    let answer = call(cluster, command(strategy)).unwrap();
    assert_eq!((answer.table.unwrap().shape.strategy, answer.warning), (strategy, None));
}

/// Begins a call in the first region, and abandons it as soon as the table there `has_changed`.
fn abandon(cluster: &Cluster, command: TableCommand, has_changed: fn(&TableDefinition) -> bool) {
    let region = cluster.regions[0].clone();
    cluster.run_all([(0, async move {
        let changed = async {
            while !has_changed(&table(&region)) {
                sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            biased;
            () = changed => {}
            answer = region.cluster().call_table(command, ConfirmationScope::Everywhere) => {
                panic!("the call has ended: {answer:?}");
            }
        }
    })]);
}

/// Clients that write new keys, and read the last acknowledged one in other regions.
#[derive(Default)]
struct Load {
    acknowledged: RefCell<Vec<Key>>,
    found: Cell<usize>,
    missed: RefCell<Vec<(RegionIndex, Key)>>,
}

impl Load {
    /// Starts a writer in each region, and a reader in the first `readers` of them.
    fn start(cluster: &Cluster, readers: usize) -> Rc<Self> {
        let load = Rc::new(Self::default());
        for (at, region) in cluster.regions.iter().enumerate() {
            cluster.spawn(at, Rc::clone(&load).write(region.clone()));
            if at < readers {
                cluster.spawn(at, Rc::clone(&load).read(at, region.clone()));
            }
        }
        cluster.wait(1_000);
        load
    }

    async fn write(self: Rc<Self>, region: Region) {
        for nth in 0..u32::MAX {
            let key = Key::new(&format!("{}-{nth}", region.name())).unwrap();
            let write = ItemWrite {
                table: TABLE.to_owned(),
                key: key.clone(),
                operation: Operation::Put(1.into()),
                condition: None,
                ttl: Ttl::Unnamed,
            };
            let mut context = ClientContext::new(Hop::First, Session::new());
            let options = WriteOptions::default();
            if Client::new(&region, &mut context).write(&[write], &options).await.is_ok() {
                self.acknowledged.borrow_mut().push(key);
            }
            sleep(PAUSE).await;
        }
    }

    async fn read(self: Rc<Self>, at: RegionIndex, region: Region) {
        let guarantees =
            Guarantees { consistency: Some(Consistency::Quorum), ..Guarantees::default() };
        loop {
            sleep(PAUSE).await;
            let Some(key) = self.acknowledged.borrow().last().cloned() else { continue };
            let mut context = ClientContext::new(Hop::First, Session::new());
            match Client::new(&region, &mut context).get(TABLE, &key, None, guarantees).await {
                Ok(found) if found.item.value.is_some() => self.found.set(self.found.get() + 1),
                Ok(_) => self.missed.borrow_mut().push((at, key)),
                // A refused read shows nothing stale.
                Err(_) => {}
            }
        }
    }

    fn assert_no_read_missed(&self, cluster: &Cluster) {
        let found = self.found.get();
        cluster.wait_until(|_| self.found.get() > found + 10);
        assert_eq!(*self.missed.borrow(), []);
    }
}

#[test]
fn no_quorum_read_misses_a_write_while_the_strategy_changes() {
    let cluster = Cluster::start(3, 1);
    let write_heavy = Quorum { is_ordered: false, ..Quorum::preset(Preset::WriteHeavy, 3) };
    let write_heavy = Strategy::Quorum(write_heavy);
    let read_heavy = preset(Preset::ReadHeavy, 3);
    let semi_sync = first_region_leads(Acks::SemiSync(SemiSync { followers: 1 }));
    alter(&cluster, write_heavy);
    let load = Load::start(&cluster, 3);
    for strategy in [read_heavy, write_heavy, semi_sync, read_heavy, preset(Preset::Balanced, 3)] {
        alter(&cluster, strategy);
        load.assert_no_read_missed(&cluster);
    }
}

#[test]
fn no_read_of_a_balanced_table_misses_a_write_while_two_members_are_removed_at_once() {
    let cluster = Cluster::start(5, 1);
    alter(&cluster, preset(Preset::Balanced, 5));
    let load = Load::start(&cluster, 3);
    cluster.run_all([(0, 3), (1, 4)].map(|(at, leaving)| {
        let region = cluster.regions[at].clone();
        let leaving = cluster.regions[leaving].name();
        (at, async move { region.cluster().remove_member(leaving, false).await.unwrap() })
    }));
    load.assert_no_read_missed(&cluster);
    assert_eq!(cluster.regions[0].cluster().members().members().len(), 3);
}

#[test]
fn a_removed_region_answers_no_quorum_read_by_itself() {
    let cluster = Cluster::start(3, 1);
    alter(&cluster, preset(Preset::ReadHeavy, 3));
    let [first, leaving] = [0, 2].map(|at| cluster.regions[at].clone());
    let name = leaving.name();
    cluster
        .run_all([(0, async move { first.cluster().remove_member(name, false).await.unwrap() })]);
    let answers = cluster.run_all([(2, async move {
        while leaving.cluster().is_member() {
            sleep(PAUSE).await;
        }
        let mut codes = Vec::new();
        for level in [Consistency::Quorum, Consistency::Eventual] {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let guarantees = Guarantees { consistency: Some(level), ..Guarantees::default() };
            let key = Key::new("any").unwrap();
            let read = Client::new(&leaving, &mut context).get(TABLE, &key, None, guarantees).await;
            codes.push(read.err().map(|error| error.failure().code));
        }
        codes
    })]);
    assert_eq!(answers, [[Some(ErrorCode::NotAMember), None]]);
}

#[test]
fn no_read_misses_a_write_while_a_removal_lowers_a_fixed_r() {
    let cluster = Cluster::start(4, 1);
    let of_three = Quorum { preset: None, ..Quorum::preset(Preset::Balanced, 3) };
    alter(&cluster, Strategy::Quorum(of_three));
    let load = Load::start(&cluster, 3);
    let region = cluster.regions[0].clone();
    let leaving = cluster.regions[3].name();
    let removal = async move { region.cluster().remove_member(leaving, false).await.unwrap() };
    assert_eq!(cluster.run_all([(0, removal)]), [None]);
    load.assert_no_read_missed(&cluster);
}

#[test]
fn a_call_that_dies_halfway_leaves_the_higher_quorums_and_its_retry_finishes() {
    let cluster = Cluster::start(3, 1);
    alter(&cluster, preset(Preset::WriteHeavy, 3));
    let target = preset(Preset::ReadHeavy, 3);
    let request = IdempotentRequest { key: IdempotencyKeyHash([1; _]), hash: RequestHash([1; _]) };
    let condition = Condition::version(table(&cluster.regions[0]).version());
    let keyed = TableCommand {
        condition: Some(condition),
        request: Some(request.into()),
        ..command(target)
    };
    abandon(&cluster, keyed.clone(), |table| {
        table.shape.strategy.quorum().is_some_and(|it| it.w == 3)
    });
    let left = table(&cluster.regions[0]).shape.strategy.quorum().unwrap();
    assert_eq!((left.w, left.r), (3, 3));

    let finished = call(&cluster, keyed.clone()).unwrap();
    assert_eq!(table(&cluster.regions[2]).shape.strategy, target);
    alter(&cluster, preset(Preset::Balanced, 3));
    let repeated = call(&cluster, keyed).unwrap();
    assert_eq!((repeated.dot, repeated.table.unwrap().shape.strategy), (finished.dot, target));
    assert_eq!(table(&cluster.regions[0]).shape.strategy, preset(Preset::Balanced, 3));
}

#[test]
fn a_lower_w_applies_without_a_member_that_has_just_failed_and_warns() {
    let cluster = Cluster::start(3, 1);
    alter(&cluster, preset(Preset::ReadHeavy, 3));
    cluster.set_cuts(|from, to| from == 2 && to != 2);
    let balanced = preset(Preset::Balanced, 3);
    let Err(TableError::Weakened { regions, warning }) = call(&cluster, command(balanced)) else {
        panic!("the call has not warned");
    };
    assert_eq!((regions, warning), (vec![cluster.regions[2].name()], ChangeWarning::StaleReads));
    assert_eq!(table(&cluster.regions[1]).shape.strategy, balanced);

    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| cluster.is_linked() && cluster.has_converged());
    alter(&cluster, balanced);
}

#[test]
fn no_home_serves_without_the_earlier_writes_if_a_change_to_sync_is_interrupted() {
    let cluster = Cluster::start(3, 1);
    let sync = command(first_region_leads(Acks::Sync));
    abandon(&cluster, sync, |table| table.reign.takeover.is_some());
    cluster.set_cuts(|from, to| from == 0 && to != 0);
    cluster.wait(10_000);
    let reign = table(&cluster.regions[1]).reign.clone();
    assert!(reign.takeover.is_some() && reign.holder.is_none(), "{reign:?}");

    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| table(&cluster.regions[1]).reign.holder.is_some());
}

#[test]
fn a_change_to_sync_succeeds_once_the_earlier_writes_have_their_copies() {
    let mut cluster = Cluster::start(3, 1);
    alter(&cluster, first_region_leads(Acks::Async));
    cluster.put([0], 1);
    let earlier = Arc::clone(cluster.regions[0].data().view().vector());
    let answer = call(&cluster, command(first_region_leads(Acks::Sync))).unwrap();
    assert_eq!(answer.table.unwrap().reign.holder.unwrap().redundancy.copies, 3);
    assert!(cluster.regions.iter().all(|region| region.data().view().vector().descends(&earlier)));
}
