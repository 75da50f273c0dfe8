//! A version chain holds an item's newest state in one layer, and the older states that readers may still
//! need.
//!
//! One thread writes and any may read. A reader at commit *c* sees the newest version at or before *c*.
//! Unreachable versions are dropped when a later one is published or added, so rewriting an item does not
//! grow the layer.

use std::sync::Arc;

use parking_lot::Mutex;
use smallvec::SmallVec;
use tombolo_datatypes::ItemState;

/// The versions of one item in one layer.
///
/// The lock is brief and rarely contended. It is cheaper than a lock-free list, which allocates for each
/// version.
#[derive(Debug)]
pub(crate) struct Versions(Mutex<Chain>);

/// Versions by ascending commit: usually one visible and one staged.
type Chain = SmallVec<[(u64, Arc<ItemState>); 2]>;

impl Versions {
    pub(crate) fn new(commit: u64, state: Arc<ItemState>) -> Self {
        Self(Mutex::new(smallvec::smallvec![(commit, state)]))
    }

    /// Returns the newest state at or before `commit`.
    pub(crate) fn at(&self, commit: u64) -> Option<Arc<ItemState>> {
        let chain = self.0.lock();
        let seen = match chain.last() {
            Some((newest, _)) if *newest <= commit => chain.len(),
            _ => chain.partition_point(|(written, _)| *written <= commit),
        };
        Some(Arc::clone(&chain.get(seen.checked_sub(1)?)?.1))
    }

    /// Returns the newest state, if it is later than `commit`.
    pub(crate) fn after(&self, commit: u64) -> Option<Arc<ItemState>> {
        self.0.lock().last().filter(|(newest, _)| *newest > commit).map(|(_, it)| Arc::clone(it))
    }

    /// Appends a version; `commit` must not decrease. Drops the versions invisible at `oldest_read` and
    /// later, and calls `dropped` for each.
    pub(crate) fn push(
        &self,
        commit: u64,
        state: Arc<ItemState>,
        oldest_read: u64,
        mut dropped: impl FnMut(&ItemState),
    ) {
        let mut chain = self.0.lock();
        let newest = chain.last().map(|(newest, _)| *newest);
        assert!(newest <= Some(commit), "an item's versions are in the order of their groups");
        // No reader can see the first of two writes in one group.
        if newest == Some(commit)
            && let Some((_, between)) = chain.pop()
        {
            dropped(&between);
        }
        prune(&mut chain, oldest_read, dropped);
        chain.push((commit, state));
    }

    /// Drops the versions invisible at `oldest_read` and later, and calls `dropped` for each.
    pub(crate) fn prune(&self, oldest_read: u64, dropped: impl FnMut(&ItemState)) {
        prune(&mut self.0.lock(), oldest_read, dropped);
    }
}

fn prune(chain: &mut Chain, oldest_read: u64, mut dropped: impl FnMut(&ItemState)) {
    // A version is invisible once every reader sees its successor.
    let successors = chain.iter().skip(1);
    let invisible = successors.take_while(|(written, _)| *written <= oldest_read).count();
    if invisible == 0 {
        return;
    }
    for (_, state) in chain.drain(..invisible) {
        dropped(&state);
    }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::DataType;

    use super::*;

    fn state() -> Arc<ItemState> {
        Arc::new(ItemState::new(DataType::Register))
    }

    #[test]
    fn a_reader_sees_the_newest_version_not_after_its_commit() {
        let [a, b, c] = [state(), state(), state()];
        let versions = Versions::new(3, a.clone());
        versions.push(5, b.clone(), 0, |_| ());
        versions.push(9, c.clone(), 0, |_| ());
        assert!(versions.at(2).is_none());
        for (commit, expected) in [(3, &a), (4, &a), (5, &b), (8, &b), (9, &c), (u64::MAX, &c)] {
            assert!(Arc::ptr_eq(&versions.at(commit).unwrap(), expected), "{commit}");
        }
    }

    #[test]
    fn pruning_keeps_the_version_of_the_oldest_reader() {
        let states = [state(), state(), state(), state()];
        let versions = Versions::new(1, states[0].clone());
        let mut dropped = 0;
        versions.push(2, states[1].clone(), 1, |_| dropped += 1);
        versions.push(3, states[2].clone(), 1, |_| dropped += 1);
        assert_eq!(dropped, 0);
        versions.push(4, states[3].clone(), 2, |_| dropped += 1);
        assert_eq!(dropped, 1);
        assert!(versions.at(1).is_none());
        assert!(Arc::ptr_eq(&versions.at(2).unwrap(), &states[1]));
        assert!(Arc::ptr_eq(&versions.at(3).unwrap(), &states[2]));
        assert_eq!(Arc::strong_count(&states[0]), 1);
        // The last version is published, and no reader needs the earlier ones.
        versions.prune(4, |_| dropped += 1);
        assert_eq!(dropped, 3);
        assert!(versions.at(3).is_none());
        assert!(Arc::ptr_eq(&versions.at(4).unwrap(), &states[3]));
    }

    #[test]
    fn only_the_last_write_of_a_group_is_kept() {
        let [a, b, c] = [state(), state(), state()];
        let versions = Versions::new(1, a.clone());
        versions.push(2, b.clone(), 1, |_| ());
        let mut dropped = 0;
        versions.push(2, c.clone(), 1, |_| dropped += 1);
        assert_eq!((dropped, Arc::strong_count(&b)), (1, 1));
        assert!(Arc::ptr_eq(&versions.at(1).unwrap(), &a));
        assert!(Arc::ptr_eq(&versions.at(2).unwrap(), &c));
    }

    #[test]
    fn pinned_versions_are_dropped_after_a_slow_reader_ends() {
        let versions = Versions::new(0, state());
        let one = state();
        for commit in 1..100_000 {
            versions.push(commit, one.clone(), 0, |_| ());
        }
        assert!(!Arc::ptr_eq(&versions.at(0).unwrap(), &one));
        let mut dropped = 0;
        versions.push(100_000, one.clone(), 99_999, |_| dropped += 1);
        assert_eq!(dropped, 99_999);
        assert_eq!(Arc::strong_count(&one), 3);
    }
}
