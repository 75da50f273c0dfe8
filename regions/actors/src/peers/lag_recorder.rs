//! The lag recorder stores when this region was last caught up with each peer, so that the lag survives a
//! restart during a partition.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{MissedTickBehavior, interval};
use tombolo_causality::CollectFew as _;
use tombolo_storage::disk::Disk;
use tombolo_storage::{LastCaughtUp, with_causes};

use crate::host::clock::{monotonic_ms, wall_ms};
use crate::peers::links::Links;

/// After a restart, the lag may be too high by this much until the peer responds. It is too low only if the
/// clock was set back.
const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct LagRecorder {
    pub(crate) links: Arc<Links>,
    pub(crate) disk: Arc<dyn Disk>,
}

impl LagRecorder {
    /// Runs until its thread ends, and may block that thread.
    pub(crate) async fn run(self) {
        let mut due = interval(INTERVAL);
        let mut stored = LastCaughtUp::default();
        due.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            due.tick().await;
            let now = self.now();
            if now != stored {
                match now.write(&*self.disk) {
                    Ok(()) => stored = now,
                    Err(error) => tracing::warn!(
                        error = with_causes(&error),
                        "cannot save the replication lag; it may be overstated after a restart"
                    ),
                }
            }
        }
    }

    fn now(&self) -> LastCaughtUp {
        let now_ms = monotonic_ms();
        let wall_ms = wall_ms();
        let links = self.links.all();
        let at = |lag_ms: u64| wall_ms.saturating_sub(lag_ms);
        let at_ms = links.iter().map(|link| (link.peer, at(link.progress().lag.at(now_ms))));
        LastCaughtUp { at_ms: at_ms.collect_few() }
    }
}
