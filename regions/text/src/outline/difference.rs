//! A difference is the part of some updates that is new to an outline and has all that it depends on.
//!
//! Each client's blocks are taken in the order of their clocks. A client whose next block names an unknown
//! insertion waits until that has been taken. Blocks are copied as bytes, so their content never changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{ENTRY_BYTES, List, Outline, Span};
use crate::InvalidUpdate;
use crate::lib0::{Reader, write_integers};
use crate::validate::block::{Block, COLLECTED, DELETED, Id, TYPE};
use crate::validate::{YJS_NESTING_MAX, read_update};

/// The result of [`Outline::difference`]. It names updates by their positions in the input.
#[derive(Debug, Default)]
pub struct Difference {
    /// The new insertions and deletions, as one update.
    pub update: Vec<u8>,
    /// The updates of which a part is left out, because it depends on unknown insertions.
    pub incomplete: BTreeSet<usize>,
    /// The invalid updates. Each counts up to an error of syntax, and its misplaced blocks count as collected.
    pub invalid: BTreeMap<usize, InvalidUpdate>,
    pub(super) added: Outline,
}

/// One client's blocks.
#[derive(Default)]
struct Run<'a> {
    /// The blocks that are not yet taken, the next one last.
    offered: Vec<Offered<'a>>,
    taken: Vec<u8>,
    taken_count: u64,
}

#[derive(Clone, Copy)]
struct Offered<'a> {
    clock: u64,
    bytes: &'a [u8],
    update: usize,
}

impl Difference {
    /// Returns true if nothing is new.
    pub fn is_empty(&self) -> bool {
        self.update == [0, 0]
    }

    /// Returns true if a whole document's difference has every insertion of `outline`.
    pub fn covers(&self, outline: &Outline) -> bool {
        outline.spans.keys().all(|last| self.added.span(*last).is_some())
    }

    /// Estimates the memory that it adds to the outline.
    pub fn outline_bytes(&self) -> usize {
        self.added.bytes()
    }

    pub(super) fn new(known: &Outline, updates: &[&[u8]]) -> Self {
        let mut this = Self::default();
        let mut deleted = Vec::new();
        let mut runs = BTreeMap::<u64, Run<'_>>::new();
        for (update, bytes) in updates.iter().enumerate() {
            let read = read_update(
                bytes,
                |&Block { id: Id { client, clock }, end, bytes, .. }| {
                    if known.span(Id { client, clock: end - 1 }).is_none() {
                        runs.entry(client).or_default().offered.push(Offered {
                            clock,
                            bytes,
                            update,
                        });
                    }
                },
                |client, range| deleted.push((update, client, range)),
            );
            this.invalid.extend(read.err().map(|error| (update, error)));
        }
        this.take_runs(known, &mut runs);
        for (update, client, mut range) in deleted {
            let end = this.next_clock(known, client);
            if range.end > end {
                this.incomplete.insert(update);
                range.end = end;
            }
            if !range.is_empty() && !known.deleted.covers(client, &range) {
                this.added.deleted.insert(client, range);
            }
        }
        runs.retain(|_, run| run.taken_count > 0);
        write_integers(&mut this.update, &[runs.len() as u64]);
        for (client, run) in runs.into_iter().rev() {
            let start = known.last(client).map_or(0, |(last, _)| last.clock + 1);
            write_integers(&mut this.update, &[run.taken_count, client, start]);
            this.update.extend(run.taken);
        }
        this.added.deleted.write(&mut this.update);
        this
    }

