//! Two regions that both make one keyed edit insert its characters twice.
//!
//! A client deletes characters by position, and positions move with each edit. So the region looks for the surplus
//! characters when it is asked, and names the version in which it has found them.

use core::ops::Range;
use std::sync::Arc;

use tombolo_actors::RequestError;
use tombolo_actors::host::reads::read_item;
use tombolo_causality::VersionVector;
use tombolo_memory::Account;
use tombolo_replication::ItemKey;
use tombolo_replication::anomaly::Double;

use super::Texts;

/// The characters of a text that the surplus attempts of a double have inserted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SurplusText {
    /// The version of the text.
    pub version: VersionVector,
    /// Their positions in that version, in UTF-16 code units. The ranges ascend, and do not touch.
    pub spans: Vec<Range<u32>>,
}

impl Texts {
    /// Finds the surplus characters of `double`. Returns `None` if the text or the first attempt's edit is gone.
    pub async fn surplus(
        &self,
        item: &ItemKey,
        double: &Double,
        account: &Account,
    ) -> Result<Option<SurplusText>, RequestError> {
        let Some(first) = double.attempts().first().and_then(|it| it.update()) else {
            return Ok(None);
        };
        let updates = [first].into_iter().chain(double.surplus().filter_map(|it| it.update()));
        let updates: Vec<Arc<[u8]>> = updates.map(Arc::from).collect();
        let bytes = updates.iter().map(|update| update.len()).sum();

        let meter = account.meter();
        let find = async || {
            // With the lock, the cached document is not ahead of the view.
            let mut lock = self.cache.lock_text(item).await;
            let view = self.actors.data().complete_view()?;
            let Some(state) = read_item(&view, item).await? else { return Ok(None) };
            drop(view);
            if lock.slot.is_none() {
                self.reserve_load(&state, &meter).await?;
            }
            let updates = updates.clone();
            let found = self.with_document(lock.slot.take(), &state, bytes, move |document| {
                updates.iter().map(|update| document.locate(update)).collect::<Result<Vec<_>, _>>()
            });
            let (loaded, found) = found.await?;
            *lock.slot = loaded;
            let spans = found.split_first().map(|(first, others)| surplus_spans(first, others));
            Ok(spans.map(|spans| SurplusText { version: state.context().clone(), spans }))
        };
        meter.retry(find).await
    }
}

/// Joins the spans of those `others` that still repeat the `first` attempt.
///
/// A person cannot tell the copies apart, and may have deleted the first one. The other must stay then. So must
/// characters that both attempts share, as two imports of one Yjs document do.
fn surplus_spans(first: &[Range<u32>], others: &[Vec<Range<u32>>]) -> Vec<Range<u32>> {
    let length = |spans: &[Range<u32>]| spans.iter().map(ExactSizeIterator::len).sum::<usize>();
    let is_shared =
        |span: &Range<u32>| first.iter().any(|it| it.start < span.end && span.start < it.end);
    let copies =
        others.iter().filter(|it| length(it) <= length(first) && !it.iter().any(is_shared));
    let mut spans: Vec<_> = copies.flatten().cloned().collect();
    spans.sort_by_key(|span| span.start);
    spans.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spans(bounds: &[(u32, u32)]) -> Vec<Range<u32>> {
        bounds.iter().map(|&(start, end)| start..end).collect()
    }

    #[test]
    fn a_copy_is_surplus_only_while_the_first_is_there() {
        let others = [spans(&[(6, 9)]), spans(&[(3, 6)])];
        assert_eq!(surplus_spans(&spans(&[(0, 3)]), &others), spans(&[(3, 9)]));
        assert_eq!(surplus_spans(&spans(&[(0, 2)]), &others), []);
        assert_eq!(surplus_spans(&spans(&[(3, 6)]), &others), spans(&[(6, 9)]));
    }
}
