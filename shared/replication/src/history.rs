//! An item's history lists the live writes that explain its visible value.

use tombolo_datatypes::{Element, ItemState, JsonText, Presence, TypeState, WriteId};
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
    let describe = |element: Option<&Element>, written, effect| HistoryWrite {
        path: path(element),
        written,
        effect,
        wins: !lost.iter().any(|l| l.lost.written == written && l.element == element),
    };
    let value = |text: &JsonText| WriteEffect::Value(text.clone());
    match state.value() {
        TypeState::Register(register) => {
            let writes = register.writes().take(max).map(|entry| {
                let effect = entry.value.value.as_ref().map_or(WriteEffect::Removal, value);
                describe(None, entry.written(), effect)
            });
            writes.collect()
        }
        TypeState::Counter(counter) => {
            let parts = counter.live.iter().take(max);
            parts.map(|entry| describe(None, entry.written(), WriteEffect::Part)).collect()
        }
        TypeState::Set(set) => {
            let entries = set.elements.iter();
            let entries = entries.flat_map(|(e, live)| live.iter().map(move |entry| (e, entry)));
            let writes = entries.take(max).map(|(element, entry)| {
                let effect = match entry.value {
                    Presence::Added => value(element.text()),
                    Presence::Removed => WriteEffect::Removal,
                };
                describe(Some(element), entry.written(), effect)
            });
            writes.collect()
        }
        TypeState::Flag(flag) => {
            let entries = flag.live.iter().take(max);
            entries
                .map(|entry| {
                    describe(None, entry.written(), WriteEffect::Value(JsonText::from(entry.value)))
                })
                .collect()
        }
    }
}
