//! These commands read and write sorted sets. No score is ever NaN.

use tombolo_datatypes::redis::Kind::SortedSet;
use tombolo_datatypes::redis::{score_bytes, score_of};
use tombolo_resp::{Bytes, Reply};

use super::collections::{self, entries};
use super::conditions::UpdateConditions;
use super::element_scans::{PAGES, page_of_elements};
use super::pops::Pop;
use super::ranges::{self, By};
use super::sorted_set_algebra::SetOperator::{Difference, Intersection, Union};
use super::sorted_set_algebra::{show, store, zintercard};
use crate::arguments::ListEnd::{self, Back, Front};
use crate::arguments::{Request, arguments, arguments_and_rest, double, flags, pop_count};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Sorted sets");

pub(super) const COMMANDS: &[Command] = &[
    SECTION
        .write("bzmpop", -5, |tx, request| Pop::many_timed(request, SortedSet)?.run(tx))
        .key_count_at(2)
        .waits(|request| Pop::many_timed(request, SortedSet).map(Pop::wait)),
    SECTION
        .write("bzpopmax", -3, |tx, request| Pop::one(request, SortedSet, Back)?.run(tx))
        .keys(KeyArguments::AllButLast)
        .waits(|request| Pop::one(request, SortedSet, Back).map(Pop::wait)),
    SECTION
        .write("bzpopmin", -3, |tx, request| Pop::one(request, SortedSet, Front)?.run(tx))
        .keys(KeyArguments::AllButLast)
        .waits(|request| Pop::one(request, SortedSet, Front).map(Pop::wait)),
    SECTION
        .write("zadd", -4, zadd)
        .differs("Setting the same score again is a write, which `WATCH` notices."),
    SECTION.read("zcard", 2, |tx, request| collections::length(tx, request, SortedSet)),
    SECTION.read("zcount", 4, |tx, request| ranges::count(tx, request, By::Score)),
    SECTION.read("zdiff", -3, |tx, request| show(tx, request, Difference)).key_count_at(1),
    SECTION
        .write("zdiffstore", -4, |tx, request| store(tx, request, Difference))
        .keys(KeyArguments::FirstAndCounted),
    SECTION.write("zincrby", 4, zincrby),
    SECTION.read("zinter", -3, |tx, request| show(tx, request, Intersection)).key_count_at(1),
    SECTION.read("zintercard", -3, zintercard).key_count_at(1),
    SECTION
        .write("zinterstore", -4, |tx, request| store(tx, request, Intersection))
        .keys(KeyArguments::FirstAndCounted),
    SECTION.read("zlexcount", 4, |tx, request| ranges::count(tx, request, By::Name)),
    SECTION
        .write("zmpop", -4, |tx, request| Pop::many(request, SortedSet)?.run(tx))
        .key_count_at(1),
    SECTION.read("zmscore", -3, |tx, request| collections::get_many(tx, request, SortedSet)),
    SECTION.write("zpopmax", -2, |tx, request| pop(tx, request, Back)),
    SECTION.write("zpopmin", -2, |tx, request| pop(tx, request, Front)),
    SECTION.read("zrandmember", -2, |tx, request| collections::random(tx, request, SortedSet)),
    SECTION.read("zrange", -4, ranges::zrange),
    SECTION.read("zrangebylex", -4, |tx, request| ranges::read(tx, request, By::Name, Front)),
    SECTION.read("zrangebyscore", -4, |tx, request| ranges::read(tx, request, By::Score, Front)),
    SECTION.write("zrangestore", -5, ranges::zrangestore).keys(KeyArguments::FirstTwo),
    SECTION.read("zrank", 3, |tx, request| rank(tx, request, Front)),
    SECTION.write("zrem", -3, |tx, request| collections::remove(tx, request, SortedSet)),
    SECTION.write("zremrangebylex", 4, |tx, request| ranges::remove(tx, request, By::Name)),
    SECTION.write("zremrangebyrank", 4, |tx, request| ranges::remove(tx, request, By::Rank)),
    SECTION.write("zremrangebyscore", 4, |tx, request| ranges::remove(tx, request, By::Score)),
    SECTION.read("zrevrange", -4, |tx, request| ranges::read(tx, request, By::Rank, Back)),
    SECTION.read("zrevrangebylex", -4, |tx, request| ranges::read(tx, request, By::Name, Back)),
    SECTION.read("zrevrangebyscore", -4, |tx, request| ranges::read(tx, request, By::Score, Back)),
    SECTION.read("zrevrank", 3, |tx, request| rank(tx, request, Back)),
    SECTION
        .read("zscan", -3, |tx, request| page_of_elements(tx, request, SortedSet))
        .differs(PAGES),
    SECTION.read("zscore", 3, |tx, request| collections::get(tx, request, SortedSet)),
    SECTION.read("zunion", -3, |tx, request| show(tx, request, Union)).key_count_at(1),
    SECTION
        .write("zunionstore", -4, |tx, request| store(tx, request, Union))
        .keys(KeyArguments::FirstAndCounted),
];

