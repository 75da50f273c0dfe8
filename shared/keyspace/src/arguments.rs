//! Arguments are read with the errors of Redis.

use core::ops::Range;

use tombolo_resp::{Bytes, parse_double, parse_integer};

use crate::fault::{NO_FLOAT, NO_INTEGER, Outcome, SYNTAX, ensure};

/// A command's name and arguments.
pub(crate) type Request = [Bytes];

/// One end of a list or a sorted set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Front,
    Back,
}

impl End {
    pub(crate) const OF_LISTS: [&str; 2] = ["left", "right"];

    pub(crate) fn parse(argument: &[u8], words: [&'static str; 2]) -> Outcome<Self> {
        Ok(if word(argument, &words).ok_or(SYNTAX)? == words[0] { Self::Front } else { Self::Back })
    }

    /// Returns `count` of `ranks` from this end, after skipping `offset`.
    pub(crate) fn take(self, ranks: Range<usize>, offset: usize, count: usize) -> Range<usize> {
        let [near, far] = [offset, offset.saturating_add(count)].map(|it| it.min(ranks.len()));
        match self {
            Self::Front => ranks.start + near..ranks.start + far,
            Self::Back => ranks.end - far..ranks.end - near,
        }
    }
}

pub(crate) fn is(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}

/// Returns the word that `argument` spells in any case.
pub(crate) fn word(argument: &[u8], words: &[&'static str]) -> Option<&'static str> {
    words.iter().copied().find(|word| is(argument, word))
}

/// Takes leading `words` from `arguments`, and tells which of them occur.
pub(crate) fn flags<const N: usize>(arguments: &mut &[Bytes], words: [&str; N]) -> [bool; N] {
    let mut found = [false; N];
    while let Some(at) = arguments.first().and_then(|it| words.iter().position(|word| is(it, word)))
    {
        (found[at], *arguments) = (true, &arguments[1..]);
    }
    found
}

pub(crate) fn integer(argument: &[u8]) -> Outcome<i64> {
    Ok(parse_integer(argument).ok_or(NO_INTEGER)?)
}

pub(crate) fn double(argument: &[u8]) -> Outcome<f64> {
    Ok(parse_double(argument).ok_or(NO_FLOAT)?)
}

/// Reads an integer that can be negated.
pub(crate) fn signed_count(argument: &[u8]) -> Outcome<i64> {
    let error = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807";
    Ok(Some(integer(argument)?).filter(|it| *it != i64::MIN).ok_or(error)?)
}

pub(crate) fn at_least(least: i64, argument: &[u8], error: &'static str) -> Outcome<usize> {
    Ok(magnitude(parse_integer(argument).filter(|it| *it >= least).ok_or(error)?))
}

pub(crate) fn key_count(argument: &[u8]) -> Outcome<usize> {
    at_least(1, argument, "ERR numkeys should be greater than 0")
}

/// Reads the optional count after the key of a pop.
pub(crate) fn pop_count(request: &Request) -> Outcome<Option<usize>> {
    ensure(request.len() <= 3, SYNTAX)?;
    request
        .get(2)
        .map(|it| at_least(0, it, "ERR value is out of range, must be positive"))
        .transpose()
}

pub(crate) fn magnitude(number: i64) -> usize {
    usize::try_from(number.unsigned_abs()).unwrap_or(usize::MAX)
}

pub(crate) fn unlimited_if_zero(count: usize) -> usize {
    if count == 0 { usize::MAX } else { count }
}

/// Returns the ranks from `first` to `last`. Negative ones count from the end.
pub(crate) fn ranks(first: i64, last: i64, len: usize) -> Range<usize> {
    let rank =
        |at| if at < 0 { len.checked_sub(magnitude(at)) } else { Some(magnitude(at).min(len)) };
    let end = rank(last).map_or(0, |last| len.min(last + 1));
    rank(first).unwrap_or(0).min(end)..end
}

/// Reads a timeout in seconds. Zero means none.
#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
pub(crate) fn timeout_ms(argument: &[u8]) -> Outcome<Option<u64>> {
    let seconds = parse_double(argument).ok_or("ERR timeout is not a float or out of range")?;
    let ms = (seconds * 1000.0).ceil() as i64;
    // Redis 7.0 says the same of an overflow.
    ensure((0..i64::MAX).contains(&ms), "ERR timeout is negative")?;
    Ok((ms > 0).then_some(ms.cast_unsigned()))
}
