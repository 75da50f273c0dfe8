//! A client filters its feed with a Mango selector, such as `{"age": {"$gt": 17}}`. It can also send one that would run
//! for minutes, so each document gets a bounded number of steps.
//!
//! As in CouchDB, a missing field fails every test but `$exists`, and its negation too. Strings compare by code point.

mod collation;
mod parser;
#[cfg(test)]
mod tests;

use core::cmp::Ordering;

use regex_lite::Regex;
use serde_json::Value;

use self::collation::{TYPES, collate, type_rank};
use crate::error::CouchError;

/// The work for one document: tests, comparisons, and a pattern's size for each byte that it searches.
const SELECTOR_STEPS_MAX: usize = 20_000_000;

/// A condition on a JSON value.
#[derive(Debug)]
pub(crate) enum Selector {
    And(Vec<Self>),
    Or(Vec<Self>),
    Not(Box<Self>),
    /// The value at this path meets the condition.
    Field(Vec<String>, Box<Self>),
    Exists(bool),
    /// The function accepts the order of the value and this operand.
    Compare(fn(Ordering) -> bool, Value),
    /// The value or one of its elements is among these, which are sorted.
    In(Vec<Value>),
    All(Vec<Value>),
    Type(String),
    Size(u64),
    Mod {
        divisor: i64,
        remainder: i64,
    },
    BeginsWith(String),
    Regex {
        regex: Regex,
        /// The steps that it may take for each byte.
        size: usize,
    },
    AnyElement(Box<Self>),
    EveryElement(Box<Self>),
    AnyKey(Box<Self>),
}

/// Kleene's three truth values: a conjunction is their minimum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    No,
    Unknown,
    Yes,
}

/// The steps that one document has taken.
#[derive(Default)]
struct StepMeter {
    steps: usize,
}

impl StepMeter {
    /// Returns false once the limit is passed.
    fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.saturating_add(steps);
        !self.is_exceeded()
    }

    fn is_exceeded(&self) -> bool {
        self.steps > SELECTOR_STEPS_MAX
    }
}

impl Selector {
    /// Tests a document. It fails if that takes too many steps.
    pub(crate) fn matches(&self, document: &Value) -> Result<bool, CouchError> {
        let mut meter = StepMeter::default();
        let holds = self.holds(document, &mut meter);
        if meter.is_exceeded() {
            let id = &document["_id"];
            let reason =
                format!("The selector exceeds {SELECTOR_STEPS_MAX} steps on document {id}");
            return Err(CouchError::bad_request(reason));
        }
        Ok(holds)
    }

    fn holds(&self, value: &Value, meter: &mut StepMeter) -> bool {
        self.evaluate(Some(value), meter) == Truth::Yes
    }

    fn evaluate(&self, value: Option<&Value>, meter: &mut StepMeter) -> Truth {
        if !meter.spend(1) {
            return Truth::Unknown;
        }
        match (self, value) {
            (Self::And(all), _) => {
                all.iter().map(|term| term.evaluate(value, meter)).min().unwrap_or(Truth::Yes)
            }
            (Self::Or(any), _) => {
                any.iter().map(|term| term.evaluate(value, meter)).max().unwrap_or(Truth::Yes)
            }
            (Self::Not(inner), _) => match inner.evaluate(value, meter) {
                Truth::No => Truth::Yes,
                Truth::Unknown => Truth::Unknown,
                Truth::Yes => Truth::No,
            },
            (Self::Field(path, inner), _) => {
                inner.evaluate(value.and_then(|parent| field(parent, path)), meter)
            }
            (Self::Exists(wanted), _) if *wanted == value.is_some() => Truth::Yes,
            (Self::Exists(_), _) => Truth::No,
            (_, None) => Truth::Unknown,
            (_, Some(value)) if self.test(value, meter) => Truth::Yes,
            (_, Some(_)) => Truth::No,
        }
    }

    /// Applies an operator that needs a value.
    fn test(&self, value: &Value, meter: &mut StepMeter) -> bool {
        match (self, value) {
            (Self::Compare(accepts, operand), _) => accepts(collate(value, operand)),
            (Self::In(list), _) => {
                let values = value.as_array().map_or(core::slice::from_ref(value), Vec::as_slice);
                let is_listed =
                    |value| list.binary_search_by(|listed| collate(listed, value)).is_ok();
                meter.spend(values.len()) && values.iter().any(is_listed)
            }
            (Self::All(list), Value::Array(values)) => {
                let is_present = |listed| values.iter().any(|value| collate(listed, value).is_eq());
                let comparisons = list.len().saturating_mul(values.len());
                !list.is_empty() && meter.spend(comparisons) && list.iter().all(is_present)
            }
            (Self::Type(name), _) => name == TYPES[type_rank(value)],
            (Self::Size(size), Value::Array(values)) => values.len() as u64 == *size,
            (Self::Mod { divisor, remainder }, _) => {
                value.as_i64().is_some_and(|number| number.wrapping_rem(*divisor) == *remainder)
            }
            (Self::BeginsWith(prefix), Value::String(text)) => text.starts_with(prefix),
            (Self::Regex { regex, size }, Value::String(text)) => {
                meter.spend(size.saturating_mul(text.len() + 1)) && regex.is_match(text)
            }
            (Self::AnyElement(inner), Value::Array(values)) => {
                values.iter().any(|element| inner.holds(element, meter))
            }
            (Self::EveryElement(inner), Value::Array(values)) => {
                !values.is_empty() && values.iter().all(|element| inner.holds(element, meter))
            }
            (Self::AnyKey(inner), Value::Object(members)) => {
                members.keys().any(|key| inner.holds(&key.as_str().into(), meter))
            }
            _ => false,
        }
    }
}

fn field<'a>(value: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(value, |value, name| match value {
        Value::Array(values) => values.get(name.parse::<usize>().ok()?),
        _ => value.get(name),
    })
}

/// Reads `bytes` as a selector and a document. Panics if both the selector and its negation match.
pub(crate) fn fuzz(bytes: &[u8]) {
    if let Ok((selector, document)) = serde_json::from_slice::<(Value, Value)>(bytes)
        && let Ok(selector) = Selector::parse(&selector)
        && selector.matches(&document) == Ok(true)
    {
        assert_ne!(Selector::Not(Box::new(selector)).matches(&document), Ok(true));
    }
}
