//! Defines a table and random operations for every data type and resolver.

use tombolo_simulation::Random;

use super::cell::{ASCENDING, Change, Rule};
use super::item::{ELEMENTS, Operation, Type, is_same};

#[derive(Debug)]
pub(super) struct Table {
    pub(super) name: &'static str,
    pub(super) definition: &'static str,
    pub(super) data_type: Type,
    pub(super) rule: Rule,
    /// Generates a random operation for this change number.
    pub(super) operation: fn(&mut Random, Change) -> Operation,
}

pub(super) const TABLES: [Table; 11] = [
    Table {
        name: "last",
        definition: r#"{"type":"register","resolver":"last_write_wins"}"#,
        data_type: Type::Register,
        rule: Rule::Last,
        operation: unique,
    },
    Table {
        name: "first",
        definition: r#"{"type":"register","resolver":"first_write_wins"}"#,
        data_type: Type::Register,
        rule: Rule::First,
        operation: unique,
    },
    Table {
        name: "siblings",
        definition: r#"{"type":"register","resolver":"siblings"}"#,
        data_type: Type::Register,
        rule: Rule::All,
        operation: unique,
    },
    Table {
        name: "max",
        definition: r#"{"type":"register","resolver":"max"}"#,
        data_type: Type::Register,
        rule: Rule::Largest,
        operation: ranked,
    },
    Table {
        name: "min",
        definition: r#"{"type":"register","resolver":"min"}"#,
        data_type: Type::Register,
        rule: Rule::Smallest,
        operation: ranked,
    },
    Table {
        name: "counter",
        definition: r#"{"type":"counter","resolver":"merge"}"#,
        data_type: Type::Counter,
        rule: Rule::All,
        operation: counter_operation,
    },
    Table {
        name: "bounded_counter",
        definition: r#"{"type":"bounded_counter","resolver":"merge"}"#,
        data_type: Type::BoundedCounter,
        rule: Rule::All,
        operation: bounded_counter_operation,
    },
    Table {
        name: "add_wins",
        definition: r#"{"type":"set","resolver":"add_wins"}"#,
        data_type: Type::Set,
        rule: Rule::Side(true),
        operation: set_operation,
    },
    Table {
        name: "remove_wins",
        definition: r#"{"type":"set","resolver":"remove_wins"}"#,
        data_type: Type::Set,
        rule: Rule::Side(false),
        operation: set_operation,
    },
    Table {
        name: "enable_wins",
        definition: r#"{"type":"flag","resolver":"enable_wins"}"#,
        data_type: Type::Flag,
        rule: Rule::Side(true),
        operation: flag_operation,
    },
    Table {
        name: "disable_wins",
        definition: r#"{"type":"flag","resolver":"disable_wins"}"#,
        data_type: Type::Flag,
        rule: Rule::Side(false),
        operation: flag_operation,
    },
];

fn unique(random: &mut Random, change: Change) -> Operation {
    if random.one_in(5) { Operation::Delete } else { Operation::Put(format!("\"v{change}\"")) }
}

fn ranked(random: &mut Random, _: Change) -> Operation {
    let rank = usize::try_from(random.below(ASCENDING.len() as u64)).unwrap();
    if random.one_in(8) { Operation::Delete } else { Operation::Put(ASCENDING[rank].to_owned()) }
}

fn counter_operation(random: &mut Random, _: Change) -> Operation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(8) { Operation::Delete } else { Operation::Increment(by) }
}

/// Deletes seldom, because no operation creates the counter again.
fn bounded_counter_operation(random: &mut Random, _: Change) -> Operation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(30) { Operation::Delete } else { Operation::Increment(by) }
}

fn set_operation(random: &mut Random, _: Change) -> Operation {
    let mut added = Vec::new();
    let mut removed = Vec::new();
    for nth in 0..ELEMENTS.len() {
        match random.below(4) {
            0 => added.push(nth),
            1 => removed.push(nth),
            _ => {}
        }
    }
    // A patch must not add and remove the same element.
    removed.retain(|nth| !added.iter().any(|other| is_same(*nth, *other)));
    match random.below(8) {
        0 => Operation::Delete,
        1 | 2 => Operation::PutSet(added),
        _ => Operation::Change { added, removed },
    }
}

fn flag_operation(random: &mut Random, _: Change) -> Operation {
    if random.one_in(8) { Operation::Delete } else { Operation::Put(random.one_in(2).to_string()) }
}
