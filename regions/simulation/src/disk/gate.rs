//! A gate blocks syncs until a test opens it. It models a slow disk without a clock.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

/// A barrier for syncs. Clones share it.
#[derive(Clone, Debug)]
pub struct DiskGate {
    shared: Arc<(Mutex<GateState>, Condvar)>,
}

#[derive(Debug)]
struct GateState {
    reached: bool,
    open: bool,
}

impl DiskGate {
    pub(super) fn new() -> Self {
        let state = GateState { reached: false, open: false };
        Self { shared: Arc::new((Mutex::new(state), Condvar::new())) }
    }

    /// Blocks until a sync reaches the gate.
    pub fn wait_until_reached(&self) {
        let (_, changed) = &*self.shared;
        let mut state = self.lock();
        while !state.reached {
            state = changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Releases waiting and future syncs.
    pub fn open(&self) {
        self.lock().open = true;
        self.shared.1.notify_all();
    }

    pub(super) fn pass(&self) {
        let (_, changed) = &*self.shared;
        let mut state = self.lock();
        state.reached = true;
        changed.notify_all();
        while !state.open {
            state = changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.shared.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
