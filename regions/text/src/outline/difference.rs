//! Updates overlap, and arrive in any order. For example, an editor sends "abc" to a document that has "ab".
//!
//! A difference is the part of some updates that is new to an outline and has all that it depends on: here "c".
//! Each client's blocks are taken in the order of their clocks. A client whose next block names an unknown
//! insertion waits until that has been taken. Blocks are copied as bytes, so their content never changes.

use core::cmp::Reverse;
use core::ops::Range;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;

use super::{BlockList, ENTRY_BYTES, InsertionSpan, Outline};
use crate::InvalidUpdate;
use crate::lib0::{Reader, write_integers};
use crate::validate::block::{Block, Id};
use crate::validate::content::{COLLECTED, DELETED, TYPE};
use crate::validate::{YJS_NESTING_MAX, read_update};

/// An update without insertions and deletions.
const EMPTY_UPDATE: [u8; 2] = [0, 0];

/// The result of [`Outline::difference`]. It names updates by their positions in the input.
#[derive(Debug, Default)]
pub struct Difference {
    /// The new insertions and deletions, as one update.
    pub update: Vec<u8>,
    /// The updates of which a part is left out, because it depends on unknown insertions.
    pub incomplete: BTreeSet<usize>,
    /// The invalid updates. Each is used up to its first error of syntax. A block with a wrong parent becomes a collected one.
    pub invalid: BTreeMap<usize, InvalidUpdate>,
    pub(super) added: Outline,
    /// True if it has reached its limit of memory, and lacks the rest.
    pub(super) is_cut_short: bool,
}

/// One client's blocks.
#[derive(Default)]
struct ClientBlocks<'a> {
    /// The blocks that are not yet taken, the next one on top.
    offered: BinaryHeap<Reverse<OfferedBlocks<'a>>>,
    /// The encoding of the taken blocks.
    taken: Vec<u8>,
    taken_count: u64,
}

/// Consecutive blocks of one update. A million keystrokes thus take one entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct OfferedBlocks<'a> {
    clock: u64,
    update: usize,
    /// The clock after the last block.
    end: u64,
    /// The update from the first block on.
    bytes: &'a [u8],
}

/// A range that an update deletes.
struct DeletedRange {
    client: u64,
    range: Range<u64>,
    update: usize,
}

/// The outcome of an attempt to take a block.
enum Progress<'a> {
    /// The block's new part is taken, if it has one. These blocks follow it.
    Done(OfferedBlocks<'a>),
    /// The block depends on this unknown insertion.
    WaitsFor(Id),
}

/// The spans of the insertions that a block names.
struct Dependencies<'a> {
    left: Option<&'a InsertionSpan>,
    right: Option<&'a InsertionSpan>,
    parent: Option<&'a InsertionSpan>,
}

impl Difference {
    /// Returns true if nothing is new.
    pub fn is_empty(&self) -> bool {
        self.update == EMPTY_UPDATE
    }

    /// Returns true if a whole document's difference has every insertion of `outline`.
    pub fn covers(&self, outline: &Outline) -> bool {
        outline.spans.keys().all(|last| self.added.span(*last).is_some())
    }

    /// Estimates the memory that it adds to the outline.
    pub fn outline_bytes(&self) -> usize {
        self.added.bytes()
    }

