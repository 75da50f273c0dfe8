//! These types describe an item's visible value and its conflicts.

use tombolo_datatypes::{
    CellConflict, CellEntry, CellWrite, ConflictReason, Effect, JsonText, Live, Outcome, Path,
    RegisterState, VisibleValue, Write, WriteId,
};

/// A register's concurrent values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Siblings<'a>(pub(crate) &'a RegisterState);

/// An item as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisibleItem<'a> {
    /// The item was never written, or is deleted.
    Absent,
    /// One value, and the latest of the changes behind it.
    Value(VisibleValue<'a>, WriteId),
    /// Several concurrent values.
    Siblings(Siblings<'a>),
}

/// A write as reported to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteView<'a> {
    /// The change.
    pub written: WriteId,
    /// The written value, or `None` for a removal.
    pub value: Option<VisibleValue<'a>>,
}

/// A live write that loses now, or had lost when it was settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LostWrite<'a> {
    /// The path written, or `None` for the item itself.
    pub element: Option<&'a Path>,
    /// The losing write.
    pub lost: WriteView<'a>,
    /// The winning write.
    pub kept: WriteView<'a>,
    /// The reason for the loss.
    pub reason: ConflictReason,
    /// The conflict's outcome, which is never `Covered`.
    pub outcome: Outcome,
}

impl<'a> LostWrite<'a> {
    /// Returns a register's conflicts with `winner`. Two deletions do not conflict.
    pub(crate) fn against(winner: &'a CellEntry<Write>, register: &'a RegisterState) -> Vec<Self> {
        let kept = WriteView::new(winner);
        let has_lost_to = |write: &CellEntry<Write>| {
            let delete_both = write.value.value.is_none() && winner.value.value.is_none();
            write.dot != winner.dot && !delete_both
        };
        let all = register.live.outcomes();
        let losers = all.filter(|(write, outcome)| has_lost(*outcome, has_lost_to(write)));
        let lost = losers.map(|(write, outcome)| Self {
            element: None,
            lost: WriteView::new(write),
            kept,
            reason: ConflictReason::Concurrent,
            outcome,
        });
        lost.collect()
    }
}

/// True if a write with `outcome` counts as lost. `loses` decides for an open one.
pub(crate) fn has_lost(outcome: Outcome, loses: bool) -> bool {
    match outcome {
        Outcome::Open => loses,
        Outcome::Restored | Outcome::Dismissed => true,
        Outcome::Covered => false,
    }
}

impl<'a> VisibleItem<'a> {
    /// Returns the value if there is exactly one.
    pub fn value(&self) -> Option<VisibleValue<'a>> {
        match self {
            Self::Value(value, _) => Some(*value),
            Self::Absent | Self::Siblings(_) => None,
        }
    }

    /// True if at least one value is visible.
    pub fn exists(&self) -> bool {
        !matches!(self, Self::Absent)
    }
}

impl<'a> Siblings<'a> {
    /// Wraps a register's live values.
    pub fn new(register: &'a RegisterState) -> Self {
        Self(register)
    }

    /// Builds a register that holds only these values.
    pub fn to_register(self) -> RegisterState {
        let values = self.values();
        let writes =
            values.map(|(value, written)| CellEntry::new(written, Some(value.clone()).into()));
        RegisterState { live: Live::from_entries(writes.collect()), kept: None }
    }

    /// Returns the values with their changes, earliest first.
    pub fn values(self) -> impl Iterator<Item = (&'a JsonText, WriteId)> + Clone {
        self.writes().filter_map(|(value, written)| Some((value?, written)))
    }

    /// Returns the values and the deletions that are not settled, earliest first.
    pub(crate) fn writes(self) -> impl Iterator<Item = (Option<&'a JsonText>, WriteId)> + Clone {
        let open = self.0.live.outcomes().filter(|(_, outcome)| *outcome == Outcome::Open);
        open.map(|(write, _)| (write.value.value.as_ref(), write.written()))
    }
}

impl<'a> From<CellConflict<'a>> for LostWrite<'a> {
    fn from(CellConflict { lost, kept, reason, outcome }: CellConflict<'a>) -> Self {
        Self { element: lost.path, lost: lost.into(), kept: kept.into(), reason, outcome }
    }
}

impl<'a> From<CellWrite<'a>> for WriteView<'a> {
    fn from(CellWrite { written, effect, .. }: CellWrite<'a>) -> Self {
        match effect {
            Effect::Value(value) => Self { written, value: Some(value) },
            Effect::Removal | Effect::Part => Self { written, value: None },
        }
    }
}

impl<'a> WriteView<'a> {
    pub(crate) fn new(write: &'a CellEntry<Write>) -> Self {
        let value = write.value.value.as_ref().map(VisibleValue::Json);
        Self { written: write.written(), value }
    }

    /// Returns the reader's view if this write is the sole winner.
    pub(crate) fn visible(self) -> VisibleItem<'a> {
        self.value.map_or(VisibleItem::Absent, |value| VisibleItem::Value(value, self.written))
    }
}
