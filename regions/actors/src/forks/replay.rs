//! The replay applies the changes that fork recovery saved and no peer will send.
//!
//! It hands the intake one batch at a time, as a peer would. It repeats the batch every second until it is
//! applied, since its dependencies come from the peers. At the end it deletes the file.
//!
//! Meanwhile the members may advance the collection horizon and refuse changes from before it. The remaining
//! changes are then made to depend on everything applied here.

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

use crate::intake::{IntakeActor, deliver_to_intake};
use crate::links::Links;
use crate::watch;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct ForkReplay {
    pub(crate) own: RegionId,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) published: watch::Receiver<u64>,
    /// The peers that supply missing dependencies.
    pub(crate) links: Arc<Links>,
}

impl ForkReplay {
    pub(crate) async fn run(mut self, mut file: ReauthoredReader) {
        match self.replay(&mut file).await {
            Ok(true) => {
                tracing::info!(
                    "what was written after the history forked is there under new names"
                );
            }
            // The region is stopping. The file remains for the next start.
            Ok(false) => {}
            Err(error) => {
                tracing::error!(%error, "what was written after the history forked is not taken in");
            }
        }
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

    /// Returns true once `batch` is applied, or false if the region stops.
    async fn apply_batch(&mut self, batch: &Batch) -> Result<bool, StorageError> {
        let last = batch.changes.last().map(|sealed| sealed.change.dot);
        let Some(last) = last else { return Ok(true) };
        while !self.views.load().vector().contains(&last) {
            let batch = if batch.origin.region == self.own {
                let view = self.views.load();
                let at = view.position().streams.get(&batch.origin);
                remainder(batch, at, (view.vector(), view.catalog().horizon()))?
            } else {
                batch.clone()
            };
            // Any peer can act as the sender. Choose it each time, since members may be removed.
            let peer = self.links.all().first().map_or(self.own, |link| link.peer);
            let received = Input::Received { peer, batch };
            match deliver_to_intake(&self.intake, received).await {
                Some(Ok(())) => {}
                Some(Err(reason)) => tracing::warn!(%reason, "a batch is not taken in yet"),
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

/// Returns the changes of a rewritten batch after `at`, which no other region has seen yet.
///
/// If their `deps` do not cover the collection horizon, they are made to depend on everything applied. They
/// stay unchanged while the intake may still hold them back.
fn remainder(
    batch: &Batch,
    at: StreamPosition,
    (applied, horizon): (&VersionVector, &VersionVector),
) -> Result<Batch, EncodeError> {
    let left = || batch.changes.iter().filter(|sealed| sealed.change.dot.seq > at.seq);
    let mut others_horizon = horizon.clone();
    let own_stream = BTreeMap::from([(batch.origin, 0)]);
    others_horizon.truncate(&own_stream);
    let has_seen = |sealed: &SealedChange| sealed.change.deps.descends(&others_horizon);
    let may_wait = |sealed: &SealedChange| {
        let mut others = (*sealed.change.deps).clone();
        others.truncate(&own_stream);
        !applied.descends(&others)
    };
    let changes = if left().all(has_seen) || left().any(may_wait) {
        left().cloned().collect()
    } else {
        let mut others_applied = applied.clone();
        others_applied.truncate(&own_stream);
        let rebased = left().map(|sealed| {
            let mut change = sealed.change.clone();
            Arc::make_mut(&mut change.deps).join(&others_applied);
            seal(change)
        });
        rebased.collect::<Result<_, _>>()?
    };
    Ok(Batch { origin: batch.origin, hash_before: at.hash, changes })
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, ReplicaId};
    use tombolo_replication::{Body, Change, RunningHash};

    use super::*;

    #[test]
    fn rewritten_changes_are_moved_past_the_collection_horizon() {
        let replica = |name| ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
        let (successor, peer) = (replica("a"), replica("b"));
        let vector = |seq| -> VersionVector { [(peer, seq)].into_iter().collect() };
        let change = |seq| Change {
            dot: Dot::new(successor, seq),
            stamp: HybridTimestamp::new(seq, 0),
            deps: Arc::new(vector(3)),
            horizon: Arc::default(),
            body: Body::Stub(Vec::new()),
            idempotency: None,
            span: None,
        };
        let changes: Vec<_> = [1, 2, 3].map(|seq| seal(change(seq)).unwrap()).into();
        let batch = Batch { origin: successor, hash_before: RunningHash::default(), changes };
        let at = StreamPosition { seq: 1, hash: RunningHash([7; 16]) };
        let mut applied = vector(9);
        applied.raise(successor, 1);

        let unchanged = remainder(&batch, at, (&applied, &vector(3))).unwrap();
        assert_eq!((unchanged.hash_before, &*unchanged.changes), (at.hash, &batch.changes[1..]));
        let held_back = remainder(&batch, at, (&vector(2), &vector(4))).unwrap();
        assert_eq!(held_back, unchanged);
        let rebased = remainder(&batch, at, (&applied, &vector(4))).unwrap();
        let renewed = [2, 3].map(|seq| Change { deps: Arc::new(vector(9)), ..change(seq) });
        assert_eq!(rebased.changes, renewed.map(|change| seal(change).unwrap()));
    }
}
