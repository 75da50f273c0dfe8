//! `LCS` finds the longest common subsequence of two strings, by comparing each byte of one with each of the other
//! (Wagner and Fischer, 1974). It pays for all those pairs before it begins, and keeps one bit for each.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply};

use crate::Transaction;
use crate::arguments::{Request, arguments_and_rest, integer, magnitude, word};
use crate::fault::{Outcome, SYNTAX, ensure};

/// The product of the strings' lengths. Redis has the same default.
const LCS_PAIRS_MAX: usize = 1 << 27;

const PAIRS_PER_STEP: usize = 32;

#[derive(Default)]
struct LcsOptions {
    only_length: bool,
    lists_runs: bool,
    with_run_lengths: bool,
    shortest_run: usize,
}

/// Adjacent bytes of the subsequence, with their start in each string.
struct CommonRun {
    left: usize,
    right: usize,
    length: usize,
}

pub(super) fn lcs(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([left_key, right_key], options) = arguments_and_rest(request)?;
    let left = string_of(tx, left_key)?;
    let right = string_of(tx, right_key)?;
    let options = LcsOptions::parse(options)?;
    let pairs = left.len().saturating_mul(right.len());
    if pairs > LCS_PAIRS_MAX {
        return Err(format!(
            "ERR String too long for LCS: the product of the lengths exceeds {LCS_PAIRS_MAX}"
        )
        .into());
    }
    tx.budget.spend_steps((pairs + left.len() + right.len()) / PAIRS_PER_STEP)?;
    tx.budget.check_room(pairs / 8 + right.len() * size_of::<u16>())?;
    let runs = common_runs(&left, &right);
    let length = Reply::count(runs.iter().map(|run| run.length).sum());
    if options.only_length {
        return Ok(length);
    }
    if !options.lists_runs {
        let bytes = runs.iter().rev().flat_map(|run| &left[run.left..][..run.length]);
        return Ok(Reply::Bulk(bytes.copied().collect()));
    }
    let listed = runs.iter().filter(|run| run.length >= options.shortest_run);
    let matches = Reply::Array(listed.map(|run| options.describe(run)).collect());
    Ok(Reply::Map(vec![Reply::bulk("matches"), matches, Reply::bulk("len"), length]))
}

fn string_of(tx: &mut Transaction, key: &[u8]) -> Outcome<Bytes> {
    let mut key = tx.any(key)?;
    ensure(key.kind == Kind::String, "ERR The specified keys must contain string values")?;
    Ok(key.string()?.unwrap_or_default())
}

impl LcsOptions {
    fn parse(mut words: &[Bytes]) -> Outcome<Self> {
        let mut options = Self::default();
        while let Some(option) = words.split_off_first() {
            match word(option, &["len", "idx", "withmatchlen", "minmatchlen"]) {
                Some("len") => options.only_length = true,
                Some("idx") => options.lists_runs = true,
                Some("withmatchlen") => options.with_run_lengths = true,
                Some("minmatchlen") => {
                    let length = integer(words.split_off_first().ok_or(SYNTAX)?)?;
                    options.shortest_run = magnitude(length.max(0));
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        if options.only_length && options.lists_runs {
            return Err("ERR If you want both the length and indexes, please just use IDX.".into());
        }
        Ok(options)
    }

    fn describe(&self, run: &CommonRun) -> Reply {
        let span = |start| Reply::Array([start, start + run.length - 1].map(Reply::count).into());
        let mut parts = vec![span(run.left), span(run.right)];
        if self.with_run_lengths {
            parts.push(Reply::count(run.length));
        }
        Reply::Array(parts)
    }
}

/// Returns the runs from the last to the first. Among equally long subsequences it picks the one that Redis does.
fn common_runs(left: &[u8], right: &[u8]) -> Vec<CommonRun> {
    let skips = left_skips(left, right);
    let mut runs: Vec<CommonRun> = Vec::new();
    let mut left_end = left.len();
    let mut right_end = right.len();
    while left_end > 0 && right_end > 0 {
        let pair = (left_end - 1) * right.len() + right_end - 1;
        if left[left_end - 1] == right[right_end - 1] {
            let adjacent = runs.pop_if(|run| run.left == left_end && run.right == right_end);
            left_end -= 1;
            right_end -= 1;
            let length = 1 + adjacent.map_or(0, |run| run.length);
            runs.push(CommonRun { left: left_end, right: right_end, length });
        } else if skips[pair / 8] & (1 << (pair % 8)) != 0 {
            left_end -= 1;
        } else {
            right_end -= 1;
        }
    }
    runs
}

/// Returns a bit for each pair of prefixes. It is set if dropping the left one's last byte leaves more in common than
/// dropping the right one's.
fn left_skips(left: &[u8], right: &[u8]) -> Vec<u8> {
    let mut skips = vec![0; (left.len() * right.len()).div_ceil(8)];
    // The shorter string has at most the square root of the limit, so its length fits.
    let mut lengths = vec![0_u16; right.len()];
    let mut pair = 0;
    for left_byte in left {
        let mut without_both = 0;
        let mut without_right = 0;
        for (right_byte, length) in right.iter().zip(&mut lengths) {
            let without_left = *length;
            skips[pair / 8] |= u8::from(without_left > without_right) << (pair % 8);
            *length = if left_byte == right_byte {
                without_both + 1
            } else {
                without_left.max(without_right)
            };
            without_both = without_left;
            without_right = *length;
            pair += 1;
        }
    }
    skips
}
