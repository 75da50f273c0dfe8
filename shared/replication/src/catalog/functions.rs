//! The catalog holds the functions that `custom` tables name.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::CollectFew as _;

use super::{Catalog, is_later};
use crate::{Function, FunctionName, Streams, TableDefinition, TableName};

pub(super) type Functions = BTreeMap<FunctionName, Arc<Function>>;

impl Catalog {
    /// The maximum number of functions in a cluster.
    pub const FUNCTIONS_MAX: usize = 64;

    /// Looks a function up by name.
    pub fn function(&self, name: &str) -> Option<&Arc<Function>> {
        self.functions.get(name)
    }

    /// Returns the function of a `custom` table. It is missing only if two sides of a forced promotion have
    /// contradicted each other, or during a state transfer.
    pub fn function_of(&self, table: &TableDefinition) -> Option<&Arc<Function>> {
        self.functions.get(table.shape.schema.function.as_ref()?)
    }

    /// Iterates over the functions in name order.
    pub fn functions(&self) -> impl ExactSizeIterator<Item = &Arc<Function>> {
        self.functions.values()
    }

    /// Iterates in order over the names of the tables that use `function`.
    pub fn users_of<'a>(
        &'a self,
        function: &'a FunctionName,
    ) -> impl Iterator<Item = &'a TableName> {
        let users = self.iter().filter(|it| it.shape.schema.function.as_ref() == Some(function));
        users.map(|table| &table.name)
    }

    /// Returns true if a function of that name exists or can be added.
    pub(crate) fn has_room_for(&self, name: &FunctionName) -> bool {
        self.functions.len() < Self::FUNCTIONS_MAX || self.functions.contains_key(name)
    }

    /// Adds a function, or replaces its earlier version.
    pub fn install(&mut self, function: Arc<Function>) {
        self.functions.insert(function.name.clone(), function);
    }

    pub(crate) fn remove_function(&mut self, name: &FunctionName) {
        self.functions.remove(name);
    }
}

/// Merges the functions of two catalogs. A side that has seen a version and lacks the function has deleted it.
pub(super) fn joined(
    (ours, seen): (&Functions, &Streams),
    (theirs, other_seen): (&Functions, &Streams),
) -> Functions {
    let winners = ours.keys().chain(theirs.keys()).filter_map(|name| {
        match (ours.get(name), theirs.get(name)) {
            (Some(ours), Some(theirs)) => {
                let wins = is_later((theirs.installed_by, other_seen), (ours.installed_by, seen));
                Some(if wins { theirs } else { ours })
            }
            (Some(ours), None) => Some(ours).filter(|it| !super::has(other_seen, it.installed_by)),
            (None, theirs) => theirs.filter(|it| !super::has(seen, it.installed_by)),
        }
    });
    winners.map(|function| (function.name.clone(), Arc::clone(function))).collect_few()
}
