//! Defines a table and random operations for every data type and resolver.

use tombolo_datatypes::{DataType, Element, JsonText, Operation};
use tombolo_resolvers::ResolverKind;
use tombolo_simulation::Random;

/// The values for `max` and `min` tables, in JSON order. 1 and 1.0 are equal, so neither loses to the other.
const ASCENDING: [&str; 16] = [
    "null",
    "false",
    "true",
    "-1e40",
    "-123456789012345678901234567891",
    "-123456789012345678901234567890",
    "0.5",
    "1",
    "1.0",
    "123456789012345678901234567890",
    "\"\"",
    "\"a\"",
    "\"b\"",
    "[1]",
    "[1,2]",
    "{\"x\":1}",
];

/// The elements that are put into sets, in the order of JSON, each with its path.
const ELEMENTS: [(&str, &str); 5] = [
    ("null", "/null"),
    ("7", "/7"),
    ("7.0", "/7.0"),
    ("\"x\"", "/\"x\""),
    ("\"y/~z\"", "/\"y~1~0z\""),
];

/// The first value of a bounded counter. No region runs out of its share.
pub(super) const STOCK: i64 = 1_000_000_000;

#[derive(Debug)]
pub(super) struct TableCase {
    pub(super) name: &'static str,
    pub(super) definition: &'static str,
    pub(super) data_type: DataType,
    pub(super) resolver: ResolverKind,
    /// Generates a random operation for this change number.
    pub(super) operation: fn(&mut Random, u64) -> Operation,
}

pub(super) const TABLES: [TableCase; 11] = [
    TableCase {
        name: "last",
        definition: r#"{"type":"register","resolver":"last_write_wins"}"#,
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        operation: unique,
    },
    TableCase {
        name: "first",
        definition: r#"{"type":"register","resolver":"first_write_wins"}"#,
        data_type: DataType::Register,
        resolver: ResolverKind::FirstWriteWins,
        operation: unique,
    },
    TableCase {
        name: "siblings",
        definition: r#"{"type":"register","resolver":"siblings"}"#,
        data_type: DataType::Register,
        resolver: ResolverKind::Siblings,
        operation: unique,
    },
    TableCase {
        name: "max",
        definition: r#"{"type":"register","resolver":"max"}"#,
        data_type: DataType::Register,
        resolver: ResolverKind::Max,
        operation: ranked,
    },
    TableCase {
        name: "min",
        definition: r#"{"type":"register","resolver":"min"}"#,
        data_type: DataType::Register,
        resolver: ResolverKind::Min,
        operation: ranked,
    },
    TableCase {
        name: "counter",
        definition: r#"{"type":"counter","resolver":"merge"}"#,
        data_type: DataType::Counter,
        resolver: ResolverKind::Merge,
        operation: counter_operation,
    },
    TableCase {
        name: "bounded_counter",
        definition: r#"{"type":"bounded_counter","resolver":"merge"}"#,
        data_type: DataType::BoundedCounter,
        resolver: ResolverKind::Merge,
        operation: bounded_counter_operation,
    },
    TableCase {
        name: "add_wins",
        definition: r#"{"type":"set","resolver":"add_wins"}"#,
        data_type: DataType::Set,
        resolver: ResolverKind::AddWins,
        operation: set_operation,
    },
    TableCase {
        name: "remove_wins",
        definition: r#"{"type":"set","resolver":"remove_wins"}"#,
        data_type: DataType::Set,
        resolver: ResolverKind::RemoveWins,
        operation: set_operation,
    },
    TableCase {
        name: "enable_wins",
        definition: r#"{"type":"flag","resolver":"enable_wins"}"#,
        data_type: DataType::Flag,
        resolver: ResolverKind::EnableWins,
        operation: flag_operation,
    },
    TableCase {
        name: "disable_wins",
        definition: r#"{"type":"flag","resolver":"disable_wins"}"#,
        data_type: DataType::Flag,
        resolver: ResolverKind::DisableWins,
        operation: flag_operation,
    },
];

/// Returns the path under which a conflict lists an element, or the whole item.
pub(super) fn path_of(element: Option<&Element>) -> &'static str {
    let Some(element) = element else { return "" };
    ELEMENTS.iter().find(|(text, _)| *text == element.text().as_str()).unwrap().1
}

/// Returns elements as a JSON array.
pub(super) fn array_of(elements: &[Element]) -> String {
    let texts: Vec<_> = elements.iter().map(|element| element.text().as_str()).collect();
    format!("[{}]", texts.join(","))
}

fn elements() -> [Element; ELEMENTS.len()] {
    ELEMENTS.map(|(text, _)| Element::from_checked(text))
}

fn put(json: &str) -> Operation {
    Operation::Put(JsonText::from_checked(json))
}

fn unique(random: &mut Random, change: u64) -> Operation {
    if random.one_in(5) { Operation::Delete } else { put(&format!("\"v{change}\"")) }
}

fn ranked(random: &mut Random, _: u64) -> Operation {
    let rank = usize::try_from(random.below(ASCENDING.len() as u64)).unwrap();
    if random.one_in(8) { Operation::Delete } else { put(ASCENDING[rank]) }
}

fn counter_operation(random: &mut Random, _: u64) -> Operation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(8) { Operation::Delete } else { Operation::Increment(by) }
}

/// Deletes seldom, because no operation creates the counter again.
fn bounded_counter_operation(random: &mut Random, _: u64) -> Operation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(30) { Operation::Delete } else { Operation::Increment(by) }
}

fn set_operation(random: &mut Random, _: u64) -> Operation {
    let mut added = Vec::new();
    let mut removed = Vec::new();
    for element in elements() {
        match random.below(4) {
            0 => added.push(element),
            1 => removed.push(element),
            _ => {}
        }
    }
    // A patch must not add and remove the same element.
    removed.retain(|element| !added.iter().any(|other| other.is_same(element)));
    match random.below(8) {
        0 => Operation::Delete,
        1 | 2 => put(&array_of(&added)),
        _ => Operation::Elements { added, removed },
    }
}

fn flag_operation(random: &mut Random, _: u64) -> Operation {
    if random.one_in(8) { Operation::Delete } else { put(&random.one_in(2).to_string()) }
}

/// The oracle compares JSON with the product's code, so these lists are the reference for that.
#[test]
fn the_oracle_orders_values_and_elements_as_they_are_listed() {
    for (nth, lower) in ASCENDING.iter().enumerate() {
        for higher in &ASCENDING[nth + 1..] {
            let pair = [*lower, *higher];
            let [one, other] = pair.map(JsonText::from_checked);
            assert!(one.cmp_value(&other).is_lt() && other.cmp_value(&one).is_gt(), "{pair:?}");
            assert_eq!(one.is_equivalent(&other), pair == ["1", "1.0"], "{pair:?}");
        }
    }
    let distinct: Vec<_> = Element::distinct(elements().into_iter().rev()).into_iter().collect();
    assert_eq!(array_of(&distinct), r#"[null,7,"x","y/~z"]"#);
    assert!(elements().is_sorted());
}
