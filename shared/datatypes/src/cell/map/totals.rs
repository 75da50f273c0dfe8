//! Every write asks for the size and the conflicts of its item, so a cell map keeps their sums up to date.

use crate::{Content, Live, Path, Presence, memory};

/// Sums over cells. An array has one sum for each side that may win.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Totals {
    /// The contested cells.
    pub(super) contested: usize,
    /// The open writes that disagree with the winner of their cell.
    pub(super) losers: [usize; 2],
    /// The [`Path::bytes`] and the values of the cells in which an add wins.
    pub(super) present_bytes: [usize; 2],
    /// The size of the removed cells, counted like `present_bytes`.
    pub(super) removed_bytes: usize,
    /// The memory of all paths and cells.
    pub(super) memory_bytes: usize,
    /// The memory of the removed cells and their paths.
    pub(super) removed_memory_bytes: usize,
}

impl Totals {
    pub(super) fn of<T: Content>(path: &Path, cell: &Live<T>) -> Self {
        let values: usize = cell.iter().map(|entry| entry.value.json_bytes()).sum();
        let bytes = path.bytes() + values;
        let memory_bytes =
            path.text().memory_bytes() + memory::shared(size_of::<Live<T>>()) + cell.memory_bytes();
        let mut totals = Self { memory_bytes, ..Self::default() };
        if cell.sole().is_some_and(|only| only.value.side() == Presence::Added) {
            return Self { present_bytes: [bytes; 2], ..totals };
        }
        if cell.is_removed() {
            totals.removed_bytes = bytes;
            totals.removed_memory_bytes = memory_bytes;
        } else if cell.is_present(Presence::Removed) {
            totals.present_bytes = [bytes; 2];
        } else if cell.is_present(Presence::Added) {
            totals.present_bytes[Presence::Added as usize] = bytes;
        }
        if cell.is_contested() {
            totals.contested = 1;
            totals.losers = [Presence::Removed, Presence::Added].map(|wins| cell.loser_count(wins));
        }
        totals
    }

    pub(super) fn add(&mut self, part: &Self) {
        self.combine(part, |sum, part| *sum += part);
    }

    pub(super) fn subtract(&mut self, part: &Self) {
        self.combine(part, |sum, part| *sum -= part);
    }

    fn combine(&mut self, part: &Self, change: impl Fn(&mut usize, usize)) {
        change(&mut self.contested, part.contested);
        change(&mut self.removed_bytes, part.removed_bytes);
        change(&mut self.memory_bytes, part.memory_bytes);
        change(&mut self.removed_memory_bytes, part.removed_memory_bytes);
        for side in 0..2 {
            change(&mut self.losers[side], part.losers[side]);
            change(&mut self.present_bytes[side], part.present_bytes[side]);
        }
    }
}
