//! The replay applies the changes that fork recovery saved and no peer will send.
//!
//! It hands the intake one batch at a time, as a peer would, and repeats it every second until it is applied.
//! At the end it deletes the file. Until then the region reports that its recovery is pending.
//!
//! A rewritten change waits here until its dependencies are applied, and is then made to depend on everything applied.
//! Its author had not seen the tombstones that the members have collected meanwhile, so every region must collect them
//! before it applies the change. For the same reason, the region holds collection meanwhile: no new horizon may be
//! concurrent with the change. The hold cannot stop a horizon that was proposed before this start, so a verification
//! follows the replay.
//!
//! If no member has a dependency, the replay lifts the hold and waits. It never forces the change, which may name
//! writes that no region has. The old directory still has them, so a second recovery carries them over.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::timeout;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::{EncodeError, seal};
use tombolo_replication::intake::{Batch, Input};
use tombolo_replication::{SealedChange, StreamPosition};
use tombolo_storage::disk::Disk;
use tombolo_storage::{ReauthoredReader, StorageError, View};

use crate::host::watch;
use crate::leader::intake::{IntakeActor, deliver_to_intake};
use crate::peers::links::Links;
use crate::status::transfer_status::TransferStatus;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The wait for dependencies. It is short, because the members may collect tombstones meanwhile.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct ForkReplay {
    pub(crate) own: RegionId,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) transfer: Arc<TransferStatus>,
    /// The peers that supply missing dependencies.
    pub(crate) links: Arc<Links>,
}

impl ForkReplay {
    pub(crate) async fn run(mut self, mut file: ReauthoredReader) {
        match self.replay(&mut file).await {
            Ok(true) => {
                self.transfer.end_recovery();
                tracing::info!(
                    "fork recovery finished; the writes made after the fork are applied again"
                );
            }
            // The region is stopping. The file remains for the next start.
            Ok(false) => return,
            Err(error) => {
                tracing::error!(%error, "fork recovery cannot apply the writes made after the fork");
            }
        }
        self.links.hold_collection(false);
    }

    /// Returns true if the whole file was applied.
    async fn replay(&mut self, file: &mut ReauthoredReader) -> Result<bool, StorageError> {
        while let Some(batch) = file.read_batch()? {
            if !self.apply_batch(&batch).await? {
                return Ok(false);
            }
        }
        ReauthoredReader::remove(&*self.disk)?;
        Ok(true)
    }

    /// Returns true if the next change of `batch` depends on one that no member has. It may then wait forever.
    fn has_lost_dependency(&self, batch: &Batch) -> bool {
        let mut available = (**self.views.load().vector()).clone();
        let next = batch.changes.iter().find(|sealed| !available.contains(&sealed.change.dot));
        for link in self.links.all() {
            let known = &link.progress().known;
            if known.replica().is_none() {
                return false;
            }
            available.join(&known.vector());
        }
        next.is_some_and(|sealed| !available.descends(&sealed.change.deps))
    }

    /// Returns true once `batch` is applied, or false if the region stops.
    async fn apply_batch(&mut self, batch: &Batch) -> Result<bool, StorageError> {
        let last = batch.changes.last().map(|sealed| sealed.change.dot);
        let Some(last) = last else { return Ok(true) };
        while !self.views.load().vector().contains(&last) {
            self.links.hold_collection(!self.has_lost_dependency(batch));
            let batch = if batch.origin.region == self.own {
                let view = self.views.load();
                let at = view.position().streams.get(&batch.origin);
                let is_ready = !self.transfer.is_running();
                is_ready.then(|| ready_part(batch, at, view.vector())).transpose()?.flatten()
            } else {
                Some(batch.clone())
            };
            let Some(batch) = batch else {
                if matches!(timeout(POLL_INTERVAL, self.published.changed()).await, Ok(Err(_))) {
                    return Ok(false);
                }
                continue;
            };
            // Any peer can act as the sender. Choose it each time, since members may be removed.
            let peer = self.links.all().first().map_or(self.own, |link| link.peer);
            let received = Input::Received { peer, batch };
            match deliver_to_intake(&self.intake, received).await {
                Some(Ok(())) => {}
                Some(Err(reason)) => {
                    tracing::warn!(%reason, "fork recovery cannot apply a batch yet");
                }
                None => return Ok(false),
            }
            let views = Arc::clone(&self.views);
            let applied = self.published.wait_for(|_| views.load().vector().contains(&last));
            if matches!(timeout(RETRY_INTERVAL, applied).await, Ok(Err(_))) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Returns the next changes of a rewritten batch whose dependencies are `applied`, if there are any. They
/// follow `at`, so no other region has seen them, and they are made to depend on everything applied.
fn ready_part(
    batch: &Batch,
    at: StreamPosition,
    applied: &VersionVector,
) -> Result<Option<Batch>, EncodeError> {
    let of_others = |vector: &VersionVector| {
        let mut others = vector.clone();
        others.truncate(&BTreeMap::from([(batch.origin, 0)]));
        others
    };
    let left = batch.changes.iter().filter(|sealed| sealed.change.dot.seq > at.seq);
    let ready = left.take_while(|sealed| applied.descends(&of_others(&sealed.change.deps)));
    let rebased = ready.map(|sealed| {
        let mut change = sealed.change.clone();
        Arc::make_mut(&mut change.deps).join(&of_others(applied));
        seal(change)
    });
    let changes: Vec<SealedChange> = rebased.collect::<Result<_, _>>()?;
    let part = Batch { origin: batch.origin, hash_before: at.hash, changes };
    Ok((!part.changes.is_empty()).then_some(part))
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, ReplicaId};
    use tombolo_replication::{Body, Change, RunningHash};

    use super::*;

    #[test]
    fn a_rewritten_change_waits_for_its_dependencies_and_then_follows_all_that_is_applied() {
        let replica = |name| ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
        let (successor, peer) = (replica("a"), replica("b"));
        let vector = |seq| -> VersionVector { [(peer, seq)].into_iter().collect() };
        let change = |seq| Change {
            dot: Dot::new(successor, seq),
            stamp: HybridTimestamp::new(seq, 0),
            deps: Arc::new(vector(3 * seq)),
            horizon: Arc::default(),
            body: Body::Stub(Vec::new()),
            idempotency: None,
            span: None,
            tentative: None,
        };
        let changes: Vec<_> = [1, 2, 3].map(|seq| seal(change(seq)).unwrap()).into();
        let batch = Batch { origin: successor, hash_before: RunningHash::default(), changes };
        let at = StreamPosition { seq: 1, hash: RunningHash([7; 16]) };
        let part = |seq| {
            let mut applied = vector(seq);
            applied.raise(successor, 1);
            ready_part(&batch, at, &applied).unwrap().map(|part| (part.hash_before, part.changes))
        };
        let after = |seq, applied| seal(Change { deps: Arc::new(vector(applied)), ..change(seq) });

        assert_eq!(part(5), None);
        assert_eq!(part(7), Some((at.hash, vec![after(2, 7).unwrap()])));
        assert_eq!(part(10), Some((at.hash, vec![after(2, 10).unwrap(), after(3, 10).unwrap()])));
    }
}
