//! A group's `lag` is the number of added entries less those that it has read. After an `XDEL` ahead of the group,
//! Redis no longer knows either, and answers nil. These rules give its answers.

use tombolo_datatypes::redis::stream::{GroupPosition, StreamId, StreamTotals};

use super::open_stream::OpenStream;
use crate::arguments::ListEnd;

pub(super) struct StreamExtent {
    pub(super) totals: StreamTotals,
    pub(super) length: u64,
    pub(super) first: Option<StreamId>,
}

impl StreamExtent {
    pub(super) fn of(stream: &mut OpenStream) -> Self {
        let entries = stream.entries();
        let length = entries.len() as u64;
        Self { totals: stream.totals(), length, first: stream.id_at(entries, ListEnd::Front) }
    }

    /// Returns the position of a group after its next entry, `id`.
    pub(super) fn advance(&self, position: GroupPosition, id: StreamId) -> GroupPosition {
        let read = match position.read {
            Some(read) if !self.has_gap_from(id) => Some(read.saturating_add(1)),
            _ => self.added_until(id),
        };
        GroupPosition { last: id, read }
    }

    pub(super) fn lag(&self, position: GroupPosition) -> Option<i64> {
        let read = match position.read {
            Some(read) if self.totals.added > 0 && !self.has_gap_from(position.last) => read,
            _ => self.added_until(position.last)?,
        };
        // A client can set the count too high.
        Some(self.totals.added.wrapping_sub(read).cast_signed())
    }

    fn has_gap_from(&self, id: StreamId) -> bool {
        self.first.is_some_and(|first| self.totals.deleted >= first.max(id))
    }

    /// Counts the entries that were added up to `id`. It is known only at the ends of the stream.
    fn added_until(&self, id: StreamId) -> Option<u64> {
        let StreamTotals { last, added, .. } = self.totals;
        if added == 0 || id == last || id < last && self.length == 0 {
            return Some(added);
        }
        let first = self.first?;
        let is_known = id <= first && !self.has_gap_from(first);
        is_known.then(|| added - self.length + u64::from(id == first))
    }
}
