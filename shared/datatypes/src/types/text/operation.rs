//! Editors send Yjs updates. Other clients send edits, which become updates before the leader sees them.

use std::sync::Arc;

use tombolo_causality::VersionVector;

use super::{TextDelta, TextState};
use crate::json::{members, string};
use crate::{DataType, ItemLimits, JsonText, OperationError, Patch, PatchError, Work};

/// A text takes updates that shorten it up to this multiple of the item limit. They free no space until it is
/// compacted, and concurrent edits may have oversized it.
const SHORTENING_FACTOR: usize = 4;

/// An operation on a text. The caller has validated its update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextOperation {
    /// Edit the visible string. The leader does not take it.
    Edit(Arc<TextEdit>),
    /// Add an update that builds on no other, and create the item if need be.
    Create(Arc<[u8]>),
    /// Add an update to an item that exists.
    Append(Arc<[u8]>),
    /// Append an update whose deletions make room for its insertions. A full item takes it.
    Shorten(Arc<[u8]>),
    /// Replace the updates within the vector by this merger of them. No client can ask for it.
    Compact(Arc<[u8]>, Box<VersionVector>),
    /// Refuse an edit. The leader still checks the idempotency key and the condition first.
    Refuse(Box<OperationError>),
}

impl TextOperation {
    /// Estimates its work on a text whose removal would take `removal`.
    pub(crate) fn work(&self, removal: Work) -> Work {
        match self {
            Self::Create(update) | Self::Append(update) | Self::Shorten(update) => {
                Work::of_bytes(update.len())
            }
            Self::Compact(merged, _) => Work::of_bytes(merged.len()) + removal,
            Self::Edit(_) | Self::Refuse(_) => Work::NONE,
        }
    }
}

/// An edit of a text's visible string. Positions count UTF-16 code units.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextEdit {
    /// Replace the whole string.
    Replace(String),
    /// Delete, and then insert.
    Patch {
        /// The position and the count.
        delete: Option<(u32, u32)>,
        /// The position after the deletion, and the string.
        insert: Option<(u32, String)>,
    },
}

/// The reason why an edit does not fit its text. The message omits the text's length, which a writer may not
/// be allowed to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// The position lies beyond the end.
    #[error("position {0} is beyond the end of the text")]
    OutOfRange(u64),
    /// The position lies within a character.
    #[error("position {0} would split a surrogate pair; positions count UTF-16 code units")]
    SplitsPair(u64),
}

impl TextOperation {
    pub(super) fn delta(
        self,
        text: &TextState,
        limits: &ItemLimits,
    ) -> Result<TextDelta, OperationError> {
        let bytes_max = limits.item_bytes_max;
        let check_size = |bytes: usize, factor: usize| {
            let fits = bytes <= bytes_max.saturating_mul(factor);
            if fits { Ok(()) } else { Err(OperationError::TextTooLarge { bytes_max }) }
        };
        let shortens = matches!(self, Self::Shorten(_));
        match self {
            Self::Refuse(error) => Err(*error),
            Self::Edit(_) => {
                let operation = "an edit that is not encoded as an update";
                Err(OperationError::Unsupported { data_type: DataType::Text, operation })
            }
            Self::Create(update) if !text.exists() => {
                check_size(update.len(), 1)?;
                Ok(TextDelta::Created(update, text.updates.vector()))
            }
            _ if !text.exists() => Err(OperationError::NoSuchItem),
            Self::Create(update) | Self::Append(update) | Self::Shorten(update) => {
                // An update begins with the number of clients whose insertions it holds.
                let shortens = shortens || update.first() == Some(&0);
                let factor = if shortens { SHORTENING_FACTOR } else { 1 };
                check_size(text.updates.bytes() + update.len(), factor)?;
                Ok(TextDelta::Edited(update))
            }
            Self::Compact(update, merged) => {
                // If none of the merged updates is left, the item may have been deleted and created again.
                if text.updates.after(&merged).count() == text.updates.count() {
                    return Err(OperationError::NoSuchItem);
                }
                Ok(TextDelta::Compacted(update, *merged))
            }
        }
    }
}

impl TextEdit {
    /// Converts the value of a put.
    pub fn of_value(value: &JsonText) -> Result<Self, OperationError> {
        let text = string(value.as_str()).map(|text| Self::Replace(text.into_owned()));
        text.ok_or(OperationError::WrongValue { data_type: DataType::Text })
    }

    /// Returns the size of the string that it writes.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Replace(text) | Self::Patch { insert: Some((_, text)), .. } => text.len(),
            Self::Patch { insert: None, .. } => 0,
        }
    }

    pub(super) fn parse(patch: &Patch<'_>) -> Result<Self, PatchError> {
        let delete = patch.get("delete").map(|operand| {
            let parsed = position_and(operand, "count")
                .and_then(|(at, count)| Some((at, count.parse().ok()?)));
            let expected = r#"an object like {"at":3,"count":2}, with integers from 0"#;
            parsed.ok_or_else(|| PatchError::operand("delete", expected, operand))
        });
        let insert = patch.get("insert").map(|operand| {
            let parsed = position_and(operand, "text")
                .and_then(|(at, text)| Some((at, string(text)?.into())));
            let expected = r#"an object like {"at":0,"text":"a"}, with an integer from 0"#;
            parsed.ok_or_else(|| PatchError::operand("insert", expected, operand))
        });
        Ok(Self::Patch { delete: delete.transpose()?, insert: insert.transpose()? })
    }
}

/// Returns the members `at` and `name` of an object that has no others.
fn position_and<'a>(operand: &'a str, name: &str) -> Option<(u32, &'a str)> {
    let mut at = None;
    let mut named = None;
    for (member, value) in members(operand)? {
        match &*member {
            "at" => at = value.parse().ok(),
            member if member == name => named = Some(value),
            _ => return None,
        }
    }
    at.zip(named)
}
