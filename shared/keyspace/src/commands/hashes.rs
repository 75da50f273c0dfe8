//! These commands read and write hashes.

use tombolo_datatypes::redis::Kind::Hash;
use tombolo_resp::Reply;

use super::collections::{self, entries, names, values};
use super::counters::{self, CounterPlace, DECIMALS};
use super::element_scans::{PAGES, page_of_elements};
use crate::arguments::{Request, arguments, arguments_and_rest, double, integer, pairs};
use crate::command::CommandSection;
use crate::fault::{Outcome, ensure};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Hashes");
const SORTED: &str =
    "Fields come in byte order; Redis keeps a small hash in the order of insertion.";

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("hdel", -3, |tx, request| collections::remove(tx, request, Hash)),
    SECTION.read("hexists", 3, hexists),
    SECTION.read("hget", 3, |tx, request| collections::get(tx, request, Hash)),
    SECTION.read("hgetall", 2, hgetall).differs(SORTED),
    SECTION.write("hincrby", 4, hincrby),
    SECTION.write("hincrbyfloat", 4, hincrbyfloat).differs(DECIMALS),
    SECTION.read("hkeys", 2, hkeys).differs(SORTED),
    SECTION.read("hlen", 2, |tx, request| collections::length(tx, request, Hash)),
    SECTION.read("hmget", -3, |tx, request| collections::get_many(tx, request, Hash)),
    SECTION.write("hmset", -4, hmset),
    SECTION.read("hrandfield", -2, |tx, request| collections::random(tx, request, Hash)),
    SECTION.read("hscan", -3, |tx, request| page_of_elements(tx, request, Hash)).differs(PAGES),
    SECTION.write("hset", -4, hset),
    SECTION.write("hsetnx", 4, hsetnx),
    SECTION.read("hstrlen", 3, hstrlen),
    SECTION.read("hvals", 2, hvals).differs(SORTED),
];

fn hexists(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, field] = arguments(request)?;
    let exists = tx.open(key, Hash)?.get(field).is_some();
    Ok(Reply::Integer(exists.into()))
}

fn hstrlen(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, field] = arguments(request)?;
    let value = tx.open(key, Hash)?.get(field);
    Ok(Reply::count(value.map_or(0, |value| value.len())))
}

fn hgetall(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let fields = tx.open(key, Hash)?.all()?;
    Ok(Reply::Map(entries(fields, Hash)))
}

fn hkeys(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let fields = tx.open(key, Hash)?.all()?;
    Ok(Reply::Array(names(fields)))
}

fn hvals(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let fields = tx.open(key, Hash)?.all()?;
    Ok(Reply::Array(values(fields)))
}

fn hincrby(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, field, amount] = arguments(request)?;
    counters::add(tx, key, CounterPlace::Field(field), integer(amount)?)
}

fn hincrbyfloat(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, field, amount] = arguments(request)?;
    ensure(double(amount)?.is_finite(), "ERR value is NaN or Infinity")?;
    counters::add_float(tx, key, CounterPlace::Field(field), amount)
}

fn hset(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], rest) = arguments_and_rest(request)?;
    let fields = pairs(request, rest)?;
    let mut hash = tx.open(key, Hash)?;
    let mut added = 0;
    for [field, value] in fields {
        added += i64::from(hash.insert(field.clone(), value.clone())?);
    }
    tx.notify(EventClass::Hash, "hset", key)?;
    Ok(Reply::Integer(added))
}

fn hmset(tx: &mut Transaction, request: &Request) -> Outcome {
    hset(tx, request)?;
    Ok(Reply::OK)
}

fn hsetnx(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, field, value] = arguments(request)?;
    let mut hash = tx.open(key, Hash)?;
    if hash.get(field).is_some() {
        return Ok(Reply::Integer(0));
    }
    hash.insert(field.clone(), value.clone())?;
    tx.notify(EventClass::Hash, "hset", key)?;
    Ok(Reply::Integer(1))
}
