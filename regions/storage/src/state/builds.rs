//! A build fills a new index from the stored rows, one slice per commit.
//!
//! It first counts the rows, to show progress. Writes keep an index exact from the start of its build, and
//! inserting an entry twice changes nothing, so the build may meet a row before or after any write. Its
//! position is part of each commit, so it resumes after a crash.

use std::collections::BTreeMap;

use redb::{ReadTransaction, ReadableTable, TableDefinition, WriteTransaction};
use serde::{Deserialize, Serialize};
use tombolo_replication::index::{Index, IndexId};

use super::edits::{Edits, KeyTable};
use super::{StateSource, open_if_present};
use crate::collections::Retention;
use crate::database::KeyValue;
use crate::keys::byte_range::ByteRange;
use crate::keys::indexes::{IndexEdit, Indexes};
use crate::keys::item_bytes::TABLE_BYTES;
use crate::layer::{Layer, weight};
use crate::{IndexProgress, KeyRange, StorageError};

/// The build of each index that the file has.
pub(super) const BUILDS: TableDefinition<'static, &[u8; 16], &[u8]> =
    TableDefinition::new("indexes");

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Build {
    phase: Phase,
    /// The stored key of the last row that this phase has read.
    after: Vec<u8>,
    counted: u64,
    filled: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Phase {
    #[default]
    Counting,
    Filling,
    Ready,
}

type ChangedBuild = (IndexId, Option<Vec<u8>>);

/// The builds of all indexes, finished ones included.
#[derive(Clone, Debug, Default)]
pub(crate) struct Builds(BTreeMap<IndexId, Build>);

impl Builds {
    pub(super) fn read(transaction: &ReadTransaction) -> Result<Self, StorageError> {
        let Some(table) = open_if_present(transaction, BUILDS)? else { return Ok(Self::default()) };
        Self::decode(table.iter()?.map(|entry| {
            let (id, build) = entry?;
            Ok((id.value().to_vec(), build.value().to_vec()))
        }))
    }

    pub(super) fn decode(
        entries: impl Iterator<Item = Result<KeyValue, StorageError>>,
    ) -> Result<Self, StorageError> {
        let mut builds = BTreeMap::new();
        for entry in entries {
            let (id, build) = entry?;
            let id = IndexId(id.try_into().map_err(|_| StorageError::StateDamaged)?);
            builds.insert(id, postcard::from_bytes(&build).map_err(malformed)?);
        }
        Ok(Self(builds))
    }

    /// Returns the builds of `indexes`, before `layer` is written on top of `snapshot`.
    pub(super) fn of(
        indexes: &Indexes,
        snapshot: &dyn StateSource,
        layer: &Layer,
    ) -> Result<Self, StorageError> {
        let mut builds = BTreeMap::new();
        for (table, index) in indexes.iter() {
            if let Some(build) = snapshot.builds().0.get(&index.id()) {
                builds.insert(index.id(), build.clone());
                continue;
            }
            let mut rows = snapshot.row_sizes(&KeyRange::all().bytes().under(&table))?;
            let has_items = rows.next().transpose()?.is_some() || layer.is_unbuilt(index.id());
            let phase = if has_items { Phase::Counting } else { Phase::Ready };
            builds.insert(index.id(), Build { phase, ..Build::default() });
        }
        Ok(Self(builds))
    }

    pub(super) fn are_finished(&self) -> bool {
        self.0.values().all(|build| build.phase == Phase::Ready)
    }

    /// Continues the builds until they have read about `budget_bytes`.
    pub(super) fn advance(
        &mut self,
        snapshot: &dyn StateSource,
        edits: &mut Edits<'_>,
        mut budget_bytes: usize,
    ) -> Result<(), StorageError> {
        for (table, index) in edits.indexes.iter() {
            let Some(build) = self.0.get_mut(&index.id()) else { continue };
            while build.phase != Phase::Ready && budget_bytes > 0 {
                let mut rest = KeyRange::all().bytes().under(&table);
                rest.pass(&build.after);
                let next = if build.phase == Phase::Counting {
                    build.count(snapshot, &rest, &mut budget_bytes)?;
                    Phase::Filling
                } else {
                    build.fill(snapshot, &rest, index, edits, &mut budget_bytes)?;
                    Phase::Ready
                };
                if budget_bytes > 0 {
                    (build.phase, build.after) = (next, Vec::new());
                }
            }
        }
        Ok(())
    }

    /// Returns the builds that differ from `before`. An index that only `before` has comes without one.
    pub(super) fn changes(&self, before: &Self) -> Result<Vec<ChangedBuild>, StorageError> {
        let changed = self.0.iter().filter(|(id, build)| before.0.get(id) != Some(build));
        let changed = changed
            .map(|(id, build)| Ok((*id, Some(postcard::to_stdvec(build).map_err(malformed)?))));
        let dropped = before.0.keys().filter(|id| !self.0.contains_key(id));
        changed.chain(dropped.map(|id| Ok((*id, None)))).collect()
    }

    /// Stores the builds that differ from `before`, and deletes the indexes that only `before` has.
    pub(super) fn write(
        &self,
        transaction: &WriteTransaction,
        before: &Self,
    ) -> Result<(), StorageError> {
        if self.0 == before.0 {
            return Ok(());
        }
        let mut table = transaction.open_table(BUILDS)?;
        for (id, build) in self.changes(before)? {
            if let Some(build) = build {
                table.insert(&id.0, &*build)?;
            } else {
                table.remove(&id.0)?;
                KeyTable::Index(id).with(|entries| transaction.delete_table(entries))?;
            }
        }
        Ok(())
    }
}

impl Build {
    /// Counts rows until `rest` or the budget ends.
    fn count(
        &mut self,
        snapshot: &dyn StateSource,
        rest: &ByteRange,
        budget_bytes: &mut usize,
    ) -> Result<(), StorageError> {
        let mut rows = snapshot.row_sizes(rest)?;
        while *budget_bytes > 0
            && let Some(row) = rows.next()
        {
            let (key, bytes) = row?;
            *budget_bytes = budget_bytes.saturating_sub(key.len() + bytes);
            (self.after, self.counted) = (key.into(), self.counted + 1);
        }
        Ok(())
    }

    /// Indexes rows until `rest` or the budget ends.
    fn fill(
        &mut self,
        snapshot: &dyn StateSource,
        rest: &ByteRange,
        index: &Index,
        edits: &mut Edits<'_>,
        budget_bytes: &mut usize,
    ) -> Result<(), StorageError> {
        let mut rows = snapshot.scan(rest)?;
        while *budget_bytes > 0
            && let Some(row) = rows.next()
        {
            let (key, found) = row?;
            let state = snapshot.load(&key, found, Retention::Scanned)?;
            let waiting = edits.bytes();
            for entry in index.entries(&key[TABLE_BYTES..], &state) {
                edits.add(KeyTable::Index(index.id()), entry, IndexEdit::Insert);
            }
            let cost_bytes = weight(&state) + edits.bytes() - waiting;
            *budget_bytes = budget_bytes.saturating_sub(cost_bytes);
            (self.after, self.filled) = (key.into(), self.filled + 1);
        }
        Ok(())
    }
}

fn malformed(_: postcard::Error) -> StorageError {
    StorageError::Mismatched { detail: "corrupt index record in the state file".to_owned() }
}

impl Builds {
    /// Returns the progress of `index`, or `None` if the state does not have it.
    pub(crate) fn progress(&self, index: IndexId) -> Option<IndexProgress> {
        let &Build { phase, counted, filled, .. } = self.0.get(&index)?;
        let items_total = match phase {
            Phase::Counting => None,
            // Writes may have added rows since the count.
            Phase::Filling => Some(counted.max(filled)),
            Phase::Ready => Some(filled),
        };
        Some(IndexProgress { is_ready: phase == Phase::Ready, items_done: filled, items_total })
    }
}
