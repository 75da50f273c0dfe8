//! A filtered listing equals the plain listing, filtered by a model that shares no code with the selector.

use core::cmp::Ordering;
use std::collections::BTreeMap;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::{all_pages, filter};
use crate::support::{LocalCluster, LocalRegion, eventually, item};

const TABLES: [&str; 2] = ["register", "document"];

fn scalar() -> impl Strategy<Value = Value> {
    select(vec![
        json!(null),
        json!(true),
        json!(-1),
        json!(1),
        json!(1.0),
        json!(2),
        json!("x"),
        json!("x\""),
    ])
}

fn document() -> impl Strategy<Value = Value> {
    let value = prop_oneof![
        3 => scalar(),
        1 => vec(scalar(), 0..3).prop_map(Value::from),
        1 => scalar().prop_map(|inner| json!({"b": inner})),
    ];
    let members = btree_map(select(&["a", "b", "z"][..]), value, 0..4);
    (members, -1..3, vec(0..3, 0..3)).prop_map(|(members, sum, set)| {
        let mut document = json!(members);
        document["sum"] = json!(sum);
        document["set"] = json!(set);
        document
    })
}

fn selector() -> impl Strategy<Value = Value> {
    let comparison = || {
        let operator = select(&["$eq", "$ne", "$lt", "$gte"][..]);
        (operator, scalar()).prop_map(|(operator, operand)| json!({operator: operand}))
    };
    let test = prop_oneof![
        3 => comparison(),
        1 => comparison().prop_map(|inner| json!({"$elemMatch": inner})),
        1 => vec(scalar(), 0..5).prop_map(|list| json!({"$in": list})),
        1 => any::<bool>().prop_map(|exists| json!({"$exists": exists})),
        1 => (0..3).prop_map(|size| json!({"$size": size})),
    ];
    let field = select(&["a", "b", "z", "a.b", "a.0", "sum", "set", "set.1"][..]);
    (field, test).prop_map(|(field, test)| json!({field: test})).prop_recursive(2, 6, 3, |inner| {
        (select(&["$and", "$or", "$nor"][..]), vec(inner, 1..3))
            .prop_map(|(operator, terms)| json!({operator: terms}))
    })
}

/// Compares any value with a scalar.
fn order(value: &Value, scalar: &Value) -> Ordering {
    let key = |value: &Value| {
        let is_container = value.is_array() || value.is_object();
        (is_container, value.as_str().map(str::to_owned), value.as_f64(), value.as_bool())
    };
    key(value).partial_cmp(&key(scalar)).unwrap()
}

/// Returns 1 for a match, -1 for none, and 0 if a missing field leaves that open.
fn truth(selector: &Value, value: Option<&Value>) -> i8 {
    let (name, argument) = selector.as_object().unwrap().iter().next().unwrap();
    let list = || argument.as_array().unwrap().iter();
    let terms = || list().map(|term| truth(term, value));
    let is_listed = |value| list().any(|listed| order(value, listed).is_eq());
    let holds = match (name.as_str(), value) {
        ("$and", _) => return terms().min().unwrap(),
        ("$or", _) => return terms().max().unwrap(),
        ("$nor", _) => return -terms().max().unwrap(),
        ("$exists", _) => *argument == value.is_some(),
        (_, None) => return 0,
        ("$eq", Some(value)) => order(value, argument).is_eq(),
        ("$ne", Some(value)) => order(value, argument).is_ne(),
        ("$lt", Some(value)) => order(value, argument).is_lt(),
        ("$gte", Some(value)) => order(value, argument).is_ge(),
        ("$in", Some(Value::Array(elements))) => elements.iter().any(is_listed),
        ("$in", Some(value)) => is_listed(value),
        ("$size", Some(Value::Array(elements))) => *argument == elements.len(),
        ("$elemMatch", Some(Value::Array(elements))) => {
            elements.iter().any(|element| truth(argument, Some(element)) == 1)
        }
        ("$size" | "$elemMatch", _) => false,
        (field, Some(value)) => {
            return truth(argument, value.pointer(&format!("/{}", field.replace('.', "/"))));
        }
    };
    if holds { 1 } else { -1 }
}

/// Puts, deletes and expires random items in both tables.
fn write(region: &LocalRegion, count: usize, runner: &mut TestRunner) {
    let entries = vec((0..48_u8, (0..8, document())), count).new_tree(runner).unwrap().current();
    let entries = BTreeMap::from_iter(entries);
    for table in TABLES {
        let writes = entries.iter().map(|(key, (kind, value))| match kind {
            1 => json!({"table": table, "key": key.to_string(), "put": value, "ttl_ms": 1}),
            2 => json!({"table": table, "key": key.to_string(), "put": value, "ttl_ms": 3_600_000}),
            _ => json!({"table": table, "key": key.to_string(), "put": value}),
        });
        let body = json!({"writes": writes.collect::<Vec<_>>()});
        region.call("POST", "/v1/transactions", Some(&body)).expect(200);
        for (key, _) in entries.iter().filter(|(_, (kind, _))| *kind == 0) {
            region.call("DELETE", &item(table, &key.to_string()), None).expect(204);
        }
    }
    let last = "/v1/tables/register/items/last";
    region.call("PUT", &format!("{last}?ttl_ms=2"), Some(&json!(0))).expect(201);
    eventually("the items have expired", || region.call("GET", last, None).status == 404);
}

#[test]
fn a_filtered_query_equals_a_filtered_scan() {
    let mut runner = TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(96)
    });
    let mut cluster = LocalCluster::start_alone(&|_| {});
    let indexes = json!({"i": {"fields": ["/sum"]}});
    let fields = json!({"/sum": {"type": "counter"}, "/set": {"type": "set"}});
    let a = cluster.at_mut("a");
    a.define_as("register", &json!({"type": "register", "indexes": indexes}));
    a.define_as("document", &json!({"type": "document", "indexes": indexes, "fields": fields}));
    write(a, 48, &mut runner);
    // The stop stores these rows, and later writes hide some of them.
    a.restart();
    assert!(a.metric("tombolo_overlay_bytes") < 4_096.0);
    write(a, 12, &mut runner);
    let scans = TABLES.map(|table| (table, all_pages(a, &format!("{table}/items?")).items));
    let cases = (0..TABLES.len(), selector(), any::<[bool; 2]>(), 2..20_u8);
    let result = runner.run(&cases, |(nth, selector, [by_index, is_reverse], limit)| {
        let (table, mut expected) = scans[nth].clone();
        let live = expected.len() as u64;
        expected.retain(|item| truth(&selector, Some(&item["value"])) == 1);
        if by_index {
            expected.sort_by_key(|item| item["value"]["sum"].as_i64());
        }
        if is_reverse {
            expected.reverse();
        }
        let listing = if by_index { "indexes/i" } else { "items" };
        let target =
            format!("{table}/{listing}?{}&reverse={is_reverse}&limit={limit}", filter(&selector));
        let listed = all_pages(a, &target);
        prop_assert_eq!(all_pages(a, &format!("{target}&count=true")).count, expected.len() as u64);
        prop_assert_eq!(listed.items, expected);
        prop_assert!(listed.examined >= live);
        Ok(())
    });
    result.unwrap();
}
