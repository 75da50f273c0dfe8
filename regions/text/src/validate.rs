//! The validator reads an update (Yjs's encoding 1) before yrs or an editor does.
//!
//! Editors trust their input, and a stored update reaches all of them for ever. So it refuses whatever would make
//! one allocate by a declared count, recurse deeply or throw. It judges one update's syntax.
//! [`Outline`](crate::Outline) judges how blocks fit into a document.

pub(crate) mod content;
#[cfg(test)]
mod tests;
pub(crate) mod value;

use serde::de::IgnoredAny;

use crate::update_reader::UpdateReader;

/// The deepest nesting of shared types, and of the arrays and objects in a value.
pub(crate) const YJS_NESTING_MAX: u8 = 100;

/// The deepest nesting of the arrays and objects in JSON.
const YJS_JSON_NESTING_MAX: usize = 127;

/// The reason why bytes from an editor are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUpdate {
    /// The bytes end before a declared length or count.
    #[error("unexpected end of data")]
    Truncated,
    /// Bytes follow the end.
    #[error("trailing bytes")]
    TrailingBytes,
    /// An integer exceeds 53 bits, or a clock 31.
    #[error("integer out of range")]
    OutOfRange,
    /// A string is not UTF-8.
    #[error("invalid UTF-8")]
    Utf8,
    /// An embed, a format or an awareness state is not JSON.
    #[error("invalid JSON")]
    Json,
    /// A tag is unknown.
    #[error("unsupported {what} {tag}")]
    Unsupported {
        /// The tag's meaning.
        what: &'static str,
        /// The tag.
        tag: u64,
    },
    /// A block names itself or a later block of its client.
    #[error("a block depends on itself")]
    SelfReference,
    /// A value would make a byte array an object's prototype in JavaScript.
    #[error("a value sets __proto__ to a byte array")]
    Prototype,
    /// Types or values are nested more deeply than this.
    #[error("nesting exceeds {0} levels")]
    TooDeep(usize),
    /// A block's parent is not a shared type, or its neighbours have different parents.
    #[error("a block has an invalid parent")]
    Parent,
}

/// The checks that a block's content must pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ContentRules {
    /// Only the checks that find the content's end apply. The content is checked at another time, or discarded.
    Extent,
    /// All, as for content that is stored.
    Stored,
}

/// Checks an update's syntax, in time that is linear in its size.
pub fn validate(update: &[u8]) -> Result<(), InvalidUpdate> {
    UpdateReader::new(update, ContentRules::Stored)?.finish(|_, _| {})
}

/// Checks the range of a clock. yrs subtracts clocks as `i32`.
pub(crate) fn clock(value: u64) -> Result<u64, InvalidUpdate> {
    require(i32::try_from(value).is_ok(), InvalidUpdate::OutOfRange)?;
    Ok(value)
}

pub(crate) fn unsupported(what: &'static str, tag: u8) -> InvalidUpdate {
    InvalidUpdate::Unsupported { what, tag: tag.into() }
}

pub(crate) fn require(holds: bool, error: InvalidUpdate) -> Result<(), InvalidUpdate> {
    if holds { Ok(()) } else { Err(error) }
}

/// Embeds, formatting attributes and awareness are JSON, which every editor parses.
///
/// JavaScript takes more than Rust's types can hold, such as `"\ud83c"` and `1e999`. So only the grammar is checked.
pub(crate) fn check_json(text: &str, rules: ContentRules) -> Result<(), InvalidUpdate> {
    match rules {
        ContentRules::Extent => Ok(()),
        ContentRules::Stored => {
            check_depth(text)?;
            require(serde_json::from_str::<IgnoredAny>(text).is_ok(), InvalidUpdate::Json)
        }
    }
}

fn check_depth(text: &str) -> Result<(), InvalidUpdate> {
    let mut depth = 0_usize;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for byte in text.bytes() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            b'[' | b'{' if !is_in_string => depth += 1,
            b']' | b'}' if !is_in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
        require(depth <= YJS_JSON_NESTING_MAX, InvalidUpdate::TooDeep(YJS_JSON_NESTING_MAX))?;
    }
    Ok(())
}
