//! `SORT ids BY user:*->age GET user:*->name` orders a collection, and looks up another key for each element.
//!
//! The request does not name those keys. They are opened like any other, so the store checks each against the grants,
//! and the budget pays for each.

use core::cmp::Ordering;

use tombolo_datatypes::redis::{Kind, position_between};
use tombolo_resp::{Bytes, Reply, parse_double};

use crate::arguments::{ListEnd, Request, arguments_and_rest, integer, magnitude, word};
use crate::budget::STEP_BYTES;
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, SYNTAX};
use crate::open_key::OpenKey;
use crate::{Command, EventClass, KeyAccess, Transaction, item_key};

const SECTION: CommandSection = CommandSection("Keys");
const DIFFERENCE: &str = "`ALPHA` compares bytes, as Redis does in the locale `C`, and numbers are decimal. `BY` and `GET` work under a key prefix, and get `NOPERM` for a key outside it.";

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("sort", -2, sort).keys(KeyArguments::FirstAndStored).differs(DIFFERENCE),
    SECTION.read("sort_ro", -2, sort_ro).differs(DIFFERENCE),
];

/// This many comparisons of short elements cost one step.
const STEP_COMPARISONS: usize = 4;

struct SortOptions<'a> {
    order: Order<'a>,
    is_alphabetic: bool,
    /// The end of the order from which the result begins.
    from: ListEnd,
    offset: usize,
    count: usize,
    /// The patterns of `GET`.
    outputs: Vec<&'a Bytes>,
    destination: Option<&'a Bytes>,
}

#[derive(Clone, Copy, PartialEq)]
enum Order<'a> {
    /// The collection's own order, which a `BY` without `*` asks for.
    Unsorted,
    ByElement,
    ByPattern(&'a Bytes),
}

/// The value by which an element is sorted. One command has only one variant.
#[derive(PartialEq, PartialOrd)]
enum Weight {
    /// Elements with equal numbers sort by their bytes.
    Number(f64, Bytes),
    /// A missing value comes first.
    Text(Option<Bytes>),
}

