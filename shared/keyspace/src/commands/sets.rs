//! These commands read, write and combine sets.

use std::collections::BTreeSet;

use tombolo_datatypes::redis::Element;
use tombolo_datatypes::redis::Kind::Set;
use tombolo_resp::{Bytes, Reply};

use super::collections::{self, names, sample};
use super::scans::{PAGES, page_of_elements};
use crate::arguments::{Request, at_least, is, key_count, pop_count, unlimited_if_zero};
use crate::command::Group;
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Command, Transaction};

const GROUP: Group = Group("Sets");

pub(super) const COMMANDS: &[Command] = &[
    GROUP
        .write("sadd", -3, add)
        .differs("Adding a present member is a write, which `WATCH` notices."),
    GROUP.read("scard", 2, |tx, it| collections::length(tx, it, Set)),
    GROUP.read("sdiff", -2, |tx, it| show(tx, it, difference)).keys(1, -1, 1),
    GROUP.write("sdiffstore", -3, |tx, it| store(tx, it, difference)).keys(1, -1, 1),
    GROUP.read("sinter", -2, |tx, it| show(tx, it, intersection)).keys(1, -1, 1),
    GROUP.read("sintercard", -3, count_common).key_count_at(1),
    GROUP.write("sinterstore", -3, |tx, it| store(tx, it, intersection)).keys(1, -1, 1),
    GROUP.read("sismember", 3, |tx, it| collections::get(tx, it, Set)),
    GROUP
        .read("smembers", 2, |tx, it| show(tx, it, difference))
        .differs("Members come in byte order; Redis sorts a small set of integers by value."),
    GROUP.read("smismember", -3, |tx, it| collections::get_many(tx, it, Set)),
    GROUP.write("smove", 4, move_member).keys(1, 2, 1),
    GROUP.write("spop", -2, pop),
    GROUP.read("srandmember", -2, |tx, it| collections::random(tx, it, Set)),
    GROUP.write("srem", -3, |tx, it| collections::remove(tx, it, Set)),
    GROUP.read("sscan", -3, |tx, it| page_of_elements(tx, it, Set)).differs(PAGES),
    GROUP.read("sunion", -2, |tx, it| show(tx, it, union)).keys(1, -1, 1),
    GROUP.write("sunionstore", -3, |tx, it| store(tx, it, union)).keys(1, -1, 1),
];

type Combine = fn(&mut Transaction, &[Bytes]) -> Outcome<Vec<Element>>;

fn add(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut key = tx.open(&request[1], Set)?;
    let mut added = 0;
    for member in &request[2..] {
        added += i64::from(key.insert(member.clone(), Bytes::default())?);
    }
    Ok(Reply::Integer(added))
}

fn pop(tx: &mut Transaction, request: &Request) -> Outcome {
    let count = pop_count(request)?;
    let mut key = tx.open(&request[1], Set)?;
    let picked = sample(&mut key, count.unwrap_or(1))?;
    key.remove_all(&picked)?;
    let mut members = names(picked);
    Ok(if count.is_some() { Reply::Set(members) } else { members.pop().unwrap_or(Reply::Null) })
}

fn move_member(tx: &mut Transaction, request: &Request) -> Outcome {
    let source = tx.open(&request[1], Set)?;
    let member = &request[3];
    let is_member = source.get(member).is_some();
    if !source.is_empty() && request[1] != request[2] {
        let mut target = tx.open(&request[2], Set)?;
        if is_member {
            target.insert(member.clone(), Bytes::default())?;
            tx.any(&request[1])?.remove(member)?;
        }
    }
    Ok(Reply::Integer(is_member.into()))
}

fn show(tx: &mut Transaction, request: &Request, combine: Combine) -> Outcome {
    Ok(Reply::Set(names(combine(tx, &request[1..])?)))
}

fn store(tx: &mut Transaction, request: &Request, combine: Combine) -> Outcome {
    let members = combine(tx, &request[2..])?;
    tx.replace(&request[1], Set, members)
}

fn count_common(tx: &mut Transaction, request: &Request) -> Outcome {
    let (keys, options) = request[2..]
        .split_at_checked(key_count(&request[1])?)
        .ok_or("ERR Number of keys can't be greater than number of args")?;
    let mut limit = 0;
    for pair in options.chunks(2) {
        ensure(pair.len() == 2 && is(&pair[0], "limit"), SYNTAX)?;
        limit = at_least(0, &pair[1], "ERR LIMIT can't be negative")?;
    }
    Ok(Reply::count(intersection(tx, keys)?.len().min(unlimited_if_zero(limit))))
}

fn union(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    let mut members = BTreeSet::new();
    for key in keys {
        let key = tx.open(key, Set)?;
        for member in key.draft.range(0..usize::MAX) {
            key.budget.visit(&member.name)?;
            key.budget.check_room(members.len() * size_of::<Element>())?;
            members.insert(member.clone());
        }
    }
    Ok(members.into_iter().collect())
}

fn intersection(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    let mut smallest = (usize::MAX, &keys[0]);
    for key in keys {
        smallest = smallest.min((tx.open(key, Set)?.len(), key));
    }
    filter(tx, smallest.1, keys, Option::is_some)
}

fn difference(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    filter(tx, &keys[0], &keys[1..], Option::is_none)
}

/// Returns the members of `first` whose lookup in all `others` passes.
fn filter(
    tx: &mut Transaction,
    first: &[u8],
    others: &[Bytes],
    passes: fn(&Option<Bytes>) -> bool,
) -> Outcome<Vec<Element>> {
    let mut members = tx.open(first, Set)?.all()?;
    for other in others {
        let other = tx.open(other, Set)?;
        members.iter().try_for_each(|it| other.budget.visit(&it.name))?;
        members.retain(|it| passes(&other.get(&it.name)));
    }
    Ok(members)
}
