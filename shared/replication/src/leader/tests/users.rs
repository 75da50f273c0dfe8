//! These tests check how the leader judges the writes of a user.

use tombolo_datatypes::{ItemState, SelectorTemplate};

use super::*;
use crate::access::{
    Grant, Grants, RuleViolation, Scope, Scopes, WriteConditions, WriteKind, WriteKinds,
};

fn conditions(selector: &str) -> WriteConditions {
    WriteConditions {
        kinds: WriteKinds::ALL,
        value_bytes_max: Some(WriteConditions::VALUE_BYTES_DEFAULT),
        value: Some(SelectorTemplate::parse(selector).unwrap()),
        claims: Vec::new(),
    }
}

/// Returns `item` as the command of a user who has one grant with each of `all`.
fn by_user(all: &[WriteConditions], item: ItemCommand) -> WriteCommand {
    let scopes = Scopes::of(Scope::Write);
    let grants = all.iter().map(|it| Grant { scopes, conditions: Some(it.clone()), ..Grant::ALL });
    let grants = Grants::new(grants.collect()).unwrap();
    let terms = UserTerms { grants, quotas: Vec::new(), is_disk_short: false, is_dry_run: false };
    WriteCommand { user: Some(Arc::new(terms)), ..item.into() }
}

fn patch(text: &str) -> Operation {
    Operation::Patch(JsonText::parse(text.as_bytes()).unwrap())
}

/// One item, which a user writes.
struct Item {
    leader: Leader,
    table: TableId,
    state: Option<Arc<ItemState>>,
}

impl Item {
    fn new(data_type: DataType, resolver: ResolverKind) -> Self {
        let mut leader = leader("a");
        let shape = TableShape { resolver, ..shape(data_type) };
        let defined = leader.define(1_000, &TableName::new("t").unwrap(), &shape).unwrap().unwrap();
        Self { leader, table: TableId(defined.dot), state: None }
    }

    fn write(
        &mut self,
        all: &[WriteConditions],
        operation: Operation,
    ) -> Result<Change, WriteRefusal> {
        let command = by_user(all, command(self.table, "k", operation));
        let decided = self.leader.decide(1_000, command, &[self.state.as_deref()])?;
        self.state = Some(Arc::clone(&decided.items[0].state));
        Ok(decided.change)
    }

    fn violation(&mut self, all: &[WriteConditions], operation: Operation) -> Option<String> {
        match self.write(all, operation) {
            Ok(_) => None,
            Err(WriteRefusal::Rule(violation)) => Some(violation.to_string()),
            Err(other) => panic!("{other}"),
        }
    }
}

#[test]
fn a_counter_is_judged_after_the_write_and_a_losing_register_as_written() {
    let positive = [conditions(r#"{"$gt":0,"$lte":5}"#)];
    let mut counter = Item::new(DataType::Counter, ResolverKind::for_type(DataType::Counter)[0]);
    assert_eq!(counter.violation(&positive, Operation::Increment(5)), None);
    let refusal = counter.violation(&positive, Operation::Increment(1));
    assert_eq!(refusal.unwrap(), r#"the value would fail the rule's test at "/$lte""#);
    assert_eq!(counter.violation(&positive, Operation::Increment(-1)), None);
    assert_eq!(counter.violation(&positive, Operation::Delete), None);

    let mut register = Item::new(DataType::Register, ResolverKind::Max);
    assert_eq!(register.violation(&positive, put("5")), None);
    assert!(register.violation(&positive, put("0")).is_some());
}

#[test]
fn one_grant_must_allow_the_kind_the_size_and_the_value() {
    let creates =
        WriteConditions { kinds: [WriteKind::Create].into_iter().collect(), ..conditions("{}") };
    let small = WriteConditions { value_bytes_max: Some(20), ..conditions(r#"{"open":true}"#) };
    let both = [creates, small];
    let mut item = Item::new(DataType::Document, ResolverKind::Merge);
    assert_eq!(item.violation(&both, put(r#"{"open":false}"#)), None);
    assert!(item.violation(&both, patch(r#"{"merge":{"a":1}}"#)).unwrap().ends_with(r#""/open""#));
    let large = patch(r#"{"merge":{"open":true,"a":"long"}}"#);
    assert_eq!(item.write(&both, large), Err(RuleViolation::TooLarge { bytes_max: 20 }.into()));
    assert_eq!(item.violation(&both, patch(r#"{"merge":{"open":true}}"#)), None);
    assert!(item.violation(&both[..1], Operation::Delete).is_some());
}

#[test]
fn all_grants_share_the_steps_of_one_write_and_its_work_counts_them() {
    let costly = conditions(r#"{"$regex":"^(a|b)+c$"}"#);
    let value = put(&format!("\"{}\"", "a".repeat(60_000)));
    let mut item = Item::new(DataType::Register, ResolverKind::LastWriteWins);
    let all = [costly.clone(), costly, conditions(r#"{"$type":"string"}"#)];
    let work = item.leader.work(&by_user(&all, command(item.table, "k", value.clone())), &[None]);
    assert!(work > TurnLimits::DEFAULT.turn);
    assert!(item.violation(&all, value.clone()).is_some());
    assert_eq!(item.violation(&all[1..], value), None);
}

#[test]
fn a_test_of_one_plain_field_survives_every_merge() {
    let rule = [conditions(r#"{"org":"acme","title":{"$type":"string"}}"#)];
    let writes = [
        put(r#"{"org":"acme","title":"put"}"#),
        patch(r#"{"merge":{"title":"patched"}}"#),
        patch(r#"{"merge":{"title":7}}"#),
        patch(r#"{"merge":{"org":null}}"#),
        patch(r#"{"merge":{"note":{"a":1}}}"#),
        Operation::Delete,
    ];
    for number in 0..2 * writes.len().pow(4) {
        let mut a = Item::new(DataType::Document, ResolverKind::Merge);
        if number % 2 == 1 {
            a.write(&rule, put(r#"{"org":"acme","title":"first"}"#)).unwrap();
        }
        let mut b = Item {
            leader: Leader::resume(replica("b"), a.leader.applier.scratch()),
            state: a.state.clone(),
            ..a
        };
        for step in 0..4 {
            let operation = writes[number / 2 / writes.len().pow(step) % writes.len()].clone();
            let region = if step < 2 { &mut a } else { &mut b };
            // A refused write leaves no trace.
            region.write(&rule, operation).ok();
        }
        let mut merged = ItemState::new(DataType::Document);
        for state in a.state.iter().chain(&b.state) {
            merged.join(state);
        }
        if let Some(value) = ResolverKind::Merge.resolver().visible(&merged).value() {
            let selector = rule[0].value.as_ref().unwrap();
            let checked =
                selector.check(&value.to_json(), &[], &mut tombolo_datatypes::Steps::default());
            assert_eq!(checked, Ok(()), "{number}: {:?}", value.to_json());
        }
    }
}
