//! The join of a large item takes seconds, and clients go on writing the item meanwhile.
//!
//! So a copy of the leader joins an earlier state, and then applies the updates that the item has had since. The
//! result is that of a join which came before them.

use core::convert::Infallible;
use std::sync::Arc;

use tombolo_datatypes::{ItemState, WriteId};

use crate::leader::{AppliedChange, ApplyError, Leader};
use crate::tentative::{self, CommitPoint, Fate, Tentative};
use crate::{Body, Catalog, Change, ItemKey};

/// A step of the leader that may change an item.
#[derive(Debug)]
pub enum ItemUpdate {
    /// A change, with only its delta for the item.
    Write(Box<Change>),
    /// A commit point of the item's table.
    Commit(CommitPoint),
    /// A new catalog, which may decide tentative writes and advance the collection horizon.
    Catalog(Arc<Catalog>),
}

impl ItemUpdate {
    /// Returns the write of `change` to `item`, if it has one.
    pub fn write(change: &Change, item: &ItemKey) -> Option<Self> {
        let Body::Items(deltas) = &change.body else { return None };
        let index =
            deltas.iter().position(|delta| delta.table == item.table && delta.key == item.key)?;
        let tentative = change.tentative.as_ref().map(|mark| Tentative {
            committed: mark.committed,
            increments: vec![mark.item(index).increment],
        });
        Some(Self::Write(Box::new(Change {
            dot: change.dot,
            stamp: change.stamp,
            deps: Arc::clone(&change.deps),
            horizon: Arc::clone(&change.horizon),
            body: Body::Items([deltas[index].clone()].into_iter().collect()),
            idempotency: None,
            span: None,
            tentative,
        })))
    }

    /// Estimates its size.
    pub fn bytes(&self) -> usize {
        let Self::Write(change) = self else { return size_of::<Catalog>() };
        let deltas = change.deltas().iter().map(|item| size_of_val(item) + item.delta.bytes());
        size_of::<Change>() + deltas.sum::<usize>()
    }
}

impl Leader {
    /// Returns a copy that joins states on another thread. It must author no change.
    #[must_use]
    pub fn copy_for_join(&self) -> Self {
        Self::resume(self.replica, self.applier.clone())
    }

    /// Returns `state` after the next `update` of its item. Call it on a [copy](Self::copy_for_join).
    pub fn repeat_update(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
        update: &ItemUpdate,
    ) -> Result<Arc<ItemState>, ApplyError<Infallible>> {
        let next = match update {
            ItemUpdate::Write(change) => {
                let mut applied = AppliedChange::default();
                let mark = change.tentative.as_ref().map(|mark| mark.item(0));
                for delta in change.deltas() {
                    let mut current = |_: &ItemKey| Ok(Some(Arc::clone(&state)));
                    self.applier.join(change, delta, mark, &mut current, &mut applied)?;
                }
                applied.states.into_iter().next().map(|(_, next)| next)
            }
            ItemUpdate::Commit(point) => {
                self.resolved(item, &state, &|written| point.fate(written))
            }
            ItemUpdate::Catalog(catalog) => {
                self.applier.replace_catalog(Arc::clone(catalog));
                let table = catalog.by_id(&item.table);
                table.and_then(|table| self.resolved(item, &state, &catalog.fates(table)))
            }
        };
        Ok(next.map_or(state, Arc::new))
    }

    /// Returns `state` after `fate` has decided its tentative writes, or `None` if that decides none.
    fn resolved(
        &self,
        item: &ItemKey,
        state: &ItemState,
        fate: &dyn Fn(WriteId) -> Fate,
    ) -> Option<ItemState> {
        let earliest = state.undo_log()?.writes.first()?;
        if fate(earliest.written) == Fate::Tentative {
            return None;
        }
        let resolver = self.catalog().by_id(&item.table)?.shape.resolver.resolver();
        Some(tentative::resolve(resolver, state, fate, self.catalog().horizon()).0)
    }
}
