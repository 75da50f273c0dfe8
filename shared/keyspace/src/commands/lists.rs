//! These commands read and write lists. An element's name is its position.

use tombolo_datatypes::redis::Kind::List;
use tombolo_datatypes::redis::{Element, position_between};
use tombolo_resp::{Bytes, Reply};

use super::collections::{length, values};
use super::list_searches::{linsert, lpos, lrem};
use super::pops::Pop;
use crate::acquisitions::AcquisitionKind;
use crate::arguments::ListEnd::{self, Back, Front};
use crate::arguments::{
    Request, arguments, arguments_and_rest, arity_error, integer, pop_count, ranks, timeout_ms,
};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{NO_KEY, Outcome, ensure};
use crate::open_key::OpenKey;
use crate::{Blocking, Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Lists");

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("blmove", 6, move_element).keys(KeyArguments::FirstTwo).waits(wait_to_move),
    SECTION
        .write("blmpop", -5, |tx, request| Pop::many_timed(request, List)?.run(tx))
        .key_count_at(2)
        .waits(|request| Pop::many_timed(request, List).map(Pop::wait)),
    SECTION
        .write("blpop", -3, |tx, request| Pop::one(request, List, Front)?.run(tx))
        .keys(KeyArguments::AllButLast)
        .waits(|request| Pop::one(request, List, Front).map(Pop::wait)),
    SECTION
        .write("brpop", -3, |tx, request| Pop::one(request, List, Back)?.run(tx))
        .keys(KeyArguments::AllButLast)
        .waits(|request| Pop::one(request, List, Back).map(Pop::wait)),
    SECTION.write("brpoplpush", 4, move_element).keys(KeyArguments::FirstTwo).waits(wait_to_move),
    SECTION.read("lindex", 3, lindex),
    SECTION.write("linsert", 5, linsert),
    SECTION.read("llen", 2, |tx, request| length(tx, request, List)),
    SECTION.write("lmove", 5, move_element).keys(KeyArguments::FirstTwo),
    SECTION.write("lmpop", -4, |tx, request| Pop::many(request, List)?.run(tx)).key_count_at(1),
    SECTION.write("lpop", -2, |tx, request| pop(tx, request, Front)),
    SECTION.read("lpos", -3, lpos),
    SECTION.write("lpush", -3, |tx, request| push(tx, request, Front)),
    SECTION.write("lpushx", -3, |tx, request| push_to_existing(tx, request, Front)),
    SECTION.read("lrange", 4, lrange),
    SECTION.write("lrem", 4, lrem),
    SECTION.write("lset", 4, lset),
    SECTION.write("ltrim", 4, ltrim),
    SECTION.write("rpop", -2, |tx, request| pop(tx, request, Back)),
    SECTION.write("rpoplpush", 3, move_element).keys(KeyArguments::FirstTwo),
    SECTION.write("rpush", -3, |tx, request| push(tx, request, Back)),
    SECTION.write("rpushx", -3, |tx, request| push_to_existing(tx, request, Back)),
];

fn outermost(list: &mut OpenKey, end: ListEnd) -> Option<Element> {
    let rank = if end == Front { 0 } else { list.len().saturating_sub(1) };
    list.at(rank)
}

/// Adds each value at one end, and replies with the new length.
fn push_values(tx: &mut Transaction, key: &[u8], values: &[Bytes], to: ListEnd) -> Outcome {
    let mut list = tx.open(key, List)?;
    let mut edge = outermost(&mut list, to).map(|element| element.name);
    for value in values {
        let position = match to {
            Front => position_between(None, edge.as_deref(), list.random.next()),
            Back => position_between(edge.as_deref(), None, list.random.next()),
        };
        list.insert(position.clone(), value.clone())?;
        edge = Some(position);
    }
    let len = list.len();
    tx.notify(EventClass::List, if to == Front { "lpush" } else { "rpush" }, key)?;
    Ok(Reply::count(len))
}

fn push(tx: &mut Transaction, request: &Request, to: ListEnd) -> Outcome {
    let ([key], values) = arguments_and_rest(request)?;
    push_values(tx, key, values, to)
}

fn push_to_existing(tx: &mut Transaction, request: &Request, to: ListEnd) -> Outcome {
    let ([key], values) = arguments_and_rest(request)?;
    if tx.open(key, List)?.is_empty() {
        return Ok(Reply::Integer(0));
    }
    push_values(tx, key, values, to)
}

