//! A document table declares the fields that are not `last_write_wins` registers.
//!
//! No two declarations name the same field, or one field within another. A table only gains declarations, so a
//! declared field has one type for ever.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::CollectFew as _;

use crate::json::{members, object, string};
use crate::{JsonText, Pointer, PointerError};

/// The declared fields of a document table, sorted by pointer. Clones share them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fields(Option<Arc<[Declaration]>>);

/// The fields that one pointer matches, and their type.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Declaration {
    pointer: Pointer,
    /// The names on the way to the field. `None` matches any member.
    pub(crate) names: Vec<Option<String>>,
    pub(crate) field_type: FieldType,
}

/// A data type with its resolver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldType {
    Register,
    Max,
    Min,
    Counter,
    Set,
}

/// The names of each type and resolver. A type's default resolver comes first.
const TYPES: [(&str, &str, FieldType); 5] = [
    ("register", "last_write_wins", FieldType::Register),
    ("register", "max", FieldType::Max),
    ("register", "min", FieldType::Min),
    ("counter", "merge", FieldType::Counter),
    ("set", "add_wins", FieldType::Set),
];

/// A declaration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldsError {
    /// A name is no pointer.
    #[error(transparent)]
    Pointer(#[from] PointerError),
    /// Anything else is wrong. The text names the place.
    #[error("{0}")]
    Invalid(String),
}

impl Fields {
    /// The most declarations of a table.
    pub const DECLARED_MAX: usize = 100;
    /// The longest pointer of a declaration.
    pub const POINTER_BYTES_MAX: usize = 256;

    /// Parses the member `fields` of a definition.
    pub fn parse(json: &str) -> Result<Self, FieldsError> {
        let invalid = FieldsError::Invalid;
        let text = JsonText::parse(json.as_bytes());
        let text = text.map_err(|error| invalid(format!("`fields` is not JSON: {error}")))?;
        let listed = members(text.as_str());
        let listed = listed.ok_or_else(|| invalid("`fields` must be an object".into()))?;
        let mut all: Vec<Declaration> = Vec::new();
        for (name, value) in listed {
            if all.len() == Self::DECLARED_MAX {
                let max = Self::DECLARED_MAX;
                return Err(invalid(format!("`fields` has more than {max} members")));
            }
            let new = Declaration::parse(&name, value)?;
            if let Some(other) = all.iter().find(|other| other.overlaps(&new)) {
                let (one, other) = (other.pointer.as_str(), new.pointer.as_str());
                return Err(invalid(format!("the fields {one:?} and {other:?} overlap")));
            }
            all.push(new);
        }
        all.sort_by(|one, other| one.pointer.cmp(&other.pointer));
        Ok(Self((!all.is_empty()).then(|| all.into())))
    }

    /// Returns the canonical form of the member `fields`. It omits default resolvers.
    pub fn to_json(&self) -> JsonText {
        let all = self.declarations().iter();
        JsonText::from_checked(&object(all.map(|it| (it.pointer.as_str(), it.to_json()))))
    }

    /// Returns each pointer with the canonical JSON of its declaration.
    pub fn listed(&self) -> impl Iterator<Item = (&str, &'static str)> {
        self.declarations().iter().map(|field| (field.pointer.as_str(), field.to_json()))
    }

    /// Returns true if these have every declaration of `other`.
    pub fn includes(&self, other: &Self) -> bool {
        other.declarations().iter().all(|field| self.declarations().contains(field))
    }

