//! These commands read and write lists. An element's name is its position.

use tombolo_datatypes::redis::Kind::List;
use tombolo_datatypes::redis::{Element, position_between};
use tombolo_resp::{Bytes, Reply};

use super::collections::{length, values};
use super::pops::Pop;
use crate::arguments::End::{self, Back, Front};
use crate::arguments::{
    Request, at_least, integer, magnitude, pop_count, ranks, signed_count, timeout_ms,
    unlimited_if_zero, word,
};
use crate::command::Group;
use crate::fault::{NO_KEY, Outcome, SYNTAX, ensure, wrong_arity};
use crate::open_key::OpenKey;
use crate::{Blocking, Command, Transaction};

const GROUP: Group = Group("Lists");

pub(super) const COMMANDS: &[Command] = &[
    GROUP.write("blmove", 6, move_element).keys(1, 2, 1).waits(wait_to_move),
    GROUP
        .write("blmpop", -5, |tx, it| Pop::many_timed(it, List)?.run(tx))
        .key_count_at(2)
        .waits(|it| Pop::many_timed(it, List).map(Pop::wait)),
    GROUP
        .write("blpop", -3, |tx, it| Pop::one(it, List, Front)?.run(tx))
        .keys(1, -2, 1)
        .waits(|it| Pop::one(it, List, Front).map(Pop::wait)),
    GROUP
        .write("brpop", -3, |tx, it| Pop::one(it, List, Back)?.run(tx))
        .keys(1, -2, 1)
        .waits(|it| Pop::one(it, List, Back).map(Pop::wait)),
    GROUP.write("brpoplpush", 4, move_element).keys(1, 2, 1).waits(wait_to_move),
    GROUP.read("lindex", 3, |tx, it| {
        Ok(indexed(&mut tx.open(&it[1], List)?, &it[2])?.map(|it| it.value).into())
    }),
    GROUP.write("linsert", 5, insert),
    GROUP.read("llen", 2, |tx, it| length(tx, it, List)),
    GROUP.write("lmove", 5, move_element).keys(1, 2, 1),
    GROUP.write("lmpop", -4, |tx, it| Pop::many(&it[1..], List)?.run(tx)).key_count_at(1),
    GROUP.write("lpop", -2, |tx, it| pop(tx, it, Front)),
    GROUP.read("lpos", -3, positions),
    GROUP.write("lpush", -3, |tx, it| push(&mut tx.open(&it[1], List)?, &it[2..], Front)),
    GROUP.write("lpushx", -3, |tx, it| push_to_existing(tx, it, Front)),
    GROUP.read("lrange", 4, range),
    GROUP.write("lrem", 4, remove),
    GROUP.write("lset", 4, set),
    GROUP.write("ltrim", 4, trim),
    GROUP.write("rpop", -2, |tx, it| pop(tx, it, Back)),
    GROUP.write("rpoplpush", 3, move_element).keys(1, 2, 1),
    GROUP.write("rpush", -3, |tx, it| push(&mut tx.open(&it[1], List)?, &it[2..], Back)),
    GROUP.write("rpushx", -3, |tx, it| push_to_existing(tx, it, Back)),
];

fn outermost(key: &mut OpenKey, end: End) -> Option<Element> {
    key.at(end.take(0..key.len(), 0, 1).start)
}

fn push(key: &mut OpenKey, values: &[Bytes], to: End) -> Outcome {
    let mut edge = outermost(key, to).map(|it| it.name);
    for value in values {
        let (before, after) =
            if to == Back { (edge.as_deref(), None) } else { (None, edge.as_deref()) };
        let position = position_between(before, after, key.random.next());
        key.insert(edge.insert(position).clone(), value.clone())?;
    }
    Ok(Reply::count(key.len()))
}

fn push_to_existing(tx: &mut Transaction, request: &Request, to: End) -> Outcome {
    let mut key = tx.open(&request[1], List)?;
    if key.is_empty() { Ok(Reply::Integer(0)) } else { push(&mut key, &request[2..], to) }
}

fn pop(tx: &mut Transaction, request: &Request, from: End) -> Outcome {
    if request.len() > 3 {
        return Err(wrong_arity(&request[0]).into());
    }
    let count = pop_count(request)?;
    let mut key = tx.open(&request[1], List)?;
    Ok(match count {
        Some(_) if key.is_empty() => Reply::NullArray,
        Some(count) => Reply::Array(values(key.pop(count, from)?)),
        None => key.pop(1, from)?.pop().map(|it| it.value).into(),
    })
}

/// Reads the two ends and the timeout. The length of the request tells the four moves apart.
fn parse_move(request: &Request) -> Outcome<(End, End, Option<u64>)> {
    let end = |argument| End::parse(argument, End::OF_LISTS);
    let (from, to, rest) = match &request[3..] {
        [from, to, rest @ ..] => (end(from)?, end(to)?, rest),
        rest => (Back, Front, rest),
    };
    Ok((from, to, rest.first().map_or(Ok(None), |it| timeout_ms(it))?))
}

