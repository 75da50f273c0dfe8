//! A write to a document's cell carries its kind, and the deletions above it that its author had seen.

use std::sync::{Arc, LazyLock};

use tombolo_causality::Dot;

use super::Step;
use crate::{
    CellEntry, Content, Effect, JsonText, Operation, Path, Presence, VisibleValue, memory,
};

/// The content of one write to a cell of a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldWrite {
    /// The effect.
    pub kind: FieldKind,
    /// The tombstones that the author held above the write, sorted.
    pub seen: Arc<[Dot]>,
}

/// The effect of a write to a cell of a document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldKind {
    /// The field or the element is removed. Among a field's deletions, it is the tombstone.
    Removal,
    /// The field takes this value, unless a later write is concurrent.
    Value(JsonText),
    /// The field takes this value, unless it has a larger one.
    Max(JsonText),
    /// The field takes this value, unless it has a smaller one.
    Min(JsonText),
    /// The field is an object.
    Object,
    /// The field is a counter.
    Counter,
    /// The field is a set.
    Set,
    /// The author's part of a counter. It replaces the author's earlier share.
    Share {
        /// The sum of the author's increments.
        total: i128,
        /// The author's last increment.
        by: i128,
    },
    /// The set has this element, which is also the end of the cell's path.
    Element(JsonText),
    /// The tombstone of a document that had expired.
    Expiry,
}

static EMPTY_OBJECT: LazyLock<JsonText> = LazyLock::new(|| JsonText::from_checked("{}"));
static EMPTY_SET: LazyLock<JsonText> = LazyLock::new(|| JsonText::from_checked("[]"));

/// The largest encoded size of a dot, or of a number of a share.
const NUMBER_BYTES: usize = 20;

impl FieldKind {
    /// True if a write of this kind may lie in the cell at `path`.
    pub fn fits(&self, path: &Path) -> bool {
        if *self == Self::Expiry {
            return *path == Path::document().deletions();
        }
        match path.last_step() {
            None => *self == Self::Object,
            Some(Step::Member(_)) => !matches!(self, Self::Share { .. } | Self::Element(_)),
            Some(Step::Shares) => matches!(self, Self::Share { .. }),
            Some(Step::Element(_)) => matches!(self, Self::Element(_) | Self::Removal),
            Some(Step::Deletions) => *self == Self::Removal,
        }
    }

    pub(super) fn is_container(&self) -> bool {
        matches!(self, Self::Object | Self::Counter | Self::Set)
    }

    /// True if only a deletion ends such a field. Its own tombstones then hide the write.
    pub(super) fn needs_deletion(&self) -> bool {
        self.is_container() || matches!(self, Self::Max(_) | Self::Min(_))
    }

    /// True if a field with this write keeps it against `other`, however late that is.
    pub(super) fn outranks(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Max(one), Self::Max(other)) => one.cmp_value(other).is_gt(),
            (Self::Min(one), Self::Min(other)) => one.cmp_value(other).is_lt(),
            (Self::Element(_), Self::Removal) => true,
            // A region that has not heard of a declaration cannot make the field plain again. Its one late write
            // would hide all increments. This also keeps the order total, although `max` ranks by value, not time.
            (one, other) => one.declared_type().is_some() && other.declared_type().is_none(),
        }
    }

    /// True if neither write loses anything to the other.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Max(one), Self::Max(other)) | (Self::Min(one), Self::Min(other)) => {
                one.is_equivalent(other)
            }
            (Self::Share { .. }, Self::Share { .. })
            | (Self::Removal | Self::Expiry, Self::Removal | Self::Expiry) => true,
            (one, other) => one == other,
        }
    }

    /// Returns the JSON that the write holds.
    pub(super) fn text(&self) -> Option<&JsonText> {
        match self {
            Self::Value(text) | Self::Max(text) | Self::Min(text) | Self::Element(text) => {
                Some(text)
            }
            Self::Removal
            | Self::Expiry
            | Self::Object
            | Self::Counter
            | Self::Set
            | Self::Share { .. } => None,
        }
    }

    /// Returns the value of the write alone. A container is empty.
    pub(super) fn value(&self) -> Option<VisibleValue<'_>> {
        match self {
            Self::Object => Some(VisibleValue::Json(&EMPTY_OBJECT)),
            Self::Set => Some(VisibleValue::Json(&EMPTY_SET)),
            Self::Counter => Some(VisibleValue::Integer(0)),
            Self::Share { total, .. } => Some(VisibleValue::of_sum(*total)),
            Self::Removal
            | Self::Expiry
            | Self::Value(_)
            | Self::Max(_)
            | Self::Min(_)
            | Self::Element(_) => self.text().map(VisibleValue::Json),
        }
    }

    pub(super) fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        if let Self::Share { total, .. } = self {
            part(&total.to_be_bytes());
        } else if let Some(value) = self.value() {
            part(value.to_json().as_str().as_bytes());
        }
    }
}

impl CellEntry<FieldWrite> {
    /// True if the write follows the deletion `dot`, or belongs to the same change.
    pub(super) fn has_seen(&self, dot: &Dot) -> bool {
        self.dot == *dot || self.value.seen.binary_search(dot).is_ok()
    }

    pub(super) fn has_seen_all(&self, dots: &[Dot]) -> bool {
        dots.iter().all(|dot| self.has_seen(dot))
    }
}

/// Sorts `dots` and drops repetitions: one change may delete several fields.
pub(super) fn sorted(dots: impl IntoIterator<Item = Dot>) -> Arc<[Dot]> {
    let mut dots: Vec<_> = dots.into_iter().collect();
    dots.sort_unstable();
    dots.dedup();
    if dots.is_empty() { Arc::default() } else { dots.into() }
}

impl Content for FieldWrite {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        self.kind.value().map_or(Effect::Removal, Effect::Value)
    }

    fn side(&self) -> Presence {
        if matches!(self.kind, FieldKind::Removal | FieldKind::Expiry) {
            Presence::Removed
        } else {
            Presence::Added
        }
    }

    /// A document restores a write by its dot, because the containers above it may be gone.
    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        None
    }

    fn heap_bytes(&self) -> usize {
        let seen = if self.seen.is_empty() { 0 } else { memory::shared(size_of_val(&*self.seen)) };
        self.kind.text().map_or(0, JsonText::memory_bytes) + seen
    }

    /// Counts the dots and the numbers too, since they travel with the value.
    fn json_bytes(&self) -> usize {
        let numbers = if matches!(self.kind, FieldKind::Share { .. }) { 2 } else { 0 };
        let text = self.kind.text().filter(|_| !matches!(self.kind, FieldKind::Element(_)));
        text.map_or(0, |text| text.as_str().len()) + NUMBER_BYTES * (numbers + self.seen.len())
    }

    fn agrees_with(&self, other: &Self) -> bool {
        self.kind.agrees_with(&other.kind)
    }

    fn is_restored_as(&self, other: &Self) -> bool {
        self.kind.value() == other.kind.value()
    }
}