    pub(super) fn new<'a>(known: &Outline, updates: &[&'a [u8]], bytes_max: usize) -> Self {
        let mut difference = Self::default();
        let mut deletions = Vec::new();
        let mut clients = BTreeMap::<u64, ClientBlocks<'a>>::new();
        let entries_max = bytes_max / ENTRY_BYTES;
        let mut runs = Vec::<(u64, OfferedBlocks<'a>)>::new();
        for (update, bytes) in updates.iter().enumerate() {
            let on_block = |block: &Block<'a>| {
                let Id { client, clock } = block.id;
                if let Some((last_client, run)) = runs.last_mut()
                    && *last_client == client
                    && run.end == clock
                {
                    run.end = block.end;
                } else if runs.len() <= entries_max && known.span(block.last()).is_none() {
                    runs.push((
                        client,
                        OfferedBlocks { clock, update, end: block.end, bytes: block.onward },
                    ));
                }
            };
            let on_deleted = |client, range| {
                if deletions.len() <= entries_max && !known.deleted.covers(client, &range) {
                    deletions.push(DeletedRange { client, range, update });
                }
            };
            if let Err(error) = read_update(bytes, on_block, on_deleted) {
                difference.invalid.insert(update, error);
            }
            if runs.len().max(clients.len()).max(deletions.len()) > entries_max {
                return Self { is_cut_short: true, ..Self::default() };
            }
            for (client, run) in runs.drain(..) {
                let offered = &mut clients.entry(client).or_default().offered;
                // Most clients have one run, and a heap would begin with room for four.
                offered.reserve_exact(usize::from(offered.is_empty()));
                offered.push(Reverse(run));
            }
        }
        drop(runs);
        difference.take_blocks(known, &mut clients, bytes_max);
        for deletion in deletions {
            difference.take_deletion(known, deletion);
        }
        difference.encode(known, clients);
        difference
    }

    /// Writes the taken blocks and deletions as one update.
    fn encode(&mut self, known: &Outline, mut clients: BTreeMap<u64, ClientBlocks<'_>>) {
        clients.retain(|_, blocks| blocks.taken_count > 0);
        write_integers(&mut self.update, &[clients.len() as u64]);
        for (client, blocks) in clients.into_iter().rev() {
            let start = known.end(client).unwrap_or(0);
            write_integers(&mut self.update, &[blocks.taken_count, client, start]);
            self.update.extend(blocks.taken);
        }
        self.added.deleted.write(&mut self.update);
    }

    /// Takes the part of a deletion whose insertions are known, unless all of them are deleted already.
    fn take_deletion(
        &mut self,
        known: &Outline,
        DeletedRange { client, mut range, update }: DeletedRange,
    ) {
        let end = self.next_id(known, client).clock;
        if range.end > end {
            self.incomplete.insert(update);
            range.end = end;
        }
        if !range.is_empty() && !known.deleted.covers(client, &range) {
            self.added.deleted.insert(client, range);
        }
    }

    fn take_blocks(
        &mut self,
        known: &Outline,
        clients: &mut BTreeMap<u64, ClientBlocks<'_>>,
        bytes_max: usize,
    ) {
        let mut ready: Vec<_> = clients.keys().copied().collect();
        let mut waiting = BTreeMap::<Id, Vec<u64>>::new();
        while let Some(client) = ready.pop() {
            let blocks = clients.entry(client).or_default();
            while let Some(Reverse(offered)) = blocks.offered.pop() {
                if self.added.bytes() > bytes_max {
                    self.is_cut_short = true;
                    return;
                }
                match self.take_block(known, client, offered, blocks) {
                    Ok(Progress::Done(rest)) => {
                        if rest.clock < rest.end {
                            blocks.offered.push(Reverse(rest));
                        }
                    }
                    Ok(Progress::WaitsFor(missing)) => {
                        blocks.offered.push(Reverse(offered));
                        waiting.entry(missing).or_default().push(client);
                        break;
                    }
                    Err(error) => {
                        self.invalid.insert(offered.update, error);
                    }
                }
            }
            let taken = Id { client, clock: 0 }..self.next_id(known, client);
            for (_, unblocked) in waiting.extract_if(taken, |_, _| true) {
                ready.extend(unblocked);
            }
        }
        let left_over = clients.values().flat_map(|blocks| &blocks.offered);
        self.incomplete.extend(left_over.map(|Reverse(run)| run.update));
    }

    /// Takes the new part of the first block, or returns an insertion that it must wait for.
    fn take_block<'a>(
        &mut self,
        known: &Outline,
        client: u64,
        offered: OfferedBlocks<'a>,
        blocks: &mut ClientBlocks<'_>,
    ) -> Result<Progress<'a>, InvalidUpdate> {
        let next = self.next_id(known, client);
        if offered.clock > next.clock {
            return Ok(Progress::WaitsFor(next));
        }
        let tail;
        let mut block =
            Block::read(&mut Reader(offered.bytes), Id { client, clock: offered.clock })?;
        let rest = OfferedBlocks {
            clock: block.end,
            bytes: &offered.bytes[block.bytes.len()..],
            ..offered
        };
        if block.end <= next.clock {
            return Ok(Progress::Done(rest));
        }
        if offered.clock < next.clock {
            tail = block.tail(next.clock)?;
            block = Block::read(&mut Reader(&tail), next)?;
        }
        let list = match self.dependencies(known, &block) {
            Ok(dependencies) => list_of(&block, &dependencies),
            Err(missing) => return Ok(Progress::WaitsFor(missing)),
        };
        if block.root.is_some() || block.parent.is_some() {
            let names = [block.root, block.key].into_iter().flatten();
            self.added.list_bytes += 2 * ENTRY_BYTES + names.map(str::len).sum::<usize>();
        }
        let span = match list {
            Ok(list) => {
                // A key has one value. yrs would keep the others after it has freed their map.
                let replaced = next.clock..block.end - 1;
                if !replaced.is_empty() && list.as_ref().is_some_and(|list| list.key.is_some()) {
                    self.added.deleted.insert(client, replaced);
                }
                blocks.taken.extend_from_slice(block.bytes);
                InsertionSpan { list, kind: block.kind }
            }
            Err(error) => {
                self.invalid.insert(offered.update, error);
                write_integers(&mut blocks.taken, &[COLLECTED.into(), block.end - next.clock]);
                InsertionSpan::default()
            }
        };
        blocks.taken_count += 1;
        self.added.push(block.last(), span);
        Ok(Progress::Done(rest))
    }

    /// Finds the insertions that `block` names, or returns the first unknown one.
    fn dependencies<'a>(
        &'a self,
        known: &'a Outline,
        block: &Block<'_>,
    ) -> Result<Dependencies<'a>, Id> {
        let find = |id| known.span(id).or_else(|| self.added.span(id)).ok_or(id);
        Ok(Dependencies {
            left: block.left.map(find).transpose()?,
            right: block.right.map(find).transpose()?,
            parent: block.parent.map(find).transpose()?,
        })
    }

    /// Returns the client's first insertion that is neither known nor taken.
    fn next_id(&self, known: &Outline, client: u64) -> Id {
        let clock = self.added.end(client).or_else(|| known.end(client)).unwrap_or(0);
        Id { client, clock }
    }
}

