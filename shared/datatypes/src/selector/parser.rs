//! A selector comes from a client, and may be malformed or huge, such as a thousand nested `$not`.
//!
//! The parser checks its operators, their arguments and its size, before any document is tested.

use core::cmp::Ordering;

use regex_lite::RegexBuilder;

use super::collation::{TYPES, ValueList};
use super::condition::{Condition, Term, Test};
use super::error::{excerpt, place};
use super::field_tree::{FieldTree, WHOLE};
use super::pattern::{Pattern, PlainText, fold_regex, widen_regex};
use super::{Dialect, SelectorError, SelectorFault};
use crate::json::{members, parts, string};

const SELECTOR_DEPTH_MAX: usize = 32;
/// The most fields and operators.
const SELECTOR_TERMS_MAX: usize = 1_000;
/// The most names in all paths. Paths share their common start.
const SELECTOR_NAMES_MAX: usize = 4_000;
const SELECTOR_PATTERNS_MAX: usize = 16;
/// The largest compiled pattern.
const REGEX_BYTES_MAX: usize = 32 << 10;
/// The approximate size of one of its states.
const REGEX_STATE_BYTES: usize = 32;
/// The most capturing groups of all patterns, each times the states of its pattern. A search keeps 32 bytes for each.
const REGEX_CAPTURES_MAX: usize = 32_768;
/// The part of a name that an error shows.
const SHOWN_NAME_BYTES: usize = 48;

type Parsed<T> = Result<T, SelectorError>;

struct SelectorParser {
    dialect: Dialect,
    /// The fields of the condition that is being parsed.
    fields: FieldTree,
    /// The JSON pointer of the part that is being parsed.
    pointer: String,
    depth: usize,
    terms: usize,
    names: usize,
    patterns: usize,
    captures: usize,
    steps_per_byte: usize,
    variables: Vec<String>,
}

/// A selector that has passed the parser.
pub(super) struct Syntax {
    pub(super) condition: Condition,
    /// The names of its variables, in the order of their numbers.
    pub(super) variables: Vec<String>,
    /// The steps that its patterns take for each byte of a value.
    pub(super) steps_per_byte: usize,
}

/// Parses a valid JSON text without white space.
pub(super) fn parse(json: &str, dialect: Dialect) -> Parsed<Syntax> {
    let mut parser = SelectorParser {
        dialect,
        fields: FieldTree::new(),
        pointer: String::new(),
        depth: 0,
        terms: 0,
        names: 0,
        patterns: 0,
        captures: 0,
        steps_per_byte: 0,
        variables: Vec::new(),
    };
    let term = match json {
        "{}" => all(Vec::new()),
        _ if json.starts_with('{') => parser.terms(WHOLE, json)?,
        _ => return Err(parser.error(SelectorFault::NotAnObject)),
    };
    let SelectorParser { fields, variables, steps_per_byte, .. } = parser;
    Ok(Syntax { condition: Condition { fields, term }, variables, steps_per_byte })
}

impl SelectorParser {
    /// Parses an object of fields and operators, which apply to `field`. Any other value stands for equality.
    fn terms(&mut self, field: usize, json: &str) -> Parsed<Term> {
        let Some(members) = members(json).filter(|_| json != "{}") else {
            return self.term(field, "$eq", json);
        };
        self.depth += 1;
        self.at_most(self.depth, SELECTOR_DEPTH_MAX, "levels")?;
        let mut terms = Vec::new();
        for (name, argument) in members {
            let outer = self.enter(&name);
            self.count_term()?;
            terms.push(self.term(field, &name, argument)?);
            self.pointer.truncate(outer);
        }
        self.depth -= 1;
        Ok(all(terms))
    }

    /// Parses one field or operator.
    fn term(&mut self, field: usize, name: &str, argument: &str) -> Parsed<Term> {
        Ok(match (name, argument) {
            // As in CouchDB, an empty `$or` holds.
            ("$and", _) | ("$or", "[]") => all(self.operands(field, name, argument)?),
            ("$or", _) => self.any(field, name, argument)?,
            ("$nor", _) => not(self.any(field, name, argument)?),
            ("$not", _) => not(self.operand(field, name, argument)?),
            ("$exists", "true") => Term::Exists { field, place: place(&self.pointer) },
            ("$exists", "false") => not(Term::Exists { field, place: place(&self.pointer) }),
            ("$exists", _) => return Err(self.expected(name, "true or false")),
            _ if name.starts_with('$') => {
                let test = self.test(name, argument)?;
                let term = Term::Test { field, test, place: place(&self.pointer) };
                if name == "$nin" { not(term) } else { term }
            }
            _ if self.dialect == Dialect::Template && variable(name).is_some() => {
                return Err(self.error(SelectorFault::MisplacedVariable));
            }
            _ => {
                let below = self.descend(field, name)?;
                self.terms(below, argument)?
            }
        })
    }

