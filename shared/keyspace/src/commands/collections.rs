//! Hashes, sets and sorted sets count, look up, remove and sample their elements alike.

use std::collections::BTreeSet;

use tombolo_datatypes::redis::{Element, Kind, score_of};
use tombolo_resp::{Bytes, Reply};

use crate::Transaction;
use crate::arguments::{Request, arguments, arguments_and_rest, is, magnitude, signed_count};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;

pub(super) fn names(elements: Vec<Element>) -> Vec<Reply> {
    elements.into_iter().map(|element| Reply::Bulk(element.name)).collect()
}

pub(super) fn values(elements: Vec<Element>) -> Vec<Reply> {
    elements.into_iter().map(|element| Reply::Bulk(element.value)).collect()
}

/// Returns names and their values or scores in turn.
pub(super) fn entries(elements: Vec<Element>, kind: Kind) -> Vec<Reply> {
    elements
        .into_iter()
        .flat_map(|element| [Reply::Bulk(element.name), value_reply(Some(element.value), kind)])
        .collect()
}

/// Replies with what a lookup has found: membership in a set, a score, or a value.
fn value_reply(value: Option<Bytes>, kind: Kind) -> Reply {
    match (kind, value) {
        (Kind::Set, value) => Reply::Integer(value.is_some().into()),
        (Kind::SortedSet, Some(score)) => Reply::Double(score_of(&score)),
        (_, value) => value.into(),
    }
}

pub(super) fn length(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let [key] = arguments(request)?;
    Ok(Reply::count(tx.open(key, kind)?.len()))
}

pub(super) fn get(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let [key, name] = arguments(request)?;
    Ok(value_reply(tx.open(key, kind)?.get(name), kind))
}

pub(super) fn get_many(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let ([key], names) = arguments_and_rest(request)?;
    let collection = tx.open(key, kind)?;
    Ok(Reply::Array(names.iter().map(|name| value_reply(collection.get(name), kind)).collect()))
}

pub(super) fn remove(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let ([key], names) = arguments_and_rest(request)?;
    let mut collection = tx.open(key, kind)?;
    let mut removed = 0;
    for name in names {
        removed += i64::from(collection.remove(name)?);
    }
    if removed > 0 {
        let event = match kind {
            Kind::Hash => "hdel",
            Kind::Set => "srem",
            _ => "zrem",
        };
        tx.notify(kind.into(), event, key)?;
    }
    Ok(Reply::Integer(removed))
}

/// Runs `HRANDFIELD`, `SRANDMEMBER` or `ZRANDMEMBER`. A negative count allows repeats.
pub(super) fn random(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let ([key], rest) = arguments_and_rest(request)?;
    let Some((count, options)) = rest.split_first() else {
        let picked = sample(&mut tx.open(key, kind)?, 1)?.pop();
        return Ok(picked.map(|element| element.name).into());
    };
    let with_values = !options.is_empty();
    if with_values && kind == Kind::Set {
        return Err(SYNTAX.into());
    }
    let count = signed_count(count)?;
    if with_values {
        let expected = if kind == Kind::Hash { "withvalues" } else { "withscores" };
        ensure(matches!(options, [option] if is(option, expected)), SYNTAX)?;
        ensure(count.abs() <= i64::MAX / 2, "ERR value is out of range")?;
    }
    let mut collection = tx.open(key, kind)?;
    let picked = if count < 0 && !collection.is_empty() {
        sample_with_repeats(&mut collection, magnitude(count))?
    } else {
        sample(&mut collection, magnitude(count))?
    };
    Ok(if with_values { Reply::Pairs(entries(picked, kind)) } else { Reply::Array(names(picked)) })
}

/// Picks distinct elements by Floyd's algorithm (Bentley, 1987).
pub(super) fn sample(key: &mut OpenKey, count: usize) -> Outcome<Vec<Element>> {
    if count >= key.len() {
        return key.all();
    }
    key.reserve(count)?;
    let mut ranks = BTreeSet::new();
    for last in key.len() - count..key.len() {
        if !ranks.insert(key.random.below(last + 1)) {
            ranks.insert(last);
        }
    }
    Ok(ranks.into_iter().filter_map(|rank| key.at(rank)).collect())
}

fn sample_with_repeats(key: &mut OpenKey, count: usize) -> Outcome<Vec<Element>> {
    key.reserve(count)?;
    let pick = |_| {
        let rank = key.random.below(key.draft.len());
        key.at(rank)
    };
    Ok((0..count).filter_map(pick).collect())
}