/// Finds the list that `block` joins. Returns `None` if that has been collected.
fn list_of(
    block: &Block<'_>,
    dependencies: &Dependencies<'_>,
) -> Result<Option<Arc<BlockList>>, InvalidUpdate> {
    let depth = match dependencies.parent {
        None if block.root.is_some() => 0,
        None => return list_of_neighbours(dependencies),
        Some(InsertionSpan { list: None, .. } | InsertionSpan { kind: DELETED, .. }) => {
            return Ok(None);
        }
        Some(InsertionSpan { list: Some(list), kind: TYPE }) => list.depth + 1,
        Some(_) => return Err(InvalidUpdate::Parent),
    };
    if depth > YJS_NESTING_MAX {
        return Err(InvalidUpdate::TooDeep);
    }
    let root = block.root.map(Box::from);
    let key = block.key.map(Box::from);
    Ok(Some(Arc::new(BlockList { root, parent: block.parent, key, depth })))
}

/// A block that names no parent joins the list of its neighbours, which must agree.
fn list_of_neighbours(
    dependencies: &Dependencies<'_>,
) -> Result<Option<Arc<BlockList>>, InvalidUpdate> {
    let left = dependencies.left.and_then(|span| span.list.as_ref());
    let right = dependencies.right.and_then(|span| span.list.as_ref());
    if left.is_some() && right.is_some() && left != right {
        return Err(InvalidUpdate::Parent);
    }
    Ok(left.or(right).cloned())
}
