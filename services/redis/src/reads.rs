//! A blocking thread records what it has read, so that the leader can tell whether its draft still holds.

use std::sync::Arc;

use tombolo_actors::{Items, RequestError};
use tombolo_datatypes::ItemState;
use tombolo_replication::Key;
use tombolo_storage::View;

/// The reads of one attempt on one view.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reads {
    items: Vec<(Key, Option<Arc<ItemState>>)>,
    scanned: Option<(Arc<View>, Scanned)>,
}

/// One range that covers all scans. That bounds the leader's work.
#[derive(Clone, Debug)]
pub(crate) struct Scanned {
    prefix: String,
    now_ms: u64,
    /// The rows' earliest deadline after `now_ms`.
    deadline_ms: u64,
}

impl Reads {
    pub(crate) fn keys(&self) -> Vec<Key> {
        self.items.iter().map(|(key, _)| key.clone()).collect()
    }

    pub(crate) fn add_item(&mut self, key: Key, state: Option<Arc<ItemState>>) {
        self.items.push((key, state));
    }

    pub(crate) fn add_scan(&mut self, view: &Arc<View>, prefix: &str, now_ms: u64) -> &mut Scanned {
        let (_, scanned) =
            self.scanned.get_or_insert_with(|| (Arc::clone(view), Scanned::new(prefix, now_ms)));
        scanned.cover(prefix);
        scanned
    }

    /// True if a key may have been written since it was read, or has expired after `drafted_ms`.
    pub(crate) fn is_outdated(
        &self,
        items: &mut dyn Items,
        drafted_ms: u64,
    ) -> Result<bool, RequestError> {
        let meanwhile = drafted_ms + 1..=items.now_ms();
        for (key, read) in &self.items {
            let latest = items.get(key)?;
            let deadline = latest.as_ref().and_then(|state| state.collectable_at());
            if deadline.is_some_and(|at_ms| meanwhile.contains(&at_ms))
                || latest.as_deref().map(ItemState::context)
                    != read.as_deref().map(ItemState::context)
            {
                return Ok(true);
            }
        }
        let Some((view, scanned)) = &self.scanned else { return Ok(false) };
        Ok(meanwhile.contains(&scanned.deadline_ms)
            || items.may_have_changed(&scanned.prefix, view)?)
    }
}

impl Scanned {
    fn new(prefix: &str, now_ms: u64) -> Self {
        Self { prefix: prefix.to_owned(), now_ms, deadline_ms: u64::MAX }
    }

    fn cover(&mut self, prefix: &str) {
        while !prefix.starts_with(&self.prefix) {
            self.prefix.pop();
        }
    }

    pub(crate) fn add_row(&mut self, state: &ItemState) {
        if let Some(at_ms) = state.collectable_at().filter(|at_ms| *at_ms > self.now_ms) {
            self.deadline_ms = self.deadline_ms.min(at_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::redis::{Action, KeyWrite, Kind};
    use tombolo_datatypes::{DataType, Delta, Operation, RedisDelta};

    use super::*;

    /// One item at one time.
    struct Fixed(Arc<ItemState>, u64);

    impl Items for Fixed {
        fn now_ms(&self) -> u64 {
            self.1
        }

        fn get(&mut self, _: &Key) -> Result<Option<Arc<ItemState>>, RequestError> {
            Ok(Some(self.0.clone()))
        }

        fn may_have_changed(&self, _: &str, _: &View) -> Result<bool, RequestError> {
            Ok(false)
        }

        fn write(&mut self, _: Vec<(Key, Operation)>) -> Result<(), RequestError> {
            Ok(())
        }
    }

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
        let state = Arc::new(state);
        let mut reads = Reads::default();
        reads.add_item(Key::new("lock").unwrap(), Some(state.clone()));
        for (drafted_ms, now_ms, expected) in [(8, 9, false), (9, 10, true), (10, 11, false)] {
            let items = &mut Fixed(state.clone(), now_ms);
            assert_eq!(reads.is_outdated(items, drafted_ms).unwrap(), expected);
            let mut scanned = Scanned::new("", drafted_ms);
            scanned.add_row(&state);
            assert_eq!(scanned.deadline_ms <= now_ms, expected);
        }
    }

    #[test]
    fn several_scans_count_as_their_common_prefix() {
        let mut scanned = Scanned::new("a:ä", 0);
        for (prefix, common) in [("a:äb", "a:ä"), ("a:ö", "a:"), ("b", "")] {
            scanned.cover(prefix);
            assert_eq!(scanned.prefix, common);
        }
    }
}
