//! These commands look for a value in a list. A list has no index of its values, so each step of a search is paid.

use tombolo_datatypes::redis::Kind::List;
use tombolo_datatypes::redis::position_between;
use tombolo_resp::{Bytes, Reply};

use crate::arguments::ListEnd::{self, Back, Front};
use crate::arguments::{
    Request, arguments, arguments_and_rest, at_least, integer, is, magnitude, signed_count,
    unlimited_if_zero,
};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;
use crate::{EventClass, Transaction};

/// The reply of `LINSERT` for a list without the pivot.
const NO_PIVOT: i64 = -1;
const ZERO_RANK: &str = "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
    or use negative to start from the end of the list";

struct ListSearch<'a> {
    value: &'a Bytes,
    from: ListEnd,
    /// The search ends after this many matches.
    matches: usize,
    /// The search ends after this many elements.
    depth: usize,
}

impl ListSearch<'_> {
    /// Returns the ranks of the matching elements, the nearest first.
    fn ranks_in(&self, list: &mut OpenKey) -> Outcome<Vec<usize>> {
        let len = list.len();
        let mut found = Vec::new();
        let mut elements = list.draft.range(0..len);
        for distance in 0..len.min(self.depth) {
            list.budget.visit(self.value)?;
            let (rank, element) = match self.from {
                Front => (distance, elements.next()),
                Back => (len - 1 - distance, elements.next_back()),
            };
            if element.is_some_and(|element| element.value == *self.value) {
                found.push(rank);
            }
            if found.len() == self.matches {
                break;
            }
        }
        Ok(found)
    }
}

pub(super) fn linsert(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, side, pivot, value] = arguments(request)?;
    let side = ListEnd::parse(side, ["before", "after"])?;
    let mut list = tx.open(key, List)?;
    if list.is_empty() {
        return Ok(Reply::Integer(0));
    }
    let search = ListSearch { value: pivot, from: Front, matches: 1, depth: usize::MAX };
    let Some(pivot_rank) = search.ranks_in(&mut list)?.pop() else {
        return Ok(Reply::Integer(NO_PIVOT));
    };
    let rank = if side == Front { pivot_rank } else { pivot_rank + 1 };
    let mut position_at = |rank| list.at(rank).map(|element| element.name);
    let before = if rank == 0 { None } else { position_at(rank - 1) };
    let after = position_at(rank);
    let position = position_between(before.as_deref(), after.as_deref(), list.random.next());
    list.insert(position, value.clone())?;
    let len = list.len();
    tx.notify(EventClass::List, "linsert", key)?;
    Ok(Reply::count(len))
}

pub(super) fn lrem(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, count, value] = arguments(request)?;
    let count = integer(count)?;
    let search = ListSearch {
        value,
        from: if count < 0 { Back } else { Front },
        matches: unlimited_if_zero(magnitude(count)),
        depth: usize::MAX,
    };
    let mut list = tx.open(key, List)?;
    let found = search.ranks_in(&mut list)?;
    list.reserve(found.len())?;
    let elements: Vec<_> = found.into_iter().filter_map(|rank| list.at(rank)).collect();
    list.remove_all(&elements)?;
    if !elements.is_empty() {
        tx.notify(EventClass::List, "lrem", key)?;
    }
    Ok(Reply::count(elements.len()))
}

pub(super) fn lpos(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, value], options) = arguments_and_rest(request)?;
    let mut first_match = 1;
    let mut count = None;
    let mut depth = 0;
    for option in options.chunks(2) {
        let [name, number] = option else { return Err(SYNTAX.into()) };
        if is(name, "rank") {
            first_match = signed_count(number)?;
            ensure(first_match != 0, ZERO_RANK)?;
        } else if is(name, "count") {
            count = Some(at_least(0, number, "ERR COUNT can't be negative")?);
        } else if is(name, "maxlen") {
            depth = at_least(0, number, "ERR MAXLEN can't be negative")?;
        } else {
            return Err(SYNTAX.into());
        }
    }
    let skipped = magnitude(first_match) - 1;
    let search = ListSearch {
        value,
        from: if first_match < 0 { Back } else { Front },
        matches: count.map_or(1, unlimited_if_zero).saturating_add(skipped),
        depth: unlimited_if_zero(depth),
    };
    let found = search.ranks_in(&mut tx.open(key, List)?)?;
    let mut replies = found.into_iter().skip(skipped).map(Reply::count);
    Ok(match count {
        Some(_) => Reply::Array(replies.collect()),
        None => replies.next().unwrap_or(Reply::Null),
    })
}
