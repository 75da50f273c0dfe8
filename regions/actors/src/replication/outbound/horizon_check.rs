//! The outbound connection finds out whether a peer refuses changes of this region's log as behind the horizon.
//!
//! Every later write here depends on such a change, whoever wrote it, and would never arrive. The region applies the
//! peer's rule to its own log. That needs no new frame, and works with every release. A healthy link reads nothing here.

use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_protocol::{RefusalCode, Welcome, decode_change};
use tombolo_storage::{LogRead, View};

use super::OutboundConnection;
use crate::host::watch;
use crate::peers::connection::ConnectionError;
use crate::peers::shared_log::SharedLog;
use crate::status::health::RegionHealth;

/// The check for one connection, which has passed the check for a fork.
pub(super) struct HorizonCheck {
    peer: RegionId,
    /// The changes that the peer had at the handshake.
    held: VersionVector,
    /// The peer's horizon at the handshake.
    horizon: VersionVector,
    log: SharedLog,
    views: Arc<ArcSwap<View>>,
    health: Arc<RegionHealth>,
}

impl HorizonCheck {
    pub(super) fn new(outbound: &OutboundConnection, log: SharedLog, welcome: &Welcome) -> Self {
        Self {
            peer: outbound.link.peer,
            held: welcome.vector.clone(),
            horizon: welcome.horizon.clone(),
            log,
            views: Arc::clone(&outbound.views),
            health: Arc::clone(&outbound.health),
        }
    }

    /// Records the peer's refusal, if the connection has `ended` over a change that it will never accept.
    pub(super) async fn record_refusal(
        &self,
        ended: &ConnectionError,
    ) -> Result<(), ConnectionError> {
        if matches!(ended, ConnectionError::Refused { code: RefusalCode::BeforeTheCut, .. })
            && !self.changes_behind().await?.is_empty()
        {
            self.health.refusals.record(self.peer);
        }
        Ok(())
    }

    /// Ends an earlier refusal of the peer, once it lacks no change that it would refuse. A state transfer may bring
    /// it those changes while the connection lasts.
    pub(super) async fn watch_acceptance(
        &self,
        mut acknowledged: watch::Receiver<VersionVector>,
    ) -> Result<(), ConnectionError> {
        if self.health.refusals.contains(self.peer) {
            let behind = self.changes_behind().await?;
            let accepted = acknowledged.wait_for(|held| held.descends(&behind)).await;
            accepted.map(drop).map_err(|_| ConnectionError::Stopped)?;
            self.health.refusals.retain(|member| member != self.peer);
        }
        Ok(())
    }

    /// Returns the first change that the peer lacks of each stream, if that change is behind
    /// the peer's horizon. A later change has seen all that the first has.
    async fn changes_behind(&self) -> Result<VersionVector, ConnectionError> {
        let applied = Arc::clone(self.views.load().vector());
        let mut behind = VersionVector::new();
        for (replica, last) in applied.iter() {
            let held = self.held.get(&replica);
            if replica.is_agreed() || held >= last {
                continue;
            }
            // The peer gets a released change by a state transfer, which refuses none.
            let read = self.log.read(replica, held, held + 1, usize::MAX).await?;
            let LogRead::Changes(run) = read else { continue };
            for bytes in &run.changes {
                let change = decode_change(bytes)?;
                if !change.has_seen_all(&self.horizon) {
                    behind.learn(change.dot);
                }
            }
        }
        Ok(behind)
    }
}
