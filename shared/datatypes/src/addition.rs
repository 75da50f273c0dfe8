//! Most writes have the same effect if two regions both make them. An increment and an edit of a text do not.
//!
//! For example, two regions that each add 5 to a counter add 10. An addition is that part of a write's effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{Crdt, Delta, Tally};

/// The part of a write's effect that a repetition in another region would have again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Addition {
    /// A repetition has no further effect.
    Nothing,
    /// The write adds something that its delta does not tell.
    Unknown,
    /// The amount for each counter, by its JSON pointer. An item that is a counter has the empty pointer.
    Amounts(BTreeMap<String, i128>),
    /// A Yjs update.
    Update(Arc<[u8]>),
}

impl Addition {
    /// Returns the addition to the counters at these pointers. It leaves out amounts of 0.
    pub fn of_counters(amounts: impl IntoIterator<Item = (String, i128)>) -> Self {
        let amounts: BTreeMap<_, _> = amounts.into_iter().filter(|(_, by)| *by != 0).collect();
        if amounts.is_empty() { Self::Nothing } else { Self::Amounts(amounts) }
    }

    /// Returns the addition to an item that is a counter.
    pub fn of_amount(amount: i128) -> Self {
        Self::of_counters([(String::new(), amount)])
    }

    /// Returns the approximate size of its content.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Nothing | Self::Unknown => 0,
            Self::Amounts(amounts) => amounts.keys().map(|it| it.len() + size_of::<i128>()).sum(),
            Self::Update(update) => update.len(),
        }
    }
}

impl Delta {
    /// Returns its addition. A counter's delta holds only the author's new tally, so it needs the tally `before`.
    pub fn addition(&self, before: Option<Tally>) -> Addition {
        dispatch!(&self.body, DeltaBody::<T>(body) => T::addition(body, before))
    }
}
