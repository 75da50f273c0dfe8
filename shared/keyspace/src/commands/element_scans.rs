//! `HSCAN`, `SSCAN` and `ZSCAN` must resume from a number, although elements come and go between their pages.
//!
//! The hash of its name puts each element into a bucket, and a cursor is the number of the next bucket. So a full
//! scan returns exactly once what exists throughout.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Reply, format_double};

use super::scans::{ScanOptions, page_reply, parse_cursor};
use crate::Transaction;
use crate::arguments::{Request, arguments_and_rest};
use crate::fault::Outcome;
use crate::random::Random;

pub(super) const PAGES: &str = "A scan has at most 32 pages, and each visits the whole collection.";

const BUCKETS: usize = 32;
/// A collection of this size comes in one page.
const PAGE_ELEMENTS: usize = 128;

pub(super) fn page_of_elements(tx: &mut Transaction, request: &Request, kind: Kind) -> Outcome {
    let ([key, cursor], options) = arguments_and_rest(request)?;
    let start = usize::try_from(parse_cursor(cursor)?).unwrap_or(BUCKETS);
    let collection = tx.open(key, kind)?;
    let mut found = Vec::new();
    if collection.is_empty() {
        return Ok(page_reply(0, found));
    }
    let options = ScanOptions::parse(options, &["match", "count"])?;
    let bucket_count = options.count.max(PAGE_ELEMENTS).saturating_mul(BUCKETS) / collection.len();
    let buckets = start..start.saturating_add(bucket_count.max(1)).min(BUCKETS);
    for element in collection.draft.range(0..usize::MAX) {
        collection.budget.visit(&element.name)?;
        if buckets.contains(&bucket(&element.name))
            && collection.budget.matches(options.pattern, &element.name)?
        {
            collection.budget.check_room(size_of_val(&found[..]))?;
            found.push(Reply::Bulk(element.name.clone()));
            match kind {
                Kind::Hash => found.push(Reply::Bulk(element.value.clone())),
                Kind::SortedSet => found.push(Reply::bulk(format_double(element.score))),
                _ => {}
            }
        }
    }
    // The cursor after the last bucket is 0.
    let next_cursor = buckets.end % BUCKETS;
    Ok(page_reply(next_cursor as u64, found))
}

fn bucket(name: &[u8]) -> usize {
    let hash = name.iter().fold(0_u64, |hash, byte| hash.wrapping_mul(257) ^ u64::from(*byte));
    // The generator mixes the bits of this weak hash.
    Random(hash).below(BUCKETS)
}
