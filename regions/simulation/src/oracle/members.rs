//! The oracle tracks every membership list that became durable anywhere.
//!
//! Each list has a version. A majority agrees on the next list, once. A region must not
//! write unless it is on the list that it knows. A region that knows of a removal accepts only those changes
//! of the removed region that another region already had.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_replication::{Body, Change, Membership};

use super::seen_by;
use crate::invariant::{Invariant, Violation};

#[derive(Debug)]
pub(crate) struct MembershipLog {
    founding: Arc<Membership>,
    by_version: BTreeMap<(u64, u64), (Dot, Arc<Membership>)>,
}

impl MembershipLog {
    pub(crate) fn new(founding: Arc<Membership>) -> Self {
        Self { founding, by_version: BTreeMap::new() }
    }

    pub(crate) fn latest(&self) -> &Arc<Membership> {
        self.by_version.values().next_back().map_or(&self.founding, |(_, list)| list)
    }

    /// Returns the dot of the latest membership change, or `None` for the founding list.
    pub(crate) fn latest_dot(&self) -> Option<Dot> {
        self.by_version.values().next_back().map(|(dot, _)| *dot)
    }

    /// Returns the list known to a region that has applied `seen`.
    pub(crate) fn known_to(&self, seen: &VersionVector) -> &Arc<Membership> {
        self.latest_of(|dot| seen.contains(dot))
    }

    fn latest_of(&self, is_known: impl Fn(&Dot) -> bool) -> &Arc<Membership> {
        let mut known = self.by_version.values().rev().filter(|(dot, _)| is_known(dot));
        known.next().map_or(&self.founding, |(_, list)| list)
    }

    /// Checks and records a change that became durable for the first time.
    pub(crate) fn learn(&mut self, change: &Change) -> Result<(), Violation> {
        let is_of_items = matches!(
            change.body,
            Body::Items(_) | Body::Announce(_) | Body::Stub(_) | Body::Start { .. } | Body::Loss(_)
        );
        if is_of_items && self.by_version.is_empty() {
            return Ok(());
        }
        let dot = change.dot;
        let author = change.dot.replica.region;
        let broken = |detail: String| Err(Invariant::I8.violated(detail));
        let before = Arc::clone(self.known_to(&seen_by(change)));
        if !dot.replica.is_agreed() && !before.contains(author) {
            let epoch = before.epoch();
            return broken(format!("the author of {dot} was not a member in epoch {epoch}"));
        }
        if is_of_items {
            return Ok(());
        }
        if !dot.replica.is_agreed() && before.sequencer() != Some(author) {
            let epoch = before.epoch();
            return broken(format!("the author of {dot} was not the sequencer in epoch {epoch}"));
        }
        if let Body::Members(list) = &change.body {
            let (version, (epoch, revision)) = (list.version(), before.version());
            if version != (epoch + 1, 0) && version != (epoch, revision + 1) {
                return broken(format!(
                    "{dot} creates member list version {version:?} directly after {:?}",
                    before.version()
                ));
            }
            if let Some((other, _)) = self.by_version.get(&version) {
                return broken(format!(
                    "{other} and {dot} both create member list version {version:?}"
                ));
            }
            self.by_version.insert(version, (dot, Arc::new((**list).clone())));
        }
        Ok(())
    }

    /// Drops the list of a change that was lost everywhere.
    pub(crate) fn forget(&mut self, dot: Dot) {
        self.by_version.retain(|_, (by, _)| *by != dot);
    }

    /// Returns true if a region that has applied `seen` may accept `change` from its author.
    pub(crate) fn admits(&self, change: &Change, seen: &VersionVector) -> bool {
        if change.dot.replica.is_agreed() {
            return true;
        }
        let seen_before = |dot: &Dot| *dot != change.dot && seen.contains(dot);
        let member = self.latest_of(seen_before).member(change.dot.replica.region);
        member.is_some_and(|member| member.since.is_none_or(|since| change.deps.contains(&since)))
    }
}
