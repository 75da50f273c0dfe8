//! The path of a document's cell is a JSON array of steps.
//!
//! | path | cell |
//! |---|---|
//! | `[]` | the document |
//! | `["a","b"]` | the field `/a/b` |
//! | `["a",0]`, `["a",1]` | the shares and the offsets of the counter `/a` |
//! | `["a",["x"]]` | the element `"x"` of the set `/a` |
//! | `["a",null]` | the deletions of `/a` |
//!
//! A path directly precedes those beneath it. Members sort by their bytes, and elements as JSON values.

use core::cmp::Ordering;

use super::FieldKind;
use crate::json::{compare, escaped, parts, string};
use crate::{JsonText, Path};

/// One step of a document's path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<'a> {
    /// A member of an object, by its quoted name.
    Member(&'a str),
    /// The shares or the offsets of a counter.
    Shares,
    /// An element of a set, by its text.
    Element(&'a str),
    /// The tombstones of a field.
    Deletions,
}

impl<'a> Step<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        match text {
            "0" | "1" => Some(Self::Shares),
            "null" => Some(Self::Deletions),
            _ if text.starts_with('"') => Some(Self::Member(text)),
            _ => text.strip_prefix('[')?.strip_suffix(']').map(Self::Element),
        }
    }

    /// Returns the container that has such cells.
    pub(super) fn container(self) -> Option<FieldKind> {
        match self {
            Self::Member(_) => Some(FieldKind::Object),
            Self::Shares => Some(FieldKind::Counter),
            Self::Element(_) => Some(FieldKind::Set),
            Self::Deletions => None,
        }
    }
}

impl Path {
    /// Validates a peer's path of a document's cell, which must be canonical.
    pub fn parse_field(text: &str) -> Option<Self> {
        let path = Self(JsonText::parse(text.as_bytes()).ok()?);
        let is_canonical = |text: &str| {
            JsonText::parse(text.as_bytes()).is_ok_and(|it| it.canonical_scalar() == Some(it))
        };
        let count = path.steps().count();
        let is_valid = path.steps().zip(1..).all(|(step, nth)| match Step::parse(step) {
            Some(Step::Member(name)) => is_canonical(name) && nth <= JsonText::DEPTH_MAX,
            Some(Step::Element(element)) => is_canonical(element) && nth == count,
            Some(Step::Shares | Step::Deletions) => nth == count,
            None => false,
        });
        (is_valid && path.is_field() && path.0.as_str() == text).then_some(path)
    }

    /// True if the path belongs to a document.
    pub fn is_field(&self) -> bool {
        matches!(self.0.as_str().as_bytes(), [b'[', ..])
    }

