//! These tests split the consensus group, and let both sides define one table and write to it.

use std::sync::Arc;

use tombolo_causality::Session;
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_region::{Client, ClientContext, ConfirmationScope, Region};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Consistency, ItemKey, Key, Strategy, TableName, TableShape};
use tombolo_resolvers::ResolverKind;

use crate::WorldPlan;
use crate::network::RegionIndex;
use crate::test_cluster::Cluster;

const ORDERS: &str = "orders";

/// A call may fail while the voters elect a leader.
const CALLS: usize = 10;

/// Repeats a table call until it takes effect in region `at`.
fn call(cluster: &Cluster, at: RegionIndex, name: &str, operation: &TableOperation) {
    let succeeds = |_| {
        let name = TableName::new(name).unwrap();
        let operation = operation.clone();
        let command = TableCommand { name, operation, condition: None, request: None };
        let region = cluster.regions[at].clone();
        let call =
            async move { region.cluster().call_table(command, ConfirmationScope::Here).await };
        let is_done = cluster.run_all([(at, call)]).remove(0).is_ok();
        cluster.wait(if is_done { 0 } else { 1_000 });
        is_done
    };
    assert!((0..CALLS).any(succeeds), "region {at} fails {operation:?} on {name}");
}

fn define(cluster: &Cluster, at: RegionIndex, name: &str) {
    let shape = TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    call(cluster, at, name, &TableOperation::Define(shape));
}

fn key_of(at: RegionIndex) -> Key {
    Key::new(&at.to_string()).unwrap()
}

/// Defines the table in region `at`, and writes the item of that region.
fn place_order(cluster: &Cluster, at: RegionIndex) {
    define(cluster, at, ORDERS);
    let write = ItemWrite {
        table: ORDERS.to_owned(),
        key: key_of(at),
        operation: Operation::Put(JsonText::from_checked("1")),
        condition: None,
        ttl: Ttl::Unnamed,
    };
    let region = cluster.regions[at].clone();
    cluster.run_all([(at, async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        Client::new(&region, &mut context).write(&[write], &WriteOptions::default()).await.unwrap();
    })]);
}

/// Starts the crashed regions at once.
fn start(cluster: &mut Cluster, crashed: &[RegionIndex]) {
    let started = cluster.run_all(crashed.iter().map(|at| {
        let disk = Arc::new(cluster.disks[*at].for_this_process());
        let started = Region::start_on(disk, cluster.regions[*at].settings().clone());
        (*at, async { started.await.unwrap() })
    }));
    for (at, region) in crashed.iter().zip(started) {
        cluster.regions[*at] = region;
    }
}

/// Returns the name under which `region` serves the item that `writer` wrote.
fn table_of(region: &Region, writer: RegionIndex) -> Option<TableName> {
    let view = region.data().view();
    let mut names = view.catalog().iter().map(|table| table.name.clone());
    names.find(|name| {
        let table = view.catalog().by_name(name.as_str()).unwrap().id;
        view.get(&ItemKey { table, key: key_of(writer) }).unwrap().is_some()
    })
}

/// Repairs all links. Every region must then serve both items under the same names, and take table calls.
fn assert_mends(cluster: &Cluster, writers: [RegionIndex; 2]) {
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|it| it.is_linked() && it.has_converged());
    let tables = |region| writers.map(|writer| table_of(region, writer).unwrap());
    let mut names = tables(&cluster.regions[0]);
    assert!(cluster.regions.iter().all(|region| tables(region) == names));
    names.sort_unstable();
    let [name, alias] = names.each_ref().map(TableName::as_str);
    assert!(name == ORDERS && alias.starts_with("orders-"), "{names:?}");

    for at in 0..cluster.regions.len() {
        define(cluster, at, &format!("later-{at}"));
    }
    call(cluster, 0, alias, &TableOperation::Alter(Some(Consistency::Session)));
    call(cluster, 0, ORDERS, &TableOperation::Drop);
    cluster.wait_until(Cluster::has_converged);
    for region in &cluster.regions {
        let view = region.data().view();
        assert_eq!(view.catalog().by_name(ORDERS).unwrap().shape.consistency, Consistency::Session);
    }
}

#[test]
fn a_voter_that_was_put_back_hides_no_table() {
    let plan = WorldPlan::single(1, 1);
    let mut cluster = Cluster::start(3, 1);
    cluster.crash(2, &plan);
    let image = cluster.disks[1].image();
    place_order(&cluster, 0);
    cluster.crash(0, &plan);
    cluster.crash(1, &plan);
    cluster.disks[1].restore(&image);
    start(&mut cluster, &[1, 2]);
    place_order(&cluster, 2);
    start(&mut cluster, &[0]);
    assert_mends(&cluster, [0, 2]);
}

#[test]
fn a_promotion_behind_a_cut_hides_no_table() {
    let cluster = Cluster::start(3, 1);
    cluster.set_cuts(|from, to| from == 2 && to != 2);
    place_order(&cluster, 0);
    // A region that was heard a moment ago cannot be left out.
    let is_promoted = |_| {
        cluster.wait(1_000);
        let region = cluster.regions[2].clone();
        cluster.run_all([(2, async move { region.cluster().promote().await })]).remove(0).is_ok()
    };
    assert!((0..CALLS).any(is_promoted));
    place_order(&cluster, 2);
    assert_mends(&cluster, [0, 2]);
}
