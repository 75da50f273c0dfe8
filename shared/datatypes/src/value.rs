//! A visible value borrows from an item's state, so that only a reader who needs its text pays for it.

use crate::{JsonText, VisibleSet};

/// A value as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisibleValue<'a> {
    /// JSON as it was sent.
    Json(&'a JsonText),
    /// An integer.
    Integer(i64),
    /// An integer, clamped because merging has pushed it out of range.
    Clamped(i64),
    /// A boolean.
    Boolean(bool),
    /// A set's elements.
    Set(VisibleSet<'a>),
}

impl VisibleValue<'_> {
    /// Converts the value to JSON text.
    pub fn to_json(self) -> JsonText {
        match self {
            Self::Json(text) => text.clone(),
            Self::Boolean(value) => JsonText::from(value),
            Self::Integer(number) | Self::Clamped(number) => JsonText::from(number),
            Self::Set(set) => {
                let texts: Vec<_> = set.elements().map(|element| element.text().as_str()).collect();
                JsonText::from_checked(&format!("[{}]", texts.join(",")))
            }
        }
    }
}
