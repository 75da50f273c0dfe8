//! A region takes no writes while a member refuses those that it has taken.
//!
//! Later writes depend on the refused ones, so they would never arrive either. A fork stops only its author, because
//! only the author finds it in its own history. A change behind the collection horizon stops every region that has
//! applied it.
//!
//! The directory stores the members' names, because a restart behind a cut must not resume the writes. Fork recovery
//! and backups copy no such file.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tombolo_causality::RegionId;
use tombolo_storage::disk::Disk;
use tombolo_storage::{RefusedWrites, with_causes};

/// The members that refuse this region's writes, as forked or as behind the collection horizon.
#[derive(Debug)]
pub(crate) struct Refusals {
    disk: Arc<dyn Disk>,
    state: Mutex<State>,
    /// True if any member refuses. Writes read it without the lock.
    has_any: AtomicBool,
}

#[derive(Debug)]
struct State {
    refused: RefusedWrites,
    /// False after a failed write of the file. The next update tries again.
    is_saved: bool,
}

impl Refusals {
    /// Restores the refusals of the last run.
    pub(crate) fn new(disk: Arc<dyn Disk>, stored: Option<RefusedWrites>) -> Self {
        let refused = stored.unwrap_or(RefusedWrites { by: BTreeSet::new() });
        let has_any = AtomicBool::new(!refused.by.is_empty());
        Self { disk, state: Mutex::new(State { refused, is_saved: true }), has_any }
    }

    pub(super) fn has_any(&self) -> bool {
        self.has_any.load(Ordering::Acquire)
    }

    pub(crate) fn contains(&self, member: RegionId) -> bool {
        self.state.lock().refused.by.contains(&member)
    }

    /// Records that `member` refuses this region's writes.
    pub(crate) fn record(&self, member: RegionId) {
        self.update(|members| {
            if members.insert(member) {
                tracing::error!(
                    %member,
                    "a member refuses the writes of this region, so it takes no more; stop the region and \
                     run `tombolo recover-fork --config FILE` (for a space, with --space)"
                );
            }
        });
    }

    /// Ends the refusal of each member for which `still_refuses` returns false.
    pub(crate) fn retain(&self, still_refuses: impl Fn(RegionId) -> bool) {
        self.update(|members| members.retain(|member| still_refuses(*member)));
    }

    fn update(&self, change: impl FnOnce(&mut BTreeSet<RegionId>)) {
        let mut state = self.state.lock();
        let before = state.refused.clone();
        change(&mut state.refused.by);
        if state.refused == before && state.is_saved {
            return;
        }
        let has_any = !state.refused.by.is_empty();
        if self.has_any.swap(has_any, Ordering::AcqRel) && !has_any {
            tracing::info!("no member refuses the writes of this region any more");
        }
        let saved = state.refused.write(&*self.disk);
        state.is_saved = saved.is_ok();
        if let Err(error) = saved {
            let error = with_causes(&error);
            tracing::warn!(
                error,
                "cannot save the list of members that refuse this region's writes"
            );
        }
    }
}
