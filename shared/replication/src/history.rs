//! An item's history lists the live writes that explain its visible value.

use tombolo_datatypes::{Effect, ItemState, JsonText, WriteId};
use tombolo_resolvers::ResolverKind;

use crate::conflicts::path;

/// A live write of an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryWrite {
    /// The location in the item, as in a [`ConflictRecord`](crate::ConflictRecord).
    pub path: String,
    /// The dot and stamp.
    pub written: WriteId,
    /// The effect of the write.
    pub effect: WriteEffect,
    /// True if the write wins. Otherwise it is an open conflict.
    pub wins: bool,
}

/// The effect of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteEffect {
    /// This value.
    Value(JsonText),
    /// A removal.
    Removal,
    /// A part of a sum.
    Part,
}

/// Returns at most `max` live writes of `state`. A set lists them element by element.
pub fn history(state: &ItemState, resolver: ResolverKind, max: usize) -> Vec<HistoryWrite> {
    let lost = resolver.resolver().open_conflicts(state);
    let writes = state.writes(max).into_iter().map(|write| HistoryWrite {
        path: path(write.path, resolver),
        written: write.written,
        effect: match write.effect {
            Effect::Value(value) => WriteEffect::Value(value.to_json()),
            Effect::Removal => WriteEffect::Removal,
            Effect::Part => WriteEffect::Part,
        },
        wins: !lost.iter().any(|l| l.lost.written == write.written && l.element == write.path),
    });
    writes.collect()
}
