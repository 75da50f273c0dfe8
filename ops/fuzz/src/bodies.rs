//! Fuzzes request bodies: JSON values, patches, lists of entries and table definitions.

use core::cmp::Ordering;

use serde_json::Value;
use tombolo_api::bodies::{
    BodyRefusal, parse_alteration, parse_definition, parse_merge_patch, parse_patch, parse_reads,
    parse_writes,
};
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonFault, JsonText, Operation};
use tombolo_replication::request::ItemWrite;
use tombolo_resolvers::ResolverKind;

use crate::bounded::check_creation;
use crate::documents::check_document;
use crate::property::check_error;

/// The width of a counter's range.
const MOVE_MAX: i64 = 2 * ((1 << 53) - 1);

/// Parses `bytes` as a value, a patch and a transaction of every data type, a read of several items and a
/// table definition.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn bodies(bytes: &[u8]) {
    value(bytes);
    for data_type in DataType::ALL {
        match parse_patch(bytes, data_type) {
            Ok(operation) => check_operation(&operation),
            Err(refusal) => check_refusal(&refusal),
        }
        match parse_merge_patch(bytes, data_type) {
            Ok(operation) => check_operation(&operation),
            Err(refusal) => check_refusal(&refusal),
        }
        match parse_writes(bytes, data_type) {
            Ok(writes) => check_writes(bytes, &writes),
            Err(refusal) => check_refusal(&refusal),
        }
    }
    if let Err(refusal) = parse_reads(bytes) {
        check_refusal(&refusal);
    }
    let regions: Vec<_> = ["us-east", "eu-west"].iter().flat_map(|n| RegionId::new(n)).collect();
    match parse_definition(bytes, &regions) {
        Ok(shape) => {
            let fits = ResolverKind::for_type(shape.data_type).contains(&shape.resolver);
            assert!(fits, "a table whose resolver is of another type");
        }
        Err(refusal) => check_refusal(&refusal),
    }
    if let Err(refusal) = parse_alteration(bytes, &regions) {
        check_refusal(&refusal);
    }
}

/// Checks our JSON parser against `serde_json`. Ours may also refuse duplicate names and deep nesting.
fn value(bytes: &[u8]) {
    let oracle = serde_json::from_slice::<Value>(bytes);
    match (JsonText::parse(bytes), oracle) {
        (Ok(text), oracle) => {
            let again = JsonText::parse(text.as_str().as_bytes());
            assert_eq!(again.as_ref(), Ok(&text), "compacting twice changes something");
            match oracle {
                Ok(oracle) => {
                    let ours = serde_json::from_str::<Value>(text.as_str());
                    assert_eq!(ours.ok(), Some(oracle), "compacting changes what is meant");
                }
                // `serde_json` stores numbers as doubles.
                Err(error) => {
                    let message = error.to_string();
                    assert!(message.contains("number out of range"), "taken here alone: {message}");
                }
            }
            check_value(&text);
            check_document(&text);
            check_creation(&text);
        }
        (Err(error), oracle) => {
            check_error(&error);
            assert!(error.offset <= bytes.len(), "a fault past the end");
            let stricter =
                matches!(error.fault, JsonFault::DuplicateName { .. } | JsonFault::TooDeep);
            assert!(oracle.is_err() || stricter, "refused here alone: {error}");
        }
    }
}

fn check_value(text: &JsonText) {
    assert_eq!(text.cmp_value(text), Ordering::Equal, "a value is not itself");
    if let Some(scalar) = text.canonical_scalar() {
        assert_eq!(scalar.canonical_scalar().as_ref(), Some(&scalar), "two canonical forms");
    }
    let Some(elements) = text.elements() else { return };
    let texts: Vec<_> = elements.iter().map(JsonText::as_str).collect();
    assert_eq!(format!("[{}]", texts.join(",")), text.as_str(), "elements are lost");
    for pair in elements.windows(2) {
        let [a, b] = pair else { continue };
        assert_eq!(a.cmp_value(b), b.cmp_value(a).reverse(), "an order of two minds");
        assert_eq!(a.cmp_value(b) == Ordering::Equal, a == b, "equal and not the same");
    }
}

/// Checks the entries against `serde_json`, if it can hold the body's numbers.
fn check_writes(bytes: &[u8], writes: &[ItemWrite]) {
    let Ok(oracle) = serde_json::from_slice::<Value>(bytes) else { return };
    assert_eq!(oracle["writes"].as_array().map(Vec::len), Some(writes.len()), "entries are lost");
    for (index, write) in writes.iter().enumerate() {
        let entry = &oracle["writes"][index];
        assert!(
            entry["table"] == *write.table && entry["key"] == *write.key.as_str(),
            "another item"
        );
        if let Operation::Put(value) = &write.operation {
            let ours = serde_json::from_str::<Value>(value.as_str()).ok();
            assert_eq!(ours.as_ref(), entry.get("put"), "another value");
        }
    }
}

fn check_operation(operation: &Operation) {
    match operation {
        Operation::Increment(by) => {
            assert!((-2 * MOVE_MAX..=2 * MOVE_MAX).contains(by), "no counter moves by {by}");
        }
        Operation::Elements { added, removed } => {
            for elements in [added, removed] {
                assert!(elements.is_sorted_by(|a, b| a < b), "an element twice");
            }
            let both = added.iter().find(|element| removed.contains(element));
            assert_eq!(both, None, "added and removed");
        }
        Operation::Switch(_) | Operation::Patch(_) => {}
        other => unreachable!("a patch is no {}", other.name()),
    }
}

fn check_refusal(refusal: &BodyRefusal) {
    check_error(refusal);
    assert!(matches!(refusal.status, 400 | 422), "refused with {refusal}");
    let is_code = |c: char| c.is_ascii_lowercase() || c == '_';
    assert!(refusal.code.chars().all(is_code), "a code that programs cannot hold on to");
}