fn pop(tx: &mut Transaction, request: &Request, from: ListEnd) -> Outcome {
    let ([key], rest) = arguments_and_rest(request)?;
    if rest.len() > 1 {
        return Err(arity_error(request));
    }
    let count = pop_count(rest)?;
    tx.record_pop(key, List)?;
    let mut list = tx.open(key, List)?;
    if count.is_some() && list.is_empty() {
        return Ok(Reply::NullArray);
    }
    let mut popped = list.pop(count.unwrap_or(1), from)?;
    if !popped.is_empty() {
        tx.notify_pop(List, from, key)?;
    }
    Ok(match count {
        Some(_) => Reply::Array(values(popped)),
        None => popped.pop().map(|element| element.value).into(),
    })
}

/// The arguments of `LMOVE`, `RPOPLPUSH` and their blocking forms.
struct ListMove<'a> {
    source: &'a Bytes,
    destination: &'a Bytes,
    from: ListEnd,
    to: ListEnd,
    timeout_ms: Option<u64>,
}

impl<'a> ListMove<'a> {
    /// Reads any of the four commands. The length of the request tells them apart.
    fn parse(request: &'a Request) -> Outcome<Self> {
        let ([source, destination], mut rest) = arguments_and_rest(request)?;
        let mut parsed = Self { source, destination, from: Back, to: Front, timeout_ms: None };
        if let [from, to, after_ends @ ..] = rest {
            parsed.from = ListEnd::parse(from, ListEnd::OF_LISTS)?;
            parsed.to = ListEnd::parse(to, ListEnd::OF_LISTS)?;
            rest = after_ends;
        }
        if let [timeout] = rest {
            parsed.timeout_ms = timeout_ms(timeout)?;
        }
        Ok(parsed)
    }
}

fn wait_to_move(request: &Request) -> Outcome<Blocking> {
    let ListMove { source, timeout_ms, .. } = ListMove::parse(request)?;
    Ok(Blocking::pop(core::slice::from_ref(source), List, timeout_ms))
}

fn move_element(tx: &mut Transaction, request: &Request) -> Outcome {
    let ListMove { source, destination, from, to, .. } = ListMove::parse(request)?;
    let Some(element) = outermost(&mut tx.open(source, List)?, from) else {
        return Ok(Reply::Null);
    };
    tx.record_acquisition(AcquisitionKind::Pop, source);
    // The push comes first, so a list that rotates its only element keeps its deadline.
    push_values(tx, destination, core::slice::from_ref(&element.value), to)?;
    tx.any(source)?.remove(&element.name)?;
    tx.notify_pop(List, from, source)?;
    Ok(Reply::Bulk(element.value))
}

/// Returns the element at `index`. A negative one counts from the end.
fn element_at(list: &mut OpenKey, index: i64) -> Option<Element> {
    let rank = ranks(index, index, list.len()).next()?;
    list.at(rank)
}

fn lindex(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, index] = arguments(request)?;
    let mut list = tx.open(key, List)?;
    if list.is_empty() {
        return Ok(Reply::Null);
    }
    let element = element_at(&mut list, integer(index)?);
    Ok(element.map(|element| element.value).into())
}

fn lset(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, index, value] = arguments(request)?;
    let mut list = tx.open(key, List)?;
    ensure(!list.is_empty(), NO_KEY)?;
    let element = element_at(&mut list, integer(index)?).ok_or("ERR index out of range")?;
    list.insert(element.name, value.clone())?;
    tx.notify(EventClass::List, "lset", key)?;
    Ok(Reply::OK)
}

fn lrange(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, start, stop] = arguments(request)?;
    let start = integer(start)?;
    let stop = integer(stop)?;
    let mut list = tx.open(key, List)?;
    let elements = list.elements(ranks(start, stop, list.len()), Front)?;
    Ok(Reply::Array(values(elements)))
}

fn ltrim(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, start, stop] = arguments(request)?;
    let start = integer(start)?;
    let stop = integer(stop)?;
    let mut list = tx.open(key, List)?;
    let kept = ranks(start, stop, list.len());
    if !list.is_empty() {
        list.retain(&[kept])?;
        tx.notify(EventClass::List, "ltrim", key)?;
    }
    Ok(Reply::OK)
}
