//! This fixture covers a table that is away from its declared home.

use tombolo_causality::{Dot, RegionId};
use tombolo_protocol::{decode_change, encode_definition, seal};
use tombolo_replication::{Body, HomeDeclaration, TableDefinition};

use super::changes::{change, us};
use super::golden;
use super::strategies::failing_over;

pub(super) const NAME: &str = "change-redefine-declared-home";

fn declared_in(region: RegionId) -> TableDefinition {
    let declaration = Some(HomeDeclaration { region, since: Some(Dot::new(us(), 3)) });
    TableDefinition { declaration, altered: Some(Dot::new(us(), 30)), ..failing_over() }
}

#[test]
fn a_declared_home_keeps_its_bytes() {
    let table = declared_in(RegionId::new("sa-east").unwrap());
    let change = change(30, Body::Redefine(Box::new(table)));
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAME, &seal(change.clone()).unwrap().bytes)), Ok(change));
}

#[test]
fn a_table_at_its_declared_home_stores_no_declaration() {
    let home = failing_over().shape.strategy.home().unwrap();
    assert!(encode_definition(&declared_in(home)).is_err());
}
