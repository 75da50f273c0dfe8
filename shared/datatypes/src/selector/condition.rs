//! A condition combines tests of fields. A missing field makes a test neither true nor false, so `$not` cannot accept it.

use core::cmp::Ordering;

use regex_lite::Regex;

use super::Dialect;
use super::collation::{ValueList, characters, collate, type_name};
use super::field_tree::{FieldTree, WHOLE};
use super::steps::{Exhausted, Metered, Steps};
use crate::json::{escaped, parts};

/// A condition with up to this many fields keeps their values on the stack.
const INLINE_FIELDS: usize = 8;

/// A condition on one value: an item's, or one of its elements or names.
pub(super) struct Condition {
    pub(super) fields: FieldTree,
    pub(super) term: Term,
}

pub(super) enum Term {
    And(Vec<Self>),
    Or(Vec<Self>),
    Not(Box<Self>),
    /// The field of this number is there.
    Exists(usize),
    Test {
        field: usize,
        test: Test,
        place: String,
    },
}

/// An operator that needs a value.
pub(super) enum Test {
    /// The function accepts the order of the value and this operand.
    Compare(fn(Ordering) -> bool, String),
    /// The value or one of its elements is among these.
    In(ValueList),
    All(Vec<String>),
    Type(String),
    Size(u64),
    Mod {
        divisor: i64,
        remainder: i64,
    },
    BeginsWith(String),
    Regex {
        regex: Regex,
        steps_per_byte: usize,
    },
    AnyElement(Box<Condition>),
    EveryElement(Box<Condition>),
    AnyKey(Box<Condition>),
}

/// Kleene's three truth values.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Truth {
    No,
    Unknown,
    Yes,
}

impl Truth {
    fn of(holds: bool) -> Self {
        if holds { Self::Yes } else { Self::No }
    }

    fn negated(self) -> Self {
        if self == Self::Unknown { self } else { Self::of(self == Self::No) }
    }
}

impl Condition {
    pub(super) fn holds(
        &self,
        value: &str,
        dialect: Dialect,
        steps: &mut Steps,
    ) -> Metered<'_, bool> {
        steps.spend(self.fields.len())?;
        let found: &mut [_] = if self.fields.len() <= INLINE_FIELDS {
            &mut [None; INLINE_FIELDS]
        } else {
            &mut vec![None; self.fields.len()]
        };
        self.fields.find(WHOLE, value, found, steps)?;
        Ok(self.term.evaluate(found, dialect, steps)? == Truth::Yes)
    }

    /// See [`Selector::members`](super::Selector::members).
    pub(super) fn members(&self) -> Option<Vec<String>> {
        if self.term.tests_whole() {
            return None;
        }
        let mut names: Vec<_> = self.fields.names().map(escaped).collect();
        names.sort_unstable();
        Some(names)
    }
}

impl Term {
    fn tests_whole(&self) -> bool {
        match self {
            Self::And(terms) | Self::Or(terms) => terms.iter().any(Self::tests_whole),
            Self::Not(term) => term.tests_whole(),
            Self::Exists(_) => false,
            Self::Test { field, .. } => *field == WHOLE,
        }
    }

    fn evaluate(
        &self,
        found: &[Option<&str>],
        dialect: Dialect,
        steps: &mut Steps,
    ) -> Metered<'_, Truth> {
        steps.add(1);
        match self {
            Self::And(terms) | Self::Or(terms) => {
                let decisive = Truth::of(matches!(self, Self::Or(_)));
                let mut result = decisive.negated();
                for term in terms {
                    match term.evaluate(found, dialect, steps)? {
                        truth if truth == decisive => return Ok(truth),
                        Truth::Unknown => result = Truth::Unknown,
                        Truth::No | Truth::Yes => {}
                    }
                }
                Ok(result)
            }
            Self::Not(term) => Ok(term.evaluate(found, dialect, steps)?.negated()),
            Self::Exists(field) => Ok(Truth::of(found[*field].is_some())),
            Self::Test { field, test, place } => {
                let Some(value) = found[*field] else { return Ok(Truth::Unknown) };
                match test.accepts(value, dialect, steps) {
                    Ok(holds) => Ok(Truth::of(holds)),
                    Err(Exhausted(inner)) => Err(Exhausted(inner.or(Some(place)))),
                }
            }
        }
    }
}

impl Test {
    fn accepts(&self, value: &str, dialect: Dialect, steps: &mut Steps) -> Metered<'_, bool> {
        match (self, value.as_bytes().first()) {
            (Self::Compare(accepts, operand), _) => {
                Ok(accepts(collate(value, operand, dialect, steps)?))
            }
            (Self::In(list), Some(b'[')) => {
                any_part(value, steps, &mut |element, steps| list.contains(element, dialect, steps))
            }
            (Self::In(list), _) => list.contains(value, dialect, steps),
            (Self::All(list), Some(b'[')) => {
                for listed in list {
                    let is_present = any_part(value, steps, &mut |element, steps| {
                        Ok(collate(element, listed, dialect, steps)?.is_eq())
                    })?;
                    if !is_present {
                        return Ok(false);
                    }
                }
                Ok(!list.is_empty())
            }
            (Self::Type(name), _) => Ok(name == type_name(value)),
            (Self::Size(size), Some(b'[')) => {
                let mut count = 0;
                any_part(value, steps, &mut |_, _| {
                    count += 1;
                    Ok(count > *size)
                })?;
                Ok(count == *size)
            }
            (Self::Mod { divisor, remainder }, _) => Ok(value
                .parse::<i64>()
                .is_ok_and(|number| number.wrapping_rem(*divisor) == *remainder)),
            (Self::BeginsWith(prefix), Some(b'"')) => {
                Ok(characters(value, steps)?.starts_with(prefix))
            }
            (Self::Regex { regex, steps_per_byte }, Some(b'"')) => {
                let text = characters(value, steps)?;
                steps.spend(steps_per_byte.saturating_mul(text.len() + 1))?;
                Ok(regex.is_match(&text))
            }
            (Self::AnyElement(inner), Some(b'[')) => {
                any_part(value, steps, &mut |element, steps| inner.holds(element, dialect, steps))
            }
            (Self::EveryElement(inner), Some(b'[')) => {
                let has_exception = any_part(value, steps, &mut |element, steps| {
                    Ok(!inner.holds(element, dialect, steps)?)
                })?;
                Ok(value != "[]" && !has_exception)
            }
            (Self::AnyKey(inner), Some(b'{')) => {
                let mut is_name = false;
                any_part(value, steps, &mut |part, steps| {
                    is_name = !is_name;
                    Ok(is_name && inner.holds(part, dialect, steps)?)
                })
            }
            _ => Ok(false),
        }
    }
}

/// Tests the elements of an array, or the names and values of an object, until `accepts` takes one.
fn any_part<'a>(
    container: &str,
    steps: &mut Steps,
    accepts: &mut dyn FnMut(&str, &mut Steps) -> Metered<'a, bool>,
) -> Metered<'a, bool> {
    for part in parts(&container[1..]) {
        steps.read(part.len())?;
        if accepts(part, steps)? {
            return Ok(true);
        }
    }
    Ok(false)
}
