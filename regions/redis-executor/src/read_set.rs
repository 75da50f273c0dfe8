//! A long script reads `stock` as 5 and writes 4. If another client has set it to 9 meanwhile, that write is wrong.
//!
//! So a blocking thread records what it reads, and the leader compares that with the latest state.

use tombolo_causality::VersionVector;
use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_region::{CheckedView, LeaderTable, RequestError, ViewMark};
use tombolo_replication::Key;

/// The reads of one attempt on one view.
#[derive(Clone, Debug)]
pub(crate) struct ReadSet {
    /// The time by which the attempt judged deadlines.
    read_ms: u64,
    /// The version of each key. Its state may be large, and is not kept.
    items: Vec<(Key, Option<VersionVector>)>,
    scanned: Option<(ViewMark, ScannedRange)>,
}

/// One range that covers all scans. That bounds the leader's work.
#[derive(Clone, Debug)]
pub(crate) struct ScannedRange {
    prefix: String,
    read_ms: u64,
    /// The rows' earliest deadline after `read_ms`.
    deadline_ms: u64,
}

impl ReadSet {
    pub(crate) fn new(read_ms: u64) -> Self {
        Self { read_ms, items: Vec::new(), scanned: None }
    }

    pub(crate) fn keys(&self) -> Vec<Key> {
        self.items.iter().map(|(key, _)| key.clone()).collect()
    }

    pub(crate) fn add_item(&mut self, key: Key, version: Option<&VersionVector>) {
        self.items.push((key, version.cloned()));
    }

    pub(crate) fn add_scan(&mut self, view: &CheckedView, prefix: &str) -> &mut ScannedRange {
        let (_, scanned) = self
            .scanned
            .get_or_insert_with(|| (view.mark(), ScannedRange::new(prefix, self.read_ms)));
        scanned.cover(prefix);
        scanned
    }

    /// True if a key may have been written, or has expired, since it was read.
    pub(crate) fn is_outdated(&self, table: &mut LeaderTable<'_>) -> Result<bool, RequestError> {
        let now_ms = table.now_ms();
        for (key, read) in &self.items {
            let latest = table.get(key)?;
            if self.has_changed(read.as_ref(), latest.as_deref(), now_ms) {
                return Ok(true);
            }
        }
        let Some((view, scanned)) = &self.scanned else { return Ok(false) };
        Ok(scanned.deadline_ms <= now_ms || table.may_have_changed(&scanned.prefix, view)?)
    }

    fn has_changed(
        &self,
        read: Option<&VersionVector>,
        latest: Option<&ItemState>,
        now_ms: u64,
    ) -> bool {
        let deadline = latest.and_then(ItemState::collectable_at);
        let has_expired = deadline.is_some_and(|at_ms| self.read_ms < at_ms && at_ms <= now_ms);
        has_expired || latest.map(ItemState::context) != read
    }
}

impl ScannedRange {
    fn new(prefix: &str, read_ms: u64) -> Self {
        Self { prefix: prefix.to_owned(), read_ms, deadline_ms: u64::MAX }
    }

    fn cover(&mut self, prefix: &str) {
        while !prefix.starts_with(&self.prefix) {
            self.prefix.pop();
        }
    }

    pub(crate) fn add_row(&mut self, head: &ItemHead) {
        if let Some(at_ms) = head.collectable_at
            && at_ms > self.read_ms
        {
            self.deadline_ms = self.deadline_ms.min(at_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::redis::{Action, KeyWrite, Kind};
    use tombolo_datatypes::{DataType, Delta, RedisDelta};

    use super::*;

    #[test]
    fn a_draft_is_outdated_if_a_key_has_expired_since() {
        let mut state = ItemState::new(DataType::Redis);
        let stamp = HybridTimestamp::default();
        let write = KeyWrite {
            action: Action::Set(Arc::default()),
            kind: Some(Kind::String),
            deadline: Some(10),
            deleted: stamp,
        };
        let delta = Delta::new(
            Vec::new(),
            RedisDelta { key: Some(write.into()), ..RedisDelta::default() }.into(),
        );
        state.apply(
            Dot::new(ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1)), 1),
            stamp,
            &delta,
        );
        for (read_ms, now_ms, expected) in [(8, 9, false), (9, 10, true), (10, 11, false)] {
            let reads = ReadSet::new(read_ms);
            assert_eq!(reads.has_changed(Some(state.context()), Some(&state), now_ms), expected);
            let mut scanned = ScannedRange::new("", read_ms);
            scanned.add_row(&state.head());
            assert_eq!(scanned.deadline_ms <= now_ms, expected);
        }
    }

    #[test]
    fn several_scans_count_as_their_common_prefix() {
        let mut scanned = ScannedRange::new("a:ä", 0);
        for (prefix, common) in [("a:äb", "a:ä"), ("a:ö", "a:"), ("b", "")] {
            scanned.cover(prefix);
            assert_eq!(scanned.prefix, common);
        }
    }
}
