//! Updates overlap, and arrive in any order. For example, an editor sends "abc" to a document that has "ab".
//!
//! A difference is the part of some updates that is new to an outline and has all that it depends on: here "c".
//! Each client's blocks are taken in the order of their clocks. A client whose next block names an unknown
//! insertion waits until that has been taken. Content is copied as bytes, so it never changes.

use core::ops::Range;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::offers::{BlockRun, Offer, Offers};
use super::{BlockList, ENTRY_BYTES, InsertionSpan, Outline};
use crate::InvalidUpdate;
use crate::block::{Block, Id};
use crate::lib0::write_integers;
use crate::update_reader::UpdateReader;
use crate::validate::content::{DELETED, TYPE};
use crate::validate::{ContentRules, YJS_NESTING_MAX};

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
    offers: Offers<'a>,
    /// The encoding of the taken blocks.
    taken: Vec<u8>,
    taken_count: u64,
}

/// The parts of the updates that the outline lacks.
#[derive(Default)]
struct NewParts<'a> {
    /// The runs of the update that was read last, each with its client.
    runs: Vec<(u64, BlockRun<'a>)>,
    deletions: Vec<DeletedRange>,
    /// Each list ends at one more entry than this.
    entries_max: usize,
}

/// A range that an update deletes.
struct DeletedRange {
    client: u64,
    range: Range<u64>,
    update: usize,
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

    /// Returns true if it deletes an insertion that `outline` has, and has not deleted.
    pub fn deletes_from(&self, outline: &Outline) -> bool {
        self.added.deleted.ranges().any(|(client, range)| {
            let known = range.start..range.end.min(outline.end(client).unwrap_or(0));
            !known.is_empty() && !outline.deleted.covers(client, &known)
        })
    }

    /// Estimates the memory that it adds to the outline.
    pub fn outline_bytes(&self) -> usize {
        self.added.bytes()
    }

    pub(super) fn new<'a>(known: &Outline, updates: &[&'a [u8]], bytes_max: usize) -> Self {
        let mut difference = Self::default();
        let mut clients = BTreeMap::<u64, ClientBlocks<'a>>::new();
        let mut new = NewParts { entries_max: bytes_max / ENTRY_BYTES, ..NewParts::default() };
        for (update, bytes) in updates.iter().enumerate() {
            if let Err(error) = new.read(known, update, bytes) {
                difference.invalid.insert(update, error);
            }
            if new.runs.len().max(clients.len()).max(new.deletions.len()) > new.entries_max {
                return Self { is_cut_short: true, ..Self::default() };
            }
            for (client, run) in new.runs.drain(..) {
                clients.entry(client).or_default().offers.add(run);
            }
        }
        drop(new.runs);
        difference.take_blocks(known, &mut clients, bytes_max);
        for deletion in new.deletions {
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
        self.update.extend(self.added.deleted.encode());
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
            loop {
                let offer = match blocks.offers.take(self.next_id(known, client)) {
                    Ok(Some(offer)) => offer,
                    Ok(None) => break,
                    Err((update, error)) => {
                        self.invalid.insert(update, error);
                        break;
                    }
                };
                if self.added.bytes() > bytes_max {
                    self.is_cut_short = true;
                    return;
                }
                if let Err(missing) = self.take_block(known, &offer, blocks) {
                    blocks.offers.add(offer.source);
                    waiting.entry(missing).or_default().push(client);
                    break;
                }
            }
            let taken = Id { client, clock: 0 }..self.next_id(known, client);
            for (_, unblocked) in waiting.extract_if(taken, |_, _| true) {
                ready.extend(unblocked);
            }
        }
        self.incomplete.extend(clients.values().flat_map(|blocks| blocks.offers.updates()));
    }

    /// Takes a block, or returns an unknown insertion that it must wait for.
    fn take_block(
        &mut self,
        known: &Outline,
        Offer { block, source }: &Offer<'_>,
        blocks: &mut ClientBlocks<'_>,
    ) -> Result<(), Id> {
        let list = list_of(block, &self.dependencies(known, block)?);
        if block.root.is_some() || block.parent.is_some() {
            let names = [block.root, block.key].into_iter().flatten();
            self.added.list_bytes += 2 * ENTRY_BYTES + names.map(str::len).sum::<usize>();
        }
        let span = match list {
            Ok(list) => {
                // A key has one value. yrs would keep the others after it has freed their map.
                let replaced = block.id.clock..block.end - 1;
                if !replaced.is_empty() && list.as_ref().is_some_and(|list| list.key.is_some()) {
                    self.added.deleted.insert(block.id.client, replaced);
                }
                block.write(&mut blocks.taken);
                InsertionSpan { list, kind: block.kind }
            }
            Err(error) => {
                self.invalid.insert(source.update, error);
                block.collected().write(&mut blocks.taken);
                InsertionSpan::default()
            }
        };
        blocks.taken_count += 1;
        self.added.push(block.last(), span);
        Ok(())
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

impl<'a> NewParts<'a> {
    /// Validates one update, and adds its parts up to the first error.
    fn read(
        &mut self,
        known: &Outline,
        update: usize,
        bytes: &'a [u8],
    ) -> Result<(), InvalidUpdate> {
        let mut reader = UpdateReader::new(bytes, ContentRules::Stored)?;
        let mut bytes_after_run = None;
        while let Some(block) = reader.next_block()? {
            let Id { client, clock } = block.id;
            if let Some((_, run)) = self.runs.last_mut()
                && bytes_after_run == Some(reader.onward().len())
            {
                run.end = block.end;
            } else if self.runs.len() <= self.entries_max && known.span(block.last()).is_none() {
                let run = BlockRun { clock, update, end: block.end, bytes: reader.onward() };
                self.runs.push((client, run));
            } else {
                continue;
            }
            bytes_after_run = Some(reader.rest().len());
        }
        reader.finish(|client, range| {
            if self.deletions.len() <= self.entries_max && !known.deleted.covers(client, &range) {
                self.deletions.push(DeletedRange { client, range, update });
            }
        })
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
        return Err(InvalidUpdate::TooDeep(YJS_NESTING_MAX.into()));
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