    fn any(&mut self, field: usize, operator: &str, json: &str) -> Parsed<Term> {
        Ok(Term::Or { terms: self.operands(field, operator, json)?, place: place(&self.pointer) })
    }

    fn test(&mut self, operator: &str, argument: &str) -> Parsed<Test> {
        if self.dialect == Dialect::Template && !operator.ends_with("Match") {
            match string(argument).as_deref().and_then(variable) {
                Some(name) if operator == "$eq" => return Ok(Test::Variable(self.number_of(name))),
                _ if has_variable(argument) => {
                    return Err(self.error(SelectorFault::MisplacedVariable));
                }
                _ => {}
            }
        }
        let compare = |accepts| Test::Compare(accepts, argument.to_owned());
        Ok(match operator {
            "$eq" => compare(Ordering::is_eq),
            "$ne" => compare(Ordering::is_ne),
            "$lt" => compare(Ordering::is_lt),
            "$lte" => compare(Ordering::is_le),
            "$gt" => compare(Ordering::is_gt),
            "$gte" => compare(Ordering::is_ge),
            "$in" | "$nin" => {
                Test::In(ValueList::new(self.list(operator, argument)?, self.dialect))
            }
            "$all" => Test::All(self.list(operator, argument)?),
            "$elemMatch" => Test::AnyElement(self.condition(operator, argument)?),
            "$allMatch" => Test::EveryElement(self.condition(operator, argument)?),
            "$keyMapMatch" => Test::AnyKey(self.condition(operator, argument)?),
            "$type" => {
                let name = self.text(operator, argument)?;
                if self.dialect != Dialect::CouchDb && !TYPES.contains(&name.as_str()) {
                    return Err(self.expected(operator, &format!("one of {}", TYPES.join(", "))));
                }
                Test::Type(name)
            }
            "$size" => match argument.parse() {
                Ok(size) => Test::Size(size),
                Err(_) => return Err(self.expected(operator, "a non-negative integer")),
            },
            "$mod" => modulo(&self.list(operator, argument)?).ok_or_else(|| {
                self.expected(operator, "two integers, a divisor other than 0 and a remainder")
            })?,
            "$beginsWith" => Test::BeginsWith(self.text(operator, argument)?),
            "$regex" => {
                let pattern = self.pattern(&self.text(operator, argument)?)?;
                self.steps_per_byte += pattern.steps_per_byte();
                Test::Regex(pattern)
            }
            _ => {
                let name = excerpt(operator, SHOWN_NAME_BYTES);
                return Err(self.error(SelectorFault::UnknownOperator(name)));
            }
        })
    }

    /// Returns the number of the variable `name`.
    fn number_of(&mut self, name: &str) -> usize {
        self.variables.iter().position(|known| known == name).unwrap_or_else(|| {
            self.variables.push(name.to_owned());
            self.variables.len() - 1
        })
    }

    /// Returns the number of the field with the dotted `name` below `field`.
    fn descend(&mut self, mut field: usize, name: &str) -> Parsed<usize> {
        for segment in path(name) {
            let known = self.fields.len();
            field = self.fields.child(field, segment);
            self.names += self.fields.len() - known;
            self.at_most(self.names, SELECTOR_NAMES_MAX, "names in paths")?;
        }
        Ok(field)
    }

    /// Parses a condition on elements or names, which has fields of its own.
    fn condition(&mut self, operator: &str, json: &str) -> Parsed<Box<Condition>> {
        let outer = core::mem::replace(&mut self.fields, FieldTree::new());
        let term = self.operand(WHOLE, operator, json)?;
        let fields = core::mem::replace(&mut self.fields, outer);
        Ok(Box::new(Condition { fields, term }))
    }

    fn operand(&mut self, field: usize, operator: &str, json: &str) -> Parsed<Term> {
        if !json.starts_with('{') {
            return Err(self.expected(operator, "an object"));
        }
        if json == "{}" {
            self.count_term()?;
        }
        self.terms(field, json)
    }

    fn operands(&mut self, field: usize, operator: &str, json: &str) -> Parsed<Vec<Term>> {
        let mut terms = Vec::new();
        for (position, operand) in self.list(operator, json)?.iter().enumerate() {
            let outer = self.enter(&position.to_string());
            terms.push(self.operand(field, operator, operand)?);
            self.pointer.truncate(outer);
        }
        Ok(terms)
    }

