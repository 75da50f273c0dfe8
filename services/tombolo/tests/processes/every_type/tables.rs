//! Defines a table and random operations for every data type and resolver.

use tombolo_simulation::Random;

use super::cell::{ASCENDING, ChangeIndex, ResolutionRule};
use super::item::{ELEMENTS, ReferenceOperation, Type, is_same};

#[derive(Debug)]
pub(super) struct TableCase {
    pub(super) name: &'static str,
    pub(super) definition: &'static str,
    pub(super) data_type: Type,
    pub(super) rule: ResolutionRule,
    /// Generates a random operation for this change number.
    pub(super) operation: fn(&mut Random, ChangeIndex) -> ReferenceOperation,
}

pub(super) const TABLES: [TableCase; 11] = [
    TableCase {
        name: "last",
        definition: r#"{"type":"register","resolver":"last_write_wins"}"#,
        data_type: Type::Register,
        rule: ResolutionRule::Last,
        operation: unique,
    },
    TableCase {
        name: "first",
        definition: r#"{"type":"register","resolver":"first_write_wins"}"#,
        data_type: Type::Register,
        rule: ResolutionRule::First,
        operation: unique,
    },
    TableCase {
        name: "siblings",
        definition: r#"{"type":"register","resolver":"siblings"}"#,
        data_type: Type::Register,
        rule: ResolutionRule::All,
        operation: unique,
    },
    TableCase {
        name: "max",
        definition: r#"{"type":"register","resolver":"max"}"#,
        data_type: Type::Register,
        rule: ResolutionRule::Largest,
        operation: ranked,
    },
    TableCase {
        name: "min",
        definition: r#"{"type":"register","resolver":"min"}"#,
        data_type: Type::Register,
        rule: ResolutionRule::Smallest,
        operation: ranked,
    },
    TableCase {
        name: "counter",
        definition: r#"{"type":"counter","resolver":"merge"}"#,
        data_type: Type::Counter,
        rule: ResolutionRule::All,
        operation: counter_operation,
    },
    TableCase {
        name: "bounded_counter",
        definition: r#"{"type":"bounded_counter","resolver":"merge"}"#,
        data_type: Type::BoundedCounter,
        rule: ResolutionRule::All,
        operation: bounded_counter_operation,
    },
    TableCase {
        name: "add_wins",
        definition: r#"{"type":"set","resolver":"add_wins"}"#,
        data_type: Type::Set,
        rule: ResolutionRule::Side(true),
        operation: set_operation,
    },
    TableCase {
        name: "remove_wins",
        definition: r#"{"type":"set","resolver":"remove_wins"}"#,
        data_type: Type::Set,
        rule: ResolutionRule::Side(false),
        operation: set_operation,
    },
    TableCase {
        name: "enable_wins",
        definition: r#"{"type":"flag","resolver":"enable_wins"}"#,
        data_type: Type::Flag,
        rule: ResolutionRule::Side(true),
        operation: flag_operation,
    },
    TableCase {
        name: "disable_wins",
        definition: r#"{"type":"flag","resolver":"disable_wins"}"#,
        data_type: Type::Flag,
        rule: ResolutionRule::Side(false),
        operation: flag_operation,
    },
];

fn unique(random: &mut Random, change: ChangeIndex) -> ReferenceOperation {
    if random.one_in(5) {
        ReferenceOperation::Delete
    } else {
        ReferenceOperation::Put(format!("\"v{change}\""))
    }
}

fn ranked(random: &mut Random, _: ChangeIndex) -> ReferenceOperation {
    let rank = usize::try_from(random.below(ASCENDING.len() as u64)).unwrap();
    if random.one_in(8) {
        ReferenceOperation::Delete
    } else {
        ReferenceOperation::Put(ASCENDING[rank].to_owned())
    }
}

fn counter_operation(random: &mut Random, _: ChangeIndex) -> ReferenceOperation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(8) { ReferenceOperation::Delete } else { ReferenceOperation::Increment(by) }
}

/// Deletes seldom, because no operation creates the counter again.
fn bounded_counter_operation(random: &mut Random, _: ChangeIndex) -> ReferenceOperation {
    let by = i64::try_from(random.below(2_001)).unwrap() - 1_000;
    if random.one_in(30) { ReferenceOperation::Delete } else { ReferenceOperation::Increment(by) }
}

fn set_operation(random: &mut Random, _: ChangeIndex) -> ReferenceOperation {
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
        0 => ReferenceOperation::Delete,
        1 | 2 => ReferenceOperation::PutSet(added),
        _ => ReferenceOperation::Change { added, removed },
    }
}

fn flag_operation(random: &mut Random, _: ChangeIndex) -> ReferenceOperation {
    if random.one_in(8) {
        ReferenceOperation::Delete
    } else {
        ReferenceOperation::Put(random.one_in(2).to_string())
    }
}
