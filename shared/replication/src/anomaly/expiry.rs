//! A region deletes an expired item before it writes it again. Another region may have extended the TTL in time.
//!
//! The deletion then meets a later, concurrent deadline, and removes content that has never expired there. The
//! extension's author always sees that meeting. Two regions that have both deleted the expired item lose nothing.

use tombolo_causality::Dot;
use tombolo_datatypes::{Delta, ItemState, Operation, VisibleValue};
use tombolo_resolvers::Resolver;

use crate::Change;

/// The deletion of content whose TTL was extended in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarlyExpiry {
    /// The change that deleted the content.
    pub deleted_by: Dot,
}

impl EarlyExpiry {
    /// True if `delta` may delete an expired item. Such a deletion repeats the deadline that has passed.
    pub(super) fn is_possible(change: &Change, delta: &Delta) -> bool {
        let now_ms = change.stamp.millis();
        delta.deadline.as_ref().is_some_and(|it| it.at_ms <= now_ms) || delta.may_restart_key()
    }

    /// Returns the early expiry that a write causes in an item with a concurrent write.
    pub(super) fn of(
        change: &Change,
        delta: &Delta,
        resolver: &dyn Resolver,
        before: &ItemState,
        after: &ItemState,
    ) -> Option<Self> {
        // The write that extends a register's TTL has the whole value, which stays or becomes a conflict.
        let may_lose = Self::is_possible(change, delta)
            && before.merges_deadlines()
            && resolver.exists_at(before, change.stamp.millis());
        if !may_lose {
            return None;
        }
        let value = |state| resolver.visible(state).value().map(VisibleValue::to_json);
        let is_lost = if delta.may_restart_key() {
            before.is_restarted_as(after, &|dot| change.has_seen(dot))
        } else {
            delta.operation(None) == Some(Operation::Delete) && value(before) != value(after)
        };
        is_lost.then_some(Self { deleted_by: change.dot })
    }
}
