//! A client's versions and its session may have seen writes that a snapshot has undone.
//!
//! Their [tags](tombolo_causality::StartTags) tell. Such a version matches nothing. Such a session goes on, and is
//! told once. A region that lacks a tagged change cannot tell, and leaves the tag to the next.

use std::collections::BTreeMap;

use tombolo_causality::{ReplicaId, StartTag, TaggedVector, VersionVector};
use tombolo_protocol::ItemResponse;
use tombolo_replication::StartRecords;
use tombolo_replication::leader::{Condition, WriteCommand};

use super::ClientContext;
use super::call::ClientCall;
use crate::region::Region;

impl ClientContext {
    /// Returns the records that tag the versions and positions of this client's results. Call it after the request.
    pub fn starts(&self, region: &Region) -> StartRecords {
        let mut starts = region.data().borrow_view().catalog().starts().clone();
        starts.join(&self.peer_starts);
        starts
    }

    /// Prepares the session for its token: drops the changes that are lost, and tags the others.
    pub fn tag_session(&mut self, region: &Region) {
        self.drop_lost_tags(region);
        if !self.lost.is_empty() {
            region.metrics().lost_sessions.inc();
        }
        let starts = self.starts(region);
        if starts.is_empty() && !self.session.tags().has_id() {
            // A token without ids implies its tags.
            return;
        }
        let view = region.data().borrow_view();
        let tags = starts.retag(&self.session.seen(), self.session.tags(), view.vector());
        self.session.set_tags(tags);
    }

    /// Drops the session's changes that the start records show to be lost, and notes the loss.
    pub(super) fn drop_lost_tags(&mut self, region: &Region) {
        if self.session.tags().is_empty() {
            return;
        }
        let view = region.data().borrow_view();
        let starts = view.catalog().starts();
        let applied = view.vector();
        if !starts.has_lost(self.session.tags(), applied) {
            return;
        }
        let (lost, kept): (Vec<_>, Vec<_>) =
            self.session.tags().iter().partition(|tag| starts.is_lost(*tag, applied));
        self.session.set_tags(kept.into_iter().collect());
        for replica in lost.iter().map(|tag| tag.dot.replica) {
            // The changes before the loss are all here. A later one that the session has seen keeps its tag.
            let later = self.session.tags().iter().filter(|tag| tag.dot.replica == replica);
            let end = later.map(|tag| tag.dot.seq).fold(applied.get(&replica), u64::max);
            self.session.truncate(&BTreeMap::from([(replica, end)]));
            self.lost.insert(replica, end);
        }
    }

    /// Drops the changes that another part of the request has found lost. A part that knew of a loss may have written
    /// under the same sequences since, and keeps those.
    pub(super) fn learn_losses(&mut self, lost: &BTreeMap<ReplicaId, u64>) {
        let mut unknown = lost.clone();
        unknown.retain(|replica, _| !self.lost.contains_key(replica));
        self.session.truncate(&unknown);
        self.lost.extend(unknown);
    }

    /// Notes the records that the sender of a forwarded request needs to tag `response`. It may lack those changes.
    pub(super) fn share_starts(&mut self, region: &Region, response: Option<&ItemResponse>) {
        let starts = self.starts(region);
        if starts.is_empty() {
            return;
        }
        let mut share = |vector: &VersionVector| {
            let records = vector.dots().filter_map(|dot| starts.record_of(dot));
            records.for_each(|record| self.peer_starts.add(*record));
        };
        share(&self.session.seen());
        if let Some(response) = response {
            response.visit_vectors(&mut share);
        }
    }
}

impl ClientCall<'_> {
    /// Drops the versions that have seen a lost write from the conditions of `command`.
    ///
    /// A write does not wait for stranded changes. If their start is unknown here, they may be lost, and their version
    /// would cover siblings that it never saw. So it is dropped too.
    pub(super) fn drop_lost_versions(&self, command: &mut WriteCommand) {
        for item in &mut command.items {
            if let Some(Condition::Versions(versions)) = &mut item.condition {
                versions.retain(|version| !self.is_lost(version) && self.knows_starts(version));
            }
        }
    }

    fn knows_starts(&self, version: &TaggedVector) -> bool {
        let view = self.region.data().borrow_view();
        view.catalog().starts().knows_starts(&version.tags, view.vector())
    }

    /// Returns true if `version` has seen a write that is known to be lost, and counts it.
    pub(super) fn is_lost(&self, version: &TaggedVector) -> bool {
        let view = self.region.data().borrow_view();
        let is_beyond_end = |StartTag { dot, .. }| {
            self.context.lost_seqs.get(&dot.replica).is_some_and(|end| dot.seq > *end)
        };
        let is_lost = view.catalog().starts().has_lost(&version.tags, view.vector())
            || version.tags.iter().any(is_beyond_end);
        if is_lost {
            self.region.metrics().lost_versions.inc();
        }
        is_lost
    }
}
