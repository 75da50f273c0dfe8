//! These fixtures cover the recorded protocol, joining members and version 3 definitions.

use tombolo_causality::Dot;
use tombolo_datatypes::DataType;
use tombolo_replication::{
    Body, Catalog, Change, Consistency, Membership, Preset, Quorum, Strategy, TableDefinition,
};

use crate::changes::{change, definition, members, us};
use crate::stored::catalog_with_horizon;
use crate::strategies::failing_over;

fn with_joining() -> Membership {
    members().with_joining(3, 1).unwrap()
}

/// A table that uses every field of version 3 that goes with a home.
fn extended() -> TableDefinition {
    let created_with = Some((Strategy::MultiLeader, Consistency::Session));
    TableDefinition { created_with, altered: Some(Dot::new(us(), 30)), ..failing_over() }
}

pub(crate) fn changes() -> Vec<(&'static str, Change)> {
    let mut table = definition(Dot::new(us(), 7), "users", DataType::Register);
    let preset = Some(Preset::ReadHeavy);
    table.shape.strategy = Strategy::Quorum(Quorum { n: 3, w: 3, r: 1, is_ordered: true, preset });
    vec![
        ("change-upgrade", change(1, Body::Upgrade(4))),
        ("change-members-joining", change(19, Body::Members(Box::new(with_joining())))),
        ("change-define-preset", change(7, Body::Define(Box::new(table)))),
        ("change-redefine-extended", change(30, Body::Redefine(Box::new(extended())))),
    ]
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = catalog_with_horizon();
    catalog.update_members(with_joining());
    catalog.upgrade(4);
    catalog
}
