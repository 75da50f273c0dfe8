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
use crate::json::{compare, escaped, parts, push_escaped, string};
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
        match text.as_bytes() {
            [b'"', ..] => Some(Self::Member(text)),
            [b'0' | b'1'] => Some(Self::Shares),
            [b'[', .., b']'] => Some(Self::Element(&text[1..text.len() - 1])),
            b"null" => Some(Self::Deletions),
            _ => None,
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
        let path = Self(JsonText::parse_str(text).ok()?);
        let is_canonical_name = |name: &str| {
            !name.contains('\\') || string(name).is_some_and(|it| escaped(&it) == name)
        };
        let is_canonical_element = |text: &str| {
            JsonText::parse_str(text).is_ok_and(|it| it.canonical_scalar() == Some(it))
        };
        let mut may_go_on = true;
        let is_valid = path.steps().zip(1..).all(|(step, nth)| {
            let step = Step::parse(step).filter(|_| may_go_on);
            may_go_on = matches!(step, Some(Step::Member(_)));
            match step {
                Some(Step::Member(name)) => is_canonical_name(name) && nth <= JsonText::DEPTH_MAX,
                Some(Step::Element(element)) => is_canonical_element(element),
                Some(Step::Shares | Step::Deletions) => true,
                None => false,
            }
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

    pub(super) fn is_document(&self) -> bool {
        self.0.as_str() == "[]"
    }

    pub(super) fn member(&self, name: &str) -> Self {
        Self::closed(&self.open_member(name))
    }

    /// Returns the [open](Self::open) text of a member's path.
    pub(super) fn open_member(&self, name: &str) -> String {
        let mut text = String::with_capacity(self.open().len() + name.len() + r#","""#.len());
        text.push_str(self.open());
        if !self.is_document() {
            text.push(',');
        }
        push_escaped(&mut text, name);
        text
    }

    /// Returns the path with this [open](Self::open) text.
    pub(super) fn closed(open: &str) -> Self {
        Self::from_checked(&[open, "]"].concat())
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
        Some(Self::closed(before.strip_suffix(',').unwrap_or(before)))
    }

    /// Returns the paths from the document's first step to this one.
    pub(super) fn descent(&self) -> impl Iterator<Item = Self> {
        self.steps().scan(Self::document(), |path, step| {
            *path = path.then(step);
            Some(path.clone())
        })
    }

    /// Returns the [open](Self::open) texts of the members above this path, from the top.
    pub(super) fn open_ancestors(&self) -> impl Iterator<Item = &str> {
        let open = self.open();
        let mut end = 0;
        self.steps().map_while(move |step| {
            end += 1 + step.len();
            open.get(..end).filter(|_| end < open.len())
        })
    }

    /// True if `other` is this path or lies beneath it.
    pub(super) fn contains(&self, other: &Self) -> bool {
        other.open().starts_with(self.open())
    }

    /// Returns the step from this path to `child`, if it takes exactly one.
    pub(super) fn step_to<'a>(&self, child: &'a Self) -> Option<Step<'a>> {
        let rest = child.open().strip_prefix(self.open())?;
        let rest = if self.is_document() { rest } else { rest.get(1..)? };
        Step::parse(parts(rest).next().filter(|step| step.len() == rest.len())?)
    }

    /// Compares two paths of a document.
    pub(crate) fn cmp_fields(&self, other: &Self) -> Ordering {
        if self.is_element()
            && other.is_element()
            && let Some(order) = self.cmp_within_set(other)
        {
            return order;
        }
        self.cmp_open(other.open())
    }

    /// Compares it with the path that has this [open](Self::open) text, unless both are elements.
    #[inline]
    pub(super) fn cmp_open(&self, open: &str) -> Ordering {
        self.open().cmp(open)
    }

    /// Compares two elements, if they belong to one set.
    #[inline(never)]
    fn cmp_within_set(&self, other: &Self) -> Option<Ordering> {
        let (set, element) = self.split_element()?;
        Some(compare(element, without_last(other.open().strip_prefix(set)?)))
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
        parts(if self.is_field() { &self.0.as_str()[1..] } else { "" })
    }

    /// Returns the text without its closing bracket, with which all paths beneath begin.
    fn open(&self) -> &str {
        without_last(self.0.as_str())
    }

    pub(super) fn then(&self, step: &str) -> Self {
        let comma = if self.is_document() { "" } else { "," };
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
    fn the_ancestors_of_a_path_are_the_members_above_it() {
        let path = Path::document().member("a,\"").member("").element(&JsonText::from(1));
        let ancestors: Vec<_> = path.open_ancestors().collect();
        assert_eq!(ancestors, [r#"["a,\"""#, r#"["a,\"","""#]);
        assert_eq!(Path::document().member("a").open_ancestors().count(), 0);
        assert_eq!(Path::document().open_ancestors().count(), 0);
    }

    #[test]
    fn only_canonical_paths_are_valid() {
        let deep = format!("[{}]", vec![r#""a""#; JsonText::DEPTH_MAX + 1].join(","));
        for text in ["1", "[ ]", "[2]", r#"[0,"a"]"#, "[[]]", "[[1,2]]", r#"["\u0061"]"#, &deep] {
            assert_eq!(Path::parse_field(text), None, "{text}");
        }
    }
}
