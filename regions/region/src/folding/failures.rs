//! The region lists the items whose function has failed for a reader.
//!
//! An entry stands while its item has the same writes and the same function. Nothing is kept over a restart.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tombolo_replication::{FunctionName, ItemKey, Key, TableName};
use tombolo_resolvers::FoldError;

use super::{Fold, FoldId};

/// The most items that are listed.
const FAILING_ITEMS_MAX: usize = 100;

/// An item whose function threw or passed a limit.
#[derive(Clone, Debug)]
pub struct ResolverFailure {
    /// The item's table.
    pub table: TableName,
    /// The item's key.
    pub key: Key,
    /// The function.
    pub function: FunctionName,
    /// The function's version.
    pub version: u64,
    /// The cause.
    pub error: FoldError,
    /// The number of times that the item was shown without its merged value.
    pub count: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<BTreeMap<ItemKey, (FoldId, ResolverFailure)>>);

impl Failures {
    pub(super) fn note(&self, fold: &Fold, id: FoldId, error: &FoldError) {
        let mut listed = self.0.lock();
        let has_room = listed.len() < FAILING_ITEMS_MAX;
        match listed.get_mut(&fold.item) {
            Some((known, failure)) if *known == id => failure.count += 1,
            None if !has_room => {}
            _ => {
                let failure = ResolverFailure {
                    table: fold.table.clone(),
                    key: fold.item.key.clone(),
                    function: fold.function.name.clone(),
                    version: fold.function.version,
                    error: error.clone(),
                    count: 1,
                };
                listed.insert(fold.item.clone(), (id, failure));
            }
        }
    }

    /// Drops the entries whose item now needs another fold or none, and returns the others.
    pub(crate) fn list<E>(
        &self,
        needed: impl Fn(&ItemKey) -> Result<Option<Fold>, E>,
    ) -> Vec<ResolverFailure> {
        // Readers must not wait for the disk, so the items are read without the lock.
        let mut entries = self.0.lock().clone();
        entries.retain(|item, (id, _)| {
            // An unreadable item has not been resolved.
            let stands = needed(item).map_or(true, |now| now.is_some_and(|now| now.id() == *id));
            if !stands {
                self.0.lock().retain(|other, (known, _)| other != item || known != id);
            }
            stands
        });
        entries.into_values().map(|(_, failure)| failure).collect()
    }
}
