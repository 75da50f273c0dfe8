//! A range of a sorted set is given by rank (`0 -1`), by score (`(1 +inf`) or by name (`[a (c`).
//!
//! Each form first becomes ranks, in logarithmic time. Reading, counting and removing then work alike.

use core::cmp::Ordering;
use core::ops::Range;

use tombolo_datatypes::redis::Kind::SortedSet;
use tombolo_datatypes::redis::{Draft, Element};
use tombolo_resp::{Bytes, Reply};

use super::collections::{entries, names};
use crate::arguments::{ListEnd, Request, arguments, arguments_and_rest, integer, ranks, word};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;
use crate::{EventClass, Transaction};

const READ_OPTIONS: &[&str] = &["withscores", "limit", "rev", "byscore", "bylex"];
const STORE_OPTIONS: &[&str] = &["limit", "rev", "byscore", "bylex"];
/// The count of a range without `LIMIT`.
const UNLIMITED: i64 = -1;

/// The form of a range's bounds.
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
    /// Reads a bound. `inside` is the side of the bound on which the range lies.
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

    /// Returns the number of members before the bound.
    fn rank(&self, draft: &mut Draft) -> usize {
        draft.rank(&|member| match *self {
            Self::Least => false,
            Self::Greatest => true,
            Self::Score(score, tie) => (member.score, tie) < (score, Ordering::Equal),
            Self::Name(name, tie) => (&*member.name, tie) < (name, Ordering::Equal),
        })
    }
}

/// Reads the score of a bound. Unlike a member's score, it may be empty, begin with spaces, or overflow.
fn score(text: &[u8]) -> Outcome<f64> {
    let text = if text.is_empty() { b"0" } else { text.trim_ascii_start() };
    match str::from_utf8(text).map(str::parse::<f64>) {
        Ok(Ok(score)) if !score.is_nan() => Ok(score),
        _ => Err("ERR min or max is not a float".into()),
    }
}

/// Opens a sorted set, and returns the ranks between two bounds. `near` is the bound nearer to `from`.
fn locate<'a>(
    tx: &'a mut Transaction,
    [key, near, far]: &[Bytes; 3],
    by: By,
    from: ListEnd,
) -> Outcome<(OpenKey<'a>, Range<usize>)> {
    if by == By::Rank {
        let first = integer(near)?;
        let last = integer(far)?;
        let set = tx.open(key, SortedSet)?;
        let distances = ranks(first, last, set.len());
        let ranks = from.take(0..set.len(), distances.start, distances.len());
        return Ok((set, ranks));
    }
    let (min, max) = if from == ListEnd::Front { (near, far) } else { (far, near) };
    let min = Bound::parse(min, by, Ordering::Greater)?;
    let max = Bound::parse(max, by, Ordering::Less)?;
    let set = tx.open(key, SortedSet)?;
    let start = min.rank(set.draft);
    let end = max.rank(set.draft).max(start);
    Ok((set, start..end))
}

/// The options of a range. A command's name may fix `by` and `from`, and then no option may set them again.
struct RangeOptions {
    by: Option<By>,
    from: Option<ListEnd>,
    with_scores: bool,
    offset: i64,
    count: i64,
}

impl RangeOptions {
    const NONE: Self =
        Self { by: None, from: None, with_scores: false, offset: 0, count: UNLIMITED };

    /// Adds the options of a request, which must be among `allowed`.
    fn parse(mut self, options: &[Bytes], allowed: &[&'static str]) -> Outcome<Self> {
        let mut options = options.iter();
        while let Some(option) = options.next() {
            match word(option, allowed) {
                Some("withscores") => self.with_scores = true,
                Some("limit") => {
                    let offset = options.next().ok_or(SYNTAX)?;
                    let count = options.next().ok_or(SYNTAX)?;
                    self.offset = integer(offset)?;
                    self.count = integer(count)?;
                }
                Some("rev") if self.from.is_none() => self.from = Some(ListEnd::Back),
                Some("byscore") if self.by.is_none() => self.by = Some(By::Score),
                Some("bylex") if self.by.is_none() => self.by = Some(By::Name),
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(self)
    }

    fn select(&self, tx: &mut Transaction, key_and_bounds: &[Bytes; 3]) -> Outcome<Vec<Element>> {
        let by = self.by.unwrap_or(By::Rank);
        let from = self.from.unwrap_or(ListEnd::Front);
        ensure(
            by != By::Rank || self.count == UNLIMITED,
            "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
        )?;
        ensure(
            by != By::Name || !self.with_scores,
            "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
        )?;
        let (mut set, mut ranks) = locate(tx, key_and_bounds, by, from)?;
        if by != By::Rank {
            // A negative offset skips all members, and a negative count takes all.
            let offset = usize::try_from(self.offset).unwrap_or(usize::MAX);
            let count = usize::try_from(self.count).unwrap_or(usize::MAX);
            ranks = from.take(ranks, offset, count);
        }
        set.elements(ranks, from)
    }
}

pub(super) fn zrange(tx: &mut Transaction, request: &Request) -> Outcome {
    read_with(tx, request, RangeOptions::NONE)
}

/// Runs a command whose name fixes the form and the direction, such as `ZREVRANGEBYSCORE`.
pub(super) fn read(tx: &mut Transaction, request: &Request, by: By, from: ListEnd) -> Outcome {
    read_with(tx, request, RangeOptions { by: Some(by), from: Some(from), ..RangeOptions::NONE })
}

fn read_with(tx: &mut Transaction, request: &Request, fixed: RangeOptions) -> Outcome {
    let (key_and_bounds, options) = arguments_and_rest(request)?;
    let options = fixed.parse(options, READ_OPTIONS)?;
    let members = options.select(tx, key_and_bounds)?;
    if options.with_scores {
        return Ok(Reply::Pairs(entries(members, SortedSet)));
    }
    Ok(Reply::Array(names(members)))
}

pub(super) fn zrangestore(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([destination, key_and_bounds @ ..], options) = arguments_and_rest::<4>(request)?;
    let members = RangeOptions::NONE.parse(options, STORE_OPTIONS)?.select(tx, key_and_bounds)?;
    let reply = tx.replace(destination, SortedSet, members)?;
    tx.notify_stored(EventClass::SortedSet, "zrangestore", destination)?;
    Ok(reply)
}

pub(super) fn count(tx: &mut Transaction, request: &Request, by: By) -> Outcome {
    let (_, ranks) = locate(tx, arguments(request)?, by, ListEnd::Front)?;
    Ok(Reply::count(ranks.len()))
}

pub(super) fn remove(tx: &mut Transaction, request: &Request, by: By) -> Outcome {
    let key_and_bounds @ [key, ..] = arguments::<3>(request)?;
    let (mut set, ranks) = locate(tx, key_and_bounds, by, ListEnd::Front)?;
    set.retain(&[0..ranks.start, ranks.end..set.len()])?;
    if !ranks.is_empty() {
        let event = match by {
            By::Rank => "zremrangebyrank",
            By::Score => "zremrangebyscore",
            By::Name => "zremrangebylex",
        };
        tx.notify(EventClass::SortedSet, event, key)?;
    }
    Ok(Reply::count(ranks.len()))
}
