//! A removal names the writes that it has seen, but `DEL` of a million elements would then fit no change.
//!
//! So a large removal is a *clearing*: it names its author's version of the key, and removes the leaf writes within
//! that. A join draws the same conclusion from a state that has seen a write and lacks it. Concurrent writes survive,
//! whereas a new generation of the key would lose them. A large trim of a stream is a clearing too, because a stored
//! least id would remove entries that the trim has not seen.
//!
//! A clearing records no resets, which would take a tombstone for each element. So a share that goes on concurrently
//! keeps its earlier total. A key with increments therefore lists its removals as long as it is no larger than an item
//! of another type.

use core::ops::RangeInclusive;
use std::sync::Arc;

use tombolo_causality::VersionVector;

use super::elements::BoxedElements;
use super::{Bytes, ElementWrite, Kind, LeafRole, RedisState};
use crate::delta::DOT_BYTES;
use crate::{
    CellDelta, CellDeltas, Delta, DeltaBody, ItemLimits, ItemState, Live, Path, Presence, TypeState,
};

/// The largest encoded size of a name's length.
const LENGTH_BYTES: usize = 4;

/// The least that the removal of one element adds to a delta.
const LISTED_BYTES_MIN: usize = 32;

/// Removing one element takes about as long as rebuilding this many.
pub(super) const REBUILT_PER_REMOVED: usize = 2;

/// The removal of all leaf writes that its author has seen, apart from spared ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Clearing {
    /// The author's version of the key.
    pub seen: VersionVector,
    /// The leaves that stay as they are.
    pub spared: Spared,
}

/// The part of a key that a removal leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Spared {
    /// The key is deleted, replaced or expired.
    Nothing,
    /// All elements of this kind stay. The data that it hides goes.
    Kind(Kind),
    /// The elements with these names stay, as after `LTRIM`. The names ascend.
    Elements(Kind, Arc<[Bytes]>),
    /// A stream's elements stay unless their names are in this range, as after `XTRIM`.
    Outside(Arc<RangeInclusive<Bytes>>),
}

/// A removal in one of its two forms. The other is empty.
#[derive(Default)]
pub(super) struct Removal {
    pub(super) touched: CellDeltas<ElementWrite>,
    pub(super) clears: Option<Box<Clearing>>,
}

impl Clearing {
    /// Estimates the encoded size from above.
    pub(super) fn bytes(&self) -> usize {
        DOT_BYTES * (1 + self.seen.len()) + self.spared.bytes()
    }
}

impl Spared {
    pub(super) fn contains(&self, kind: Kind, name: &[u8]) -> bool {
        match self {
            Self::Nothing => false,
            Self::Kind(spared) => *spared == kind,
            Self::Elements(spared, names) => {
                *spared == kind && names.binary_search_by(|other| (**other).cmp(name)).is_ok()
            }
            Self::Outside(names) => {
                kind == Kind::Stream && (*name < **names.start() || *name > **names.end())
            }
        }
    }

    fn has_leaf(&self, path: &Path) -> bool {
        path.with_redis_parts(|kind, name, _| self.contains(kind, name))
    }

    fn names(&self) -> &[Bytes] {
        if let Self::Elements(_, names) = self { names } else { &[] }
    }

    fn bytes(&self) -> usize {
        if let Self::Outside(names) = self {
            return 2 * LENGTH_BYTES + names.start().len() + names.end().len();
        }
        self.names().iter().map(|name| LENGTH_BYTES + name.len()).sum()
    }
}

impl Delta {
    /// True if the delta removes leaves that it does not name.
    pub fn clears_leaves(&self) -> bool {
        matches!(&self.body, DeltaBody::Redis(delta) if delta.clears.is_some())
    }
}

impl ItemState {
    /// Gives the clearing of a new delta this version. A data type does not know its item's version.
    pub(crate) fn complete_clearing(&self, delta: &mut Delta) {
        if let DeltaBody::Redis(delta) = &mut delta.body
            && let Some(clearing) = &mut delta.clears
        {
            clearing.seen.clone_from(&self.context);
        }
    }

    /// Applies the clearing of `delta`, which precedes its other effects.
    pub(crate) fn apply_clearing(&mut self, delta: &Delta) {
        if let DeltaBody::Redis(delta) = &delta.body
            && let Some(clearing) = &delta.clears
            && let TypeState::Redis(key) = &mut self.value
        {
            key.clear(clearing, &self.context);
        }
    }
}

impl RedisState {
    /// Returns the removal of all but the `spared` leaves.
    pub(super) fn removal(&self, spared: &Spared, limits: &ItemLimits) -> Removal {
        if self.elements.cells.is_empty()
            || matches!(spared, Spared::Kind(_)) && !self.hides_kinds()
        {
            return Removal::default();
        }
        let mut listed = self.list(spared, limits.removal_bytes_max);
        let room = limits.change_bytes_max.saturating_sub(limits.value_bytes_max);
        if listed.is_none() && (spared.bytes() > room || self.prefers_list(spared, limits)) {
            listed = self.list(spared, room);
        }
        if let Some(touched) = listed {
            return Removal { touched, clears: None };
        }
        let clearing = Clearing { seen: VersionVector::new(), spared: spared.clone() };
        Removal { touched: CellDeltas::new(), clears: Some(Box::new(clearing)) }
    }

