//! A JSON pointer (RFC 6901) names a field of a document.

use core::fmt;
use std::borrow::Cow;
use std::sync::Arc;

use crate::JsonText;

/// A valid pointer. The empty one names the whole document.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pointer(Arc<str>);

/// A text is no pointer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a JSON pointer: {cause}")]
pub struct PointerError {
    /// The start of the text.
    pub text: String,
    /// The broken rule.
    pub cause: &'static str,
}

impl PointerError {
    pub(crate) fn new(text: &str, cause: &'static str) -> Self {
        Self { text: text.chars().take(100).collect(), cause }
    }
}

impl Pointer {
    /// Validates `text`.
    pub fn parse(text: &str) -> Result<Self, PointerError> {
        let cause = if !text.is_empty() && !text.starts_with('/') {
            "it must begin with /"
        } else if text.split('~').skip(1).any(|rest| !rest.starts_with(['0', '1'])) {
            "~ must be followed by 0 or 1"
        } else {
            return Ok(Self(text.into()));
        };
        Err(PointerError::new(text, cause))
    }

    /// Validates the pointer of a field, which is not the whole document.
    pub(crate) fn parse_field(text: &str) -> Result<Self, PointerError> {
        let pointer = Self::parse(text)?;
        match pointer.segments().count() {
            0 => Err(PointerError::new(text, "it must name a field, not the whole document")),
            1..=JsonText::DEPTH_MAX => Ok(pointer),
            _ => Err(PointerError::new(text, "it is deeper than any document")),
        }
    }

    /// Returns the text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the names of the members on the way to the field.
    pub fn segments(&self) -> impl Iterator<Item = Cow<'_, str>> {
        self.0.split('/').skip(1).map(Self::unescape)
    }

    /// True if a segment is `*`.
    pub fn has_wildcard(&self) -> bool {
        self.segments().any(|segment| segment == "*")
    }

    /// Returns the pointers before, between and after the segments `*`: `/a/*/b/*` gives `/a`, `/b` and the empty one.
    pub fn split_at_wildcards(&self) -> Vec<Self> {
        let mut parts = Vec::new();
        let mut part = String::new();
        for segment in self.0.split('/').skip(1) {
            if segment == "*" {
                parts.push(Self(core::mem::take(&mut part).into()));
            } else {
                part.extend(["/", segment]);
            }
        }
        parts.push(Self(part.into()));
        parts
    }

    /// Returns the name that one segment of a pointer's text stands for.
    pub(crate) fn unescape(segment: &str) -> Cow<'_, str> {
        if segment.contains('~') {
            segment.replace("~1", "/").replace("~0", "~").into()
        } else {
            segment.into()
        }
    }
}

impl fmt::Display for Pointer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}
