//! Commands think in entries, groups and consumers, but a key has only elements. An open stream translates, and pays
//! for the copies in its replies.

use core::ops::Range;

use tombolo_causality::RegionId;
use tombolo_datatypes::redis::stream::{
    GroupPosition, PendingEntry, StreamId, StreamSection, StreamTotals, id_in, label_in,
    parse_number, unpack_fields,
};
use tombolo_datatypes::redis::{Element, Kind};
use tombolo_resp::{Bytes, Reply};

use super::id_reply;
use crate::Transaction;
use crate::arguments::ListEnd;
use crate::budget::STEP_BYTES;
use crate::fault::Outcome;
use crate::open_key::OpenKey;

/// The memory of a string in a reply, beside its bytes.
const STRING_BYTES: usize = size_of::<Reply>() + 16;

/// From this many elements on, a removal names only its range.
const RANGE_ELEMENTS: usize = 16_384;

pub(super) struct OpenStream<'a> {
    pub(super) key: OpenKey<'a>,
    region: RegionId,
    /// The memory of the command's reply so far.
    pub(super) reply_bytes: usize,
}

impl<'a> OpenStream<'a> {
    pub(super) fn open(tx: &'a mut Transaction, key: &[u8]) -> Outcome<Self> {
        let region = tx.store.region();
        Ok(Self { key: tx.open(key, Kind::Stream)?, region, reply_bytes: 0 })
    }

    pub(super) fn exists(&self) -> bool {
        !self.key.is_empty()
    }

    pub(super) fn ranks(&mut self, section: &StreamSection) -> Range<usize> {
        self.key.draft.section(section)
    }

    pub(super) fn entries(&mut self) -> Range<usize> {
        self.ranks(&StreamSection::ENTRIES)
    }

    /// Returns the id at one end of `ranks`.
    pub(super) fn id_at(&mut self, ranks: Range<usize>, end: ListEnd) -> Option<StreamId> {
        self.key.draft.range(end.take(ranks, 0, 1)).next().map(|element| id_in(&element.name))
    }

    /// Returns the first `count` ids of `ranks`.
    pub(super) fn ids(&mut self, ranks: Range<usize>, count: usize) -> Outcome<Vec<StreamId>> {
        let ranks = ListEnd::Front.take(ranks, 0, count);
        self.key.reserve(ranks.len())?;
        Ok(self.key.draft.range(ranks).map(|element| id_in(&element.name)).collect())
    }

    /// Returns the names of the groups, or of a group's consumers. It pays for a description of each.
    pub(super) fn labels(&mut self, section: &StreamSection) -> Outcome<Vec<Bytes>> {
        const DESCRIPTION_STRINGS: usize = 16;
        let ranks = self.ranks(section);
        let mut labels = Vec::new();
        for element in self.key.elements(ranks, ListEnd::Front)? {
            self.pay(DESCRIPTION_STRINGS, element.name.len())?;
            labels.push(label_in(&element.name));
        }
        Ok(labels)
    }

    pub(super) fn totals(&mut self) -> StreamTotals {
        self.key.draft.stream_totals()
    }

    /// Changes this region's part of the totals. The stream exists afterwards.
    pub(super) fn update_totals(&mut self, update: impl FnOnce(&mut StreamTotals)) -> Outcome<()> {
        let name = StreamSection::TOTALS.with_label(self.region.as_str().as_bytes());
        let stored = self.key.get(&name);
        let mut own = stored.and_then(|value| StreamTotals::parse(&value)).unwrap_or_default();
        update(&mut own);
        self.key.insert(name, own.to_bytes()).map(drop)
    }

