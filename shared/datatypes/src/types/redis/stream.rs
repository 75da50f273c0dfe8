//! A stream has entries, a last id, and groups with consumers and pending entries. `XACK` must touch only one of them.
//!
//! So each is an element of its own, which merges as a hash's field does. The names are text, and sort so that every
//! list that a command reads is one range of ranks. Two ranks give its length, so no count is stored that a merge could
//! falsify. A pending entry has two elements, so that neither `XACK` nor a consumer's history has to search.
//!
//! | name | value |
//! |---|---|
//! | `e ID` | an entry's [packed](pack_fields) fields |
//! | `g GROUP` | its [`GroupPosition`] |
//! | `m GROUP c CONSUMER` | the time at which the consumer was seen |
//! | `m GROUP o CONSUMER ID` | nothing: the consumer owns that pending entry |
//! | `m GROUP p ID` | the [`PendingEntry`] |
//! | `t REGION` | the region's [`StreamTotals`], which also keep an empty stream in existence |

mod id;
mod name;
mod records;

use core::ops::Range;

pub use self::id::StreamId;
pub use self::name::{StreamSection, id_in, is_stream_element, label_in};
pub use self::records::{
    GroupPosition, PendingEntry, StreamTotals, pack_fields, parse_number, unpack_fields,
};
use super::{Draft, Kind, RedisState};

impl Draft {
    /// Returns the ranks of a stream's section.
    pub fn section(&mut self, section: &StreamSection) -> Range<usize> {
        let start = self.rank(&|element| section.follows(&element.name));
        start..self.rank(&|element| !section.precedes(&element.name))
    }

    /// Returns the ranks of a section's ids from `first` to `last`.
    pub fn between(
        &mut self,
        section: &StreamSection,
        first: StreamId,
        last: StreamId,
    ) -> Range<usize> {
        let first = section.with_id(first);
        let last = section.with_id(last);
        let start = self.rank(&|element| element.name < first);
        start..self.rank(&|element| element.name <= last).max(start)
    }

    /// Returns the ranks of a section's ids after `id`.
    pub fn after(&mut self, section: &StreamSection, id: StreamId) -> Range<usize> {
        id.next().map_or(0..0, |first| self.between(section, first, StreamId::MAX))
    }

    /// Returns the position of a stream's group, if that exists.
    pub fn group(&self, group: &[u8]) -> Option<GroupPosition> {
        GroupPosition::parse(&self.get(&StreamSection::GROUPS.with_label(group))?)
    }

    /// Sums a stream's totals over all regions.
    pub fn stream_totals(&mut self) -> StreamTotals {
        let mut sum = StreamTotals::default();
        let regions = self.section(&StreamSection::TOTALS);
        for totals in self.range(regions).filter_map(|region| StreamTotals::parse(&region.value)) {
            sum.last = sum.last.max(totals.last);
            sum.added = sum.added.saturating_add(totals.added);
            sum.deleted = sum.deleted.max(totals.deleted);
        }
        // A load brings the totals last, and a fork can lose some.
        let entries = self.section(&StreamSection::ENTRIES);
        sum.added = sum.added.max(entries.len() as u64);
        if let Some(entry) = self.range(entries).next_back() {
            sum.last = sum.last.max(id_in(&entry.name));
        }
        sum
    }
}

impl RedisState {
    /// Returns the ranks of the elements that a value of `kind` shows. A stream shows only its entries.
    pub(super) fn shown_ranks(&self, kind: Kind) -> Range<usize> {
        let ranks = self.elements.ranks(kind);
        if kind != Kind::Stream {
            return ranks;
        }
        let end = self.elements.index.rank(&|element| {
            element.kind < kind
                || element.kind == kind && !StreamSection::ENTRIES.precedes(&element.name)
        });
        ranks.start..end
    }
}
