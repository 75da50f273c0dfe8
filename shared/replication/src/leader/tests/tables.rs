//! These tests check how table changes are decided and applied.

use super::*;
use crate::TableDefinition;

#[test]
fn an_equal_definition_is_no_change_and_another_one_is_refused() {
    let mut a = leader("a");
    define(&mut a, "users", DataType::Register);
    let name = TableName::new("users").unwrap();
    assert_eq!(a.define(1, &name, &shape(DataType::Register)), Ok(None));
    assert_eq!(a.define(1, &name, &shape(DataType::Counter)), Err(WriteRefusal::TableExists));
}

#[test]
fn repeating_an_alteration_changes_nothing() {
    let mut a = leader("a");
    let table = TableId(define(&mut a, "users", DataType::Register).dot);
    // The first alteration records what the table was created with.
    let first = a.alter(1_000, "users", Consistency::Session).unwrap().unwrap();
    assert!(matches!(first.body, Body::Redefine(_)), "{first:?}");
    a.alter(1_000, "users", Consistency::Eventual).unwrap().unwrap();
    let change = a.alter(1_000, "users", Consistency::Session).unwrap().unwrap();
    assert_eq!(change.dot, Dot::new(replica("a"), 4));
    assert_eq!(change.body, Body::Alter { table, consistency: Consistency::Session });
    let before = a.applied().clone();
    assert_eq!(a.alter(1_000, "users", Consistency::Session), Ok(None));
    assert_eq!(a.alter(1_000, "absent", Consistency::Session), Err(WriteRefusal::NoSuchTable));
    assert_eq!(*a.applied(), before);
    let altered = a.catalog().by_id(&table).unwrap();
    assert_eq!(
        (altered.shape.consistency, altered.last_changed_by()),
        (Consistency::Session, change.dot)
    );
    // The original definition stays a repetition.
    let name = TableName::new("users").unwrap();
    let redefined = a.define(1_000, &name, &shape(DataType::Register));
    assert_eq!(redefined, Ok(None));
}

#[test]
fn an_alteration_is_applied_in_log_order() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    let altered = a.alter(1_000, "users", Consistency::Session).unwrap().unwrap();
    let dropped = a.drop_table(1_000, "users").unwrap();
    assert!(b.apply(&altered, no_state).is_err());
    let mut seen = Vec::new();
    for change in [&defined, &altered, &altered, &dropped] {
        b.apply(change, no_state).unwrap();
        seen.push(b.catalog().by_name("users").map(|table| table.shape.consistency));
    }
    let (eventual, session) = (Some(Consistency::Eventual), Some(Consistency::Session));
    assert_eq!(seen, [eventual, session, session, None]);
}

#[test]
fn an_alteration_of_a_table_that_is_gone_has_no_effect() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let table = TableId(Dot::new(replica("c"), 1));
    let written = a.allocate_dot(1_000, None).unwrap();
    let alter = a.change(written, Body::Alter { table, consistency: Consistency::Session });
    assert!(b.apply(&alter, no_state).unwrap().is_new);
    assert!(b.catalog().is_empty());
}

fn on_users(operation: TableOperation, condition: Option<Condition>) -> TableCommand {
    let name = TableName::new("users").unwrap();
    TableCommand { name, operation, condition, request: None }
}

fn idempotent(operation: TableOperation, name: u8, hash: u8) -> TableCommand {
    let request =
        IdempotentRequest { key: IdempotencyKeyHash([name; 16]), hash: RequestHash([hash; 16]) };
    TableCommand { request: Some(request.into()), ..on_users(operation, None) }
}

