//! These tests check that a region accepts requests up to each limit and refuses the next.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    CellEntry, DataType, Delta, Element, ItemLimits, ItemState, JsonText, Live, Operation,
    OperationError, RegisterState, TypeState, WriteId,
};
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RecordedBody, RequestHash,
};
use tombolo_replication::leader::{Applier, ItemCommand, Leader, WriteCommand, WriteRefusal};
use tombolo_replication::{
    Catalog, Consistency, ItemKey, Key, Strategy, Streams, TableId, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

fn replica(incarnation: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(incarnation))
}

/// Returns the leader of a region's first incarnation, which has applied `others`.
fn leader(others: VersionVector) -> Leader {
    let applier = Applier::resume(others, HybridTimestamp::ZERO, Catalog::default());
    Leader::resume(replica(1), applier)
}

fn register(resolver: ResolverKind) -> TableShape {
    TableShape {
        data_type: DataType::Register,
        resolver,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    }
}

fn name(nth: usize) -> TableName {
    TableName::new(&format!("t{nth}")).unwrap()
}

#[test]
fn a_table_beyond_the_limit_is_refused_until_one_is_dropped() {
    let mut leader = leader(VersionVector::new());
    let shape = register(ResolverKind::LastWriteWins);
    for nth in 0..Catalog::TABLES_MAX {
        assert!(leader.define(1_000, &name(nth), &shape).unwrap().is_some());
    }
    let one_more = name(Catalog::TABLES_MAX);
    let refused = leader.define(1_000, &one_more, &shape);
    assert_eq!(refused.unwrap_err(), WriteRefusal::TooManyTables);
    // Repeating an existing definition adds no table.
    assert_eq!(leader.define(1_000, &name(0), &shape).unwrap(), None);
    leader.drop_table(1_000, "t0").unwrap();
    assert!(leader.define(1_000, &one_more, &shape).unwrap().is_some());
}

/// A vector that cannot be encoded would stop the process, and again at every restart.
#[test]
fn a_replica_beyond_the_limit_cannot_write() {
    let shape = register(ResolverKind::LastWriteWins);
    let others = |count| (0..count).map(|nth| (replica(2 + nth), 1)).collect::<VersionVector>();
    let max = Streams::REPLICAS_MAX as u64;
    assert!(leader(others(max - 1)).define(1_000, &name(0), &shape).unwrap().is_some());
    let mut one_more = leader(others(max));
    let refused = one_more.define(1_000, &name(0), &shape);
    assert_eq!(refused.unwrap_err(), WriteRefusal::TooManyReplicas);
    assert_eq!(*one_more.applied(), others(max));
}

/// Partitioned regions can accumulate this many siblings between them.
#[test]
fn a_write_replaces_a_bounded_number_of_siblings() {
    let mut leader = leader(VersionVector::new());
    let defined = leader.define(1_000, &name(0), &register(ResolverKind::Siblings));
    let table = TableId(defined.unwrap().unwrap().dot);
    let siblings = |count| {
        let written = (1..=count).map(|seq| {
            let written = WriteId { stamp: HybridTimestamp::ZERO, dot: Dot::new(replica(2), seq) };
            CellEntry::new(written, Some(JsonText::from(1)).into())
        });
        let live = Live::from_entries(written.collect());
        let value = TypeState::Register(RegisterState { live, kept: None });
        ItemState::from_parts([(replica(2), count)].into_iter().collect(), value)
    };
    let item = ItemKey { table, key: Key::new("k").unwrap() };
    let mut put = |count| {
        let command = ItemCommand::new(item.clone(), Operation::Put(JsonText::from(2)));
        leader.decide(1_000, command, &[Some(&siblings(count))])
    };
    let max = Delta::REPLACED_MAX;
    let refused = WriteRefusal::Operation(OperationError::TooManyReplaced { max });
    assert_eq!(put(max as u64 + 1).unwrap_err(), refused);
    assert_eq!(put(max as u64).unwrap().change.dot, Dot::new(replica(1), 2));
}

/// Partitioned regions can grow a set this large. A change that fits in no frame would block its stream.
#[test]
fn the_recorded_response_for_a_large_set_is_bounded() {
    let mut leader = leader(VersionVector::new());
    let set = TableShape {
        data_type: DataType::Set,
        resolver: ResolverKind::AddWins,
        ..register(ResolverKind::AddWins)
    };
    let table = TableId(leader.define(1_000, &name(0), &set).unwrap().unwrap().dot);
    let item = ItemKey { table, key: Key::new("k").unwrap() };
    let elements: Vec<_> = (1_000..2_000).map(|n| n.to_string()).collect();
    let listed = JsonText::parse(format!("[{}]", elements.join(",")).as_bytes()).unwrap();
    let put = ItemCommand::new(item.clone(), Operation::Put(listed));
    let state = leader.decide(1_000, put, &[None]).unwrap().items.remove(0).state;

    let bytes_max = 500;
    let limits = ItemLimits { value_bytes_max: bytes_max, ..ItemLimits::default() };
    let mut leader = leader.with_limits(limits);
    let mut remove = |request| {
        let removed = vec![Element::new(&JsonText::from(1_000)).unwrap()];
        let operation = Operation::Elements { added: Vec::new(), removed };
        let command = WriteCommand {
            request,
            ..WriteCommand::from(ItemCommand::new(item.clone(), operation))
        };
        leader.decide(1_000, command, &[Some(&state)]).unwrap().change.idempotency
    };
    let idempotent =
        IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([1; 16]) };
    let record = remove(Some(idempotent.into())).unwrap();
    assert_eq!(record.response.body, RecordedBody::Omitted { conflicts: 0 });
}

#[test]
fn a_set_outgrows_a_value_up_to_the_limit_of_an_item() {
    // Each element counts 28 bytes.
    let bytes_max = 2_800;
    let elements_max = 100;
    let limits =
        ItemLimits { value_bytes_max: 280, item_bytes_max: bytes_max, ..ItemLimits::default() };
    let mut leader = leader(VersionVector::new()).with_limits(limits);
    let set = TableShape { data_type: DataType::Set, ..register(ResolverKind::AddWins) };
    let table = TableId(leader.define(1_000, &name(0), &set).unwrap().unwrap().dot);
    let item = ItemKey { table, key: Key::new("k").unwrap() };
    let mut state = Arc::new(ItemState::new(DataType::Set));
    let mut write = |operation| {
        let command = ItemCommand::new(item.clone(), operation);
        state = leader.decide(1_000, command, &[Some(&state)])?.items.remove(0).state;
        Ok::<_, WriteRefusal>(())
    };
    let add = |nth: i64| {
        let added = vec![Element::new(&JsonText::from(1_000 + nth)).unwrap()];
        Operation::Elements { added, removed: Vec::new() }
    };
    (0..elements_max).try_for_each(|nth| write(add(nth))).unwrap();
    assert_eq!(write(add(elements_max)), Err(OperationError::ItemTooLarge { bytes_max }.into()));
    assert_eq!(write(add(0)), Ok(()), "the set does not grow");
    assert_eq!(write(Operation::Delete), Ok(()));
}
