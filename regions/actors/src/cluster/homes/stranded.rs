//! The state keeps the void writes. A journal search finds those that a failover has merged, or would strand.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, Dot};
use tombolo_datatypes::{Delta, Operation, TentativeWrite};
use tombolo_protocol::decode_change;
use tombolo_replication::leader::Condition;
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Body, ItemDelta, ItemKey, Key, ReignEnd, TableDefinition, TableId};
use tombolo_storage::{LogRead, LogReader, StorageError, View};

/// The most writes that one report lists.
const STRANDED_WRITES_MAX: usize = 10_000;
/// The most bytes that one report reads.
const STRANDED_SEARCH_BYTES_MAX: usize = 64 << 20;
const RUN_BYTES: usize = 1 << 20;

/// A write that its home made and the next home did not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StrandedWrite {
    /// The item's key.
    pub key: Key,
    /// The change.
    pub change: Dot,
    /// Its time, in ms since 1970.
    pub written_at_ms: u64,
    /// An operation with its effect. The amount of an increment is known only if it was tentative.
    pub operation: Option<Operation>,
    /// The condition under which the operation repeats the write, if it needs one.
    pub condition: Option<Condition>,
    /// The reason why the operation must not be sent.
    pub refusal: Option<&'static str>,
    /// The deadline that it gave its item, in ms since 1970.
    pub expires_at_ms: Option<u64>,
    /// True if its item has a deadline now.
    pub item_expires: bool,
    /// The void writes of its change that this region knows, in all tables, whether listed or not.
    pub change_writes: usize,
    /// True if it has no effect. Otherwise it merges as a concurrent write.
    pub is_void: bool,
    /// The writes to the item's root cell that it replaced, sorted.
    pub replaced: Vec<Dot>,
}

/// Gives a table's stranded writes the conditions and refusals that its data type demands. It may block.
pub type StrandedRule =
    fn(&View, &TableDefinition, &mut [StrandedWrite]) -> Result<(), StorageError>;

/// The writes found so far, the latest reign first.
#[derive(Default)]
struct StrandedSearch {
    /// The table and the rest of its group.
    group: BTreeSet<TableId>,
    writes: BTreeMap<(u32, u64, Key), StrandedWrite>,
    read_bytes: usize,
}

/// Lists the writes to `table` after each of `ends`, latest reign first. The flag is true if the list has
/// every such write applied here.
pub(super) fn search(
    (view, mut log): (&View, LogReader),
    table: &TableDefinition,
    ends: &[ReignEnd],
    rule: StrandedRule,
) -> Result<(Vec<StrandedWrite>, bool), StorageError> {
    let is_related = |other: &&Arc<TableDefinition>| {
        other.id == table.id || other.group().is_some() && other.group() == table.group()
    };
    let group = view.catalog().iter().filter(is_related).map(|it| it.id).collect_few();
    let mut search = StrandedSearch { group, ..StrandedSearch::default() };
    let mut is_whole = search.read_void(view, table.id, ends)?;
    for end in ends.iter().rev() {
        is_whole &= search.read_journal(&mut log, table.id, end)?;
    }
    let mut writes: Vec<_> = search.writes.into_values().collect();
    let counts = count_void(view, &search.group, &writes)?;
    for write in &mut writes {
        let state = view.get(&ItemKey { table: table.id, key: write.key.clone() })?;
        write.item_expires = state.is_some_and(|state| state.may_expire());
        // A state transfer brings no void writes, so the journal may know more of them than the state.
        let stored = counts.get(&write.change).copied().unwrap_or(0);
        write.change_writes = write.change_writes.max(stored);
    }
    rule(view, table, &mut writes)?;
    Ok((writes, is_whole))
}