#[test]
fn an_idempotency_record_replicates_with_its_change() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let register = TableOperation::Define(shape(DataType::Register));
    let to_session = TableOperation::Alter(Some(Consistency::Session));
    let calls = [
        idempotent(register, 1, 1),
        idempotent(to_session, 2, 1),
        idempotent(TableOperation::Drop, 3, 1),
    ];
    let mut responses = Vec::new();
    for call in calls {
        let request = call.request.unwrap();
        let change = a.decide_table(1_000, call).unwrap().unwrap();
        b.apply(&change, no_state).unwrap();
        let lookup = ledger_of([&change]);
        for region in [&mut a, &mut b] {
            let stored = region.repeated(&request, &lookup).unwrap().unwrap();
            assert_eq!(
                (stored.dot, Some(&stored.record)),
                (change.dot, change.idempotency.as_ref())
            );
            let other = IdempotentRequest { hash: RequestHash([2; 16]), ..request.request }.into();
            assert_eq!(region.repeated(&other, &lookup), Err(WriteRefusal::IdempotencyKeyReused));
        }
        responses.push(change.idempotency.unwrap().response);
    }
    let name = TableName::new("users").unwrap();
    let id = TableId(Dot::new(replica("a"), 1));
    let defined = TableDefinition::new(id, name, shape(DataType::Register));
    let mut altered =
        TableDefinition { altered: Some(Dot::new(replica("a"), 2)), ..defined.clone() };
    altered.shape.consistency = Consistency::Session;
    altered.created_with = Some((Strategy::MultiLeader, Consistency::Eventual));
    let bodies: Vec<_> = responses.iter().map(|response| response.body.clone()).collect();
    let [defined, altered] = [defined, altered].map(|table| RecordedBody::Table(Arc::new(table)));
    assert_eq!(bodies, [defined, altered, RecordedBody::Empty]);
    let existed: Vec<_> = responses.iter().map(|response| response.existed).collect();
    assert_eq!(existed, [false, true, true]);
}

#[test]
fn an_idempotent_call_without_effect_is_not_recorded() {
    let mut a = leader("a");
    define(&mut a, "users", DataType::Register);
    let before = a.applied().clone();
    let equal = [
        TableOperation::Define(shape(DataType::Register)),
        TableOperation::Alter(Some(Consistency::Eventual)),
        TableOperation::Alter(None),
    ];
    for operation in equal {
        let call = idempotent(operation, 1, 1);
        assert_eq!(a.decide_table(1_000, call), Ok(None));
    }
    assert_eq!(*a.applied(), before);
}

#[test]
fn a_table_condition_matches_only_the_current_version() {
    let mut a = leader("a");
    let register = || TableOperation::Define(shape(DataType::Register));
    let only = |condition: &Condition| Some(condition.clone());
    let missing = a.decide_table(1_000, on_users(register(), only(&Condition::Present)));
    assert_eq!(missing, Err(WriteRefusal::VersionMismatch));
    let created = a.decide_table(1_000, on_users(register(), only(&Condition::Absent)));
    assert!(created.unwrap().is_some());
    let again = a.decide_table(1_000, on_users(register(), only(&Condition::Absent)));
    assert_eq!(again, Err(WriteRefusal::VersionMismatch));

    let version = |a: &Leader| Condition::version(a.catalog().by_name("users").unwrap().version());
    let first = version(&a);
    let alter = |consistency| TableOperation::Alter(Some(consistency));
    let altered = a.decide_table(1_000, on_users(alter(Consistency::Session), only(&first)));
    assert!(altered.unwrap().is_some());
    let second = version(&a);
    assert_ne!(first, second);
    let before = a.applied().clone();
    // The condition also applies to a command that would change nothing.
    for operation in
        [alter(Consistency::Eventual), alter(Consistency::Session), TableOperation::Drop]
    {
        let stale = a.decide_table(1_000, on_users(operation, only(&first)));
        assert_eq!(stale, Err(WriteRefusal::VersionMismatch));
    }
    assert_eq!(*a.applied(), before);
    assert!(a.decide_table(1_000, on_users(TableOperation::Drop, only(&second))).is_ok());
    // A missing table is reported before the condition is checked.
    let gone = a.decide_table(1_000, on_users(TableOperation::Drop, only(&second)));
    assert_eq!(gone, Err(WriteRefusal::NoSuchTable));
}
