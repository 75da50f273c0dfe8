//! These fixtures cover the recorded protocol, joining members, definitions of versions 3 and 4, and tentative writes.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::{
    CounterDelta, DataType, Delta, DeltaBody, ItemState, Pointer, Tally, TentativeWrite, UndoLog,
    WriteId,
};
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::tentative::{Tentative, VoidWrite};
use tombolo_replication::{
    Body, Catalog, Change, Consistency, Cut, IndexDefinition, ItemDelta, ItemKey, Key,
    LeaderFollower, Membership, Preset, Quorum, Schema, Strategy, TableDefinition, TableGroupName,
    TableId,
};

use super::changes::{change, definition, eu, members, us};
use super::stored::catalog_with_horizon;
use super::strategies::{failing_over, in_epoch};

fn with_joining() -> Membership {
    members().with_joining(3, 1).unwrap()
}

/// A table that uses every field of version 3 that goes with a home.
fn extended() -> TableDefinition {
    let created_with = Some((Strategy::MultiLeader, Consistency::Session));
    let mut table =
        TableDefinition { created_with, altered: Some(Dot::new(us(), 30)), ..failing_over() };
    let cuts = [Cut::Closed(Dot::new(eu(), 9)), Cut::Open];
    table.reign.ends.iter_mut().zip(cuts).for_each(|(end, cut)| end.cut = Some(cut));
    table.reign.forgotten = 1;
    table
}

/// A table that has joined a group, and whose schema has changed.
pub(super) fn with_schema() -> TableDefinition {
    let schema = |ttl_ms, indexes: &[(&str, &[&str])]| {
        let indexes = indexes.iter().map(|(name, fields)| {
            let fields = fields.iter().map(|field| Pointer::parse(field).unwrap()).collect();
            ((*name).to_owned(), IndexDefinition { fields })
        });
        Arc::new(Schema { ttl_ms, indexes: indexes.collect(), ..Schema::default() })
    };
    let mut table = extended();
    let settings = table.shape.strategy.leader_follower().unwrap();
    let grouped = |name| {
        Strategy::LeaderFollower(LeaderFollower { group: TableGroupName::new(name), ..settings })
    };
    table.shape.strategy = grouped("shop");
    table.shape.schema = schema(Some(60_000), &[("a", &["/x", "/y~1z"]), ("b", &[""])]);
    table.created_with = Some((grouped("old"), Consistency::Session));
    table.created_schema = Some(schema(None, &[("a", &["/x"])]));
    table
}

/// An increment by 5 in the third epoch.
fn increment() -> Arc<TentativeWrite> {
    let written = WriteId { dot: Dot::new(us(), 8), stamp: in_epoch(3, 0) };
    let total = CounterDelta::Adjusted(Tally { up: 7, down: 0, restarted_at: 0 });
    let delta = Delta::new(vec![Dot::new(us(), 4)], DeltaBody::Counter(total));
    Arc::new(TentativeWrite::new(written, &delta, 5))
}

pub(crate) fn void_write() -> VoidWrite {
    let item = ItemKey { table: TableId(Dot::new(eu(), 1)), key: Key::new("hits").unwrap() };
    VoidWrite { item, write: increment() }
}

fn tentative_change() -> Change {
    let VoidWrite { item: ItemKey { table, key }, write } = void_write();
    let body = Body::Items(vec![ItemDelta { table, key, delta: write.delta.clone() }]);
    let tentative = Some(Tentative { committed: 6, increments: vec![write.increment] });
    Change { stamp: write.written.stamp, tentative, ..change(8, body) }
}

pub(crate) fn row() -> ItemState {
    let mut state = ItemState::new(DataType::Counter);
    let write = increment();
    let total = CounterDelta::Adjusted(Tally { up: 2, down: 0, restarted_at: 0 });
    state.apply(Dot::new(us(), 4), in_epoch(2, 0), &Delta::new(vec![], DeltaBody::Counter(total)));
    let base = Arc::new(state.clone());
    state.apply(write.written.dot, write.written.stamp, &write.delta);
    state.set_undo_log(UndoLog { base, writes: vec![write] });
    state
}

pub(crate) fn ledger_record() -> LedgerRecord {
    let tentative = Some((void_write().item.table, 3));
    LedgerRecord { tentative, ..super::stored::ledger_record() }
}

pub(crate) fn changes() -> Vec<(&'static str, Change)> {
    let mut table = definition(Dot::new(us(), 7), "users", DataType::Register);
    table.shape.strategy = Strategy::Quorum(Quorum::preset(Preset::ReadHeavy, 3));
    [
        ("change-tentative", tentative_change()),
        ("change-announce", change(12, Body::Announce(vec![void_write().item]))),
        ("change-document", super::documents::written()),
        ("change-upgrade", change(1, Body::Upgrade(4))),
        // Protocol 4 reads the record of any protocol.
        ("change-upgrade-to-5", super::protocol_5::upgrade()),
        ("change-members-joining", change(19, Body::Members(Box::new(with_joining())))),
        ("change-define-preset", change(7, Body::Define(Box::new(table)))),
        ("change-redefine-extended", change(30, Body::Redefine(Box::new(extended())))),
        ("change-redefine-schema", change(30, Body::Redefine(Box::new(with_schema())))),
    ]
    .into_iter()
    .chain(super::expiry::changes())
    .chain(super::functions::changes())
    .chain(super::requests::changes())
    .collect()
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = catalog_with_horizon();
    catalog.update_members(with_joining());
    catalog.upgrade(4);
    catalog
}
