//! Who takes part and who orders, as the lists of members tell that became durable anywhere.
//!
//! Each list has an epoch. A majority or the first member orders the next list, once. Who is not on
//! the list that it has seen writes nothing, and of who was removed nobody who knows of it takes
//! anything that no other region had before.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_replication::{Body, Change, Membership};

use super::seen_by;
use crate::invariant::{Invariant, Violation};

/// See the module.
#[derive(Debug)]
pub(crate) struct Lists {
    founding: Arc<Membership>,
    by_epoch: BTreeMap<u64, (Dot, Arc<Membership>)>,
}

impl Lists {
    pub(crate) fn new(founding: Arc<Membership>) -> Self {
        Self { founding, by_epoch: BTreeMap::new() }
    }

    /// The list now.
    pub(crate) fn latest(&self) -> &Arc<Membership> {
        self.by_epoch.values().next_back().map_or(&self.founding, |(_, list)| list)
    }

    /// The change that has ordered it; nothing where it is that of the beginning.
    pub(crate) fn latest_order(&self) -> Option<Dot> {
        self.by_epoch.values().next_back().map(|(dot, _)| *dot)
    }

    /// The list that a region knows which shows `seen`.
    pub(crate) fn known_to(&self, seen: &VersionVector) -> &Arc<Membership> {
        self.latest_of(|dot| seen.contains(dot))
    }

    fn latest_of(&self, is_known: impl Fn(&Dot) -> bool) -> &Arc<Membership> {
        let mut known = self.by_epoch.values().rev().filter(|(dot, _)| is_known(dot));
        known.next().map_or(&self.founding, |(_, list)| list)
    }

    /// A change has become durable for the first time.
    pub(crate) fn learn(&mut self, change: &Change) -> Result<(), Violation> {
        let is_of_items = matches!(change.body, Body::Items(_) | Body::Stub(_));
        if is_of_items && self.by_epoch.is_empty() {
            return Ok(());
        }
        let (dot, author) = (change.dot, change.dot.replica.region);
        let broken = |detail: String| Err(Invariant::I8.broken(detail));
        let before = Arc::clone(self.known_to(&seen_by(change)));
        if !dot.replica.is_agreed() && !before.contains(author) {
            let epoch = before.epoch();
            return broken(format!("{dot} was written by who was no member in epoch {epoch}"));
        }
        if is_of_items {
            return Ok(());
        }
        if !dot.replica.is_agreed() && before.orderer() != Some(author) {
            let epoch = before.epoch();
            return broken(format!("{dot} was ordered by who does not order in epoch {epoch}"));
        }
        if let Body::Members(list) = &change.body {
            let epoch = list.epoch();
            if epoch != before.epoch() + 1 {
                return broken(format!("{dot} orders epoch {epoch} after {}", before.epoch()));
            }
            if let Some((other, _)) = self.by_epoch.get(&epoch) {
                return broken(format!("{other} and {dot} both order epoch {epoch}"));
            }
            self.by_epoch.insert(epoch, (dot, Arc::new((**list).clone())));
        }
        Ok(())
    }

    /// Nobody has `dot` any more.
    pub(crate) fn forget(&mut self, dot: Dot) {
        self.by_epoch.retain(|_, (by, _)| *by != dot);
    }

    /// Whether a region that shows `seen` may take `change` from its author.
    pub(crate) fn lets_in(&self, change: &Change, seen: &VersionVector) -> bool {
        if change.dot.replica.is_agreed() {
            return true;
        }
        let seen_before = |dot: &Dot| *dot != change.dot && seen.contains(dot);
        let member = self.latest_of(seen_before).member(change.dot.replica.region);
        member.is_some_and(|member| member.since.is_none_or(|since| change.deps.contains(&since)))
    }
}
