//! A client chooses the pattern, and a naive match of `*a*a*a*b` takes exponential time.
//!
//! This matcher retries only the latest star, and counts its comparisons. Patterns have `*`, `?`, `[a-z]`, `[^a]`
//! and `\`.

use crate::Abort;
use crate::budget::STEP_BYTES;
use crate::budget::TransactionBudget;

/// The comparisons after which a match gives up. That is four times the square of the longest key.
const COMPARISONS: usize = 1 << 20;

/// A match has used up its comparisons.
#[derive(PartialEq, Eq)]
struct TooManyComparisons;

/// The place to which a match returns after a mismatch.
struct LatestStar<'a> {
    /// The pattern after the star.
    pattern: &'a [u8],
    /// The text that the star has not consumed.
    text: &'a [u8],
}

/// Returns true if `text` matches `pattern` within a million comparisons.
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    compare(pattern, text, &mut 0) == Ok(true)
}

impl TransactionBudget {
    /// Matches a key or an element. Only a long match costs steps.
    pub(crate) fn matches(&mut self, pattern: &[u8], text: &[u8]) -> Result<bool, Abort> {
        if pattern == b"*" {
            return Ok(true);
        }
        let mut comparisons = 0;
        let is_match = compare(pattern, text, &mut comparisons)
            .map_err(|TooManyComparisons| Abort::Exhausted)?;
        self.spend_steps(comparisons / STEP_BYTES)?;
        Ok(is_match)
    }
}

/// Returns the bytes with which every match begins.
pub(crate) fn literal_prefix(pattern: &[u8]) -> &[u8] {
    pattern.split(|byte| b"*?[\\".contains(byte)).next().unwrap_or(pattern)
}

fn compare<'a>(
    mut pattern: &'a [u8],
    mut text: &'a [u8],
    comparisons: &mut usize,
) -> Result<bool, TooManyComparisons> {
    // In Redis, not even a star matches the empty text.
    if text.is_empty() {
        return Ok(pattern.is_empty());
    }
    let mut star = None;
    while *comparisons < COMPARISONS {
        *comparisons += 1;
        match (pattern, text) {
            (b"*", _) => return Ok(true),
            ([b'*', rest @ ..], _) => {
                pattern = rest;
                star = Some(LatestStar { pattern, text });
            }
            (_, []) => return Ok(pattern.is_empty()),
            (_, [byte, tail @ ..]) => {
                if let Some(rest) = match_token(pattern, *byte, comparisons) {
                    pattern = rest;
                    text = tail;
                } else if let Some(LatestStar { pattern: after_star, text: [_, unconsumed @ ..] }) =
                    star
                {
                    // The star consumes one more byte, and the match resumes after it.
                    pattern = after_star;
                    text = unconsumed;
                    star = Some(LatestStar { pattern, text });
                } else {
                    return Ok(false);
                }
            }
        }
    }
    Err(TooManyComparisons)
}

/// Returns the pattern after its first token, if that matches `byte`.
fn match_token<'a>(pattern: &'a [u8], byte: u8, comparisons: &mut usize) -> Option<&'a [u8]> {
    let (mut class, is_negated) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', rest @ ..] => (rest, true),
        [b'[', rest @ ..] => (rest, false),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => {
            return (*literal == byte).then_some(rest);
        }
    };
    let mut is_listed = false;
    loop {
        let (one, other, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (is_listed != is_negated).then_some(rest),
            [one, b'-', other, rest @ ..] if *one != b'\\' => (one, other, rest),
            [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (literal, literal, rest),
        };
        is_listed |= (one.min(other)..=one.max(other)).contains(&&byte);
        class = rest;
        *comparisons += 1;
    }
}
