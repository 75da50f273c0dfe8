//! The leader writes the [record of its start](crate::StartRecords) before any other change.

use tombolo_causality::StartId;

use super::{Leader, WriteRefusal};
use crate::{Body, Change, StartRecord};

impl Leader {
    /// Sets the id of a start that has kept its incarnation. A new incarnation reuses no sequence, and needs none.
    #[must_use]
    pub fn with_start(self, id: Option<StartId>) -> Self {
        Self { unrecorded_start: id, ..self }
    }

    /// Returns true if the record of this start is still to be written, and every member reads it.
    pub fn owes_start_record(&self) -> bool {
        self.unrecorded_start.is_some()
            && self.catalog().gate().allows(StartRecord::PROTOCOL_MIN)
            && self.is_member()
    }

    /// Authors the record of this start, if that is owed.
    pub fn record_start(&mut self, now_ms: u64) -> Result<Option<Change>, WriteRefusal> {
        let Some(id) = self.unrecorded_start.filter(|_| self.owes_start_record()) else {
            return Ok(None);
        };
        let number = self.catalog().starts().next_number(self.replica.region);
        let written = self.allocate_dot(now_ms, None)?;
        self.unrecorded_start = None;
        self.applier.record_start(StartRecord { dot: written.dot, id, number });
        Ok(Some(self.change(written, Body::Start { id, number })))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{HybridTimestamp, VersionVector};

    use super::*;
    use crate::Catalog;
    use crate::fixtures::replica;
    use crate::leader::Applier;

    #[test]
    fn a_start_is_recorded_once_when_all_members_read_the_record() {
        let id = StartId::from_random(7);
        let mut catalog = Catalog::default();
        let mut follower =
            Applier::resume(VersionVector::new(), HybridTimestamp::default(), catalog.clone());
        let mut leader = Leader::resume(replica("a"), follower.clone()).with_start(Some(id));
        assert_eq!(leader.record_start(1), Ok(None));

        catalog.upgrade(StartRecord::PROTOCOL_MIN);
        leader.replace_catalog(Arc::new(catalog));
        let change = leader.record_start(1).unwrap().unwrap();
        assert_eq!(leader.record_start(1), Ok(None));
        follower.apply(&change, |_| Ok::<_, ()>(None)).unwrap();
        assert_eq!(follower.catalog().starts(), leader.catalog().starts());
        assert_eq!(leader.catalog().starts().tag(change.dot).start, Some(id));
    }
}
