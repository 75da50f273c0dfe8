//! A region judges from its own links and their detours whether a table's home can get writes confirmed.

use std::collections::BTreeSet;

use tombolo_causality::{CollectFew as _, RegionId, ReplicaId};
use tombolo_replication::{LeaderFollower, TableDefinition};

use super::Homes;

impl Homes {
    /// Returns the reason why writes to `table` through this region fail, other than a takeover that runs.
    pub fn outage(&self, table: &TableDefinition) -> Option<String> {
        let LeaderFollower { home, acks, .. } = table.shape.strategy.leader_follower()?;
        let replicas = &self.replicas;
        let reign = &table.reign;
        let members = replicas.membership.members();
        // A home that cannot dial still takes the writes that need no follower.
        let cannot_ship = replicas.unfit_ms(home) > replicas.silence_ms_max
            && reign.redundancy(acks, &members).copies > 1;
        let has_detour = replicas.detours.has_detour(home);
        let is_cut_off = !has_detour && (!replicas.is_usable(home) || cannot_ship);
        if is_cut_off || replicas.refuses_writes(home) {
            return Some(replicas.cause(home));
        }
        // A cut link still names the replica of its last handshake.
        if !has_detour
            && let Some(replica) = self.replica_of(home)
            && !reign.is_held_by(replica)
        {
            return self.lack_of_majority().or_else(|| {
                reign
                    .takeover
                    .is_none()
                    .then(|| "it has restarted and is resuming as the home".to_owned())
            });
        }
        let lost = self.lost_regions();
        reign.needs_any(&lost, acks, &members).then(|| {
            let causes: Vec<_> =
                lost.iter().map(|it| format!("{it} ({})", replicas.cause(*it))).collect();
            format!("it waits for {}", causes.join(" and "))
        })
    }

    /// Returns true if writes to `table` have fewer copies than its `acks` asks for.
    pub fn is_degraded(&self, table: &TableDefinition) -> bool {
        let settings = table.shape.strategy.leader_follower();
        let members = self.replicas.membership.members();
        settings.is_some_and(|settings| table.reign.is_degraded(settings.acks, &members))
    }

    fn replica_of(&self, region: RegionId) -> Option<ReplicaId> {
        match self.replicas.links.get(&region) {
            Some(link) => link.progress().known.replica(),
            None => Some(self.replicas.own),
        }
    }

    /// Explains why no takeover can be agreed. Even a sole voter cannot know that a silent member was not
    /// promoted while it was down.
    fn lack_of_majority(&self) -> Option<String> {
        let status = self.tables.catalog_order.agreement.status();
        let silent: Vec<_> = status.silent.iter().map(RegionId::as_str).collect();
        (status.stream.is_none() && !silent.is_empty()).then(|| {
            let silent = silent.join(", ");
            let space = self.replicas.links.space.map(|space| format!(" --space {}", space.name));
            let space = space.unwrap_or_default();
            format!(
                "it cannot confirm that it is still the home without {silent}; start {silent}, or make \
                 sure that {silent} stays down and run `tombolo members promote{space}`"
            )
        })
    }

    /// Returns the members whose confirmations cannot arrive, directly or through another follower.
    fn lost_regions(&self) -> BTreeSet<RegionId> {
        let replicas = &self.replicas;
        let status = self.tables.catalog_order.agreement.status();
        let members = replicas.membership.members();
        let regions = || members.members().iter().map(|member| member.region);
        let has_relay = regions().any(|it| it != replicas.own.region && replicas.is_usable(it));
        let is_lost = |region: &RegionId| {
            replicas.is_blocked(*region)
                || !replicas.is_usable(*region) && (!has_relay || status.silent.contains(region))
        };
        regions().filter(is_lost).collect_few()
    }
}
