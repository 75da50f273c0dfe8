//! A commit wakes only the connections that have something to send for it.
//!
//! A region's own changes concern its outbound connections. A peer's changes concern the connection that acknowledges
//! them.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::RegionId;
use tombolo_storage::CommitGroup;

use super::CommitListener;
use crate::host::watch;

/// One signal for each region whose changes are watched. The leader owns them, so they end when it stops.
#[derive(Debug, Default)]
pub(crate) struct CommitSignals(Mutex<BTreeMap<RegionId, watch::Sender<()>>>);

impl CommitSignals {
    pub(crate) fn new() -> (Arc<Self>, CommitWatch) {
        let signals = Arc::default();
        let watch = CommitWatch(Arc::downgrade(&signals));
        (signals, watch)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<RegionId, watch::Sender<()>>> {
        self.0.lock()
    }
}

impl CommitListener for CommitSignals {
    fn committed(&self, group: &CommitGroup) {
        let signals = self.lock();
        for signal in group.advanced_streams().filter_map(|stream| signals.get(&stream.region)) {
            signal.send_replace(());
        }
    }
}

/// Subscribes to the [`CommitSignals`].
#[derive(Clone, Debug)]
pub(crate) struct CommitWatch(Weak<CommitSignals>);

impl CommitWatch {
    /// Changes whenever changes of `region` have become visible, and ends with the leader.
    pub(crate) fn changes_of(&self, region: RegionId) -> watch::Receiver<()> {
        // Without a leader, the signal ends at once.
        let signals = self.0.upgrade().unwrap_or_default();
        signals.lock().entry(region).or_default().subscribe()
    }
}
