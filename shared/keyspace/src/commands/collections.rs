//! Hashes, sets and sorted sets count, look up, remove and sample their elements alike.

use std::collections::BTreeSet;

use tombolo_datatypes::redis::{Element, Kind, score_of};
use tombolo_resp::{Bytes, Reply};

use crate::Transaction;
use crate::arguments::{Request, is, magnitude, signed_count};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;

pub(super) fn names(elements: Vec<Element>) -> Vec<Reply> {
    elements.into_iter().map(|it| Reply::Bulk(it.name)).collect()
}

pub(super) fn values(elements: Vec<Element>) -> Vec<Reply> {
    elements.into_iter().map(|it| Reply::Bulk(it.value)).collect()
}

/// Returns names and their values or scores in turn.
pub(super) fn entries(elements: Vec<Element>, kind: Kind) -> Vec<Reply> {
    elements
        .into_iter()
        .flat_map(|it| [Reply::Bulk(it.name), shown(Some(it.value), kind)])
        .collect()
}

fn shown(value: Option<Bytes>, kind: Kind) -> Reply {
    match (kind, value) {
        (Kind::Set, value) => Reply::Integer(value.is_some().into()),
        (Kind::SortedSet, Some(score)) => Reply::Double(score_of(&score)),
        (_, value) => value.into(),
    }
}

pub(super) fn length(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    Ok(Reply::count(tx.open(&request[1], kind)?.len()))
}

pub(super) fn get(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    Ok(shown(tx.open(&request[1], kind)?.get(&request[2]), kind))
}

pub(super) fn get_many(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let key = tx.open(&request[1], kind)?;
    Ok(Reply::Array(request[2..].iter().map(|name| shown(key.get(name), kind)).collect()))
}

pub(super) fn remove(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let mut key = tx.open(&request[1], kind)?;
    let mut count = 0;
    for name in &request[2..] {
        count += i64::from(key.remove(name)?);
    }
    Ok(Reply::Integer(count))
}

pub(super) fn random(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    ensure(kind != Kind::Set || request.len() <= 3, SYNTAX)?;
    let count = request.get(2).map_or(Ok(1), |it| signed_count(it))?;
    if let Some(option) = request.get(3) {
        let word = if kind == Kind::Hash { "withvalues" } else { "withscores" };
        ensure(request.len() == 4 && is(option, word), SYNTAX)?;
        ensure(count.abs() <= i64::MAX / 2, "ERR value is out of range")?;
    }
    let mut key = tx.open(&request[1], kind)?;
    let pick = if count < 0 && !key.is_empty() { sample_with_repeats } else { sample };
    let picked = pick(&mut key, magnitude(count))?;
    Ok(match request.len() {
        2 => names(picked).pop().unwrap_or(Reply::Null),
        3 => Reply::Array(names(picked)),
        _ => Reply::Pairs(entries(picked, kind)),
    })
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
