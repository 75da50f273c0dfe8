//! The catalog of `default` holds one record for each other space.
//!
//! A change carries only the records that it writes. So if both sides of a forced promotion create a space, the
//! merged catalog has both. Of two records of one space, the same one wins in either order of arrival.

use std::sync::Arc;

use tombolo_causality::{Dot, RegionId};

use super::{Catalog, has};
use crate::space::{SpaceCommand, SpaceId, SpaceRecord, SpaceRefusal, Spaces};
use crate::{Membership, Streams};

/// The records in the order of creation, and the list that they make.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RecordedSpaces {
    records: Arc<[SpaceRecord]>,
    list: Arc<Spaces>,
}

impl Catalog {
    /// Returns the list of spaces.
    pub fn spaces(&self) -> &Arc<Spaces> {
        &self.spaces.list
    }

    /// Returns the records of the spaces, in the order of their creation.
    pub fn space_records(&self) -> &[SpaceRecord] {
        &self.spaces.records
    }

    /// Returns the record of a space.
    pub fn space_record(&self, id: SpaceId) -> Option<&SpaceRecord> {
        self.spaces.get(id)
    }

    /// Adds `records`, unless it has later ones.
    pub fn record_spaces(&mut self, records: &[SpaceRecord]) {
        self.spaces = RecordedSpaces::new([self.space_records(), records].concat());
    }

    /// Returns this catalog without its spaces.
    #[must_use]
    pub fn without_spaces(self) -> Self {
        Self { spaces: RecordedSpaces::default(), ..self }
    }

    /// Returns the records with which the spaces `ids` begin in another cluster, where only `region` holds them.
    pub fn spaces_alone_in(&self, region: RegionId, ids: &[SpaceId]) -> Vec<SpaceRecord> {
        let records = ids.iter().filter_map(|id| self.space_record(*id));
        let alone = |record: &SpaceRecord| SpaceRecord {
            space: record.space.alone_in(region, record.version),
            ..record.clone()
        };
        records.map(alone).collect()
    }

    /// Returns the records that the change `changed_by` must write to perform `command`.
    pub(crate) fn decide_spaces(
        &self,
        command: &SpaceCommand,
        cluster: &Membership,
        changed_by: Dot,
    ) -> Result<Vec<SpaceRecord>, SpaceRefusal> {
        let version = self.spaces().next_version();
        let records = self.spaces().decide(command, cluster)?.into_iter().map(|space| {
            let created = self.space_record(space.id).map_or(version, |record| record.created);
            SpaceRecord { space, created, version, changed_by }
        });
        Ok(records.collect())
    }
}

impl RecordedSpaces {
    /// Keeps the latest record of each space, and forgets the oldest of too many erased spaces.
    fn new(mut records: Vec<SpaceRecord>) -> Self {
        // A drop wins over a concurrent change, because the data may be erased already.
        records.sort_unstable_by_key(|record| {
            (record.space.id, record.space.is_dropped, record.version, record.changed_by)
        });
        records.reverse();
        records.dedup_by_key(|record| record.space.id);

        let age = |record: &SpaceRecord| (record.version, record.space.id);
        let mut erased: Vec<_> =
            records.iter().filter(|record| record.space.has_ended()).map(age).collect();
        erased.sort_unstable();
        if let Some(forgotten) = erased.iter().nth_back(Spaces::ERASED_MAX) {
            records.retain(|record| !record.space.has_ended() || age(record) > *forgotten);
        }

        records.sort_unstable_by_key(|record| (record.created, record.space.id));
        let version = records.iter().map(|record| record.version).max().unwrap_or(0);
        let all = records.iter().map(|record| record.space.clone()).collect();
        Self { records: records.into(), list: Arc::new(Spaces { version, all }) }
    }

    /// Merges the spaces of two catalogs. A side that has seen a record and lacks its space has forgotten it.
    pub(super) fn joined(&self, seen: &Streams, other: &Self, other_seen: &Streams) -> Self {
        let ours = self.records.iter().filter(|record| !other.has_forgotten(record, other_seen));
        let theirs = other.records.iter().filter(|record| !self.has_forgotten(record, seen));
        Self::new(ours.chain(theirs).cloned().collect())
    }

    fn has_forgotten(&self, record: &SpaceRecord, seen: &Streams) -> bool {
        has(seen, record.changed_by) && self.get(record.space.id).is_none()
    }

    fn get(&self, id: SpaceId) -> Option<&SpaceRecord> {
        self.records.iter().find(|record| record.space.id == id)
    }
}