    /// Replaces the parts of all regions.
    pub(super) fn set_totals(&mut self, totals: StreamTotals) -> Outcome<()> {
        self.update_totals(|own| *own = totals)?;
        for region in self.labels(&StreamSection::TOTALS)? {
            if *region != *self.region.as_str().as_bytes() {
                self.key.remove(&StreamSection::TOTALS.with_label(&region))?;
            }
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, ranks: Range<usize>) -> Outcome<()> {
        if ranks.len() < RANGE_ELEMENTS {
            let removed = self.key.elements(ranks, ListEnd::Front)?;
            return self.key.remove_all(&removed);
        }
        let kept = self.key.len() - ranks.len();
        self.key.budget.spend_steps(kept)?;
        self.key.budget.hold(2 * kept * size_of::<Element>())?;
        self.key.draft.remove_range(ranks);
        Ok(())
    }

    /// Returns the packed fields of an entry.
    pub(super) fn fields(&self, id: StreamId) -> Option<Bytes> {
        self.key.get(&StreamSection::ENTRIES.with_id(id))
    }

    /// Pays for a part of the reply, before it is made.
    pub(super) fn pay(&mut self, strings: usize, bytes: usize) -> Outcome<()> {
        let bytes = bytes + strings * STRING_BYTES;
        self.reply_bytes += bytes;
        self.key.budget.spend_steps(1 + bytes / STEP_BYTES)?;
        Ok(self.key.budget.check_room(self.reply_bytes)?)
    }

    /// Replies with an entry. A removed one has no fields.
    pub(super) fn entry_reply(&mut self, id: StreamId, packed: Option<&[u8]>) -> Outcome {
        let packed = packed.unwrap_or_default();
        let fields = unpack_fields(packed);
        self.pay(3 + fields.as_ref().map_or(0, Vec::len), packed.len())?;
        let fields = fields.map(|fields| fields.into_iter().map(Reply::bulk).collect());
        Ok(Reply::Array(vec![id_reply(id), fields.map_or(Reply::NullArray, Reply::Array)]))
    }

    /// Replies with `count` entries of `ranks`, beginning at one end.
    pub(super) fn entry_replies(
        &mut self,
        ranks: Range<usize>,
        from: ListEnd,
        count: usize,
    ) -> Outcome<Vec<Reply>> {
        let entries = self.key.elements(from.take(ranks, 0, count), from)?;
        entries
            .iter()
            .map(|entry| self.entry_reply(id_in(&entry.name), Some(&entry.value)))
            .collect()
    }

    pub(super) fn set_group(&mut self, group: &[u8], position: GroupPosition) -> Outcome<()> {
        self.key.insert(StreamSection::GROUPS.with_label(group), position.to_bytes()).map(drop)
    }

    /// Returns the time at which a consumer was seen, if it exists.
    pub(super) fn seen_ms(&self, group: &[u8], consumer: &[u8]) -> Option<u64> {
        parse_number(&self.key.get(&StreamSection::consumers(group).with_label(consumer))?)
    }

    /// Records that a consumer is seen now. Returns true if it is new.
    pub(super) fn see(&mut self, group: &[u8], consumer: &[u8]) -> Outcome<bool> {
        let now = self.key.now_ms.to_string();
        self.key.insert(StreamSection::consumers(group).with_label(consumer), now.as_bytes().into())
    }

    pub(super) fn pending(&mut self, group: &[u8], id: StreamId) -> Outcome<Option<PendingEntry>> {
        self.key.budget.visit(group)?;
        let Some(value) = self.key.get(&StreamSection::pending(group).with_id(id)) else {
            return Ok(None);
        };
        self.key.budget.visit(&value)?;
        Ok(PendingEntry::parse(&value))
    }

    /// Makes an entry pending, and takes it from any other consumer.
    pub(super) fn assign(
        &mut self,
        group: &[u8],
        id: StreamId,
        entry: &PendingEntry,
    ) -> Outcome<()> {
        let owner = self.pending(group, id)?.map(|earlier| earlier.consumer);
        if owner.as_ref() != Some(&entry.consumer) {
            if let Some(owner) = owner {
                self.disown(group, &owner, id)?;
            }
            let name = StreamSection::owned(group, &entry.consumer).with_id(id);
            self.key.insert(name, Bytes::default())?;
        }
        self.key.insert(StreamSection::pending(group).with_id(id), entry.to_bytes()).map(drop)
    }

    /// Returns true if the entry was pending.
    pub(super) fn acknowledge(&mut self, group: &[u8], id: StreamId) -> Outcome<bool> {
        let Some(entry) = self.pending(group, id)? else { return Ok(false) };
        self.disown(group, &entry.consumer, id)?;
        self.key.remove(&StreamSection::pending(group).with_id(id))
    }

    /// Returns an entry that a consumer lists, if the group agrees. Otherwise it corrects the consumer's list: a
    /// stranded delivery can name a second owner.
    pub(super) fn confirm_owner(
        &mut self,
        group: &[u8],
        consumer: &[u8],
        id: StreamId,
    ) -> Outcome<Option<PendingEntry>> {
        let entry = self.pending(group, id)?.filter(|entry| *entry.consumer == *consumer);
        if entry.is_none() {
            self.disown(group, consumer, id)?;
        }
        Ok(entry)
    }

    fn disown(&mut self, group: &[u8], consumer: &[u8], id: StreamId) -> Outcome<()> {
        self.key.remove(&StreamSection::owned(group, consumer).with_id(id)).map(drop)
    }
}
