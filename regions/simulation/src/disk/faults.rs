//! The disk tracks its enabled faults here.

use std::sync::Arc;

use parking_lot::{Condvar, Mutex};

/// A fault of the simulated disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// The n-th call from now (1 is the next) and every later one fail. A call that changes
    /// something may have done so; a sync has not.
    CrashAtCall(u64),
    /// The n-th `sync_data` from now fails. As on Linux, its data then counts as written even if it is not,
    /// so no later sync saves it.
    FailSyncData(u64),
    /// Files together can grow to this many bytes. A write past it is cut short and fails.
    SpaceBytesMax(u64),
    /// Overwriting needs new space, as on a copy-on-write file system.
    CopyOnWrite,
    /// Creating or opening a file fails for lack of file descriptors.
    OutOfDescriptors,
    /// Syncs of this kind do nothing and report success.
    Lie(Lie),
}

/// The kind of sync that falsely reports success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lie {
    /// `sync_data`.
    SyncData,
    /// `sync_dir`.
    SyncDir,
}

#[derive(Debug, Default)]
pub(super) struct DiskFaults {
    crash_in_calls: Option<u64>,
    fail_in_syncs: Option<u64>,
    pub(super) space_bytes_max: Option<u64>,
    pub(super) copies_on_write: bool,
    pub(super) is_out_of_descriptors: bool,
    pub(super) lie: Option<Lie>,
    /// Blocks every sync.
    pub(super) gate: Option<DiskGate>,
    /// Blocks the next sync.
    pub(super) next_gate: Option<DiskGate>,
}

impl DiskFaults {
    pub(super) fn inject(&mut self, fault: DiskFault) {
        match fault {
            DiskFault::CrashAtCall(calls) => self.crash_in_calls = Some(calls),
            DiskFault::FailSyncData(syncs) => self.fail_in_syncs = Some(syncs),
            DiskFault::SpaceBytesMax(bytes) => self.space_bytes_max = Some(bytes),
            DiskFault::CopyOnWrite => self.copies_on_write = true,
            DiskFault::OutOfDescriptors => self.is_out_of_descriptors = true,
            DiskFault::Lie(lie) => self.lie = Some(lie),
        }
    }

    /// Returns the gate that the starting sync must pass.
    pub(super) fn gate(&mut self) -> Option<DiskGate> {
        self.next_gate.take().or_else(|| self.gate.clone())
    }

    pub(super) fn heal(&mut self) {
        *self = Self::default();
    }

    /// Counts a call and returns true if it must crash.
    pub(super) fn crashes_now(&mut self) -> bool {
        count_down(&mut self.crash_in_calls)
    }

    /// Counts a sync and returns true if it must fail.
    pub(super) fn sync_fails_now(&mut self) -> bool {
        count_down(&mut self.fail_in_syncs)
    }
}

fn count_down(left: &mut Option<u64>) -> bool {
    let due = left.is_some_and(|left| left <= 1);
    *left = if due { None } else { left.map(|left| left - 1) };
    due
}

/// Blocks syncs until a test opens it, and so models a slow disk without a clock. Clones share it.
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
        let mut state = self.shared.0.lock();
        while !state.reached {
            changed.wait(&mut state);
        }
    }

    /// Releases waiting and future syncs.
    pub fn open(&self) {
        self.shared.0.lock().open = true;
        self.shared.1.notify_all();
    }

    pub(super) fn pass(&self) {
        let (_, changed) = &*self.shared;
        let mut state = self.shared.0.lock();
        state.reached = true;
        changed.notify_all();
        while !state.open {
            changed.wait(&mut state);
        }
    }
}