    /// Returns each pointer of `added` that would change a declared field, with the pointer of that field.
    pub fn changed_by<'a>(&'a self, added: &'a Self) -> impl Iterator<Item = (&'a str, &'a str)> {
        added.declarations().iter().filter_map(|new| {
            let old = self.declarations().iter().find(|old| *old != new && old.overlaps(new))?;
            Some((new.pointer.as_str(), old.pointer.as_str()))
        })
    }

    /// Returns these declarations and the `added` ones. Fails if one [changes](Self::changed_by) a field, or if they
    /// are too many.
    pub fn with(&self, added: &Self) -> Result<Self, FieldsError> {
        let all: BTreeSet<_> = self.listed().chain(added.listed()).collect_few();
        Self::parse(&object(all))
    }

    /// Estimates the memory of the declarations.
    pub fn memory_bytes(&self) -> usize {
        let bytes = |field: &Declaration| {
            size_of::<Declaration>() + 2 * field.pointer.as_str().len() + size_of_val(&*field.names)
        };
        self.declarations().iter().map(bytes).sum()
    }

    /// Returns true if no field is declared.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn declarations(&self) -> &[Declaration] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl Declaration {
    fn parse(name: &str, value: &str) -> Result<Self, FieldsError> {
        let pointer = Pointer::parse_field(name)?;
        if name.len() > Fields::POINTER_BYTES_MAX {
            return Err(PointerError::new(name, "it is too long for a declaration").into());
        }
        if pointer.segments().count() == JsonText::DEPTH_MAX {
            return Err(PointerError::new(name, "it is too deep for a declaration").into());
        }
        let field_type = parse_type(value)
            .map_err(|cause| FieldsError::Invalid(format!("the field {name:?} {cause}")))?;
        let names = pointer.segments().map(|name| (name != "*").then(|| name.into_owned()));
        Ok(Self { names: names.collect(), pointer, field_type })
    }

    /// True if both match one field, or a field and another within it.
    fn overlaps(&self, other: &Self) -> bool {
        let mut pairs = self.names.iter().zip(&other.names);
        pairs.all(|(one, other)| one.is_none() || other.is_none() || one == other)
    }

    fn to_json(&self) -> &'static str {
        match self.field_type {
            FieldType::Register => r#"{"type":"register"}"#,
            FieldType::Max => r#"{"type":"register","resolver":"max"}"#,
            FieldType::Min => r#"{"type":"register","resolver":"min"}"#,
            FieldType::Counter => r#"{"type":"counter"}"#,
            FieldType::Set => r#"{"type":"set"}"#,
        }
    }
}

/// Parses a field's type. The error continues a sentence that begins with the field.
fn parse_type(value: &str) -> Result<FieldType, String> {
    let mut data_type = None;
    let mut resolver = None;
    for (name, value) in members(value).ok_or("needs an object with a `type`")? {
        let slot = match &*name {
            "type" => &mut data_type,
            "resolver" => &mut resolver,
            _ => {
                return Err(format!(
                    "has the unknown member \"{:.80}\"",
                    name.escape_debug().to_string()
                ));
            }
        };
        *slot = Some(string(value).ok_or_else(|| format!("needs a string as its `{name}`"))?);
    }
    let fitting: Vec<_> = TYPES.iter().filter(|it| Some(it.0) == data_type.as_deref()).collect();
    if fitting.is_empty() {
        return Err("needs the `type` register, counter or set".into());
    }
    let found = fitting.iter().find(|it| resolver.as_deref().is_none_or(|name| name == it.1));
    found.map(|it| it.2).ok_or_else(|| {
        let names: Vec<_> = fitting.iter().map(|it| it.1).collect();
        format!("supports only these resolvers: {}", names.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_declarations_have_one_text() {
        let text = r#"{"/b/*":{"resolver":"add_wins","type":"set"},
            "/a":{"type":"register","resolver":"max"}}"#;
        let fields = Fields::parse(text).unwrap();
        let canonical = r#"{"/a":{"type":"register","resolver":"max"},"/b/*":{"type":"set"}}"#;
        assert_eq!(fields.to_json().as_str(), canonical);
        assert_eq!(Fields::parse(canonical), Ok(fields));
        assert_eq!(Fields::parse("{}"), Ok(Fields::default()));
    }

    #[test]
    fn a_bad_declaration_is_named() {
        for (text, expected) in [
            ("[]", "`fields` must be an object"),
            (r#"{"a":{}}"#, r#""a" is not a JSON pointer: it must begin with /"#),
            (r#"{"/a":"set"}"#, r#"the field "/a" needs an object with a `type`"#),
            (
                r#"{"/a":{"type":"flag"}}"#,
                r#"the field "/a" needs the `type` register, counter or set"#,
            ),
            (r#"{"/a":{"kind":"set"}}"#, r#"the field "/a" has the unknown member "kind""#),
            (
                r#"{"/a":{"type":"register","resolver":"siblings"}}"#,
                r#"the field "/a" supports only these resolvers: last_write_wins, max, min"#,
            ),
            (
                r#"{"/a/*":{"type":"set"},"/*/b/c":{"type":"set"}}"#,
                r#"the fields "/a/*" and "/*/b/c" overlap"#,
            ),
        ] {
            assert_eq!(Fields::parse(text).unwrap_err().to_string(), expected);
        }
    }

    #[test]
    fn declarations_are_limited_in_number_and_length() {
        let parse = |names: Vec<String>| {
            Fields::parse(&object(names.iter().map(|name| (name, r#"{"type":"set"}"#)))).is_ok()
        };
        let many = |count| parse((0..count).map(|nth| format!("/{nth}")).collect());
        assert!(many(Fields::DECLARED_MAX) && !many(Fields::DECLARED_MAX + 1));
        let long = |bytes: usize| parse(vec![format!("/{}", "a".repeat(bytes - 1))]);
        assert!(long(Fields::POINTER_BYTES_MAX) && !long(Fields::POINTER_BYTES_MAX + 1));
    }
}
