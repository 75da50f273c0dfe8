//! Checks that every change leaves a state that can be encoded.
//!
//! An unencodable state would stop the region during materialization, and again at every start.

use core::convert::Infallible;

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{JsonText, VisibleValue};
use tombolo_protocol::{decode_row, encode_catalog, encode_exceptions, encode_row};
use tombolo_replication::leader::Applier;
use tombolo_replication::{
    Body, Catalog, Change, Consistency, Exceptions, FunctionName, Schema, Strategy,
    TableDefinition, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

use crate::property::check_round_trip;

/// One far bit makes a long string of zeros, for which a reader reserves memory first. A longer one is not built here.
const BUILT_BITMAP_BYTES: usize = 64 << 10;

/// Applies `change` with its dependencies met, under every resolver that its tables may have.
pub(crate) fn check_applied(change: &Change) {
    let resolvers = match &change.body {
        Body::Items(items) => {
            let kinds =
                items.iter().map(|item| ResolverKind::for_type(item.delta.body.data_type()));
            kinds.map(<[_]>::len).max().unwrap_or(1)
        }
        _ => 1,
    };
    for resolver in 0..resolvers {
        check_under(change, resolver);
    }
}

fn check_under(change: &Change, resolver: usize) {
    let Dot { replica, seq } = change.dot;
    let mut before = change.deps.as_ref().clone();
    if before.get(&replica) >= seq {
        // It depends on itself; such a change waits for ever.
        return;
    }
    before.raise(replica, seq - 1);
    let mut region = Applier::resume(before, HybridTimestamp::ZERO, tables(change, resolver));
    let joined = match region.apply::<Infallible>(change, |_| Ok(None)) {
        Ok(joined) => joined,
        Err(error) => unreachable!("a change in its place is not taken: {error}"),
    };
    assert!(joined.is_new && region.applied().contains(&change.dot), "it is not applied");
    assert!(joined.quarantined.is_none() || joined.states.is_empty(), "set aside, and it shows");
    let has_blocks = change.deltas().iter().any(|item| item.delta.touches_blocks());
    for (_, state) in &joined.states {
        check_round_trip(state, encode_row, |row| decode_row(row));
        let resolver = ResolverKind::for_type(state.data_type())[0].resolver();
        let lost = resolver.all_conflicts(state).into_iter().map(|it| it.kept.value);
        for value in lost.chain([resolver.visible(state).value()]).flatten() {
            if has_blocks
                && matches!(value, VisibleValue::Redis(key) if key.bytes() > BUILT_BITMAP_BYTES)
            {
                continue;
            }
            assert!(JsonText::parse(value.to_json().as_str().as_bytes()).is_ok(), "invalid JSON");
        }
    }
    assert!(encode_catalog(region.catalog()).is_ok(), "a catalog that cannot be written");
    let exceptions: Exceptions =
        joined.quarantined.into_iter().map(|reason| (change.dot, reason)).collect();
    assert!(encode_exceptions(&exceptions).is_ok(), "an exception that cannot be written");
}

/// Defines the tables that `change` writes or redefines. A written table gets its first delta's type.
fn tables(change: &Change, resolver: usize) -> Catalog {
    let mut catalog = Catalog::default();
    let redefined = match &change.body {
        Body::Redefine(table) => core::slice::from_ref(&**table),
        Body::RedefineMany(tables) => tables,
        _ => &[],
    };
    for table in redefined {
        let shape = TableShape { strategy: Strategy::MultiLeader, ..table.shape.clone() };
        catalog.define(TableDefinition::new(table.id, table.name.clone(), shape));
    }
    let Body::Items(items) = &change.body else { return catalog };
    for (nth, item) in items.iter().enumerate() {
        if catalog.by_id(&item.table).is_some() {
            continue;
        }
        let data_type = item.delta.body.data_type();
        let fitting = ResolverKind::for_type(data_type);
        let Some(resolver) = fitting.get(resolver % fitting.len()).copied() else { continue };
        let Ok(name) = TableName::new(&format!("t{nth}")) else { continue };
        let strategy = Strategy::MultiLeader;
        let consistency = Consistency::Eventual;
        let function = FunctionName::new("f").ok().filter(|_| resolver == ResolverKind::Custom);
        let shape = TableShape {
            data_type,
            resolver,
            strategy,
            consistency,
            schema: Schema { function, ..Schema::default() }.into(),
        };
        catalog.define(TableDefinition::new(item.table, name, shape));
    }
    catalog
}
