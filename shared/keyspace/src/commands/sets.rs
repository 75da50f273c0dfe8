//! These commands read, write and combine sets.

use std::collections::BTreeSet;

use tombolo_datatypes::redis::Element;
use tombolo_datatypes::redis::Kind::Set;
use tombolo_resp::{Bytes, Reply};

use super::collections::{self, names, sample};
use super::element_scans::{PAGES, page_of_elements};
use crate::arguments::{
    ListEnd, Request, all_arguments, arguments, arguments_and_rest, at_least, is, key_count,
    pop_count, unlimited_if_zero,
};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Sets");

/// The members that an intersection or a difference compares at a time.
const COMPARED_MEMBERS: usize = 256;

pub(super) const COMMANDS: &[Command] = &[
    SECTION
        .write("sadd", -3, sadd)
        .differs("Adding a present member is a write, which `WATCH` notices."),
    SECTION.read("scard", 2, |tx, request| collections::length(tx, request, Set)),
    SECTION.read("sdiff", -2, |tx, request| show(tx, request, difference)).keys(KeyArguments::All),
    SECTION
        .write("sdiffstore", -3, |tx, request| store(tx, request, difference, "sdiffstore"))
        .keys(KeyArguments::All),
    SECTION
        .read("sinter", -2, |tx, request| show(tx, request, intersection))
        .keys(KeyArguments::All),
    SECTION.read("sintercard", -3, sintercard).key_count_at(1),
    SECTION
        .write("sinterstore", -3, |tx, request| store(tx, request, intersection, "sinterstore"))
        .keys(KeyArguments::All),
    SECTION.read("sismember", 3, |tx, request| collections::get(tx, request, Set)),
    SECTION
        .read("smembers", 2, smembers)
        .differs("Members come in byte order; Redis sorts a small set of integers by value."),
    SECTION.read("smismember", -3, |tx, request| collections::get_many(tx, request, Set)),
    SECTION.write("smove", 4, smove).keys(KeyArguments::FirstTwo),
    SECTION.write("spop", -2, spop),
    SECTION.read("srandmember", -2, |tx, request| collections::random(tx, request, Set)),
    SECTION.write("srem", -3, |tx, request| collections::remove(tx, request, Set)),
    SECTION.read("sscan", -3, |tx, request| page_of_elements(tx, request, Set)).differs(PAGES),
    SECTION.read("sunion", -2, |tx, request| show(tx, request, union)).keys(KeyArguments::All),
    SECTION
        .write("sunionstore", -3, |tx, request| store(tx, request, union, "sunionstore"))
        .keys(KeyArguments::All),
];

/// Computes the union, the intersection or the difference of the sets with these keys.
type Combine = fn(&mut Transaction, &[Bytes]) -> Outcome<Vec<Element>>;

fn sadd(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], members) = arguments_and_rest(request)?;
    let mut set = tx.open(key, Set)?;
    let mut added = 0;
    for member in members {
        added += i64::from(set.insert(member.clone(), Bytes::default())?);
    }
    if added > 0 {
        tx.notify(EventClass::Set, "sadd", key)?;
    }
    Ok(Reply::Integer(added))
}

fn smembers(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let members = tx.open(key, Set)?.all()?;
    Ok(Reply::Set(names(members)))
}

fn spop(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], rest) = arguments_and_rest(request)?;
    let count = pop_count(rest)?;
    tx.record_pop(key, Set)?;
    let mut set = tx.open(key, Set)?;
    let picked = sample(&mut set, count.unwrap_or(1))?;
    set.remove_all(&picked)?;
    if !picked.is_empty() {
        tx.notify(EventClass::Set, "spop", key)?;
    }
    let mut members = names(picked);
    Ok(match count {
        Some(_) => Reply::Set(members),
        None => members.pop().unwrap_or(Reply::Null),
    })
}

fn smove(tx: &mut Transaction, request: &Request) -> Outcome {
    let [source_key, destination_key, member] = arguments(request)?;
    let source = tx.open(source_key, Set)?;
    let is_member = source.get(member).is_some();
    if !source.is_empty() && source_key != destination_key {
        // A destination of the wrong kind is an error even if nothing moves.
        let mut destination = tx.open(destination_key, Set)?;
        if is_member {
            let is_added = destination.insert(member.clone(), Bytes::default())?;
            tx.any(source_key)?.remove(member)?;
            tx.notify(EventClass::Set, "srem", source_key)?;
            if is_added {
                tx.notify(EventClass::Set, "sadd", destination_key)?;
            }
        }
    }
    Ok(Reply::Integer(is_member.into()))
}

