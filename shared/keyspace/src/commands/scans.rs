//! Scans visit the keys of a database, or the elements of a collection.
//!
//! A cursor over keys stands for the last row of its page. A cursor over elements is a bucket of their names' hashes.
//! Either way, a full scan returns exactly once what exists throughout.

use tombolo_datatypes::redis::{Draft, Kind, key_bytes, key_prefix};
use tombolo_replication::Key;
use tombolo_resp::{Bytes, Reply, format_double};

use crate::arguments::{Request, integer, is, magnitude, word};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::glob::literal_prefix;
use crate::random::Random;
use crate::{Limits, Transaction};

pub(super) const PAGES: &str = "A scan has at most 32 pages, and each visits the whole collection.";
const NO_CURSOR: &str = "ERR invalid cursor";

const BUCKETS: usize = 32;
/// A collection of this size comes in one page.
const PAGE_ELEMENTS: usize = 128;
/// This many deleted rows fill a page as much as one key.
const ROWS_PER_KEY: usize = 100;
const RANDOM_KEYS: usize = 1000;

type Visit<'a> = &'a mut dyn FnMut(&Key, &Draft, &mut Limits) -> Outcome<()>;

struct Options<'a> {
    pattern: &'a [u8],
    count: usize,
    kind: Option<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn parse(arguments: &'a [Bytes], words: &[&'static str]) -> Outcome<Self> {
        let mut options = Self { pattern: b"*", count: 10, kind: None };
        for pair in arguments.chunks(2) {
            match word(&pair[0], words).zip(pair.get(1)).ok_or(SYNTAX)? {
                ("match", pattern) => options.pattern = pattern,
                ("type", kind) => options.kind = Some(kind),
                (_, count) => options.count = magnitude(integer(count)?.max(0)),
            }
            ensure(options.count > 0, SYNTAX)?;
        }
        Ok(options)
    }
}

/// Visits about `count` existing keys, with the transaction's writes. Returns the last row, unless none follows it.
fn walk(
    tx: &mut Transaction,
    prefix: &str,
    after: Option<&Key>,
    count: usize,
    visit: Visit,
) -> Outcome<Option<Key>> {
    let mut room = count.saturating_mul(ROWS_PER_KEY);
    let mut last = None;
    let mut has_more = false;
    let mut outcome = Ok(());
    tx.store.scan(prefix, after, &mut |key, state| {
        has_more = room == 0;
        if !has_more {
            let draft = Draft::new(Some(state), tx.now_ms);
            if !draft.is_empty() && !tx.drafts.contains_key(key) {
                outcome = visit(key, &draft, &mut tx.budget);
            }
            room = room.saturating_sub(if draft.is_empty() { 1 } else { ROWS_PER_KEY });
            last = (room == 0).then(|| key.clone());
        }
        !has_more && outcome.is_ok()
    })?;
    outcome?;
    let last = last.filter(|_| has_more);
    tx.budget.spend_steps(tx.drafts.len())?;
    for (key, draft) in &tx.drafts {
        let is_on_page = after < Some(key) && last.as_ref().is_none_or(|last| key <= last);
        if is_on_page && !draft.is_empty() && key.as_str().starts_with(prefix) {
            visit(key, draft, &mut tx.budget)?;
        }
    }
    Ok(last)
}

fn matching(
    tx: &mut Transaction,
    options: &Options,
    after: Option<&Key>,
) -> Outcome<(Vec<Reply>, Option<Key>)> {
    let mut found = Vec::new();
    let mut bytes = 0;
    let prefix = key_prefix(literal_prefix(options.pattern));
    let last = walk(tx, prefix, after, options.count, &mut |key, draft, budget| {
        let key = key_bytes(key.as_str());
        let has_kind =
            options.kind.zip(draft.kind()).is_none_or(|(name, own)| is(name, own.name()));
        if has_kind && budget.matches(options.pattern, &key)? {
            bytes += size_of::<Reply>() + key.len();
            budget.check_room(bytes)?;
            found.push(Reply::bulk(key));
        }
        Ok(())
    })?;
    Ok((found, last))
}