    fn take_runs(&mut self, known: &Outline, runs: &mut BTreeMap<u64, Run<'_>>) {
        for run in runs.values_mut() {
            run.offered.sort_by_key(|block| block.clock);
            run.offered.reverse();
        }
        let mut ready: Vec<_> = runs.keys().copied().collect();
        let mut waiting = BTreeMap::<Id, Vec<u64>>::new();
        while let Some(client) = ready.pop() {
            let run = runs.entry(client).or_default();
            while let Some(&offered) = run.offered.last() {
                match self.take(known, client, offered, run) {
                    Ok(None) => {}
                    Ok(Some(missing)) => {
                        waiting.entry(missing).or_default().push(client);
                        break;
                    }
                    Err(error) => drop(self.invalid.insert(offered.update, error)),
                }
                run.offered.pop();
            }
            let taken =
                Id { client, clock: 0 }..Id { client, clock: self.next_clock(known, client) };
            ready.extend(waiting.extract_if(taken, |_, _| true).flat_map(|(_, clients)| clients));
        }
        self.incomplete.extend(runs.values().flat_map(|run| &run.offered).map(|it| it.update));
    }

    /// Takes the new part of a block, or returns an insertion that it must wait for.
    fn take(
        &mut self,
        known: &Outline,
        client: u64,
        offered: Offered<'_>,
        run: &mut Run<'_>,
    ) -> Result<Option<Id>, InvalidUpdate> {
        let next = Id { client, clock: self.next_clock(known, client) };
        if offered.clock > next.clock {
            return Ok(Some(next));
        }
        let tail;
        let mut block =
            Block::read(&mut Reader(offered.bytes), Id { client, clock: offered.clock })?;
        if block.end <= next.clock {
            return Ok(None);
        }
        if offered.clock < next.clock {
            tail = block.tail(next.clock)?;
            block = Block::read(&mut Reader(&tail), next)?;
        }
        let find = |id| known.span(id).or_else(|| self.added.span(id)).ok_or(id);
        let list = match [block.left, block.right, block.parent].map(|id| id.map(find).transpose())
        {
            [Ok(left), Ok(right), Ok(parent)] => list_of(&block, [left, right], parent),
            [Err(id), ..] | [_, Err(id), _] | [.., Err(id)] => return Ok(Some(id)),
        };
        if block.root.is_some() || block.parent.is_some() {
            let names = [block.root, block.key].into_iter().flatten();
            self.added.list_bytes += 2 * ENTRY_BYTES + names.map(str::len).sum::<usize>();
        }
        let span = match list {
            Ok(list) => {
                // A key has one value. yrs would keep the others after it has freed their map.
                let replaced = next.clock..block.end - 1;
                if !replaced.is_empty() && list.as_ref().is_some_and(|it| it.key.is_some()) {
                    self.added.deleted.insert(client, replaced);
                }
                run.taken.extend_from_slice(block.bytes);
                Span { list, kind: block.kind }
            }
            Err(error) => {
                self.invalid.insert(offered.update, error);
                write_integers(&mut run.taken, &[COLLECTED.into(), block.end - next.clock]);
                Span::default()
            }
        };
        run.taken_count += 1;
        self.added.push(Id { client, clock: block.end - 1 }, span);
        Ok(None)
    }

    fn next_clock(&self, known: &Outline, client: u64) -> u64 {
        self.added.last(client).or_else(|| known.last(client)).map_or(0, |(last, _)| last.clock + 1)
    }
}

/// Finds the list that `block` joins. Returns `None` if that has been collected.
fn list_of(
    block: &Block<'_>,
    neighbours: [Option<&Span>; 2],
    parent: Option<&Span>,
) -> Result<Option<Arc<List>>, InvalidUpdate> {
    let depth = match parent {
        None if block.root.is_some() => 0,
        None => {
            return match neighbours.map(|span| span?.list.as_ref()) {
                [Some(left), Some(right)] if left != right => Err(InvalidUpdate::Parent),
                [left, right] => Ok(left.or(right).cloned()),
            };
        }
        Some(Span { list: None, .. } | Span { kind: DELETED, .. }) => return Ok(None),
        Some(Span { list: Some(list), kind: TYPE }) => list.depth + 1,
        Some(_) => return Err(InvalidUpdate::Parent),
    };
    if depth > YJS_NESTING_MAX {
        return Err(InvalidUpdate::TooDeep);
    }
    let root = block.root.map(Box::from);
    let key = block.key.map(Box::from);
    Ok(Some(Arc::new(List { root, parent: block.parent, key, depth })))
}