fn show(tx: &mut Transaction, request: &Request, combine: Combine) -> Outcome {
    let members = combine(tx, all_arguments(request))?;
    Ok(Reply::Set(names(members)))
}

fn store(
    tx: &mut Transaction,
    request: &Request,
    combine: Combine,
    event: &'static str,
) -> Outcome {
    let ([destination], keys) = arguments_and_rest(request)?;
    let members = combine(tx, keys)?;
    let reply = tx.replace(destination, Set, members)?;
    tx.notify_stored(EventClass::Set, event, destination)?;
    Ok(reply)
}

fn sintercard(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([number_of_keys], rest) = arguments_and_rest(request)?;
    let (keys, options) = rest
        .split_at_checked(key_count(number_of_keys)?)
        .ok_or("ERR Number of keys can't be greater than number of args")?;
    let mut limit = 0;
    for option in options.chunks(2) {
        let [name, number] = option else { return Err(SYNTAX.into()) };
        ensure(is(name, "limit"), SYNTAX)?;
        limit = at_least(0, number, "ERR LIMIT can't be negative")?;
    }
    let limit = unlimited_if_zero(limit);
    let mut filter = MemberFilter::intersection(tx, keys)?;
    let mut count = 0;
    while count < limit
        && let Some(members) = filter.next_part(tx)?
    {
        count += members.len();
    }
    Ok(Reply::count(count.min(limit)))
}

fn union(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    let mut members = BTreeSet::new();
    for key in keys {
        let set = tx.open(key, Set)?;
        for member in set.draft.range(0..usize::MAX) {
            set.budget.visit(&member.name)?;
            set.budget.check_room(members.len() * size_of::<Element>())?;
            members.insert(member.clone());
        }
    }
    Ok(members.into_iter().collect())
}

fn intersection(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    MemberFilter::intersection(tx, keys)?.collect(tx)
}

fn difference(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<Vec<Element>> {
    // A key of the wrong kind is an error even if the first set is empty.
    for key in keys {
        tx.open(key, Set)?;
    }
    let (first, others) = keys.split_first().ok_or(SYNTAX)?;
    MemberFilter { first, others, keep: Keep::InNone, rank: 0 }.collect(tx)
}

#[derive(Clone, Copy)]
enum Keep {
    InAll,
    InNone,
}

/// Finds the members of `first` that are in all of the `others`, or in none of them. Only the result takes memory.
struct MemberFilter<'a> {
    first: &'a Bytes,
    others: &'a [Bytes],
    keep: Keep,
    /// The next member of `first`.
    rank: usize,
}

impl<'a> MemberFilter<'a> {
    fn intersection(tx: &mut Transaction, keys: &'a [Bytes]) -> Outcome<Self> {
        // Starting from the smallest set takes the fewest lookups. The key breaks a tie.
        let mut smallest_key = keys.first().ok_or(SYNTAX)?;
        let mut smallest_len = usize::MAX;
        for key in keys {
            let len = tx.open(key, Set)?.len();
            if (len, key) < (smallest_len, smallest_key) {
                smallest_key = key;
                smallest_len = len;
            }
        }
        Ok(Self { first: smallest_key, others: keys, keep: Keep::InAll, rank: 0 })
    }

    fn next_part(&mut self, tx: &mut Transaction) -> Outcome<Option<Vec<Element>>> {
        let mut first = tx.open(self.first, Set)?;
        let ranks = self.rank..first.len().min(self.rank + COMPARED_MEMBERS);
        if ranks.is_empty() {
            return Ok(None);
        }
        self.rank = ranks.end;
        let mut members = first.elements(ranks, ListEnd::Front)?;
        for other in self.others {
            if members.is_empty() {
                break;
            }
            let other = tx.open(other, Set)?;
            for member in &members {
                other.budget.visit(&member.name)?;
            }
            members.retain(|member| match self.keep {
                Keep::InAll => other.get(&member.name).is_some(),
                Keep::InNone => other.get(&member.name).is_none(),
            });
        }
        Ok(Some(members))
    }

    fn collect(mut self, tx: &mut Transaction) -> Outcome<Vec<Element>> {
        let mut members = Vec::new();
        while let Some(part) = self.next_part(tx)? {
            tx.budget.check_room(size_of_val(&members[..]) + size_of_val(&part[..]))?;
            members.extend(part);
        }
        Ok(members)
    }
}
