//! A visible value borrows from an item's state, so that only a reader who needs its text pays for it.

use core::ops::ControlFlow;
use std::borrow::Cow;

use crate::json::{members, parts};
use crate::{CounterState, Element, JsonText, Pointer, VisibleField, VisibleSet};

/// A value as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VisibleValue<'a> {
    /// JSON as it was sent.
    Json(&'a JsonText),
    /// An integer.
    Integer(i64),
    /// An integer, clamped because merging has pushed it out of range.
    Clamped(i64),
    /// A boolean.
    Boolean(bool),
    /// A set's elements.
    Set(VisibleSet<'a>),
    /// A document, or a container within it.
    Field(VisibleField<'a>),
    /// A Redis key, or a part of one.
    Redis(crate::redis::Value<'a>),
    /// A text, which only an engine can read. Its JSON is `null` until a reader replaces it.
    Opaque,
}

/// The receiver of a value's children. It may end the visit early.
pub(crate) type Visitor<'a> = &'a mut dyn FnMut(VisibleValue<'_>) -> ControlFlow<()>;

impl VisibleValue<'_> {
    /// Returns a counter's `sum`, clamped to ± [`CounterState::VALUE_MAX`].
    pub(crate) fn of_sum(sum: i128) -> Self {
        let max = i128::from(CounterState::VALUE_MAX);
        let value = i64::try_from(sum.clamp(-max, max)).unwrap_or_default();
        if i128::from(value) == sum { Self::Integer(value) } else { Self::Clamped(value) }
    }

    /// Returns true if its JSON text has at most `bytes_max` bytes. It reads no more of the value than that.
    pub fn fits(self, bytes_max: usize) -> bool {
        match self {
            Self::Json(_) | Self::Integer(_) | Self::Clamped(_) | Self::Boolean(_) => {
                self.to_json().as_str().len() <= bytes_max
            }
            Self::Opaque => false,
            Self::Redis(value) => {
                value.bytes() <= bytes_max && value.to_json().as_str().len() <= bytes_max
            }
            Self::Field(field) => field.text(bytes_max).is_some(),
            Self::Set(set) => {
                let mut bytes = set.elements().map(|element| element.text().as_str().len() + 1);
                bytes.try_fold(bytes_max, usize::checked_sub).is_some_and(|left| left > 0)
            }
        }
    }

    /// True if it is all data of a Redis key. Many conflicts of an item can have that as their winner.
    pub fn is_whole_key(self) -> bool {
        matches!(self, Self::Redis(crate::redis::Value::Key(..)))
    }

    /// Returns the size that it adds to a conflict. The leaves of a container count by themselves.
    pub fn own_bytes(self) -> usize {
        match self {
            Self::Json(text) => text.as_str().len(),
            Self::Redis(value) => value.stored_bytes(),
            Self::Integer(_)
            | Self::Clamped(_)
            | Self::Boolean(_)
            | Self::Set(_)
            | Self::Field(_)
            | Self::Opaque => 0,
        }
    }

    /// Returns the part of the value that `pointer` names.
    pub fn at(self, pointer: &Pointer) -> Option<JsonText> {
        self.at_most(pointer, usize::MAX)
    }

    /// Does [`Self::at`], but may cut a set after `elements_max` elements.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other values are short")]
    pub fn at_most(self, pointer: &Pointer, elements_max: usize) -> Option<JsonText> {
        match self {
            Self::Field(field) => field.at(pointer, elements_max),
            Self::Set(set) => {
                part_of_set(set.elements().map(Element::text), pointer.segments(), elements_max)
            }
            Self::Redis(value) => value.at(pointer),
            _ => self.to_json().at(pointer.segments()),
        }
    }

    /// Visits the elements of the array at `pointer`, or the members of the object there. Other values have none.
    pub fn visit_children(self, pointer: &Pointer, visit: Visitor<'_>) -> ControlFlow<()> {
        if let Self::Field(field) = self {
            field.visit_children(pointer, visit)
        } else {
            visit_json(self.at(pointer).as_ref(), visit)
        }
    }

    /// Converts the value to JSON text.
    pub fn to_json(self) -> JsonText {
        match self {
            Self::Json(text) => text.clone(),
            Self::Redis(value) => value.to_json(),
            Self::Opaque => JsonText::from_checked("null"),
            Self::Boolean(value) => JsonText::from(value),
            Self::Integer(number) | Self::Clamped(number) => JsonText::from(number),
            Self::Field(field) => {
                JsonText::from_checked(&field.text(usize::MAX).unwrap_or_default())
            }
            Self::Set(set) => array(set.elements().map(Element::text)),
        }
    }
}

/// Does [`VisibleValue::visit_children`] for a JSON value.
pub(crate) fn visit_json(parent: Option<&JsonText>, visit: Visitor<'_>) -> ControlFlow<()> {
    let text = parent.map_or("", JsonText::as_str);
    let elements = text.strip_prefix('[').into_iter().flat_map(parts);
    let members = members(text).into_iter().flatten().map(|(_, value)| value);
    let mut children = elements.chain(members).map(JsonText::from_checked);
    children.try_for_each(|child| visit(VisibleValue::Json(&child)))
}

/// Returns the element that the rest of a pointer names, or else the first `elements_max` ones. It reads no others.
pub(crate) fn part_of_set<'a, 'n>(
    elements: impl Iterator<Item = &'a JsonText>,
    names: impl Iterator<Item = Cow<'n, str>>,
    elements_max: usize,
) -> Option<JsonText> {
    let mut names = names.peekable();
    let count = match names.peek() {
        Some(position) => position.parse::<usize>().ok()?.saturating_add(1),
        None => elements_max,
    };
    array(elements.take(count)).at(names)
}

fn array<'a>(elements: impl Iterator<Item = &'a JsonText>) -> JsonText {
    let mut text = String::from("[");
    for (nth, element) in elements.enumerate() {
        text.extend([if nth > 0 { "," } else { "" }, element.as_str()]);
    }
    text.push(']');
    JsonText::from_checked(&text)
}
