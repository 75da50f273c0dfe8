//! Observers learn of each change of leadership when this region applies it.

use std::sync::{Arc, PoisonError};

use tombolo_causality::RegionId;
use tombolo_replication::{LeaderFollower, TableDefinition, TableName, Takeover};

use super::Homes;
use crate::status::metrics::RegionMetrics;

/// A table has a new epoch, or its home has begun to serve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeadershipEvent {
    /// The table.
    pub table: TableName,
    /// Its home.
    pub home: RegionId,
    /// Its epoch.
    pub epoch: u32,
    /// The takeover under way. The home serves when there is none.
    pub takeover: Option<Takeover>,
    /// True if this region knew an earlier epoch until now.
    pub is_new_epoch: bool,
}

/// An observer of leadership.
pub trait LeadershipObserver: Send + Sync {
    /// Runs on the thread of the links, so it must not block.
    fn changed(&self, event: &LeadershipEvent);
}

impl LeadershipObserver for RegionMetrics {
    fn changed(&self, event: &LeadershipEvent) {
        self.takeovers.inc_by(event.is_new_epoch.into());
    }
}

impl Homes {
    /// Reports all later events to `observer`, until it is dropped.
    pub fn add_observer(&self, observer: &Arc<dyn LeadershipObserver>) {
        self.observers
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(Arc::downgrade(observer));
    }

    pub(super) fn announce(
        &self,
        before: Option<&TableDefinition>,
        table: &TableDefinition,
        LeaderFollower { home, acks, .. }: LeaderFollower,
    ) {
        let members = self.replicas.membership.members();
        let is_degraded = |table: &TableDefinition| table.reign.is_degraded(acks, &members);
        if is_degraded(table) && !before.is_some_and(is_degraded) {
            let deposed = &table.reign.deposed;
            tracing::warn!(
                table = %table.name,
                ?deposed,
                "followers are unavailable; writes have fewer copies than configured"
            );
        }
        let epoch = table.reign.epoch;
        let takeover = table.reign.takeover;
        let former = before.and_then(|before| before.shape.strategy.home());
        if let Some(former) = former.filter(|former| *former != home) {
            tracing::warn!(table = %table.name, %former, %home, epoch, "failover to a new home region");
        }
        let before = before.map(|before| (before.reign.epoch, before.reign.takeover));
        if before == Some((epoch, takeover)) {
            return;
        }
        if let Some(kind) = takeover {
            tracing::info!(table = %table.name, %home, epoch, ?kind, "home region is taking over");
        } else {
            tracing::info!(table = %table.name, %home, epoch, "home region is serving");
        }
        let is_new_epoch = before.is_some_and(|(before, _)| before != epoch);
        let event =
            LeadershipEvent { table: table.name.clone(), home, epoch, takeover, is_new_epoch };
        let mut observers = self.observers.lock().unwrap_or_else(PoisonError::into_inner);
        observers.retain(|observer| observer.upgrade().inspect(|it| it.changed(&event)).is_some());
    }
}