    /// True if a list is faster to apply than a clearing, or must record resets.
    fn prefers_list(&self, spared: &Spared, limits: &ItemLimits) -> bool {
        let cells = &self.elements.cells;
        // A command names a range because the list might not fit its change.
        let is_range = matches!(spared, Spared::Outside(_));
        if !is_range && self.removed_count(spared) * REBUILT_PER_REMOVED < self.spared_count(spared)
        {
            return true;
        }
        cells.present_bytes(Presence::Added) <= limits.item_bytes_max
            && (cells.has_tombstones()
                || cells.present().any(|(path, _)| path.role() == LeafRole::Increments))
    }

    /// Counts the spared elements from above.
    fn spared_count(&self, spared: &Spared) -> usize {
        match spared {
            Spared::Kind(kind) => self.len(*kind),
            Spared::Outside(_) => self.len(Kind::Stream),
            Spared::Nothing | Spared::Elements(..) => spared.names().len(),
        }
    }

    /// Counts the removed elements from below.
    fn removed_count(&self, spared: &Spared) -> usize {
        self.elements.index.len().saturating_sub(self.spared_count(spared))
    }

    /// Lists the removed writes, unless that takes more than `bytes_max`.
    fn list(&self, spared: &Spared, bytes_max: usize) -> Option<CellDeltas<ElementWrite>> {
        if self.removed_count(spared) * LISTED_BYTES_MIN > bytes_max {
            return None;
        }
        let mut touched = CellDeltas::new();
        let mut room = bytes_max;
        let mut add = |(path, cell): (&Path, &Live<ElementWrite>)| {
            if let Some(touch) = remove_leaf(path, cell, spared) {
                room = room.checked_sub(path.bytes() + touch.bytes())?;
                touched.insert(path.clone(), touch);
            }
            Some(())
        };
        // The leaves of a spared kind are adjacent, so a walk from each end skips them.
        let is_visited = |path: &Path| *spared != Spared::Kind(path.kind());
        let mut leaves = self.elements.cells.present();
        leaves.by_ref().take_while(|(path, _)| is_visited(path)).try_for_each(&mut add)?;
        leaves.rev().take_while(|(path, _)| is_visited(path)).try_for_each(&mut add)?;
        Some(touched)
    }

    /// Returns the spared leaves, in no order.
    pub(super) fn spared_leaves(&self, spared: &Spared) -> Vec<(&Path, &Live<ElementWrite>)> {
        let cells = &self.elements.cells;
        match spared {
            Spared::Nothing => Vec::new(),
            Spared::Kind(kind) => cells.iter().filter(|(path, _)| path.kind() == *kind).collect(),
            Spared::Outside(_) => cells.iter().filter(|(path, _)| spared.has_leaf(path)).collect(),
            Spared::Elements(kind, names) => {
                let mut leaves = Vec::with_capacity(names.len());
                for name in &**names {
                    let first = Path::redis(*kind, name, LeafRole::Values);
                    let rest = cells.seek(|path| *path < first);
                    leaves.extend(rest.take_while(|(path, _)| path.stem() == first.stem()));
                }
                leaves
            }
        }
    }

    /// Builds new leaves from those that stay. `context` is the key's version here.
    fn clear(&mut self, Clearing { seen, spared }: &Clearing, context: &VersionVector) {
        let spared = self.spared_leaves(spared).into_iter();
        let mut rest: Vec<_> = spared.map(|(path, cell)| (path.clone(), cell.clone())).collect();
        if !seen.descends(context) {
            for (path, cell) in self.elements.cells.iter() {
                if cell.all().any(|entry| !seen.contains(&entry.dot)) {
                    let mut concurrent = cell.clone();
                    concurrent.retain(|entry| !seen.contains(&entry.dot));
                    rest.push((path.clone(), concurrent));
                }
            }
        }
        // The sort is stable, so a spared leaf precedes its concurrent part, and stays whole.
        rest.sort_by(|(one, _), (other, _)| one.cmp(other));
        rest.dedup_by(|(next, _), (first, _)| next == first);
        self.elements = BoxedElements::new(rest.into_iter().collect());
    }
}

/// Returns the write that removes a leaf, unless it is a tombstone or belongs to a spared element.
fn remove_leaf(
    path: &Path,
    cell: &Live<ElementWrite>,
    spared: &Spared,
) -> Option<CellDelta<ElementWrite>> {
    if matches!(spared, Spared::Elements(..) | Spared::Outside(_)) && spared.has_leaf(path) {
        return None;
    }
    match path.role() {
        LeafRole::Values => Some(CellDelta { replaced: cell.dots_of(&|_| true), content: None }),
        LeafRole::Increments => cell.reset(None),
    }
}
