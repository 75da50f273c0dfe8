//! A cell holds the live writes to one place of an item: the item itself, or a path within it.
//!
//! [`Live`] is the cell, and [`Content`] describes its writes. [`Cell`] hides the content's type, so that
//! conflicts, decisions and history have one implementation for all data types.

pub(crate) mod live;
pub(crate) mod map;
pub(crate) mod path;
pub(crate) mod repair;
pub(crate) mod restoration;
pub(crate) mod settled;

use tombolo_causality::{Dot, VersionVector};

use crate::{
    CellEntry, DecidedWrite, Live, Operation, Outcome, Path, Restoration, VisibleValue, WriteId,
};

/// The side that a write takes in its cell. A resolver names the side that wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    /// The write removes, or switches off.
    Removed,
    /// The write adds, or switches on.
    Added,
}

/// The effect of a write on its cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect<'a> {
    /// The cell takes this value.
    Value(VisibleValue<'a>),
    /// The cell is emptied.
    Removal,
    /// The write contributes to a value that lies outside the cell.
    Part,
}

/// The content of a write to a cell. The defaults serve a write that can neither lose nor remove.
pub trait Content: Clone + Eq + 'static {
    /// True if a write with this content can lose a conflict, and so be settled.
    const CAN_LOSE: bool;
    /// True if a write with this content can be a removal, which stays as a tombstone.
    const CAN_REMOVE: bool;

    /// Returns the effect of the write to a path.
    fn effect<'a>(&'a self, _path: Option<&'a Path>) -> Effect<'a> {
        Effect::Part
    }

    /// Returns the write's side.
    fn side(&self) -> Presence {
        Presence::Added
    }

    /// Returns an operation that makes the write to a path again, or `None` if it cannot lose.
    fn operation(&self, _path: Option<&Path>) -> Option<Operation> {
        None
    }

    /// Returns the memory of the allocations that the content holds.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// Returns the length of the JSON that the write holds.
    fn json_bytes(&self) -> usize {
        0
    }

    /// True if the write is a tombstone.
    fn is_removal(&self) -> bool {
        Self::CAN_REMOVE && self.side() == Presence::Removed
    }

    /// True if the two writes, made concurrently, conflict under no resolver.
    fn agrees_with(&self, other: &Self) -> bool {
        self == other
    }

    /// True if restoring `self` writes `other`.
    fn is_restored_as(&self, other: &Self) -> bool {
        self == other
    }
}

/// A write that only keeps its item alive.
impl Content for () {
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = false;
}

/// A live write of any data type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CellWrite<'a> {
    /// The path written, or `None` for the item itself.
    pub path: Option<&'a Path>,
    /// The change.
    pub written: WriteId,
    /// The effect on the cell.
    pub effect: Effect<'a>,
    /// The side that the write takes.
    pub side: Presence,
}

impl<T: Content> CellEntry<T> {
    pub(crate) fn at<'a>(&'a self, path: Option<&'a Path>) -> CellWrite<'a> {
        let effect = self.value.effect(path);
        let side = self.value.side();
        CellWrite { path, written: self.written(), effect, side }
    }
}

/// A cell of any data type. A cell does not know its path, so the caller passes it.
pub trait Cell {
    /// Returns all writes with their outcomes; see [`Live::outcomes`].
    fn writes<'a>(&'a self, path: Option<&'a Path>) -> Vec<(CellWrite<'a>, Outcome)>;

    /// Returns the winning write if the side `wins` wins; see [`Live::winner`].
    fn winning_write<'a>(&'a self, path: Option<&'a Path>, wins: Presence)
    -> Option<CellWrite<'a>>;

    /// Returns the sorted dots of the writes in effect that take the winner's side.
    fn winning_dots(&self, wins: Presence) -> Vec<Dot>;

    /// Returns the sorted dots that a write on `version` replaces: those within it, and all tombstones.
    /// Other regions may have collected the tombstones and would see no conflict with them.
    fn replaced_by(&self, version: &VersionVector) -> Vec<Dot>;

    /// Returns the outcome of the write `dot`, or `None` if it does not exist or cannot lose.
    fn outcome(&self, dot: &Dot) -> Option<Outcome>;

    /// Returns an operation that makes the write `dot` again.
    fn operation(&self, path: Option<&Path>, dot: &Dot) -> Option<Operation>;

    /// Returns the writes that have a decision, earliest first.
    fn decisions<'a>(&self, path: Option<&'a Path>) -> Vec<DecidedWrite<'a>>;

    /// Returns the restored writes, each with its restoring write.
    fn restorations<'a>(&self, path: Option<&'a Path>) -> Vec<Restoration<'a>>;
}

impl<T: Content> Cell for Live<T> {
    fn writes<'a>(&'a self, path: Option<&'a Path>) -> Vec<(CellWrite<'a>, Outcome)> {
        self.outcomes().map(|(entry, outcome)| (entry.at(path), outcome)).collect()
    }

    fn winning_write<'a>(
        &'a self,
        path: Option<&'a Path>,
        wins: Presence,
    ) -> Option<CellWrite<'a>> {
        self.winner(wins).map(|entry| entry.at(path))
    }

    fn winning_dots(&self, wins: Presence) -> Vec<Dot> {
        let winner = self.winning_side(wins);
        self.dots(|content| Some(content.side()) == winner)
    }

    fn replaced_by(&self, version: &VersionVector) -> Vec<Dot> {
        let replaced = self.iter().filter(|it| version.contains(&it.dot) || it.value.is_removal());
        let mut dots: Vec<_> = replaced.map(|entry| entry.dot).collect();
        dots.sort_unstable();
        dots
    }

    fn outcome(&self, dot: &Dot) -> Option<Outcome> {
        self.find(dot).filter(|_| T::CAN_LOSE).map(CellEntry::outcome)
    }

    fn operation(&self, path: Option<&Path>, dot: &Dot) -> Option<Operation> {
        self.find(dot)?.value.operation(path)
    }

    fn decisions<'a>(&self, element: Option<&'a Path>) -> Vec<DecidedWrite<'a>> {
        let decided = self.all().filter_map(|entry| {
            let written = entry.written();
            let settled = **entry.settled.as_ref()?;
            Some(DecidedWrite { element, written, value_bytes: entry.value.json_bytes(), settled })
        });
        decided.collect()
    }

    fn restorations<'a>(&self, element: Option<&'a Path>) -> Vec<Restoration<'a>> {
        self.restored().map(|(lost, by)| Restoration { element, lost, by }).collect()
    }
}
