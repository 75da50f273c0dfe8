//! A counter stores numbers, and commands see a string. An `INCR` need not print the stored number to parse it again.

use super::{CounterEdit, Draft};
use crate::redis::{Amount, BlockKind, Bytes, Kind};

impl Draft {
    /// Returns the value of a counter that no command has changed, if that is an integer.
    pub fn stored_integer(&self) -> Option<i64> {
        self.stored_amount()?.to_integer()
    }

    pub(super) fn increment_string(&mut self, result: Bytes) {
        let kind = Kind::String;
        debug_assert!(self.kind().is_none_or(|own| own == kind));
        let Some((before, after)) = self.string_amount().zip(kind.amount_of(&result)) else {
            return self.set(result, self.deadline());
        };
        let earlier = self.edit.counter.as_ref().map(|counter| counter.by).unwrap_or_default();
        let by = kind.sum(earlier, kind.difference(after, before));
        self.edit.counter = Some(Box::new(CounterEdit { by, result }));
        self.edit.kind = Some(kind);
        self.is_changed = true;
        self.len = 1;
    }

    /// Returns the string as a number, if an increment can add to it.
    fn string_amount(&self) -> Option<Amount> {
        if self.has_blocks() && self.string_parts().has(BlockKind::Bits) {
            return None;
        }
        self.stored_amount().or_else(|| {
            self.get(b"").map_or(Some(Amount::default()), |old| Kind::String.amount_of(&old))
        })
    }

    fn stored_amount(&self) -> Option<Amount> {
        if self.is_changed || self.has_blocks() || self.kind() != Some(Kind::String) {
            return None;
        }
        self.key()?.counted()
    }
}
