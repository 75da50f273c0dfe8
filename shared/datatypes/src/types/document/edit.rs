//! The operations of a patch become one tree of edits.
//!
//! They apply together, so no two may name one field, or a field and another within it. Only `add` and
//! `remove` may share a set.
//!
//! Each slash of a pointer is a node of the tree, so a short patch can have a million. The tree is therefore never
//! built whole: a walk expands one object at a time.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::CollectFew as _;

use super::operate::named;
use crate::json::{members, object, parts, string};
use crate::types::counter::parse_integer;
use crate::types::set::scalars;
use crate::{Element, JsonText, OperationError, PatchError, Path, Pointer};

/// The operations of a patch.
pub(super) struct Edits<'a> {
    merge: &'a str,
    /// The operations that name their field by a pointer.
    by_pointer: Vec<(Pointer, FieldEdit<'a>)>,
}

/// The change of one field.
#[derive(Clone, Debug)]
pub(super) enum FieldEdit<'a> {
    /// The field takes this value.
    Put(&'a str),
    Unset,
    Increment(i64),
    Elements {
        added: Vec<Element>,
        removed: Vec<Element>,
    },
    Members(Members<'a>),
}

/// The changes beneath one field.
#[derive(Clone, Debug, Default)]
pub(super) struct Members<'a> {
    /// An object to merge. It makes the field an object, whatever it was.
    merge: Option<&'a str>,
    /// The operations that point beneath the field, each after the rest of its pointer.
    by_pointer: Vec<(&'a str, &'a (Pointer, FieldEdit<'a>))>,
}

impl<'a> Edits<'a> {
    /// Parses an object of operations.
    pub(super) fn parse(patch: &'a str) -> Result<Self, PatchError> {
        let mut operations: BTreeMap<_, _> = operand_members("patch", patch)?.collect_few();
        let merge = operations.remove("merge").unwrap_or("{}");
        let merge = operand_members("merge", merge).map(|_| merge)?;
        let mut by_pointer = Vec::new();
        let mut sets: BTreeMap<Pointer, [BTreeSet<Element>; 2]> = BTreeMap::new();
        for (at, operation) in ["add", "remove"].into_iter().enumerate() {
            let operand = operations.remove(operation).unwrap_or("{}");
            for (name, listed) in operand_members(operation, operand)? {
                let pointer = Pointer::parse_field(&name)?;
                let elements = scalars(&JsonText::from_checked(listed)).ok_or_else(|| {
                    PatchError::operand(operation, "an array of scalars", listed).at(&pointer)
                })?;
                sets.entry(pointer).or_default()[at] = Element::distinct(elements);
            }
        }
        for (pointer, [added, removed]) in sets {
            if let Some(both) = added.iter().find(|it| it.find_same(&removed).is_some()) {
                return Err(PatchError::AddedAndRemoved { element: both.clone() }.at(&pointer));
            }
            by_pointer.push((
                pointer,
                FieldEdit::Elements {
                    added: Vec::from_iter(added),
                    removed: Vec::from_iter(removed),
                },
            ));
        }
        for (name, by) in
            operand_members("increment", operations.remove("increment").unwrap_or("{}"))?
        {
            let pointer = Pointer::parse_field(&name)?;
            let by = parse_integer("increment", by).map_err(|error| error.at(&pointer))?;
            by_pointer.push((pointer, FieldEdit::Increment(by)));
        }
        for (name, value) in operand_members("set", operations.remove("set").unwrap_or("{}"))? {
            let pointer = Pointer::parse_field(&name)?;
            if pointer.segments().count() + depth(value) > JsonText::DEPTH_MAX {
                return Err(PatchError::TooDeep.at(&pointer));
            }
            by_pointer.push((pointer, FieldEdit::Put(value)));
        }
        let unset = operations.remove("unset").unwrap_or("[]");
        let wrong = || PatchError::operand("unset", "an array of JSON pointers", unset);
        for name in parts(unset.strip_prefix('[').ok_or_else(wrong)?) {
            by_pointer
                .push((Pointer::parse_field(&string(name).ok_or_else(wrong)?)?, FieldEdit::Unset));
        }
        match operations.into_keys().next() {
            Some(name) => Err(PatchError::operand("patch", "a document's operations", &name)),
            None => Ok(Self { merge, by_pointer }),
        }
    }

    /// Returns the changes beneath the document.
    pub(super) fn members(&self) -> Members<'_> {
        let by_pointer =
            self.by_pointer.iter().map(|operation| (&operation.0.as_str()[1..], operation));
        Members { merge: Some(self.merge), by_pointer: by_pointer.collect() }
    }
}

impl<'a> Members<'a> {
    pub(super) fn is_merge(&self) -> bool {
        self.merge.is_some()
    }

    /// Returns the edit of each member, unless two operations overlap in one.
    pub(super) fn expand(self) -> Result<BTreeMap<Cow<'a, str>, FieldEdit<'a>>, PatchError> {
        let merged = self.merge.and_then(members).into_iter().flatten();
        let mut edits: BTreeMap<_, _> =
            merged.map(|(name, value)| (name, FieldEdit::merge(value))).collect_few();
        for (rest, operation @ (pointer, edit)) in self.by_pointer {
            let overlap = || PatchError::Overlap.at(pointer);
            if let Some((name, rest)) = rest.split_once('/') {
                let member = edits
                    .entry(Pointer::unescape(name))
                    .or_insert(FieldEdit::Members(Self::default()));
                let FieldEdit::Members(beneath) = member else { return Err(overlap()) };
                beneath.by_pointer.push((rest, operation));
            } else if edits.insert(Pointer::unescape(rest), edit.clone()).is_some() {
                return Err(overlap());
            }
        }
        Ok(edits)
    }

    /// Checks that no two operations overlap, at any depth.
    pub(super) fn check(self) -> Result<(), PatchError> {
        if self.by_pointer.is_empty() || self.by_pointer.len() == 1 && !self.is_merge() {
            return Ok(());
        }
        for edit in self.expand()?.into_values() {
            if let FieldEdit::Members(beneath) = edit {
                beneath.check()?;
            }
        }
        Ok(())
    }
}

impl<'a> FieldEdit<'a> {
    /// Converts a merge patch (RFC 7396).
    fn merge(patch: &'a str) -> Self {
        match patch {
            "null" => Self::Unset,
            _ if patch.starts_with('{') => {
                Self::Members(Members { merge: Some(patch), by_pointer: Vec::new() })
            }
            _ => Self::Put(patch),
        }
    }

    /// True if the edit creates its field. A removal from a missing field changes nothing.
    pub(super) fn creates(&self) -> bool {
        match self {
            Self::Put(_) | Self::Increment(_) => true,
            Self::Unset => false,
            Self::Elements { added, removed } => !added.is_empty() || removed.is_empty(),
            Self::Members(members) => {
                members.is_merge() || members.by_pointer.iter().any(|(_, (_, edit))| edit.creates())
            }
        }
    }

    /// Applies the edit to the text of a register, or of a member within it. `path` gives the place for a message.
    pub(super) fn apply_to(
        self,
        text: Option<&str>,
        path: &dyn Fn() -> Path,
    ) -> Result<Option<String>, OperationError> {
        let wrong = |cause| OperationError::WrongField { pointer: named(&path()), cause };
        let creates = self.creates();
        match self {
            Self::Put(value) => Ok(Some(value.to_owned())),
            Self::Unset => Ok(None),
            Self::Increment(_) | Self::Elements { .. } => {
                Err(wrong("lies within a declared register"))
            }
            Self::Members(edits)
                if !edits.is_merge() && text.is_some_and(|text| !text.starts_with('{')) =>
            {
                Err(wrong("is not an object"))
            }
            Self::Members(edits) => {
                let before = text.and_then(members);
                let changes = before.is_some() || creates;
                let before = before.into_iter().flatten();
                let mut all: BTreeMap<_, _> =
                    before.map(|(name, it)| (name, it.to_owned())).collect_few();
                for (name, edit) in edits.expand()? {
                    let after =
                        edit.apply_to(all.remove(&name).as_deref(), &|| path().member(&name))?;
                    all.extend(after.map(|after| (name, after)));
                }
                Ok(if changes { Some(object(all)) } else { text.map(str::to_owned) })
            }
        }
    }
}

/// Returns the nesting of a value. A scalar has depth 0.
fn depth(value: &str) -> usize {
    value
        .strip_prefix(['[', '{'])
        .map_or(0, |inside| 1 + parts(inside).map(depth).max().unwrap_or(0))
}

fn operand_members<'a>(
    operation: &'static str,
    operand: &'a str,
) -> Result<impl Iterator<Item = (Cow<'a, str>, &'a str)>, PatchError> {
    members(operand).ok_or_else(|| PatchError::operand(operation, "an object", operand))
}
