//! An index over `/lines/*/sku`, `/lines/*/qty` and `/tags` pairs each line's own sku and quantity with every tag.
//!
//! Free combinations would match the sku of one line with the quantity of another, and 32 lines would pass the limit
//! on entries. A `*` also visits the members of an object, because a document keeps lines in an object if they must
//! merge.
//!
//! Arrays still multiply, so a small value can have very many combinations. They are kept as a tree whose size
//! follows the value's. Counting and searching never list them.

use core::ops::ControlFlow;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_datatypes::{JsonText, Pointer, VisibleValue};

use super::{Direction, MISSING};
use crate::schema::INDEX_FIELDS_MAX;

/// One sort key for each field. It is empty for the fields of other parts of the tree.
pub(super) type Combination<'a> = [&'a [u8]; INDEX_FIELDS_MAX];

const EMPTY: Combination<'static> = [&[]; INDEX_FIELDS_MAX];

/// A field's place in its index, and the rest of its pointer, split at each `*`.
pub(super) type FieldPath<'a> = (usize, &'a [Pointer]);

/// The combinations of some fields. There is at least one.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Combinations {
    /// The field at this place is missing.
    Missing(usize),
    /// The field at this place has each of these sort keys.
    Keys(usize, Vec<Vec<u8>>),
    /// The parts have different fields, and combine freely.
    Product(Vec<Self>),
    /// The parts have the same fields, each from one element under a `*`.
    Union(Vec<Self>),
}

impl Combinations {
    /// Reads `fields` from `value`. Returns `None` if the index's first field is among them and missing.
    ///
    /// It may stop after `elements_max` different elements of one container.
    pub(super) fn read(
        value: VisibleValue<'_>,
        fields: &[FieldPath<'_>],
        elements_max: usize,
    ) -> Option<Self> {
        let mut parts = Vec::with_capacity(fields.len());
        let mut by_parent = BTreeMap::<_, Vec<_>>::new();
        for &(place, path) in fields {
            let (pointer, rest) = path.split_first()?;
            if rest.is_empty() {
                parts.push(Self::of_field(place, value.at_most(pointer, elements_max))?);
            } else {
                by_parent.entry(pointer).or_default().push((place, rest));
            }
        }
        for (parent, fields) in by_parent {
            let mut elements = BTreeSet::new();
            let visit = value.visit_children(parent, &mut |element| {
                let found = Self::read(element, &fields, elements_max);
                elements.extend(found.filter(|found| !found.is_missing()));
                if elements.len() < elements_max {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            });
            if visit.is_continue() && elements.is_empty() {
                for (place, _) in fields {
                    parts.push(Self::of_field(place, None)?);
                }
            } else {
                parts.push(Self::Union(elements.into_iter().collect()));
            }
        }
        if parts.len() == 1 { parts.pop() } else { Some(Self::Product(parts)) }
    }

    /// An array has a key for each element, and an empty one counts as missing.
    fn of_field(place: usize, field: Option<JsonText>) -> Option<Self> {
        let elements = field.map(|value| value.elements().unwrap_or_else(|| vec![value]));
        let mut keys: Vec<_> =
            elements.unwrap_or_default().iter().map(JsonText::sort_key).collect();
        if keys.is_empty() {
            return (place > 0).then_some(Self::Missing(place));
        }
        keys.sort_unstable();
        keys.dedup();
        Some(Self::Keys(place, keys))
    }

    fn is_missing(&self) -> bool {
        match self {
            Self::Missing(_) => true,
            Self::Keys(..) | Self::Union(_) => false,
            Self::Product(parts) => parts.iter().all(Self::is_missing),
        }
    }

    /// Returns the length of [`Self::list`].
    pub(super) fn count(&self) -> usize {
        match self {
            Self::Missing(_) => 1,
            Self::Keys(_, keys) => keys.len(),
            Self::Product(parts) => parts.iter().map(Self::count).fold(1, usize::saturating_mul),
            Self::Union(parts) => parts.iter().map(Self::count).fold(0, usize::saturating_add),
        }
    }

    /// Returns the size of the sort keys in the tree.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Missing(_) => 1,
            Self::Keys(_, keys) => keys.iter().map(Vec::len).sum(),
            Self::Product(parts) | Self::Union(parts) => parts.iter().map(Self::bytes).sum(),
        }
    }

    /// Returns the mean size of a combination.
    pub(super) fn mean_bytes(&self) -> usize {
        match self {
            Self::Missing(_) | Self::Keys(..) => self.bytes() / self.count(),
            Self::Product(parts) => parts.iter().map(Self::mean_bytes).sum(),
            Self::Union(parts) => {
                let bytes = parts.iter().map(|part| part.count().saturating_mul(part.mean_bytes()));
                bytes.fold(0, usize::saturating_add) / self.count()
            }
        }
    }

    /// Lists all combinations. Some may repeat.
    pub(super) fn list(&self) -> Vec<Combination<'_>> {
        match self {
            Self::Missing(place) => vec![single(*place, &[MISSING])],
            Self::Keys(place, keys) => keys.iter().map(|key| single(*place, key)).collect(),
            Self::Product(parts) => parts.iter().fold(vec![EMPTY], |heads, part| {
                let tails = part.list();
                heads.iter().flat_map(|head| tails.iter().map(|tail| join(head, tail))).collect()
            }),
            Self::Union(parts) => parts.iter().flat_map(Self::list).collect(),
        }
    }

    /// Returns the first combination in which the key at each place `matches`.
    pub(super) fn first(
        &self,
        direction: Direction,
        matches: &impl Fn(usize, &[u8]) -> bool,
    ) -> Option<Combination<'_>> {
        match self {
            Self::Missing(place) => matches(*place, &[MISSING]).then(|| single(*place, &[MISSING])),
            Self::Keys(place, keys) => {
                let key = direction.first(keys.iter().filter(|key| matches(*place, key)))?;
                Some(single(*place, key))
            }
            Self::Product(parts) => parts
                .iter()
                .try_fold(EMPTY, |head, part| Some(join(&head, &part.first(direction, matches)?))),
            Self::Union(parts) => {
                direction.first(parts.iter().filter_map(|part| part.first(direction, matches)))
            }
        }
    }
}

fn single(place: usize, key: &[u8]) -> Combination<'_> {
    let mut combination = EMPTY;
    combination[place] = key;
    combination
}

/// Joins the keys of different fields.
fn join<'a>(one: &Combination<'a>, other: &Combination<'a>) -> Combination<'a> {
    core::array::from_fn(|place| if one[place].is_empty() { other[place] } else { one[place] })
}
