//! `SADD` costs by its members, but `SET` may remove a whole collection. So the work of an edit depends on the stored key.

use super::Edit;
use crate::{ItemState, Work};

/// The lengths of more elements are not summed, because their count makes the work long already.
const MEASURED_ELEMENTS: usize = 1_024;

impl Edit {
    pub(crate) fn work(&self, state: Option<&ItemState>) -> Work {
        let mut bytes = self.string.as_ref().map_or(0, |value| value.len());
        for (name, element) in self.elements.iter().take(MEASURED_ELEMENTS) {
            bytes += name.len() + element.base().map_or(0, |value| value.len());
        }
        bytes += self.blocks.values().map(|levels| levels.planes().len()).sum::<usize>();
        let is_removal = self.clears || self.has_expired || self.spared.is_some();
        let removed = state.filter(|state| is_removal || state.has_hidden_data());
        Work::of_cells(self.written_elements())
            + Work::of_bytes(bytes)
            + removed.map_or(Work::NONE, ItemState::removal_work)
    }
}
