//! A range of a sorted set is given by rank, score or name. Each becomes ranks in logarithmic time.

use core::cmp::Ordering;
use core::ops::Range;

use tombolo_datatypes::redis::Kind::SortedSet;
use tombolo_datatypes::redis::{Draft, Element};
use tombolo_resp::{Bytes, Reply};

use super::collections::{entries, names};
use crate::Transaction;
use crate::arguments::{End, Request, integer, ranks, word};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;

const OPTIONS: [&str; 5] = ["withscores", "limit", "rev", "byscore", "bylex"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum By {
    Rank,
    Score,
    Name,
}

/// A place between two elements. The ordering says on which side an equal element lies.
enum Bound<'a> {
    Least,
    Greatest,
    Score(f64, Ordering),
    Name(&'a [u8], Ordering),
}

impl<'a> Bound<'a> {
    /// `inside` is the side of the bound on which the range lies.
    fn parse(argument: &'a [u8], by: By, inside: Ordering) -> Outcome<Self> {
        Ok(match (by, argument) {
            (By::Score, [b'(', text @ ..]) => Self::Score(score(text)?, inside.reverse()),
            (By::Score, text) => Self::Score(score(text)?, inside),
            (_, b"-") => Self::Least,
            (_, b"+") => Self::Greatest,
            (_, [b'(', name @ ..]) => Self::Name(name, inside.reverse()),
            (_, [b'[', name @ ..]) => Self::Name(name, inside),
            _ => return Err("ERR min or max not valid string range item".into()),
        })
    }

    fn rank(&self, draft: &mut Draft) -> usize {
        draft.rank(&|it| match *self {
            Self::Least => false,
            Self::Greatest => true,
            Self::Score(score, tie) => (it.score, tie) < (score, Ordering::Equal),
            Self::Name(name, tie) => (&*it.name, tie) < (name, Ordering::Equal),
        })
    }
}

/// Unlike a score, a bound may be empty, begin with spaces, or overflow.
fn score(text: &[u8]) -> Outcome<f64> {
    let text = if text.is_empty() { b"0" } else { text.trim_ascii_start() };
    let score = str::from_utf8(text).ok().and_then(|it| it.parse::<f64>().ok());
    Ok(score.filter(|it| !it.is_nan()).ok_or("ERR min or max is not a float")?)
}

/// Reads a key and two bounds, the first of which is nearer to `from`.
fn locate<'a>(
    tx: &'a mut Transaction,
    arguments: &[Bytes],
    by: By,
    from: End,
) -> Outcome<(OpenKey<'a>, Range<usize>)> {
    let near = &arguments[1];
    let far = &arguments[2];
    if by == By::Rank {
        let first = integer(near)?;
        let last = integer(far)?;
        let key = tx.open(&arguments[0], SortedSet)?;
        let len = key.len();
        let ranks = ranks(first, last, key.len());
        return Ok((key, from.take(0..len, ranks.start, ranks.len())));
    }
    let (min, max) = if from == End::Front { (near, far) } else { (far, near) };
    let bounds =
        [Bound::parse(min, by, Ordering::Greater)?, Bound::parse(max, by, Ordering::Less)?];
    let key = tx.open(&arguments[0], SortedSet)?;
    let [start, end] = bounds.map(|it| it.rank(key.draft));
    Ok((key, start..end.max(start)))
}

/// Returns the elements, and whether to show their scores. `fixed` holds what the command's name says.
fn select(
    tx: &mut Transaction,
    arguments: &[Bytes],
    fixed: Option<(By, End)>,
    words: &[&'static str],
) -> Outcome<(Vec<Element>, bool)> {
    let (mut by, mut from) = fixed.unzip();
    let mut has_scores = false;
    let mut limit = [0, -1];
    let mut options = arguments[3..].iter();
    while let Some(option) = options.next() {
        match word(option, words) {
            Some("withscores") => has_scores = true,
            Some("limit") => {
                let (offset, count) = options.next().zip(options.next()).ok_or(SYNTAX)?;
                limit = [integer(offset)?, integer(count)?];
            }
            Some("rev") if from.is_none() => from = Some(End::Back),
            Some("byscore") if by.is_none() => by = Some(By::Score),
            Some("bylex") if by.is_none() => by = Some(By::Name),
            _ => return Err(SYNTAX.into()),
        }
    }
    let by = by.unwrap_or(By::Rank);
    let from = from.unwrap_or(End::Front);
    ensure(
        by != By::Rank || limit[1] == -1,
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
    )?;
    ensure(
        by != By::Name || !has_scores,
        "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
    )?;
    let (mut key, ranks) = locate(tx, arguments, by, from)?;
    let [offset, count] = limit.map(|it| usize::try_from(it).unwrap_or(usize::MAX));
    let ranks = if by == By::Rank { ranks } else { from.take(ranks, offset, count) };
    Ok((key.elements(ranks, from)?, has_scores))
}

pub(super) fn show(tx: &mut Transaction, request: &Request, fixed: Option<(By, End)>) -> Outcome {
    let (found, has_scores) = select(tx, &request[1..], fixed, &OPTIONS)?;
    Ok(if has_scores {
        Reply::Pairs(entries(found, SortedSet))
    } else {
        Reply::Array(names(found))
    })
}

pub(super) fn store(tx: &mut Transaction, request: &Request) -> Outcome {
    let (found, _) = select(tx, &request[2..], None, &OPTIONS[1..])?;
    tx.replace(&request[1], SortedSet, found)
}

pub(super) fn count(tx: &mut Transaction, request: &Request, by: By) -> Outcome {
    Ok(Reply::count(locate(tx, &request[1..], by, End::Front)?.1.len()))
}

pub(super) fn remove(tx: &mut Transaction, request: &Request, by: By) -> Outcome {
    let (mut key, ranks) = locate(tx, &request[1..], by, End::Front)?;
    Ok(Reply::count(key.drain(ranks, End::Front)?.len()))
}
