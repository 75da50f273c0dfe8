//! A region logs and counts each change of leadership when it applies it.

use tombolo_replication::{LeaderFollower, TableDefinition};

use super::Homes;

impl Homes {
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
        if before.is_some_and(|(former_epoch, _)| former_epoch != epoch) {
            self.tables.metrics.takeovers.inc();
        }
    }
}
