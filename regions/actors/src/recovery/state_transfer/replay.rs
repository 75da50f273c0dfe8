//! The replay hands the spooled changes to the intake, as their donor would.
//!
//! It works in rounds. Each offers the next batches of every stream, and the intake finds their causal order. A
//! batch stays in memory until it is visible, because the intake may drop one that waits for another stream.
//!
//! An empty spool does not prove that the region has caught up: a journal's worth of batches may still be on the
//! way. So the replay goes on in laps, each up to the position that the donor had reported at its start.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix::Addr;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_protocol::DecodeError;
use tombolo_replication::intake::{Batch, BatchRefusal, Input};
use tombolo_storage::{Spool, SpoolError};

use super::donor_client::DonorClient;
use super::recipient::Stopped;
use super::spool::SharedSpool;
use crate::leader::intake::{GetStreamPosition, IntakeActor, deliver_to_intake};
use crate::leader::{AwaitDurable, LeaderActor};

/// The rounds without progress after which the rest of the spool is given up. Meanwhile the intake asks the peers
/// for the changes that it lacks.
const STALLED_ROUNDS_MAX: u32 = 100;

/// The pause after a round without progress.
const STALL_PAUSE: Duration = Duration::from_millis(50);

/// The replay ends once a lap has taken less than this. The region is then about as far behind its donor.
const SHORT_LAP: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
enum ReplayError {
    #[error(transparent)]
    Spool(#[from] SpoolError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Refused(#[from] BatchRefusal),
    #[error("its next changes are rejected, or depend on changes that it lacks")]
    Stalled,
    #[error("the region is stopping")]
    Stopped,
}

impl From<Stopped> for ReplayError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}

/// The batches of each stream that have left the spool and are not visible yet.
#[derive(Default)]
struct ReplayWindow(BTreeMap<ReplicaId, Vec<Batch>>);

pub(super) struct SpoolReplay {
    pub(super) donor: RegionId,
    pub(super) spool: SharedSpool,
    pub(super) window_bytes: usize,
    pub(super) donors: Arc<DonorClient>,
    pub(super) intake: Addr<IntakeActor>,
    pub(super) leader: Addr<LeaderActor>,
}

impl SpoolReplay {
    /// Returns once the region has caught up with the donor, or the rest of the spool cannot be applied.
    pub(super) async fn run(self) -> Result<(), Stopped> {
        match self.replay().await {
            Ok(0) => {}
            Ok(batches) => tracing::info!(batches, "applied the spool of the state transfer"),
            Err(ReplayError::Stopped) => return Err(Stopped),
            Err(reason) => {
                tracing::warn!(%reason, "cannot apply the rest of the spool; asking the peers' journals");
            }
        }
        Ok(())
    }

    /// Returns the number of batches that were applied.
    async fn replay(&self) -> Result<usize, ReplayError> {
        let mut window = ReplayWindow::default();
        // The goal and the start of the current lap. Laps begin once the spool has run empty.
        let mut lap: Option<(VersionVector, Instant)> = None;
        let mut last_lap_time = Duration::MAX;
        let mut applied = 0;
        let mut stalled_rounds = 0;
        loop {
            let mut awaited;
            (window, awaited) = self.fill(window).await?;
            if awaited.is_empty() && lap.is_none() {
                lap = Some((self.lap_goal(&window), Instant::now()));
            }
            let before = self.visible();
            if let Some((goal, began)) = &lap {
                let open = goal.iter().filter(|(origin, seq)| *seq > before.get(origin));
                awaited = open.map(|(origin, _)| origin).collect();
                if awaited.is_empty() {
                    let time = began.elapsed();
                    // Further laps gain nothing once they stop getting shorter.
                    if time < SHORT_LAP || time >= last_lap_time {
                        return Ok(applied);
                    }
                    last_lap_time = time;
                    lap = None;
                    continue;
                }
            }
            self.deliver(&window, &before).await?;
            let after = self.visible();
            let finished = window.remove_visible(&after);
            applied += finished.len();
            let has_moved = |origin: &ReplicaId| {
                finished.contains(origin) || after.get(origin) > before.get(origin)
            };
            if awaited.iter().any(has_moved) {
                stalled_rounds = 0;
                continue;
            }
            stalled_rounds += 1;
            if stalled_rounds == STALLED_ROUNDS_MAX {
                return Err(ReplayError::Stalled);
            }
            sleep(STALL_PAUSE).await;
        }
    }