fn wait_to_move(request: &Request) -> Outcome<Blocking> {
    Ok(Blocking { keys: vec![request[1].clone()], kind: List, timeout_ms: parse_move(request)?.2 })
}

fn move_element(tx: &mut Transaction, request: &Request) -> Outcome {
    let (from, to, _) = parse_move(request)?;
    let Some(element) = outermost(&mut tx.open(&request[1], List)?, from) else {
        return Ok(Reply::Null);
    };
    // The push comes first, so a list that rotates its only element keeps its deadline.
    push(&mut tx.open(&request[2], List)?, core::slice::from_ref(&element.value), to)?;
    tx.any(&request[1])?.remove(&element.name)?;
    Ok(Reply::Bulk(element.value))
}

fn indexed(key: &mut OpenKey, index: &[u8]) -> Outcome<Option<Element>> {
    let index = if key.is_empty() { 0 } else { integer(index)? };
    Ok(ranks(index, index, key.len()).next().and_then(|rank| key.at(rank)))
}

fn set(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut key = tx.open(&request[1], List)?;
    ensure(!key.is_empty(), NO_KEY)?;
    let element = indexed(&mut key, &request[2])?.ok_or("ERR index out of range")?;
    key.insert(element.name, request[3].clone())?;
    Ok(Reply::OK)
}

fn range(tx: &mut Transaction, request: &Request) -> Outcome {
    let first = integer(&request[2])?;
    let last = integer(&request[3])?;
    let mut key = tx.open(&request[1], List)?;
    Ok(Reply::Array(values(key.elements(ranks(first, last, key.len()), Front)?)))
}

fn trim(tx: &mut Transaction, request: &Request) -> Outcome {
    let first = integer(&request[2])?;
    let last = integer(&request[3])?;
    let mut key = tx.open(&request[1], List)?;
    let kept = ranks(first, last, key.len());
    key.pop(key.len() - kept.end, Back)?;
    key.pop(kept.start, Front)?;
    Ok(Reply::OK)
}

/// Returns the ranks of up to `count` elements that equal `value`, among the `depth` nearest to one end.
fn find(
    key: &mut OpenKey,
    value: &Bytes,
    from: End,
    count: usize,
    depth: usize,
) -> Outcome<Vec<usize>> {
    let len = key.len();
    let mut found = Vec::new();
    let mut elements = key.draft.range(0..len);
    for nth in 0..len.min(depth) {
        key.budget.visit(value)?;
        let (rank, element) = match from {
            Front => (nth, elements.next()),
            Back => (len - 1 - nth, elements.next_back()),
        };
        found.extend(element.filter(|it| it.value == *value).map(|_| rank));
        if found.len() == count {
            break;
        }
    }
    Ok(found)
}

fn insert(tx: &mut Transaction, request: &Request) -> Outcome {
    let side = End::parse(&request[2], ["before", "after"])?;
    let mut key = tx.open(&request[1], List)?;
    let Some(pivot) = find(&mut key, &request[3], Front, 1, usize::MAX)?.pop() else {
        return Ok(Reply::Integer(if key.is_empty() { 0 } else { -1 }));
    };
    let rank = pivot + usize::from(side == Back);
    let [before, after] = [rank.checked_sub(1), Some(rank)].map(|rank| Some(key.at(rank?)?.name));
    let position = position_between(before.as_deref(), after.as_deref(), key.random.next());
    key.insert(position, request[4].clone())?;
    Ok(Reply::count(key.len()))
}

fn remove(tx: &mut Transaction, request: &Request) -> Outcome {
    let count = integer(&request[2])?;
    let mut key = tx.open(&request[1], List)?;
    let from = if count < 0 { Back } else { Front };
    let ranks = find(&mut key, &request[3], from, unlimited_if_zero(magnitude(count)), usize::MAX)?;
    key.reserve(ranks.len())?;
    let found: Vec<_> = ranks.into_iter().filter_map(|rank| key.at(rank)).collect();
    key.remove_all(&found)?;
    Ok(Reply::count(found.len()))
}

fn positions(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut nth = 1;
    let mut count = None;
    let mut depth = 0;
    for pair in request[3..].chunks(2) {
        match word(&pair[0], &["rank", "count", "maxlen"]).zip(pair.get(1)).ok_or(SYNTAX)? {
            ("rank", it) => nth = signed_count(it)?,
            ("count", it) => count = Some(at_least(0, it, "ERR COUNT can't be negative")?),
            (_, it) => depth = at_least(0, it, "ERR MAXLEN can't be negative")?,
        }
        ensure(
            nth != 0,
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
             or use negative to start from the end of the list",
        )?;
    }
    let from = if nth < 0 { Back } else { Front };
    let skipped = magnitude(nth) - 1;
    let wanted = count.map_or(1, unlimited_if_zero).saturating_add(skipped);
    let mut key = tx.open(&request[1], List)?;
    let found = find(&mut key, &request[2], from, wanted, unlimited_if_zero(depth))?;
    let mut found = found.into_iter().skip(skipped).map(Reply::count);
    Ok(if count.is_some() {
        Reply::Array(found.collect())
    } else {
        found.next().unwrap_or(Reply::Null)
    })
}