impl<'a> SortOptions<'a> {
    fn parse(mut words: &'a [Bytes], access: KeyAccess) -> Outcome<Self> {
        let mut options = Self {
            order: Order::ByElement,
            is_alphabetic: false,
            from: ListEnd::Front,
            offset: 0,
            count: usize::MAX,
            outputs: Vec::new(),
            destination: None,
        };
        while let Some(name) = words.split_off_first() {
            let mut value = || words.split_off_first().ok_or(SYNTAX);
            match word(name, &["asc", "desc", "alpha", "limit", "by", "get", "store"]) {
                Some("asc") => options.from = ListEnd::Front,
                Some("desc") => options.from = ListEnd::Back,
                Some("alpha") => options.is_alphabetic = true,
                Some("limit") => {
                    let offset = value()?;
                    let count = value()?;
                    options.offset = magnitude(integer(offset)?.max(0));
                    options.count = usize::try_from(integer(count)?).unwrap_or(usize::MAX);
                }
                Some("by") => {
                    let pattern = value()?;
                    // As in Redis, a later pattern does not undo one without `*`.
                    let sorts = pattern.contains(&b'*') && options.order != Order::Unsorted;
                    options.order = if sorts { Order::ByPattern(pattern) } else { Order::Unsorted };
                }
                Some("get") => options.outputs.push(value()?),
                Some("store") if access == KeyAccess::Write => options.destination = Some(value()?),
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(options)
    }
}

/// Returns the key of `STORE`, if a valid request has one.
pub(crate) fn sort_destination(request: &Request) -> Option<&Bytes> {
    SortOptions::parse(request.get(2..)?, KeyAccess::Write).ok()?.destination
}

fn sort(tx: &mut Transaction, request: &Request) -> Outcome {
    run(tx, request, KeyAccess::Write)
}

fn sort_ro(tx: &mut Transaction, request: &Request) -> Outcome {
    run(tx, request, KeyAccess::Read)
}

fn run(tx: &mut Transaction, request: &Request, access: KeyAccess) -> Outcome {
    let ([key], words) = arguments_and_rest(request)?;
    let options = SortOptions::parse(words, access)?;
    let elements = select(tx, key, &options)?;
    let count = elements.len().saturating_mul(options.outputs.len().max(1));
    tx.budget.check_built(count.saturating_mul(size_of::<Reply>()))?;
    let mut values = Vec::with_capacity(count);
    for element in elements {
        for pattern in &options.outputs {
            values.push(look_up(tx, pattern, &element)?);
        }
        if options.outputs.is_empty() {
            values.push(Some(element));
        }
    }
    match options.destination {
        Some(destination) => store(tx, destination, values),
        None => Ok(Reply::Array(values.into_iter().map(Reply::from).collect())),
    }
}

/// Returns the elements within `LIMIT`, in their order.
fn select(tx: &mut Transaction, key: &[u8], options: &SortOptions) -> Outcome<Vec<Bytes>> {
    let SortOptions { order, from, offset, count, .. } = *options;
    let is_repeatable = options.destination.is_some() || tx.is_in_script();
    let kind = match tx.any(key)?.kind() {
        Some(kind @ (Kind::Set | Kind::SortedSet)) => kind,
        _ => Kind::List,
    };
    let mut collection = tx.open(key, kind)?;
    let all = 0..collection.len();
    let elements = if order == Order::Unsorted {
        // A set is in the order of its bytes. Redis sorts it like that, and so heeds `DESC`, only for these callers.
        let from = if kind == Kind::Set && !is_repeatable { ListEnd::Front } else { from };
        collection.elements(from.take(all, offset, count), from)?
    } else {
        collection.elements(all, ListEnd::Front)?
    };
    let elements =
        elements.into_iter().map(|it| if kind == Kind::List { it.value } else { it.name });
    if order == Order::Unsorted {
        return Ok(elements.collect());
    }
    let ranked = sorted(tx, elements.collect(), options)?;
    Ok(ranked.into_iter().skip(offset).take(count).map(|(_, element)| element).collect())
}

fn sorted(
    tx: &mut Transaction,
    elements: Vec<Bytes>,
    options: &SortOptions,
) -> Outcome<Vec<(Weight, Bytes)>> {
    // The sort needs as much memory again.
    tx.budget.cover(2 * elements.len() * size_of::<(Weight, Bytes)>())?;
    let mut ranked = Vec::with_capacity(elements.len());
    let mut pass_steps = 0;
    for element in elements {
        let value = match options.order {
            Order::ByPattern(pattern) => look_up(tx, pattern, &element)?,
            Order::ByElement | Order::Unsorted => Some(element.clone()),
        };
        let bytes = element.len().max(value.as_ref().map_or(0, |value| value.len()));
        tx.budget.spend_steps(bytes / STEP_BYTES)?;
        pass_steps += 1 + bytes / STEP_BYTES;
        let weight = if options.is_alphabetic {
            Weight::Text(value)
        } else {
            Weight::Number(number(value.as_deref().unwrap_or_default())?, element.clone())
        };
        ranked.push((weight, element));
    }
    let passes = ranked.len().checked_ilog2().unwrap_or(0) as usize;
    tx.budget.spend_steps(pass_steps * passes / STEP_COMPARISONS)?;
    ranked.sort_by(|(one, _), (other, _)| {
        // No weight is NaN.
        let ordering = one.partial_cmp(other).unwrap_or(Ordering::Equal);
        if options.from == ListEnd::Back { ordering.reverse() } else { ordering }
    });
    Ok(ranked)
}

/// Reads a weight as C's `strtod` does: it ends at a zero byte, may begin with spaces, and is 0 if it is empty.
fn number(text: &[u8]) -> Outcome<f64> {
    let text = text.split(|byte| *byte == 0).next().unwrap_or_default();
    let number = if text.is_empty() { Some(0.0) } else { parse_double(text.trim_ascii_start()) };
    Ok(number.ok_or("ERR One or more scores can't be converted into double")?)
}

/// Returns the string or the field that `pattern` names for `element`. A key of another kind counts as missing.
fn look_up(tx: &mut Transaction, pattern: &[u8], element: &Bytes) -> Outcome<Option<Bytes>> {
    tx.budget.visit(pattern)?;
    if pattern == b"#" {
        return Ok(Some(element.clone()));
    }
    let Some(star) = pattern.iter().position(|byte| *byte == b'*') else { return Ok(None) };
    let rest = &pattern[star + 1..];
    let (suffix, kind, field) = match rest.windows(2).position(|pair| pair == b"->") {
        Some(arrow) if arrow + 2 < rest.len() => (&rest[..arrow], Kind::Hash, &rest[arrow + 2..]),
        _ => (rest, Kind::String, &[][..]),
    };
    tx.budget.visit(element)?;
    let name = [&pattern[..star], element, suffix].concat();
    if item_key(&name).is_none() {
        return Ok(None);
    }
    let mut key = tx.any(&name)?;
    let value = if key.kind() == Some(kind) { key.value(field)? } else { None };
    // The value stays in memory, even if the transaction closes its key.
    tx.budget.check_built(value.as_ref().map_or(0, |value| value.len()))?;
    Ok(value)
}

/// Replaces `key` by a list. A missing value becomes an empty string.
fn store(tx: &mut Transaction, key: &[u8], values: Vec<Option<Bytes>>) -> Outcome {
    let mut list = OpenKey { kind: Kind::List, ..tx.any(key)? };
    list.draft.delete();
    let mut previous: Option<Bytes> = None;
    for value in values {
        let position = position_between(previous.as_deref(), None, list.random.next());
        list.insert(position.clone(), value.unwrap_or_default())?;
        previous = Some(position);
    }
    let len = list.len();
    tx.notify_stored(EventClass::List, "sortstore", key)?;
    Ok(Reply::count(len))
}
