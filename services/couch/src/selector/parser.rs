//! A selector comes from a client, and may be malformed or huge, such as a thousand nested `$not`.
//!
//! The parser checks its operators, their arguments and its size, before any document is tested.

use core::cmp::Ordering;

use regex_lite::RegexBuilder;
use serde_json::Value;

use super::Selector;
use super::collation::collate;
use crate::error::CouchError;

const SELECTOR_DEPTH_MAX: usize = 32;
/// The most fields and operators.
const SELECTOR_TERMS_MAX: usize = 1_000;
const SELECTOR_PATTERNS_MAX: usize = 16;
/// The largest compiled pattern.
const REGEX_BYTES_MAX: usize = 32 << 10;
/// The approximate size of one of its states.
const REGEX_STATE_BYTES: usize = 32;

#[derive(Default)]
struct SelectorParser {
    terms: usize,
    patterns: usize,
}

impl Selector {
    pub(crate) fn parse(json: &Value) -> Result<Self, CouchError> {
        match json.as_object() {
            Some(members) if members.is_empty() => Ok(Self::And(Vec::new())),
            Some(_) => SelectorParser::default().condition(json, 1),
            None => Err(invalid("expected a JSON object")),
        }
    }
}

impl SelectorParser {
    /// Parses an object of fields and operators. Any other value stands for equality.
    fn condition(&mut self, json: &Value, depth: usize) -> Result<Selector, CouchError> {
        let members = match json {
            Value::Object(members) if !members.is_empty() => members,
            _ => return Ok(Selector::Compare(Ordering::is_eq, json.clone())),
        };
        self.terms += members.len();
        at_most(depth, SELECTOR_DEPTH_MAX, "levels")?;
        at_most(self.terms, SELECTOR_TERMS_MAX, "fields and operators")?;
        let terms = members.iter().map(|(name, argument)| self.term(name, argument, depth + 1));
        terms.collect::<Result<_, _>>().map(Selector::And)
    }

    /// Parses one field or operator.
    fn term(&mut self, name: &str, argument: &Value, depth: usize) -> Result<Selector, CouchError> {
        let bad = || bad_argument(name);
        let compare = |accepts| Selector::Compare(accepts, argument.clone());
        let text = || argument.as_str().ok_or_else(bad);
        let list = || argument.as_array().ok_or_else(bad);
        Ok(match name {
            "$and" => Selector::And(self.operands(name, list()?, depth)?),
            "$or" => Selector::Or(self.operands(name, list()?, depth)?),
            "$nor" => {
                let operands = self.operands(name, list()?, depth)?;
                Selector::And(operands.into_iter().map(not).collect())
            }
            "$not" => not(self.operand(name, argument, depth)?),
            "$elemMatch" => Selector::AnyElement(self.operand(name, argument, depth)?.into()),
            "$allMatch" => Selector::EveryElement(self.operand(name, argument, depth)?.into()),
            "$keyMapMatch" => Selector::AnyKey(self.operand(name, argument, depth)?.into()),
            "$eq" => compare(Ordering::is_eq),
            "$ne" => compare(Ordering::is_ne),
            "$lt" => compare(Ordering::is_lt),
            "$lte" => compare(Ordering::is_le),
            "$gt" => compare(Ordering::is_gt),
            "$gte" => compare(Ordering::is_ge),
            "$in" => among(list()?.clone()),
            "$nin" => not(among(list()?.clone())),
            "$all" => Selector::All(list()?.clone()),
            "$exists" => Selector::Exists(argument.as_bool().ok_or_else(bad)?),
            "$type" => Selector::Type(text()?.to_owned()),
            "$size" => Selector::Size(argument.as_u64().ok_or_else(bad)?),
            "$mod" => modulo(list()?).ok_or_else(bad)?,
            "$beginsWith" => Selector::BeginsWith(text()?.to_owned()),
            "$regex" => self.pattern(text()?)?,
            _ if name.starts_with('$') => return Err(invalid(&format!("invalid operator {name}"))),
            _ => Selector::Field(path(name), self.condition(argument, depth)?.into()),
        })
    }

    /// Parses a condition that `operator` takes. It must be an object.
    fn operand(
        &mut self,
        operator: &str,
        json: &Value,
        depth: usize,
    ) -> Result<Selector, CouchError> {
        if !json.is_object() {
            return Err(bad_argument(operator));
        }
        self.condition(json, depth)
    }

    fn operands(
        &mut self,
        operator: &str,
        list: &[Value],
        depth: usize,
    ) -> Result<Vec<Selector>, CouchError> {
        list.iter().map(|json| self.operand(operator, json, depth)).collect()
    }

    fn pattern(&mut self, pattern: &str) -> Result<Selector, CouchError> {
        self.patterns += 1;
        at_most(self.patterns, SELECTOR_PATTERNS_MAX, "patterns")?;
        let regex = RegexBuilder::new(pattern).size_limit(REGEX_BYTES_MAX).build();
        let regex = regex
            .map_err(|error| invalid(&format!("bad argument for operator $regex: {error}")))?;
        // A counted repetition has more states than characters.
        let size =
            if pattern.contains('{') { REGEX_BYTES_MAX / REGEX_STATE_BYTES } else { pattern.len() };
        Ok(Selector::Regex { regex, size })
    }
}

fn not(inner: Selector) -> Selector {
    Selector::Not(Box::new(inner))
}

fn modulo(arguments: &[Value]) -> Option<Selector> {
    let [divisor, remainder] = arguments else { return None };
    let divisor = divisor.as_i64()?;
    if divisor == 0 {
        return None;
    }
    Some(Selector::Mod { divisor, remainder: remainder.as_i64()? })
}

fn among(mut list: Vec<Value>) -> Selector {
    list.sort_by(collate);
    Selector::In(list)
}

/// Splits a field's name at its dots. A backslash escapes a dot or a dollar sign.
fn path(name: &str) -> Vec<String> {
    let mut path = Vec::new();
    let mut segment = String::new();
    let mut chars = name.chars().peekable();
    while let Some(next) = chars.next() {
        match next {
            '.' => path.push(core::mem::take(&mut segment)),
            '\\' => {
                let escaped = chars.next_if(|following| matches!(following, '.' | '$'));
                segment.push(escaped.unwrap_or(next));
            }
            _ => segment.push(next),
        }
    }
    path.push(segment);
    path
}

fn at_most(count: usize, max: usize, what: &str) -> Result<(), CouchError> {
    if count > max { Err(invalid(&format!("more than {max} {what}"))) } else { Ok(()) }
}

fn bad_argument(operator: &str) -> CouchError {
    invalid(&format!("bad argument for operator {operator}"))
}

fn invalid(cause: &str) -> CouchError {
    CouchError::bad_request(format!("Selector error: {cause}"))
}
