//! A list shows the titles of its items, and should not fetch their bodies. A projection keeps only some fields of a value.
//!
//! The result has the shape of the value, so a pointer names the same thing in both. Arrays therefore stay whole.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::json::{parts, string};
use crate::{Pointer, PointerError};

/// The fields that a reader wants. Clones share them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Projection {
    pointers: Arc<[Pointer]>,
    wanted: Arc<Wanted>,
}

/// A list of fields is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProjectionError {
    /// One is no pointer to a field.
    #[error(transparent)]
    Pointer(#[from] PointerError),
    /// The list is too long.
    #[error("more than {max} fields", max = Projection::POINTERS_MAX)]
    TooMany,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Wanted {
    is_whole: bool,
    members: BTreeMap<String, Self>,
}

impl Projection {
    /// The most fields.
    pub const POINTERS_MAX: usize = 100;

    /// Validates JSON pointers. Without any, there is no projection.
    pub fn parse(texts: &[&str]) -> Result<Option<Self>, ProjectionError> {
        if texts.is_empty() {
            return Ok(None);
        }
        if texts.len() > Self::POINTERS_MAX {
            return Err(ProjectionError::TooMany);
        }
        let mut pointers = Vec::new();
        let mut wanted = Wanted::default();
        for text in texts {
            let pointer = Pointer::parse_field(text)?;
            let mut field = &mut wanted;
            for name in pointer.segments() {
                field = field.members.entry(name.into_owned()).or_default();
            }
            field.is_whole = true;
            pointers.push(pointer);
        }
        Ok(Some(Self { pointers: pointers.into(), wanted: Arc::new(wanted) }))
    }

    /// Returns the fields, as they were given.
    pub fn pointers(&self) -> &[Pointer] {
        &self.pointers
    }

    /// Appends the wanted part of a valid JSON text without white space. A value that is no object stays whole.
    /// Returns the number of bytes that it has read: each level reads its members again.
    pub fn apply(&self, json: &str, out: &mut String) -> usize {
        if json.starts_with('{') {
            return self.wanted.copy(json, out);
        }
        out.push_str(json);
        json.len()
    }
}

impl Wanted {
    fn copy(&self, object: &str, out: &mut String) -> usize {
        let mut read_bytes = object.len();
        out.push('{');
        let start = out.len();
        let mut parts = parts(&object[1..]);
        while let (Some(quoted), Some(value)) = (parts.next(), parts.next()) {
            let Some(wanted) = string(quoted).and_then(|name| self.members.get(&*name)) else {
                continue;
            };
            let before = out.len();
            out.extend([if before > start { "," } else { "" }, quoted, ":"]);
            if wanted.is_whole || value.starts_with('[') {
                out.push_str(value);
                continue;
            }
            if value.starts_with('{') {
                read_bytes += wanted.copy(value, out);
            }
            if !value.starts_with('{') || out.ends_with("{}") {
                out.truncate(before);
            }
        }
        out.push('}');
        read_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_projection_keeps_the_shape_of_the_value() {
        let value = r#"{"z":1.50,"\u0061":{"b":{},"c":2},"l":[{"x":1},2],"a/b":null}"#;
        for (json, pointers, expected) in [
            (value, &["/a/b", "/z", "/z"][..], r#"{"z":1.50,"\u0061":{"b":{}}}"#),
            (value, &["/a/b", "/a"], r#"{"\u0061":{"b":{},"c":2}}"#),
            (value, &["/none", "/z/x", "/a/b/x"], "{}"),
            (value, &["/a/x", "/l/0/x", "/a~1b"], r#"{"l":[{"x":1},2],"a/b":null}"#),
            ("7", &["/a"], "7"),
        ] {
            let mut out = String::new();
            Projection::parse(pointers).unwrap().unwrap().apply(json, &mut out);
            assert_eq!(out, expected);
        }
    }

    #[test]
    fn a_projection_has_at_most_100_fields() {
        assert!(Projection::parse(&["/a"; 100]).is_ok());
        assert_eq!(Projection::parse(&["/a"; 101]), Err(ProjectionError::TooMany));
    }
}
