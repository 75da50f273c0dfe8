//! `HSCAN`, `SSCAN` and `ZSCAN` must resume from a number, in any region, although elements come and go between pages.
//!
//! In a small collection, the hash of its name puts each element into a bucket, and a cursor is the number of the next
//! bucket. Each page visits all elements.
//!
//! A large collection is scanned by name, and a cursor is the hash of the next name. The server remembers that name, so
//! a page visits only its own elements. Another server searches for the hash. If that element is gone too, the scan
//! begins again by buckets. Only then can it return an element twice, which Redis allows. It never misses one. An index
//! by hash would need no remembered names, but every element and every write would pay for it.

use tombolo_datatypes::redis::{Kind, score_of};
use tombolo_replication::RunningHash;
use tombolo_resp::{Bytes, Reply, format_double};

use super::scans::{ScanOptions, page_reply, parse_cursor};
use crate::arguments::{Request, arguments_and_rest};
use crate::fault::Outcome;
use crate::open_key::OpenKey;
use crate::random::Random;
use crate::{ElementCursors, Transaction};

pub(super) const PAGES: &str = "A page has about 128 elements even with a smaller `COUNT`.";

const BUCKETS: usize = 32;
/// A collection of this size comes in one page.
const PAGE_ELEMENTS: usize = 128;
/// The highest bit of each cursor by name. JavaScript reads a cursor as a double, which has no higher one.
const BY_NAME: u64 = 1 << (f64::MANTISSA_DIGITS - 1);

/// One page of a scan.
struct ElementScan<'a> {
    key: &'a [u8],
    collection: OpenKey<'a>,
    pattern: &'a [u8],
    count: usize,
}

pub(super) fn page_of_elements(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let ([key, cursor], options) = arguments_and_rest(request)?;
    let cursor = parse_cursor(cursor)?;
    let cursors = tx.element_cursors;
    let collection = tx.open(key, kind)?;
    if collection.is_empty() {
        return Ok(page_reply(0, Vec::new()));
    }
    let ScanOptions { pattern, count, .. } = ScanOptions::parse(options, &["match", "count"])?;
    // A scan by name would miss the elements that this transaction has added.
    let can_seek = collection.len() > BUCKETS * PAGE_ELEMENTS && !collection.is_changed();
    let mut scan = ElementScan { key, collection, pattern, count: count.max(PAGE_ELEMENTS) };
    match cursors {
        Some(cursors) if cursor == 0 && can_seek => scan.by_name(None, cursors),
        Some(cursors) if cursor >= BY_NAME => match scan.find(cursor, cursors)? {
            Some(name) => scan.by_name(Some(&name), cursors),
            None => scan.by_bucket(0),
        },
        _ => scan.by_bucket(usize::try_from(cursor).unwrap_or(BUCKETS)),
    }
}

impl ElementScan<'_> {
    /// Returns the name that `cursor` stands for.
    fn find(&mut self, cursor: u64, cursors: &dyn ElementCursors) -> Outcome<Option<Bytes>> {
        if let Some(name) = cursors.load(cursor)
            && cursor_of(self.key, &name) == cursor
        {
            return Ok(Some(name));
        }
        // A client that changes servers for each page must not cause thousands of searches.
        self.count = self.count.max(self.collection.len() / BUCKETS);
        for element in self.collection.draft.range(0..usize::MAX) {
            self.collection.budget.visit(&element.name)?;
            if cursor_of(self.key, &element.name) == cursor {
                return Ok(Some(element.name.clone()));
            }
        }
        Ok(None)
    }

    fn by_name(&mut self, first: Option<&[u8]>, cursors: &dyn ElementCursors) -> Outcome {
        if !self.collection.shows_stored() {
            return self.by_bucket(0);
        }
        let OpenKey { draft, kind, budget, .. } = &mut self.collection;
        let mut names = draft.stored_names(first).into_iter().flatten();
        let mut found = Vec::new();
        for name in names.by_ref().take(self.count) {
            budget.visit(&name)?;
            if budget.matches(self.pattern, &name)?
                && let Some(value) = draft.get(&name)
            {
                budget.check_room(size_of_val(&found[..]))?;
                add(&mut found, *kind, &name, &value);
            }
        }
        let Some(next) = names.next() else { return Ok(page_reply(0, found)) };
        let cursor = cursor_of(self.key, &next);
        cursors.save(cursor, next);
        Ok(page_reply(cursor, found))
    }

    fn by_bucket(&mut self, start: usize) -> Outcome {
        let OpenKey { draft, kind, budget, .. } = &mut self.collection;
        let bucket_count = self.count.saturating_mul(BUCKETS) / draft.len();
        let buckets = start..start.saturating_add(bucket_count.max(1)).min(BUCKETS);
        let mut found = Vec::new();
        for element in draft.range(0..usize::MAX) {
            budget.visit(&element.name)?;
            if buckets.contains(&bucket(&element.name))
                && budget.matches(self.pattern, &element.name)?
            {
                budget.check_room(size_of_val(&found[..]))?;
                add(&mut found, *kind, &element.name, &element.value);
            }
        }
        // The cursor after the last bucket is 0.
        let next_cursor = buckets.end % BUCKETS;
        Ok(page_reply(next_cursor as u64, found))
    }
}

fn add(found: &mut Vec<Reply>, kind: Kind, name: &Bytes, value: &Bytes) {
    found.push(Reply::Bulk(name.clone()));
    match kind {
        Kind::Hash => found.push(Reply::Bulk(value.clone())),
        Kind::SortedSet => found.push(Reply::bulk(format_double(score_of(value)))),
        _ => {}
    }
}

fn bucket(name: &[u8]) -> usize {
    let hash = name.iter().fold(0_u64, |hash, byte| hash.wrapping_mul(257) ^ u64::from(*byte));
    // The generator mixes the bits of this weak hash.
    Random(hash).below(BUCKETS)
}

/// All regions must compute the same cursor. Names come from users, who must not be able to choose a collision.
fn cursor_of(key: &[u8], name: &[u8]) -> u64 {
    let hash = RunningHash::default().after(&[key, name].concat());
    let bits = u64::from_le_bytes(hash.0.as_chunks().0[0]);
    BY_NAME + bits % BY_NAME
}
