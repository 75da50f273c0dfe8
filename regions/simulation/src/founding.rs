//! These tests found the Raft group of a cluster whose catalog is older than that, while one member never returns.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::DataType;
use tombolo_protocol::seal;
use tombolo_region::{MemberAnswer, MemberError, Region};
use tombolo_replication::{
    Body, Change, Consistency, Gate, MemberCommand, Strategy, StreamPosition, TableDefinition,
    TableId, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;
use tombolo_storage::ReauthoredWriter;

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE, names, settings};

/// Leaves a definition that `sequencer` has ordered alone. The region applies such a file when it starts.
fn save_definition(disk: &SimulatedDisk, sequencer: RegionId) {
    let dot = Dot::new(ReplicaId::new(sequencer, Incarnation(1)), 1);
    let shape = TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    let table = TableDefinition::new(TableId(dot), TableName::new(TABLE).unwrap(), shape);
    let change = Change {
        dot,
        stamp: HybridTimestamp::new(1, 0),
        deps: Arc::default(),
        horizon: Arc::default(),
        body: Body::Define(Box::new(table)),
        idempotency: None,
        span: None,
        tentative: None,
    };
    let mut file = ReauthoredWriter::create(disk).unwrap();
    file.add(dot.replica, StreamPosition::default(), seal(change).unwrap().bytes).unwrap();
    file.end(disk).unwrap();
}

/// Starts two of three regions. Only the first of them has the definition.
fn start(survivors: [RegionIndex; 2]) -> Cluster {
    let mut cluster = Cluster::idle(3, &WorldPlan::single(1, 1));
    let names = names(3);
    save_definition(&cluster.disks[survivors[0]], names[0]);
    cluster.regions = cluster.run_all(survivors.map(|at| {
        let disk = Arc::new(cluster.disks[at].for_this_process());
        let started = Region::start_on(disk, settings(names[at], &names));
        (at, async { started.await.unwrap() })
    }));
    cluster
}

#[test]
fn any_member_that_never_returns_is_removed_once_it_is_declared_lost() {
    for (absent, survivors) in [(2, [0, 1]), (0, [1, 2])] {
        let cluster = start(survivors);
        let absent = names(3)[absent];
        let remove = |is_lost| {
            let region = cluster.regions[1].clone();
            let command = MemberCommand::Remove { region: absent, is_lost };
            let call = async move { region.cluster().call_members(command).await };
            cluster.run_all([(survivors[1], call)]).remove(0)
        };
        let refused = remove(false);
        let names_it =
            matches!(&refused, Err(MemberError::Unsettled { regions }) if *regions == [absent]);
        assert!(names_it, "{refused:?}");

        assert_eq!(remove(true).unwrap(), MemberAnswer::Changed);
        let is_upgraded =
            |region: &Region| region.data().view().catalog().protocol() == Gate::NEWEST;
        cluster.wait_until(|cluster| cluster.regions.iter().all(is_upgraded));
        for region in &cluster.regions {
            assert!(!region.cluster().members().contains(absent));
            assert!(region.data().view().catalog().by_name(TABLE).is_some());
        }
    }
}