    /// Returns the changes in `window`, and those that the donor has reported on its replication link.
    fn lap_goal(&self, window: &ReplayWindow) -> VersionVector {
        let mut goal = window.end();
        if let Some(link) = self.donors.links.get(&self.donor) {
            goal.join(link.progress().known.direct());
        }
        goal
    }

    /// Fills `window` from the spool. Also returns the streams of which the spool has more.
    async fn fill(
        &self,
        mut window: ReplayWindow,
    ) -> Result<(ReplayWindow, Vec<ReplicaId>), ReplayError> {
        let window_bytes = self.window_bytes;
        let frame_bytes_max = self.donors.frame_bytes_max;
        let filled = self.spool.with(move |spool| {
            window.fill(spool, window_bytes, frame_bytes_max).map(|()| (window, spool.streams()))
        });
        filled.await?
    }

    /// Offers the batches beyond `visible`. Returns once all that the intake could release is visible.
    async fn deliver(
        &self,
        window: &ReplayWindow,
        visible: &VersionVector,
    ) -> Result<(), ReplayError> {
        for batch in window.0.values().flatten().filter(|batch| !is_visible(batch, visible)) {
            let received = Input::Received { peer: self.donor, batch: batch.clone() };
            deliver_to_intake(&self.intake, received).await.ok_or(Stopped)??;
        }
        // The intake replies once the leader has accepted all earlier changes.
        let (reply, accepted) = oneshot::channel();
        let barrier = GetStreamPosition { replica: self.donors.own, reply };
        self.intake.send(barrier).await.map_err(|_| Stopped)?;
        accepted.await.map_err(|_| Stopped)?;
        let (reply, durable) = oneshot::channel();
        self.leader.send(AwaitDurable { reply }).await.map_err(|_| Stopped)?;
        // A leader that fails stops the region.
        Ok(durable.await.map_err(|_| Stopped)?.map_err(|_| Stopped)?)
    }

    fn visible(&self) -> Arc<VersionVector> {
        Arc::clone(self.donors.views.load().vector())
    }
}

impl ReplayWindow {
    /// Gives each stream of `spool` an equal share of `window_bytes`, and at least one batch.
    fn fill(
        &mut self,
        spool: &mut Spool,
        window_bytes: usize,
        frame_bytes_max: usize,
    ) -> Result<(), ReplayError> {
        let streams = spool.streams();
        for origin in &streams {
            let batches = self.0.entry(*origin).or_default();
            let mut bytes: usize = batches.iter().map(Batch::change_bytes).sum();
            while bytes <= window_bytes / streams.len()
                && let Some(frame) = spool.take(*origin)?
            {
                let batch = frame.unpack(frame_bytes_max)?;
                bytes += batch.change_bytes();
                batches.push(batch);
            }
        }
        Ok(())
    }

    /// Returns the last sequence of each stream.
    fn end(&self) -> VersionVector {
        let last = self.0.values().filter_map(|batches| batches.last()?.changes.last());
        last.map(|sealed| (sealed.change.dot.replica, sealed.change.dot.seq)).collect()
    }

    /// Removes the batches within `visible`, and returns the stream of each.
    fn remove_visible(&mut self, visible: &VersionVector) -> Vec<ReplicaId> {
        let mut removed = Vec::new();
        for batches in self.0.values_mut() {
            let count = batches.iter().take_while(|batch| is_visible(batch, visible)).count();
            removed.extend(batches.drain(..count).map(|batch| batch.origin));
        }
        removed
    }
}

fn is_visible(batch: &Batch, visible: &VersionVector) -> bool {
    batch.changes.last().is_none_or(|last| visible.contains(&last.change.dot))
}
