//! Patterns have `*`, `?`, `[a-z]`, `[^a]` and `\`. Only the latest star is retried, so no match takes exponential time.

use crate::budget::STEP_BYTES;
use crate::{Abort, Limits};

/// The comparisons after which a match gives up. That is four times the square of the longest key.
const COMPARISONS: usize = 1 << 20;

/// True if `text` matches `pattern` within a million comparisons.
pub fn matches(pattern: &[u8], text: &[u8]) -> bool {
    compare(pattern, text, &mut 0) == Some(true)
}

impl Limits {
    /// Matches a key or an element. Only a long match costs steps.
    pub(crate) fn matches(&mut self, pattern: &[u8], text: &[u8]) -> Result<bool, Abort> {
        let mut work = 0;
        let is_match =
            pattern == b"*" || compare(pattern, text, &mut work).ok_or(Abort::Exhausted)?;
        self.spend_steps(work / STEP_BYTES)?;
        Ok(is_match)
    }
}

/// Returns the bytes with which every match begins.
pub(crate) fn literal_prefix(pattern: &[u8]) -> &[u8] {
    pattern.split(|byte| b"*?[\\".contains(byte)).next().unwrap_or(pattern)
}

fn compare(mut pattern: &[u8], mut text: &[u8], work: &mut usize) -> Option<bool> {
    // In Redis, not even a star matches the empty text.
    if text.is_empty() {
        return Some(pattern.is_empty());
    }
    let mut star = None;
    while *work < COMPARISONS {
        *work += 1;
        match (pattern, text) {
            (b"*", _) => return Some(true),
            ([b'*', rest @ ..], _) => (pattern, star) = (rest, Some((rest, text))),
            (_, []) => return Some(pattern.is_empty()),
            (_, [byte, tail @ ..]) => match (token(pattern, *byte, work), star) {
                (Some(rest), _) => (pattern, text) = (rest, tail),
                (None, Some((rest, [_, tail @ ..]))) => {
                    (pattern, text, star) = (rest, tail, Some((rest, tail)));
                }
                (None, _) => return Some(false),
            },
        }
    }
    None
}

/// Returns the pattern after its first token, if that matches `byte`.
fn token<'a>(pattern: &'a [u8], byte: u8, work: &mut usize) -> Option<&'a [u8]> {
    let (mut class, is_negated) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', rest @ ..] => (rest, true),
        [b'[', rest @ ..] => (rest, false),
        [b'\\', own, rest @ ..] | [own, rest @ ..] => return (*own == byte).then_some(rest),
    };
    let mut is_listed = false;
    loop {
        let (one, other, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (is_listed != is_negated).then_some(rest),
            [one, b'-', other, rest @ ..] if *one != b'\\' => (one, other, rest),
            [b'\\', own, rest @ ..] | [own, rest @ ..] => (own, own, rest),
        };
        is_listed |= (one.min(other)..=one.max(other)).contains(&&byte);
        (class, *work) = (rest, *work + 1);
    }
}
