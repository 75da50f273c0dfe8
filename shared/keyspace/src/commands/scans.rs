//! These commands visit the keys of a database, which are the stored rows together with the transaction's drafts.
//! After `SET new 1` in the same `MULTI`, `KEYS *` must list `new`.
//!
//! A cursor stands for the last row of its page, so a full scan returns exactly once what exists throughout.

use tombolo_datatypes::redis::{Draft, Kind, key_bytes, key_prefix};
use tombolo_replication::Key;
use tombolo_resp::{Bytes, Reply};

use crate::Transaction;
use crate::arguments::{
    Request, all_arguments, arguments, arguments_and_rest, integer, is, magnitude, word,
};
use crate::budget::TransactionBudget;
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::glob::literal_prefix;
use crate::store::ExistingKey;

const NO_CURSOR: &str = "ERR invalid cursor";

/// The size of a page without the option `COUNT`.
const DEFAULT_COUNT: usize = 10;
/// This many deleted rows fill a page as much as one key.
const ROWS_PER_KEY: usize = 100;
/// `RANDOMKEY` picks among this many keys.
const RANDOM_KEYS: usize = 1000;

type Visit<'a> = &'a mut dyn FnMut(&Key, Kind, &mut TransactionBudget) -> Outcome<()>;

pub(super) struct ScanOptions<'a> {
    pub(super) pattern: &'a [u8],
    pub(super) count: usize,
    kind: Option<&'a [u8]>,
}

impl<'a> ScanOptions<'a> {
    pub(super) fn parse(given: &'a [Bytes], allowed: &[&'static str]) -> Outcome<Self> {
        let mut options = Self { pattern: b"*", count: DEFAULT_COUNT, kind: None };
        for option in given.chunks(2) {
            let [name, value] = option else { return Err(SYNTAX.into()) };
            match word(name, allowed) {
                Some("match") => options.pattern = value,
                Some("type") => options.kind = Some(value),
                Some("count") => {
                    let count = integer(value)?;
                    ensure(count > 0, SYNTAX)?;
                    options.count = magnitude(count);
                }
                _ => return Err(SYNTAX.into()),
            }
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
    let last = walk_stored(tx, prefix, after, count, visit)?;
    tx.budget.spend_steps(tx.drafts.len())?;
    for (key, draft) in &tx.drafts {
        let is_on_page = after < Some(key) && last.as_ref().is_none_or(|last| key <= last);
        if is_on_page
            && key.as_str().starts_with(prefix)
            && let Some(kind) = draft.kind()
        {
            visit(key, kind, &mut tx.budget)?;
        }
    }
    Ok(last)
}

/// Walks the stored keys that have no draft.
fn walk_stored(
    tx: &mut Transaction,
    prefix: &str,
    after: Option<&Key>,
    count: usize,
    visit: Visit,
) -> Outcome<Option<Key>> {
    let mut rows_left = count.saturating_mul(ROWS_PER_KEY);
    let mut last = None;
    let mut has_more = false;
    let mut outcome = Ok(());
    tx.store.scan(prefix, after, &mut |key, head| {
        if rows_left == 0 {
            has_more = true;
            return false;
        }
        let existing = ExistingKey::of_head(head, tx.now_ms);
        if let Some(existing) = existing
            && !tx.drafts.contains_key(key)
        {
            outcome = visit(key, existing.kind, &mut tx.budget);
        }
        rows_left = rows_left.saturating_sub(if existing.is_none() { 1 } else { ROWS_PER_KEY });
        if rows_left == 0 {
            last = Some(key.clone());
        }
        outcome.is_ok()
    })?;
    outcome?;
    Ok(if has_more { last } else { None })
}

struct KeyPage {
    found: Vec<Reply>,
    /// The last row, unless none follows it.
    last: Option<Key>,
}

fn matching(tx: &mut Transaction, options: &ScanOptions, after: Option<&Key>) -> Outcome<KeyPage> {
    let mut found = Vec::new();
    let mut bytes = 0;
    let prefix = key_prefix(literal_prefix(options.pattern));
    let last = walk(tx, prefix, after, options.count, &mut |key, kind, budget| {
        let key = key_bytes(key.as_str());
        let has_kind = options.kind.is_none_or(|wanted| is(wanted, kind.name()));
        if has_kind && budget.matches(options.pattern, &key)? {
            bytes += size_of::<Reply>() + key.len();
            budget.check_room(bytes)?;
            found.push(Reply::bulk(key));
        }
        Ok(())
    })?;
    Ok(KeyPage { found, last })
}

pub(super) fn keys(tx: &mut Transaction, request: &Request) -> Outcome {
    let [pattern] = arguments(request)?;
    let options = ScanOptions { pattern, count: usize::MAX, kind: None };
    Ok(Reply::Array(matching(tx, &options, None)?.found))
}

pub(super) fn scan(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([cursor], options) = arguments_and_rest(request)?;
    let cursor = parse_cursor(cursor)?;
    let options = ScanOptions::parse(options, &["match", "count", "type"])?;
    let after = if cursor == 0 { None } else { tx.store.load_cursor(cursor) };
    // A scan may return a key twice, so it can begin again at a new home.
    ensure(cursor == 0 || after.is_some() || tx.store.has_moved(), NO_CURSOR)?;
    let page = matching(tx, &options, after.as_ref())?;
    let next_cursor = page.last.map_or(0, |last| tx.store.save_cursor(last));
    Ok(page_reply(next_cursor, page.found))
}

pub(super) fn dbsize(tx: &mut Transaction, _: &Request) -> Outcome {
    let mut count = 0;
    walk(tx, "", None, usize::MAX, &mut |_, _, _| {
        count += 1;
        Ok(())
    })?;
    Ok(Reply::Integer(count))
}

pub(super) fn randomkey(tx: &mut Transaction, _: &Request) -> Outcome {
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

pub(super) fn flushdb(tx: &mut Transaction, request: &Request) -> Outcome {
    match all_arguments(request) {
        [] => {}
        [mode] if is(mode, "sync") || is(mode, "async") => {}
        _ => return Err(SYNTAX.into()),
    }
    let mut deleted = Vec::new();
    walk(tx, "", None, usize::MAX, &mut |key, _, budget| {
        budget.spend_bytes(size_of::<Draft>() + key.as_str().len())?;
        deleted.push(key.clone());
        Ok(())
    })?;
    tx.log.has_flushed = true;
    for key in deleted {
        tx.save(&key);
        tx.drafts.entry(key).or_default().clear();
    }
    Ok(Reply::OK)
}

pub(super) fn parse_cursor(argument: &[u8]) -> Outcome<u64> {
    Ok(str::from_utf8(argument).ok().and_then(|text| text.parse().ok()).ok_or(NO_CURSOR)?)
}

pub(super) fn page_reply(cursor: u64, found: Vec<Reply>) -> Reply {
    Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(found)])
}