    fn list(&self, operator: &str, json: &str) -> Parsed<Vec<String>> {
        let inside = json.strip_prefix('[').ok_or_else(|| self.expected(operator, "an array"))?;
        Ok(parts(inside).map(str::to_owned).collect())
    }

    fn text(&self, operator: &str, json: &str) -> Parsed<String> {
        string(json).map(String::from).ok_or_else(|| self.expected(operator, "a string"))
    }

    fn pattern(&mut self, pattern: &str) -> Parsed<Pattern> {
        self.patterns += 1;
        self.at_most(self.patterns, SELECTOR_PATTERNS_MAX, "patterns")?;
        if let Some(plain) = PlainText::parse(pattern) {
            return Ok(Pattern::Plain(plain));
        }
        let compile = |bytes| RegexBuilder::new(pattern).size_limit(bytes).build();
        let regex = compile(REGEX_BYTES_MAX)
            .map_err(|error| self.bad_argument("$regex", error.to_string()))?;
        // A counted repetition has more states than characters, and only a size limit tells how many.
        let steps_per_byte = if pattern.contains('{') {
            let fitting = [1 << 10, 4 << 10].into_iter().find(|bytes| compile(*bytes).is_ok());
            fitting.unwrap_or(REGEX_BYTES_MAX) / REGEX_STATE_BYTES
        } else {
            pattern.len()
        };
        self.captures += (regex.captures_len() - 1) * steps_per_byte;
        if self.captures > REGEX_CAPTURES_MAX {
            let cause = "too many capturing groups; begin them with (?: instead";
            return Err(self.bad_argument("$regex", cause.to_owned()));
        }
        // Widening can exceed the size limit, and folding can turn a range upside down. The pattern then does without.
        let build = |text: &str| RegexBuilder::new(text).size_limit(REGEX_BYTES_MAX).build().ok();
        let widen = |text: &str| build(&widen_regex(text)?);
        let regex = widen(pattern).unwrap_or(regex);
        let folded = fold_regex(pattern).and_then(|text| widen(&text).or_else(|| build(&text)));
        Ok(Pattern::Regex { regex, folded, steps_per_byte })
    }

    /// Extends the pointer, and returns its former length.
    fn enter(&mut self, name: &str) -> usize {
        let outer = self.pointer.len();
        let segment = excerpt(name, SHOWN_NAME_BYTES).replace('~', "~0").replace('/', "~1");
        self.pointer.extend(["/", &segment]);
        outer
    }

    fn count_term(&mut self) -> Parsed<()> {
        self.terms += 1;
        self.at_most(self.terms, SELECTOR_TERMS_MAX, "fields and operators")
    }

    fn at_most(&self, count: usize, max: usize, what: &'static str) -> Parsed<()> {
        if count > max { Err(self.error(SelectorFault::TooMany { max, what })) } else { Ok(()) }
    }

    fn expected(&self, operator: &str, what: &str) -> SelectorError {
        self.bad_argument(operator, format!("expected {what}"))
    }

    fn bad_argument(&self, operator: &str, cause: String) -> SelectorError {
        self.error(SelectorFault::BadArgument { operator: operator.to_owned(), cause })
    }

    fn error(&self, fault: SelectorFault) -> SelectorError {
        SelectorError { fault, place: place(&self.pointer) }
    }
}

fn all(mut terms: Vec<Term>) -> Term {
    if terms.len() == 1 { terms.remove(0) } else { Term::And(terms) }
}

fn not(term: Term) -> Term {
    Term::Not(Box::new(term))
}

/// Returns the name in `{name}`.
fn variable(text: &str) -> Option<&str> {
    let name = text.strip_prefix('{')?.strip_suffix('}')?;
    Some(name).filter(|name| !name.is_empty() && !name.contains(['{', '}']))
}

/// Returns true if a string anywhere in `json` looks like a variable.
fn has_variable(json: &str) -> bool {
    match json.strip_prefix(['[', '{']) {
        Some(inside) => parts(inside).any(has_variable),
        None => string(json).is_some_and(|text| variable(&text).is_some()),
    }
}

fn modulo(arguments: &[String]) -> Option<Test> {
    let [divisor, remainder] = arguments else { return None };
    let divisor = divisor.parse().ok()?;
    if divisor == 0 {
        return None;
    }
    Some(Test::Mod { divisor, remainder: remainder.parse().ok()? })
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
