//! A shared batch holds changes for any number of streams. The first stream that sends an entry renders it.
//!
//! So an entry that no stream wants costs no read of its item. A batch holds no view, because a slow stream
//! would keep old state from being freed.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;
use tombolo_region::Region;
use tombolo_replication::feed::{BatchBuilder, FeedBatch, FeedChange, FeedFilter};

use super::shared_entry::SharedEntry;
use crate::data::versions::VersionEncoder;
use crate::problem::Problem;

#[derive(Debug)]
pub(super) struct SharedBatch {
    pub(super) start: VersionVector,
    pub(super) changes: Vec<SharedChange>,
    pub(super) next: VersionVector,
}

#[derive(Debug)]
pub(super) struct SharedChange {
    pub(super) written: WriteId,
    /// The positions before and after the change.
    pub(super) before: SharedPosition,
    pub(super) after: SharedPosition,
    pub(super) entries: Vec<SharedEntry>,
}

#[derive(Debug)]
pub(super) struct SharedPosition {
    pub(super) vector: VersionVector,
    /// The encoded `vector`, as streams without stranded changes send it.
    pub(super) text: String,
}

impl SharedBatch {
    pub(super) fn new(
        region: &Region,
        FeedBatch { start, changes, next }: FeedBatch,
    ) -> Result<Arc<Self>, Problem> {
        let versions = VersionEncoder::local(region);
        let changes = changes.into_iter().map(|change| SharedChange::new(change, &versions));
        let changes = changes.collect::<Result<_, _>>()?;
        Ok(Arc::new(Self { start, changes, next }))
    }

    /// True if it has an entry for `filter` that would cover later changes of its item too.
    pub(super) fn may_repeat(&self, filter: &FeedFilter) -> bool {
        let entries = self.changes.iter().flat_map(|change| &change.entries);
        let mut all = entries.map(|entry| &entry.changed);
        all.any(|changed| filter.one_entry.applies_to(changed) && filter.matches(changed))
    }

    /// True if it has an entry for `filter` after `position`.
    pub(super) fn concerns(&self, filter: &FeedFilter, position: &VersionVector) -> bool {
        let unseen = self.changes.iter().filter(|change| !position.contains(&change.written.dot));
        unseen.flat_map(|change| &change.entries).any(|entry| filter.matches(&entry.changed))
    }

    /// Gives `builder` the changes that it has not passed. Returns false if not all fit.
    pub(super) fn add_to(&self, builder: &mut BatchBuilder, filter: &FeedFilter) -> bool {
        for change in &self.changes {
            let all = change.entries.iter().map(|entry| &entry.changed);
            let wanted: Vec<_> = all.filter(|changed| filter.matches(changed)).cloned().collect();
            if wanted.is_empty() || builder.position().contains(&change.written.dot) {
                continue;
            }
            builder.skip_to(&change.before.vector);
            if !builder.push(change.written, wanted) {
                return false;
            }
        }
        builder.skip_to(&self.next);
        true
    }

    /// Returns the number of entries, plus one for the batch itself.
    pub(super) fn weight(&self) -> usize {
        1 + self.changes.iter().map(|change| change.entries.len()).sum::<usize>()
    }
}

impl SharedChange {
    fn new(change: FeedChange, versions: &VersionEncoder) -> Result<Self, Problem> {
        let after = SharedPosition::new(change.after(), versions)?;
        let before = SharedPosition::new(change.before, versions)?;
        let entries = change.changed.into_iter().map(SharedEntry::new).collect();
        Ok(Self { written: change.written, before, after, entries })
    }
}

impl SharedPosition {
    fn new(vector: VersionVector, versions: &VersionEncoder) -> Result<Self, Problem> {
        Ok(Self { text: versions.encode(&vector)?, vector })
    }
}
