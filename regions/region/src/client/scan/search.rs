//! A query examines the entries of an index until its page is full, or its budget is spent.
//!
//! A cursor never names an entry outside a token's keys, so a query must step over those within one page. A
//! time bounds that. A count would not do: by moving `to` until the answer changes, the client could find out
//! the value of any entry.

use core::time::Duration;

use tokio::time::Instant;
use tombolo_actors::{IndexError, RequestError};
use tombolo_datatypes::ItemState;
use tombolo_replication::Key;
use tombolo_storage::{IndexRow, StorageError};

use super::builder::RowVerdict;

/// The most data that one query examines, including the items that it does not list.
const SEARCH_BYTES_MAX: usize = 32 << 20;
/// The longest time for which one query steps over the entries outside a token's keys.
pub(super) const SKIPPING_MAX: Duration = Duration::from_secs(2);
/// A query reads the clock each time it has skipped this many entries outside a token's keys. A query that skips fewer
/// never runs out of time.
const SKIPS_PER_READING: usize = 1 << 16;

/// The entries that a page has covered.
#[derive(Default)]
pub(super) struct SearchProgress {
    pub(super) last: Option<Box<[u8]>>,
    examined_bytes: usize,
}

impl SearchProgress {
    /// Passes the matching items to `add` until it refuses one. Returns `Examined` if no entry is left.
    pub(super) fn examine(
        &mut self,
        rows: impl Iterator<Item = Result<Option<IndexRow>, StorageError>>,
        deadline: Instant,
        mut add: impl FnMut(Key, &ItemState) -> Result<RowVerdict, RequestError>,
    ) -> Result<RowVerdict, RequestError> {
        let mut skipped = 0_usize;
        for row in rows {
            let Some(IndexRow { entry, item, cost_bytes }) = row? else {
                skipped += 1;
                if skipped.is_multiple_of(SKIPS_PER_READING) && Instant::now() >= deadline {
                    return match self.last {
                        Some(_) => Ok(RowVerdict::PageFull),
                        None => Err(IndexError::TooBroad.into()),
                    };
                }
                continue;
            };
            if self.examined_bytes >= SEARCH_BYTES_MAX {
                return Ok(RowVerdict::PageFull);
            }
            if let Some((key, state)) = item {
                let verdict = add(key, &state)?;
                if verdict != RowVerdict::Examined {
                    return Ok(verdict);
                }
            }
            self.last = Some(entry);
            self.examined_bytes += cost_bytes;
        }
        Ok(RowVerdict::Examined)
    }
}

#[cfg(test)]
mod tests {
    use core::iter::repeat_n;

    use super::*;

    /// Examines `own` entries of the token, then `foreign` ones of other keys, and then one more of its own.
    fn examined(
        own: usize,
        foreign: usize,
        time: Duration,
    ) -> Result<Option<Box<[u8]>>, RequestError> {
        let row = |entry: &[u8]| Some(IndexRow { entry: entry.into(), item: None, cost_bytes: 1 });
        let rows = repeat_n(row(b"own"), own).chain(repeat_n(None, foreign)).chain([row(b"end")]);
        let mut progress = SearchProgress::default();
        let verdict = progress
            .examine(rows.map(Ok), Instant::now() + time, |_, _| Ok(RowVerdict::Examined))?;
        Ok(progress.last.filter(|_| verdict == RowVerdict::PageFull))
    }

    #[test]
    fn a_query_steps_over_foreign_entries_only_until_its_deadline() {
        let late = Duration::ZERO;
        let early = Duration::from_hours(1);
        assert_eq!(examined(1, usize::MAX, late).unwrap().as_deref(), Some(&b"own"[..]));
        let refused = examined(0, usize::MAX, late);
        assert!(matches!(refused, Err(RequestError::Index(IndexError::TooBroad))));
        assert_eq!(examined(0, SKIPS_PER_READING - 1, late).unwrap(), None);
        assert_eq!(examined(0, 2 * SKIPS_PER_READING, early).unwrap(), None);
    }
}
