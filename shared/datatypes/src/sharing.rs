//! The versions of a large item share their memory, so whoever drops the last one frees it all.
//!
//! After a `DEL` of a million elements that takes a third of a second. It may fall to the leader, or to any reader that
//! still holds a view. So a state finds out itself, and passes its value to the process's *disposer*. Like the allocator,
//! the disposer affects no result.

use std::sync::OnceLock;

use crate::{CellMap, Crdt, ItemState, RegisterState, TypeState};

/// A state frees up to this many leaves itself, in a fraction of a millisecond.
const FREED_LEAVES: usize = 1_024;

type Disposer = Box<dyn Fn(TypeState) + Send + Sync>;

static DISPOSER: OnceLock<Disposer> = OnceLock::new();

/// Sets the function that takes the values which are slow to free. Only the first call has an effect.
pub fn set_disposer(disposer: impl Fn(TypeState) + Send + Sync + 'static) {
    DISPOSER.get_or_init(|| Box::new(disposer));
}

impl ItemState {
    /// Returns the number of leaves, with those that hold only tombstones.
    pub fn leaf_count(&self) -> usize {
        dispatch!(&self.value, TypeState(state) => state.cells().1.map_or(0, CellMap::len))
    }

    /// Counts the leaves that writes have added or copied since the version `earlier`. A write copies the neighbours
    /// of its leaf too. The time grows with the result.
    pub fn unshared_leaves(&self, earlier: &Self) -> usize {
        dispatch!(&self.value, TypeState(state) => unshared_leaves(state, earlier.value.of()))
    }
}

fn unshared_leaves<T: Crdt>(state: &T, earlier: Option<&T>) -> usize {
    let Some(leaves) = state.cells().1 else { return 0 };
    let earlier = earlier.and_then(|earlier| earlier.cells().1);
    earlier.map_or(leaves.len(), |earlier| leaves.unshared_len(earlier))
}

impl Drop for ItemState {
    fn drop(&mut self) {
        let is_slow = dispatch!(&self.value, TypeState(state) => {
            state.cells().1.is_some_and(|leaves| leaves.frees_more_than(FREED_LEAVES))
        });
        if is_slow && let Some(dispose) = DISPOSER.get() {
            dispose(core::mem::replace(&mut self.value, RegisterState::default().into()));
        }
    }
}
