//! These tests check the calls on functions, and the tables that name one.

use super::*;
use crate::{Function, FunctionName, Membership, Reconfiguration, Schema, StreamPosition, Streams};

fn name(text: &str) -> FunctionName {
    FunctionName::new(text).unwrap()
}

/// Drafts `command` and applies it. Returns its change, if it has one.
fn agree(leader: &mut Leader, command: CatalogCommand) -> Result<Option<Change>, WriteRefusal> {
    let basis = leader.applied().clone();
    let founding = Membership::founding([]);
    let CatalogDraft::Change(change) =
        leader.draft(1_000, replica("raft"), &basis, &founding, command)?
    else {
        return Ok(None);
    };
    assert_eq!(leader.apply(&change, no_state).unwrap().quarantined, None);
    Ok(Some(*change))
}

pub(super) fn install(
    leader: &mut Leader,
    function: &str,
    source: &str,
) -> Result<Option<Change>, WriteRefusal> {
    agree(leader, CatalogCommand::Function(FunctionCommand::Install(name(function), source.into())))
}

fn delete(leader: &mut Leader, function: &str) -> Result<Option<Change>, WriteRefusal> {
    agree(leader, CatalogCommand::Function(FunctionCommand::Delete(name(function))))
}

pub(super) fn call(
    leader: &mut Leader,
    operation: TableOperation,
) -> Result<Option<Change>, WriteRefusal> {
    let name = TableName::new("t").unwrap();
    let command = TableCommand { name, operation, condition: None, request: None };
    agree(leader, CatalogCommand::Table(Box::new(command)))
}

fn register(resolver: ResolverKind, function: Option<&str>, ttl_ms: Option<u64>) -> TableShape {
    let schema = Arc::new(Schema { function: function.map(name), ttl_ms, ..Schema::default() });
    TableShape { resolver, schema, ..shape(DataType::Register) }
}

pub(super) fn moving_to(function: &str, ttl_ms: Option<u64>) -> TableOperation {
    let schema = register(ResolverKind::Custom, Some(function), ttl_ms).schema;
    let change = Reconfiguration::Schema { schema, strategy: None, consistency: None };
    TableOperation::Reconfigure(Box::new(change))
}

#[test]
fn a_new_source_is_a_new_version_and_an_equal_one_is_none() {
    let mut a = leader("a");
    for (source, is_change, version) in
        [("x", true, 1), ("x", false, 1), ("y", true, 2), ("x", true, 3)]
    {
        assert_eq!(install(&mut a, "f", source).unwrap().is_some(), is_change);
        assert_eq!(a.catalog().function("f").unwrap().version, version);
    }
    delete(&mut a, "f").unwrap();
    assert_eq!(delete(&mut a, "f"), Err(FunctionRefusal::Unknown(name("f")).into()));
    let installed_by = install(&mut a, "f", "x").unwrap().unwrap().dot;
    let expected = Function { name: name("f"), version: 1, source: "x".into(), installed_by };
    assert_eq!(**a.catalog().function("f").unwrap(), expected);
}

#[test]
fn a_function_beyond_the_limit_is_refused_until_one_is_deleted() {
    let mut a = leader("a");
    for nth in 0..Catalog::FUNCTIONS_MAX {
        install(&mut a, &format!("f{nth}"), "x").unwrap();
    }
    assert_eq!(install(&mut a, "g", "x"), Err(FunctionRefusal::TooMany.into()));
    install(&mut a, "f0", "y").unwrap().unwrap();
    delete(&mut a, "f0").unwrap();
    install(&mut a, "g", "x").unwrap().unwrap();
}

#[test]
fn no_table_names_a_missing_function() {
    let mut a = leader("a");
    let define = || TableOperation::Define(register(ResolverKind::Custom, Some("f"), None));
    assert_eq!(call(&mut a, define()), Err(FunctionRefusal::Unknown(name("f")).into()));
    install(&mut a, "f", "x").unwrap();
    call(&mut a, define()).unwrap().unwrap();
    let in_use = Err(FunctionRefusal::InUse(TableName::new("t").unwrap()).into());
    assert_eq!(delete(&mut a, "f"), in_use);
    assert_eq!(call(&mut a, moving_to("g", None)), Err(FunctionRefusal::Unknown(name("g")).into()));
    install(&mut a, "g", "x").unwrap();
    call(&mut a, moving_to("g", None)).unwrap().unwrap();
    assert_eq!(delete(&mut a, "g"), in_use);
    delete(&mut a, "f").unwrap();
    assert_eq!(call(&mut a, define()), Ok(None), "the first definition needs no function");
    call(&mut a, TableOperation::Drop).unwrap();
    delete(&mut a, "g").unwrap();
}

#[test]
fn the_first_definition_stays_a_repetition_after_a_move() {
    use ResolverKind::{Custom, LastWriteWins, Siblings};
    for (first, other) in [(LastWriteWins, Siblings), (Siblings, LastWriteWins)] {
        let mut a = leader("a");
        call(&mut a, TableOperation::Define(register(first, None, None))).unwrap();
        for function in ["f", "g"] {
            install(&mut a, function, "x").unwrap();
            call(&mut a, moving_to(function, Some(5))).unwrap().unwrap();
        }
        for (shape, expected) in [
            (register(first, None, None), Ok(None)),
            (register(first, None, Some(5)), Ok(None)),
            (register(Custom, Some("g"), Some(5)), Ok(None)),
            (register(Custom, Some("f"), Some(5)), Err(WriteRefusal::TableExists)),
            (register(other, None, None), Err(WriteRefusal::TableExists)),
        ] {
            assert_eq!(call(&mut a, TableOperation::Define(shape)), expected);
        }
        assert_eq!(a.catalog().by_name("t").unwrap().shape, register(Custom, Some("g"), Some(5)));
    }
}

#[test]
fn the_join_of_any_two_catalogs_is_the_later_one() {
    let steps: [fn(&mut Leader) -> _; 8] = [
        |it| call(it, TableOperation::Define(shape(DataType::Register))),
        |it| install(it, "f", "x"),
        |it| install(it, "f", "y"),
        |it| install(it, "g", "x"),
        |it| delete(it, "f"),
        |it| install(it, "f", "x"),
        |it| call(it, moving_to("f", None)),
        |it| delete(it, "g"),
    ];
    let mut a = leader("a");
    let catalogs = steps.map(|step| {
        let dot = step(&mut a).unwrap().unwrap().dot;
        let mut seen = Streams::default();
        seen.set(dot.replica, StreamPosition { seq: dot.seq, ..StreamPosition::default() });
        (Catalog::clone(a.catalog()), seen)
    });
    let members = Membership::founding([]);
    for (at, (later, later_seen)) in catalogs.iter().enumerate() {
        for (earlier, seen) in &catalogs[..at] {
            assert_eq!(earlier.joined(seen, later, later_seen), *later);
            assert_eq!(later.joined(later_seen, earlier, seen), *later);
            assert_eq!(earlier.digest(&members) == later.digest(&members), earlier == later);
        }
    }
}