/// Counts the void writes of each change in `listed`, in the tables of `group`.
fn count_void(
    view: &View,
    group: &BTreeSet<TableId>,
    listed: &[StrandedWrite],
) -> Result<BTreeMap<Dot, usize>, StorageError> {
    let mut counts: BTreeMap<_, _> =
        listed.iter().filter(|it| it.is_void).map(|it| (it.change, 0)).collect();
    if counts.is_empty() {
        return Ok(counts);
    }
    for table in group {
        for void in view.void_writes(table)? {
            counts.entry(void?.write.written.dot).and_modify(|count| *count += 1);
        }
    }
    Ok(counts)
}

/// Returns true if a client has asked for `delta`.
fn is_listed(delta: &Delta) -> bool {
    !delta.is_pruning() && !delta.is_eviction()
}

impl StrandedSearch {
    /// Adds a write of `epoch`. Returns false if the report is full.
    fn add(&mut self, epoch: u32, write: StrandedWrite) -> bool {
        let place = (u32::MAX - epoch, write.change.seq, write.key.clone());
        let fits = self.writes.len() < STRANDED_WRITES_MAX || self.writes.contains_key(&place);
        if fits {
            self.writes.insert(place, write);
        }
        fits
    }

    fn read_void(
        &mut self,
        view: &View,
        table: TableId,
        ends: &[ReignEnd],
    ) -> Result<bool, StorageError> {
        let mut bytes = 0;
        for void in view.void_writes(&table)? {
            let VoidWrite { item, write } = void?;
            let TentativeWrite { written, change_time, delta, increment } = &*write;
            let epoch = written.stamp.epoch().reign;
            if !is_listed(delta) || !ends.iter().any(|end| end.epoch == epoch) {
                continue;
            }
            let write = StrandedWrite {
                key: item.key,
                change: written.dot,
                written_at_ms: change_time.millis(),
                operation: delta.operation(Some(*increment)),
                condition: None,
                refusal: None,
                expires_at_ms: delta.expires_at_ms(),
                item_expires: false,
                change_writes: 0,
                is_void: true,
                replaced: delta.ctx.clone(),
            };
            bytes += delta.bytes();
            if !self.add(epoch, write) || bytes >= STRANDED_SEARCH_BYTES_MAX {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn read_journal(
        &mut self,
        log: &mut LogReader,
        table: TableId,
        end: &ReignEnd,
    ) -> Result<bool, StorageError> {
        let mut after = end.accepted;
        loop {
            let run = match log.read(end.replica, after, u64::MAX, RUN_BYTES)? {
                LogRead::Changes(run) if self.read_bytes < STRANDED_SEARCH_BYTES_MAX => run,
                LogRead::Nothing => return Ok(true),
                LogRead::Changes(_) | LogRead::Released => return Ok(false),
            };
            (after, self.read_bytes) = (run.last, self.read_bytes + run.bytes);
            for bytes in run.changes {
                let change = decode_change(&bytes)
                    .map_err(|source| StorageError::Decode { what: "change", source })?;
                if end.fenced_by.is_some_and(|fence| change.deps.contains(&fence)) {
                    return Ok(true);
                }
                let Body::Items(items) = change.body else { continue };
                let is_void = end.cut.is_some() && change.tentative.is_some();
                let is_counted = |item: &&ItemDelta| {
                    is_void && is_listed(&item.delta) && self.group.contains(&item.table)
                };
                let change_writes = items.iter().filter(is_counted).count();
                for (index, item) in (0..).zip(items).filter(|(_, item)| item.table == table) {
                    if !is_listed(&item.delta) {
                        continue;
                    }
                    let tentative = change.tentative.as_ref().map(|it| it.item(index));
                    let write = StrandedWrite {
                        key: item.key,
                        change: change.dot,
                        written_at_ms: change.stamp.millis(),
                        operation: item.delta.operation(tentative.map(|it| it.increment)),
                        condition: None,
                        refusal: None,
                        expires_at_ms: item.delta.expires_at_ms(),
                        item_expires: false,
                        change_writes,
                        is_void,
                        replaced: item.delta.ctx,
                    };
                    if !self.add(end.epoch, write) {
                        return Ok(false);
                    }
                }
            }
        }
    }
}