pub(super) fn keys(tx: &mut Transaction, request: &Request) -> Outcome {
    let options = Options { pattern: &request[1], count: usize::MAX, kind: None };
    Ok(Reply::Array(matching(tx, &options, None)?.0))
}

pub(super) fn page_of_keys(tx: &mut Transaction, request: &Request) -> Outcome {
    let cursor = cursor(&request[1])?;
    let options = Options::parse(&request[2..], &["match", "count", "type"])?;
    let after = (cursor != 0).then(|| tx.store.load_cursor(cursor).ok_or(NO_CURSOR)).transpose()?;
    let (found, last) = matching(tx, &options, after.as_ref())?;
    Ok(page(last.map_or(0, |last| tx.store.save_cursor(last)), found))
}

pub(super) fn size(tx: &mut Transaction, _: &Request) -> Outcome {
    let mut count = 0;
    walk(tx, "", None, usize::MAX, &mut |_, _, _| {
        count += 1;
        Ok(())
    })?;
    Ok(Reply::Integer(count))
}

pub(super) fn random_key(tx: &mut Transaction, _: &Request) -> Outcome {
    let mut keys = Vec::new();
    let mut after = None;
    loop {
        after = walk(tx, "", after.as_ref(), RANDOM_KEYS, &mut |key, _, _| {
            keys.push(key.clone());
            Ok(())
        })?;
        if after.is_none() || !keys.is_empty() {
            let key = keys.get(tx.random.below(keys.len()));
            return Ok(key.map_or(Reply::Null, |key| Reply::bulk(key_bytes(key.as_str()))));
        }
    }
}

pub(super) fn flush(tx: &mut Transaction, request: &Request) -> Outcome {
    let is_mode = |it: &Bytes| is(it, "sync") || is(it, "async");
    ensure(request.len() <= 2 && request.get(1).is_none_or(is_mode), SYNTAX)?;
    let mut deleted = Vec::new();
    walk(tx, "", None, usize::MAX, &mut |key, draft, budget| {
        budget.spend_bytes(size_of::<Draft>() + key.as_str().len())?;
        let mut draft = Box::new(draft.clone());
        draft.delete();
        deleted.push((key.clone(), draft));
        Ok(())
    })?;
    for (key, draft) in deleted {
        tx.save(&key);
        tx.drafts.insert(key, draft);
    }
    Ok(Reply::OK)
}

pub(super) fn page_of_elements(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let start = usize::try_from(cursor(&request[2])?).unwrap_or(BUCKETS);
    let key = tx.open(&request[1], kind)?;
    let mut found = Vec::new();
    if key.is_empty() {
        return Ok(page(0, found));
    }
    let options = Options::parse(&request[3..], &["match", "count"])?;
    let width = options.count.max(PAGE_ELEMENTS).saturating_mul(BUCKETS) / key.len();
    let buckets = start..start.saturating_add(width.max(1)).min(BUCKETS);
    for element in key.draft.range(0..usize::MAX) {
        key.budget.visit(&element.name)?;
        if buckets.contains(&bucket(&element.name))
            && key.budget.matches(options.pattern, &element.name)?
        {
            key.budget.check_room(size_of_val(&found[..]))?;
            found.push(Reply::Bulk(element.name.clone()));
            match kind {
                Kind::Hash => found.push(Reply::Bulk(element.value.clone())),
                Kind::SortedSet => found.push(Reply::bulk(format_double(element.score))),
                _ => {}
            }
        }
    }
    Ok(page((buckets.end % BUCKETS) as u64, found))
}

fn bucket(name: &[u8]) -> usize {
    Random(name.iter().fold(0, |hash, byte| hash.wrapping_mul(257) ^ u64::from(*byte)))
        .below(BUCKETS)
}

fn cursor(argument: &[u8]) -> Outcome<u64> {
    Ok(str::from_utf8(argument).ok().and_then(|it| it.parse().ok()).ok_or(NO_CURSOR)?)
}

fn page(cursor: u64, found: Vec<Reply>) -> Reply {
    Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(found)])
}
