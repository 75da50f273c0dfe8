//! A write of one field takes microseconds, and a `DELETE` of a wide document takes a tenth of a second. The leader must
//! know that before it begins.
//!
//! So it estimates a write's *work* from counts of items, cells and bytes. No clock is read, so a simulation repeats.

use core::iter::Sum;
use core::ops::{Add, AddAssign};

use crate::{Crdt, DataType, Delta, Fields, ItemLimits, ItemState, JsonText, Operation};

/// The bytes that are copied, hashed and journaled in one unit.
const BYTES_PER_UNIT: usize = 128;
/// The units of a cell that is written or removed.
const UNITS_PER_CELL: usize = 6;
/// Longer JSON is not scanned for its cells, because the scan itself would be long.
const SCANNED_BYTES: usize = 256 << 10;

/// An estimate of processor time. One unit is about a microsecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Work(pub usize);

impl Work {
    /// The work of nothing.
    pub const NONE: Self = Self(0);
    /// The work of looking an item up and staging it.
    pub const ITEM: Self = Self(2);

    /// Returns the work of writing or removing `count` cells.
    pub fn of_cells(count: usize) -> Self {
        Self(count * UNITS_PER_CELL)
    }

    /// Returns the most bytes that it can stand for.
    pub fn bytes(self) -> usize {
        self.0.saturating_mul(BYTES_PER_UNIT)
    }

    /// Returns the work of writing `count` bytes.
    pub fn of_bytes(count: usize) -> Self {
        Self(count / BYTES_PER_UNIT)
    }
}

impl Add for Work {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl AddAssign for Work {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl Sum for Work {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::NONE, Add::add)
    }
}

impl Operation {
    /// Estimates its work on `state`. It leaves out the stored fields that a patch replaces.
    pub fn work(&self, data_type: DataType, fields: &Fields, state: Option<&ItemState>) -> Work {
        let memory_bytes = || self.memory_bytes(data_type, fields, &ItemLimits::default());
        self.work_by(&memory_bytes, data_type, state)
    }

    /// Works like [`Self::work`], for a caller that may know the result of [`Self::memory_bytes`].
    pub fn work_by(
        &self,
        memory_bytes: &dyn Fn() -> usize,
        data_type: DataType,
        state: Option<&ItemState>,
    ) -> Work {
        let removal = || state.map_or(Work::NONE, ItemState::removal_work);
        let splits_json = data_type.is_collection() && !data_type.is_redis();
        let of_json = |json: &JsonText| match json.as_str().len() {
            bytes if !splits_json => Work::of_bytes(bytes),
            bytes if bytes > SCANNED_BYTES => Work(bytes),
            _ => Work::of_bytes(memory_bytes()),
        };
        let own = match self {
            Self::Put(value) | Self::Load(value) => of_json(value) + removal(),
            Self::Patch(patch) => of_json(patch),
            Self::Delete | Self::Settle(_) => removal(),
            Self::Elements { added, removed } => {
                let lengths =
                    added.iter().chain(removed).map(|element| element.text().as_str().len());
                Work::of_cells(added.len() + removed.len()) + Work::of_bytes(lengths.sum())
            }
            Self::Revise(revise) => revise.work(removal()),
            Self::Text(operation) => operation.work(removal()),
            Self::Redis(edit) => edit.work(state),
            Self::Increment(_) | Self::Switch(_) | Self::Check | Self::Transfer(_) => Work::NONE,
        };
        Work::ITEM + own
    }
}

impl ItemState {
    /// Estimates the work of removing all its leaves.
    pub fn removal_work(&self) -> Work {
        dispatch!(&self.value, TypeState(state) => {
            state.cells().1.map_or(Work::NONE, |leaves| {
                let bytes = leaves.present_bytes(crate::Presence::Added);
                Work::of_cells(leaves.present_len()) + Work::of_bytes(bytes)
            })
        })
    }
}

impl Delta {
    /// Estimates the work of applying it, apart from its bytes and the leaves that it [clears](Self::clears_leaves).
    pub fn work(&self) -> Work {
        dispatch!(&self.body, DeltaBody::<T>(body) => {
            Work::ITEM + T::delta_writes(body).1.map_or(Work::NONE, |leaves| Work::of_cells(leaves.len()))
        })
    }
}
