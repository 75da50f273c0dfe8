//! The operations of a patch become one tree of edits.
//!
//! They apply together, so no two may name one field, or a field and another within it. Only `add` and
//! `remove` may share a set.

use std::collections::{BTreeMap, BTreeSet};

use crate::json::{members, object, parts, string};
use crate::types::counter::parse_integer;
use crate::types::set::scalars;
use crate::{Element, JsonText, PatchError, Pointer};

/// The change of one field.
#[derive(Debug)]
pub(super) enum FieldEdit<'a> {
    /// The field takes this value.
    Put(&'a str),
    Unset,
    Increment(i64),
    Elements {
        added: BTreeSet<Element>,
        removed: BTreeSet<Element>,
    },
    /// Members change. A merge makes the field an object, whatever it was.
    Members {
        members: BTreeMap<String, FieldEdit<'a>>,
        is_merge: bool,
    },
}

/// An edit does not fit a member of a register's value.
pub(super) struct Misfit<'a> {
    /// The names on the way from the register to the member.
    pub(super) names: Vec<&'a str>,
    /// The rest of a message that begins with the member.
    pub(super) cause: &'static str,
}

impl<'a> Misfit<'a> {
    fn within(mut self, name: &'a str) -> Self {
        self.names.insert(0, name);
        self
    }
}

impl<'a> FieldEdit<'a> {
    /// Parses an object of operations.
    pub(super) fn parse(patch: &'a str) -> Result<Self, PatchError> {
        let mut operations: BTreeMap<_, _> = operand_members("patch", patch)?.collect();
        let merge = operations.remove("merge").unwrap_or("{}");
        let mut edit = Self::merge(operand_members("merge", merge).map(|_| merge)?);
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
            edit.insert(&pointer, Self::Elements { added, removed })?;
        }
        for (name, by) in
            operand_members("increment", operations.remove("increment").unwrap_or("{}"))?
        {
            let pointer = Pointer::parse_field(&name)?;
            let by = parse_integer("increment", by).map_err(|error| error.at(&pointer))?;
            edit.insert(&pointer, Self::Increment(by))?;
        }
        for (name, value) in operand_members("set", operations.remove("set").unwrap_or("{}"))? {
            let pointer = Pointer::parse_field(&name)?;
            if pointer.segments().count() + depth(value) > JsonText::DEPTH_MAX {
                return Err(PatchError::TooDeep.at(&pointer));
            }
            edit.insert(&pointer, Self::Put(value))?;
        }
        let unset = operations.remove("unset").unwrap_or("[]");
        let wrong = || PatchError::operand("unset", "an array of JSON pointers", unset);
        for name in parts(unset.strip_prefix('[').ok_or_else(wrong)?) {
            edit.insert(&Pointer::parse_field(&string(name).ok_or_else(wrong)?)?, Self::Unset)?;
        }
        match operations.into_keys().next() {
            Some(name) => Err(PatchError::operand("patch", "a document's operations", &name)),
            None => Ok(edit),
        }
    }

    /// Converts a merge patch (RFC 7396).
    fn merge(patch: &'a str) -> Self {
        match members(patch) {
            Some(members) => {
                let members = members.map(|(name, value)| (name.into_owned(), Self::merge(value)));
                Self::Members { members: members.collect(), is_merge: true }
            }
            None if patch == "null" => Self::Unset,
            None => Self::Put(patch),
        }
    }

    /// Adds the edit of the field at `pointer`, unless another overlaps it.
    pub(super) fn insert(&mut self, pointer: &Pointer, new: Self) -> Result<(), PatchError> {
        let overlap = || PatchError::Overlap.at(pointer);
        let mut edit = self;
        let mut is_new = false;
        for name in pointer.segments() {
            let Self::Members { members, .. } = edit else { return Err(overlap()) };
            is_new = !members.contains_key(&*name);
            let nothing = || Self::Members { members: BTreeMap::new(), is_merge: false };
            edit = members.entry(name.into_owned()).or_insert_with(nothing);
        }
        is_new.then(|| *edit = new).ok_or_else(overlap)
    }

    /// True if the edit creates its field. A removal from a missing field changes nothing.
    pub(super) fn creates(&self) -> bool {
        match self {
            Self::Put(_) | Self::Increment(_) => true,
            Self::Unset => false,
            Self::Elements { added, removed } => !added.is_empty() || removed.is_empty(),
            Self::Members { members, is_merge } => *is_merge || members.values().any(Self::creates),
        }
    }

    /// Applies the edit to the text of a register.
    pub(super) fn apply_to(&self, text: Option<&str>) -> Result<Option<String>, Misfit<'_>> {
        match self {
            Self::Put(value) => Ok(Some((*value).to_owned())),
            Self::Unset => Ok(None),
            Self::Increment(_) | Self::Elements { .. } => {
                Err(Misfit { names: Vec::new(), cause: "lies within a declared register" })
            }
            Self::Members { is_merge: false, .. }
                if text.is_some_and(|it| !it.starts_with('{')) =>
            {
                Err(Misfit { names: Vec::new(), cause: "is not an object" })
            }
            Self::Members { members: edits, .. } => {
                let before = text.and_then(members);
                let changes = before.is_some() || self.creates();
                let before = before.into_iter().flatten();
                let mut all: BTreeMap<_, _> =
                    before.map(|(name, it)| (name, it.to_owned())).collect();
                for (name, edit) in edits {
                    let after = edit.apply_to(all.remove(&**name).as_deref());
                    let after = after.map_err(|misfit| misfit.within(name))?;
                    all.extend(after.map(|after| (name.into(), after)));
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
) -> Result<impl Iterator<Item = (std::borrow::Cow<'a, str>, &'a str)>, PatchError> {
    members(operand).ok_or_else(|| PatchError::operand(operation, "an object", operand))
}