/// The arguments of `ZADD`.
struct ScoreUpdate<'a> {
    key: &'a Bytes,
    conditions: UpdateConditions,
    /// `CH`: the reply also counts the members whose score has changed.
    counts_changes: bool,
    /// `INCR`: the score is added to the present one.
    is_increment: bool,
    scores_and_members: &'a [[Bytes; 2]],
}

impl<'a> ScoreUpdate<'a> {
    fn parse(request: &'a Request) -> Outcome<Self> {
        let ([key], mut rest) = arguments_and_rest(request)?;
        let [if_absent, if_present, if_greater, if_less, counts_changes, is_increment] =
            flags(&mut rest, ["nx", "xx", "gt", "lt", "ch", "incr"]);
        let conditions = UpdateConditions { if_absent, if_present, if_greater, if_less };
        let (scores_and_members, unpaired) = rest.as_chunks();
        ensure(!scores_and_members.is_empty() && unpaired.is_empty(), SYNTAX)?;
        if if_absent && if_present {
            return Err("ERR XX and NX options at the same time are not compatible".into());
        }
        if (if_absent && conditions.compares()) || (if_greater && if_less) {
            return Err("ERR GT, LT, and/or NX options at the same time are not compatible".into());
        }
        Ok(Self { key, conditions, counts_changes, is_increment, scores_and_members })
    }

    fn allows(&self, old: Option<f64>, new: f64) -> bool {
        match old {
            Some(old) => self.conditions.allow_replacing(old, new),
            None => !self.conditions.if_present,
        }
    }

    fn set_scores(&self, tx: &mut Transaction) -> Outcome {
        // An invalid score must fail the command before its first write.
        for [score, _] in self.scores_and_members {
            double(score)?;
        }
        let mut set = tx.open(self.key, SortedSet)?;
        let mut count = 0;
        let mut has_changed = false;
        for [score, member] in self.scores_and_members {
            let old = set.get(member).map(|stored| score_of(&stored));
            // Adding zero turns -0 into 0.
            let new = double(score)? + 0.0;
            if !self.allows(old, new) {
                continue;
            }
            let is_added = set.insert(member.clone(), score_bytes(new))?;
            has_changed |= old != Some(new);
            if is_added || (self.counts_changes && old != Some(new)) {
                count += 1;
            }
        }
        if has_changed {
            tx.notify(EventClass::SortedSet, "zadd", self.key)?;
        }
        Ok(Reply::Integer(count))
    }

    fn increment(&self, tx: &mut Transaction) -> Outcome {
        let [[amount, member]] = self.scores_and_members else {
            return Err("ERR INCR option supports a single increment-element pair".into());
        };
        let amount = double(amount)?;
        let mut set = tx.open(self.key, SortedSet)?;
        let old = set.get(member).map(|stored| score_of(&stored));
        let new = amount + old.unwrap_or(0.0);
        if !self.allows(old, new) {
            return Ok(Reply::Null);
        }
        ensure(!new.is_nan(), "ERR resulting score is not a number (NaN)")?;
        set.increment(member.clone(), score_bytes(new))?;
        if old != Some(new) {
            tx.notify(EventClass::SortedSet, "zincr", self.key)?;
        }
        Ok(Reply::Double(new))
    }
}

fn zadd(tx: &mut Transaction, request: &Request) -> Outcome {
    let update = ScoreUpdate::parse(request)?;
    if update.is_increment { update.increment(tx) } else { update.set_scores(tx) }
}

/// Redis reads this command like `ZADD`, so an option in place of the amount is a syntax error.
fn zincrby(tx: &mut Transaction, request: &Request) -> Outcome {
    ScoreUpdate::parse(request)?.increment(tx)
}

fn rank(tx: &mut Transaction, request: &Request, from: ListEnd) -> Outcome {
    let [key, member] = arguments(request)?;
    let set = tx.open(key, SortedSet)?;
    let Some(stored) = set.get(member) else { return Ok(Reply::Null) };
    let score = score_of(&stored);
    let rank = set.draft.rank(&|other| (other.score, &other.name) < (score, member));
    Ok(Reply::count(if from == Front { rank } else { set.len() - 1 - rank }))
}

fn pop(tx: &mut Transaction, request: &Request, from: ListEnd) -> Outcome {
    let ([key], rest) = arguments_and_rest(request)?;
    let count = pop_count(rest)?;
    tx.record_pop(key, SortedSet)?;
    let popped = tx.open(key, SortedSet)?.pop(count.unwrap_or(1), from)?;
    if !popped.is_empty() {
        tx.notify_pop(SortedSet, from, key)?;
    }
    let replies = entries(popped, SortedSet);
    Ok(if count.is_some() { Reply::Pairs(replies) } else { Reply::Array(replies) })
}
