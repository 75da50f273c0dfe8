//! A commit group holds the changes that share one sync, from its closing until it is published.

use std::sync::Arc;

use tombolo_causality::ReplicaId;
use tombolo_protocol::RegionPosition;
use tombolo_replication::{Catalog, Exceptions};

use super::{ChangedItems, GroupTransitions, ResizedKey};
use crate::layer::Layer;
use crate::layer::versions::Versions;

/// A closed group: a journal payload and the state to publish once it is durable.
#[derive(Debug)]
pub struct CommitGroup {
    pub(super) commit: u64,
    /// The payload of the group's journal frame.
    pub payload: Vec<u8>,
    /// The number of changes in the group.
    pub changes: usize,
    /// The Redis keys that the group changes.
    pub resized: Vec<ResizedKey>,
    /// The number of writes that the group voids.
    pub void_writes: u64,
    /// The watched items that the group changes.
    pub changed: ChangedItems,
    /// Its writes, for the [listener](super::Overlay::report_transitions).
    pub transitions: GroupTransitions,
    pub(super) before: Arc<RegionPosition>,
    pub(super) position: Arc<RegionPosition>,
    pub(super) catalog: Arc<Catalog>,
    pub(super) exceptions: Arc<Exceptions>,
    pub(super) layer: Arc<Layer>,
    /// The items whose earlier versions in `layer` this group supersedes.
    pub(super) replaced: Vec<Arc<Versions>>,
}

impl CommitGroup {
    /// Returns the region's position before this group, for the head of a segment that starts with it.
    pub fn before(&self) -> &Arc<RegionPosition> {
        &self.before
    }

    /// Returns the region's position after this group.
    pub(crate) fn after(&self) -> &RegionPosition {
        &self.position
    }

    /// Returns the streams that this group advances.
    pub fn advanced_streams(&self) -> impl Iterator<Item = ReplicaId> {
        // Both are sorted, and no stream is ever lost.
        let mut before = self.before.streams.iter().peekable();
        self.position.streams.iter().filter_map(move |(replica, at)| {
            let earlier = before.next_if(|(earlier, _)| *earlier == replica);
            earlier.is_none_or(|(_, earlier)| earlier.seq != at.seq).then_some(replica)
        })
    }

    /// Returns true if signs wait for the [detector](crate::Detector).
    pub fn has_signs(&self) -> bool {
        !self.layer.signs().is_empty()
    }

    /// Returns the catalog after this group.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }
}
