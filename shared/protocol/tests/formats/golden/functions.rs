//! These fixtures cover functions, and a table that has moved to one.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::DataType;
use tombolo_replication::{
    Body, Catalog, Change, Function, FunctionName, Reconfiguration, Schema, TableDefinition,
};

use super::changes::{change, definition, us};

fn function(name: &str, seq: u64) -> Arc<Function> {
    let name = FunctionName::new(name).unwrap();
    let installed_by = Dot::new(us(), seq);
    Arc::new(Function {
        name,
        version: 300,
        source: "const resolve = () => 'é'".into(),
        installed_by,
    })
}

fn moved() -> TableDefinition {
    let table = definition(Dot::new(us(), 7), "orders", DataType::Register);
    let schema = Arc::new(Schema { function: FunctionName::new("rank").ok(), ..Schema::default() });
    let change = Reconfiguration::Schema { schema, strategy: None, consistency: None };
    TableDefinition { altered: Some(Dot::new(us(), 30)), ..table.reconfigured(change).unwrap() }
}

pub(crate) fn changes() -> [(&'static str, Change); 3] {
    let name = FunctionName::new("rank").unwrap();
    [
        ("change-install", change(20, Body::Install(function("rank", 20)))),
        ("change-redefine-custom", change(30, Body::Redefine(Box::new(moved())))),
        ("change-delete-function", change(40, Body::DeleteFunction(name))),
    ]
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.upgrade(4);
    catalog.install(function("rank", 20));
    catalog.install(function("oldest", 21));
    catalog.define(moved());
    catalog
}
