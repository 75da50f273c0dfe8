//! These commands read and write sorted sets. No score is ever NaN.

use tombolo_datatypes::redis::Kind::SortedSet;
use tombolo_datatypes::redis::{score_bytes, score_of};
use tombolo_resp::Reply;

use super::collections::{self, entries};
use super::pops::Pop;
use super::ranges::{self, By};
use super::scans::{PAGES, page_of_elements};
use crate::arguments::End::{self, Back, Front};
use crate::arguments::{Request, double, flags, is, pop_count};
use crate::command::Group;
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Command, Transaction};

const GROUP: Group = Group("Sorted sets");

pub(super) const COMMANDS: &[Command] = &[
    GROUP
        .write("bzmpop", -5, |tx, it| Pop::many_timed(it, SortedSet)?.run(tx))
        .key_count_at(2)
        .waits(|it| Pop::many_timed(it, SortedSet).map(Pop::wait)),
    GROUP
        .write("bzpopmax", -3, |tx, it| Pop::one(it, SortedSet, Back)?.run(tx))
        .keys(1, -2, 1)
        .waits(|it| Pop::one(it, SortedSet, Back).map(Pop::wait)),
    GROUP
        .write("bzpopmin", -3, |tx, it| Pop::one(it, SortedSet, Front)?.run(tx))
        .keys(1, -2, 1)
        .waits(|it| Pop::one(it, SortedSet, Front).map(Pop::wait)),
    GROUP
        .write("zadd", -4, add)
        .differs("Setting the same score again is a write, which `WATCH` notices."),
    GROUP.read("zcard", 2, |tx, it| collections::length(tx, it, SortedSet)),
    GROUP.read("zcount", 4, |tx, it| ranges::count(tx, it, By::Score)),
    GROUP.write("zincrby", 4, add),
    GROUP.read("zlexcount", 4, |tx, it| ranges::count(tx, it, By::Name)),
    GROUP.write("zmpop", -4, |tx, it| Pop::many(&it[1..], SortedSet)?.run(tx)).key_count_at(1),
    GROUP.read("zmscore", -3, |tx, it| collections::get_many(tx, it, SortedSet)),
    GROUP.write("zpopmax", -2, |tx, it| pop(tx, it, Back)),
    GROUP.write("zpopmin", -2, |tx, it| pop(tx, it, Front)),
    GROUP.read("zrandmember", -2, |tx, it| collections::random(tx, it, SortedSet)),
    GROUP.read("zrange", -4, |tx, it| ranges::show(tx, it, None)),
    GROUP.read("zrangebylex", -4, |tx, it| ranges::show(tx, it, Some((By::Name, Front)))),
    GROUP.read("zrangebyscore", -4, |tx, it| ranges::show(tx, it, Some((By::Score, Front)))),
    GROUP.write("zrangestore", -5, ranges::store).keys(1, 2, 1),
    GROUP.read("zrank", 3, |tx, it| rank(tx, it, Front)),
    GROUP.write("zrem", -3, |tx, it| collections::remove(tx, it, SortedSet)),
    GROUP.write("zremrangebylex", 4, |tx, it| ranges::remove(tx, it, By::Name)),
    GROUP.write("zremrangebyrank", 4, |tx, it| ranges::remove(tx, it, By::Rank)),
    GROUP.write("zremrangebyscore", 4, |tx, it| ranges::remove(tx, it, By::Score)),
    GROUP.read("zrevrange", -4, |tx, it| ranges::show(tx, it, Some((By::Rank, Back)))),
    GROUP.read("zrevrangebylex", -4, |tx, it| ranges::show(tx, it, Some((By::Name, Back)))),
    GROUP.read("zrevrangebyscore", -4, |tx, it| ranges::show(tx, it, Some((By::Score, Back)))),
    GROUP.read("zrevrank", 3, |tx, it| rank(tx, it, Back)),
    GROUP.read("zscan", -3, |tx, it| page_of_elements(tx, it, SortedSet)).differs(PAGES),
    GROUP.read("zscore", 3, |tx, it| collections::get(tx, it, SortedSet)),
];

fn add(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut rest = &request[2..];
    let [nx, xx, gt, lt, ch, incr] = flags(&mut rest, ["nx", "xx", "gt", "lt", "ch", "incr"]);
    let incr = incr || is(&request[0], "zincrby");
    let (pairs @ [_, ..], []) = rest.as_chunks() else { return Err(SYNTAX.into()) };
    ensure(!(nx && xx), "ERR XX and NX options at the same time are not compatible")?;
    ensure(
        !(nx && (gt || lt) || gt && lt),
        "ERR GT, LT, and/or NX options at the same time are not compatible",
    )?;
    ensure(!incr || pairs.len() == 1, "ERR INCR option supports a single increment-element pair")?;
    pairs.iter().try_for_each(|[score, _]| double(score).map(drop))?;
    let mut key = tx.open(&request[1], SortedSet)?;
    let mut count = 0;
    for [score, member] in pairs {
        let old = key.get(member).map(|it| score_of(&it));
        let new = double(score)? + old.filter(|_| incr).unwrap_or(0.0);
        if old.map_or(xx, |old| nx || gt && new <= old || lt && new >= old) {
            continue;
        }
        if incr {
            ensure(!new.is_nan(), "ERR resulting score is not a number (NaN)")?;
            key.increment(member.clone(), score_bytes(new))?;
            return Ok(Reply::Double(new));
        }
        count += i64::from(key.insert(member.clone(), score_bytes(new))? || ch && old != Some(new));
    }
    Ok(if incr { Reply::Null } else { Reply::Integer(count) })
}

fn rank(tx: &mut Transaction, request: &Request, from: End) -> Outcome {
    let key = tx.open(&request[1], SortedSet)?;
    let member = &request[2];
    let Some(score) = key.get(member).map(|it| score_of(&it)) else { return Ok(Reply::Null) };
    let rank = key.draft.rank(&|it| (it.score, &it.name) < (score, member));
    Ok(Reply::count(if from == Front { rank } else { key.len() - 1 - rank }))
}

fn pop(tx: &mut Transaction, request: &Request, from: End) -> Outcome {
    let count = pop_count(request)?;
    let popped =
        entries(tx.open(&request[1], SortedSet)?.pop(count.unwrap_or(1), from)?, SortedSet);
    Ok(if count.is_some() { Reply::Pairs(popped) } else { Reply::Array(popped) })
}
