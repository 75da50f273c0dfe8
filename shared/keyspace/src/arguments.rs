//! A request is a list of byte strings, and clients expect Redis's exact error for each one that is invalid.
//!
//! A command first names its arguments, as in `let [key, amount] = arguments(request)?`, and then parses them with
//! the functions here.

use core::ops::Range;

use tombolo_resp::{Bytes, parse_double, parse_integer};

use crate::fault::{CommandFault, NO_FLOAT, NO_INTEGER, Outcome, SYNTAX, ensure, wrong_arity};

/// A command's name and arguments.
pub(crate) type Request = [Bytes];

/// One end of a list or a sorted set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ListEnd {
    Front,
    Back,
}

impl ListEnd {
    pub(crate) const OF_LISTS: [&str; 2] = ["left", "right"];
    pub(crate) const OF_SORTED_SETS: [&str; 2] = ["min", "max"];

    /// Reads one of the two words by which a command names the ends.
    pub(crate) fn parse(argument: &[u8], [front, back]: [&str; 2]) -> Outcome<Self> {
        if is(argument, front) {
            Ok(Self::Front)
        } else if is(argument, back) {
            Ok(Self::Back)
        } else {
            Err(SYNTAX.into())
        }
    }

    /// Returns `count` of `ranks` from this end, after skipping `offset`.
    pub(crate) fn take(self, ranks: Range<usize>, offset: usize, count: usize) -> Range<usize> {
        let near = offset.min(ranks.len());
        let far = offset.saturating_add(count).min(ranks.len());
        match self {
            Self::Front => ranks.start + near..ranks.start + far,
            Self::Back => ranks.end - far..ranks.end - near,
        }
    }
}

/// Returns the command's name as the client spelled it.
pub(crate) fn command_name(request: &Request) -> &[u8] {
    &request[0]
}

/// Returns the arguments of a command that takes exactly `N`.
pub(crate) fn arguments<const N: usize>(request: &Request) -> Outcome<&[Bytes; N]> {
    request[1..].as_array().ok_or_else(|| arity_error(request))
}

/// Returns the first `N` arguments, and those that follow them.
pub(crate) fn arguments_and_rest<const N: usize>(
    request: &Request,
) -> Outcome<(&[Bytes; N], &[Bytes])> {
    request[1..].split_first_chunk().ok_or_else(|| arity_error(request))
}

pub(crate) fn all_arguments(request: &Request) -> &[Bytes] {
    &request[1..]
}

/// Pairs the `rest` of a request, which must be names and values in turn.
pub(crate) fn pairs<'a>(request: &Request, rest: &'a [Bytes]) -> Outcome<&'a [[Bytes; 2]]> {
    match rest.as_chunks() {
        (pairs, []) => Ok(pairs),
        _ => Err(arity_error(request)),
    }
}

pub(crate) fn arity_error(request: &Request) -> CommandFault {
    wrong_arity(command_name(request)).into()
}

/// Returns true if `argument` spells `word` in any case.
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
    while let Some((argument, rest)) = arguments.split_first() {
        let Some(index) = words.iter().position(|word| is(argument, word)) else { break };
        found[index] = true;
        *arguments = rest;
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
    let count = integer(argument)?;
    ensure(count != i64::MIN, error)?;
    Ok(count)
}

pub(crate) fn at_least(least: i64, argument: &[u8], error: &'static str) -> Outcome<usize> {
    let number = parse_integer(argument).ok_or(error)?;
    ensure(number >= least, error)?;
    Ok(magnitude(number))
}

pub(crate) fn key_count(argument: &[u8]) -> Outcome<usize> {
    at_least(1, argument, "ERR numkeys should be greater than 0")
}

/// Reads the optional count after the key of a pop.
pub(crate) fn pop_count(after_key: &[Bytes]) -> Outcome<Option<usize>> {
    match after_key {
        [] => Ok(None),
        [count] => at_least(0, count, "ERR value is out of range, must be positive").map(Some),
        _ => Err(SYNTAX.into()),
    }
}

pub(crate) fn magnitude(number: i64) -> usize {
    usize::try_from(number.unsigned_abs()).unwrap_or(usize::MAX)
}

pub(crate) fn unlimited_if_zero(count: usize) -> usize {
    if count == 0 { usize::MAX } else { count }
}

/// Returns the ranks from `first` to `last`. Negative ones count from the end.
pub(crate) fn ranks(first: i64, last: i64, len: usize) -> Range<usize> {
    let start = if first < 0 { len.saturating_sub(magnitude(first)) } else { magnitude(first) };
    let end = if last < 0 {
        len.saturating_sub(magnitude(last) - 1)
    } else {
        magnitude(last).saturating_add(1).min(len)
    };
    start.min(end)..end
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