    /// Returns the last step of a document's path, or `None` for the document itself.
    pub fn last_step(&self) -> Option<Step<'_>> {
        Step::parse(self.steps().last()?)
    }

    /// Returns the path as clients see it: a JSON pointer. It names an element by its JSON text.
    pub fn pointer(&self) -> String {
        let escape = |name: &str| format!("/{}", name.replace('~', "~0").replace('/', "~1"));
        if self.is_redis() {
            return self.redis_field().map(|name| escape(&name)).unwrap_or_default();
        } else if !self.is_field() {
            return escape(self.0.as_str());
        }
        let names = self.steps().filter_map(|step| match Step::parse(step)? {
            Step::Member(name) => Some(escape(&string(name)?)),
            Step::Element(element) => Some(escape(element)),
            Step::Shares | Step::Deletions => None,
        });
        names.collect()
    }

    /// Returns the names of the members on the way to the cell.
    pub(super) fn names(&self) -> impl Iterator<Item = std::borrow::Cow<'_, str>> {
        self.steps().filter_map(string)
    }

    pub(super) fn document() -> Self {
        Self::from_checked("[]")
    }

    pub(super) fn member(&self, name: &str) -> Self {
        self.then(&escaped(name))
    }

    pub(super) fn shares(&self) -> Self {
        self.then("0")
    }

    pub(super) fn offsets(&self) -> Self {
        self.then("1")
    }

    pub(super) fn element(&self, element: &JsonText) -> Self {
        self.then(&["[", element.as_str(), "]"].concat())
    }

    pub(super) fn deletions(&self) -> Self {
        self.then("null")
    }

    /// Returns the field whose deletions this path names, if it does.
    pub(super) fn deleted(&self) -> Option<Self> {
        self.is_deletions().then(|| self.parent()).flatten()
    }

    pub(super) fn is_deletions(&self) -> bool {
        // No other step ends as `null` does.
        matches!(self.0.as_str().as_bytes(), [.., b'l', b']'])
    }

    pub(super) fn parent(&self) -> Option<Self> {
        let before = self.open().strip_suffix(self.steps().last()?)?;
        Some(Self::from_checked(&[before.strip_suffix(',').unwrap_or(before), "]"].concat()))
    }

    /// Returns the paths from the document's first step to this one.
    pub(super) fn descent(&self) -> impl Iterator<Item = Self> {
        self.steps().scan(Self::document(), |path, step| {
            *path = path.then(step);
            Some(path.clone())
        })
    }

    /// True if `other` is this path or lies beneath it.
    pub(super) fn contains(&self, other: &Self) -> bool {
        other.open().starts_with(self.open())
    }

    /// Returns the step from this path to `child`, if it takes exactly one.
    pub(super) fn step_to<'a>(&self, child: &'a Self) -> Option<Step<'a>> {
        let rest = child.open().strip_prefix(self.open())?;
        let rest = rest.strip_prefix(',').unwrap_or(rest);
        Step::parse(parts(rest).next().filter(|step| step.len() == rest.len())?)
    }

    /// Compares two paths of a document.
    pub(crate) fn cmp_fields(&self, other: &Self) -> Ordering {
        if self.is_element()
            && other.is_element()
            && let Some((set, element)) = self.split_element()
            && let Some(rest) = other.open().strip_prefix(set)
        {
            return compare(element, without_last(rest));
        }
        self.open().cmp(other.open())
    }

    fn is_element(&self) -> bool {
        matches!(self.0.as_str().as_bytes(), [.., b']', b']'])
    }

    /// Returns the text before an element, and the element.
    fn split_element(&self) -> Option<(&str, &str)> {
        let text = without_last(self.open());
        let Step::Element(element) = self.last_step()? else { return None };
        Some((text.get(..text.len().checked_sub(element.len())?)?, element))
    }

    fn steps(&self) -> impl Iterator<Item = &str> {
        parts(self.0.as_str().strip_prefix('[').unwrap_or_default())
    }

    /// Returns the text without its closing bracket, with which all paths beneath begin.
    fn open(&self) -> &str {
        without_last(self.0.as_str())
    }

    pub(super) fn then(&self, step: &str) -> Self {
        let comma = if self.open().len() > 1 { "," } else { "" };
        Self::from_checked(&[self.open(), comma, step, "]"].concat())
    }
}

/// Cuts off a closing bracket.
fn without_last(text: &str) -> &str {
    text.get(..text.len().saturating_sub(1)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_directly_precedes_those_beneath_it() {
        let texts = [
            "[]",
            r#"[""]"#,
            r#"["a b"]"#,
            r#"["a"]"#,
            r#"["a","]]"]"#,
            r#"["a",0]"#,
            r#"["a",[null]]"#,
            r#"["a",[9]]"#,
            r#"["a",[10]]"#,
            r#"["a",[10.0]]"#,
            r#"["a",["["]]"#,
            r#"["a",null]"#,
            r#"["ab",[1]]"#,
            "[null]",
        ];
        let paths = texts.map(|text| Path::parse_field(text).unwrap());
        for (at, one) in paths.iter().enumerate() {
            for (other_at, other) in paths.iter().enumerate() {
                assert_eq!(one.cmp(other), at.cmp(&other_at), "{one:?} {other:?}");
            }
        }
    }

    #[test]
    fn only_canonical_paths_are_valid() {
        let deep = format!("[{}]", vec![r#""a""#; JsonText::DEPTH_MAX + 1].join(","));
        for text in ["1", "[ ]", "[2]", r#"[0,"a"]"#, "[[]]", "[[1,2]]", r#"["\u0061"]"#, &deep] {
            assert_eq!(Path::parse_field(text), None, "{text}");
        }
    }
}
