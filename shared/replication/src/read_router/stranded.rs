//! The router stops requiring changes that only an unreachable, deposed home has.
//!
//! Such a home may never return, and a failover is the decision to go on without it. A vector does not say which
//! tables its changes concern, so this holds for the home's changes to all tables.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId};

use super::{ReadRouter, RoutingContext};
use crate::{Catalog, Reign};

impl ReadRouter {
    /// Drops stranded changes from the requirement. Returns true if there were any.
    pub fn waive_stranded(&mut self, context: &RoutingContext<'_>, catalog: &Catalog) -> bool {
        let stranded = self.required.iter().filter_map(|(replica, seq)| {
            let last_seq = context.last_seq_before_stranded(replica, catalog)?;
            (seq > last_seq).then_some((replica, last_seq))
        });
        let stranded: BTreeMap<_, _> = stranded.collect_few();
        self.waive(stranded)
    }
}

impl RoutingContext<'_> {
    /// Returns the last change of `replica` that this region can get, if it is of an unreachable, deposed home.
    fn last_seq_before_stranded(&self, replica: ReplicaId, catalog: &Catalog) -> Option<u64> {
        let region = replica.region;
        let reachable = || self.peers.iter().filter(|peer| peer.is_usable);
        if region == self.own.region || reachable().any(|peer| peer.region == region) {
            return None;
        }
        let reigns = catalog.iter().map(|table| &table.reign);
        let deposing = reigns.filter(|reign| self.is_deposed_by(region, reign, catalog));
        let accepted = deposing.map(|reign| reign.accepted_from(replica)).max()?;
        let held = reachable().map(|peer| peer.vector.get(&replica));
        Some(held.fold(accepted.max(self.visible.get(&replica)), u64::max))
    }

    /// Returns true if the table of `reign` has failed over from `region`, which has not returned to it.
    pub(crate) fn is_deposed_by(&self, region: RegionId, reign: &Reign, catalog: &Catalog) -> bool {
        // A table that gives up its home forgets who is deposed. A fence that the region has not seen still tells.
        let has_seen = |fence: Dot| {
            let mut peers = self.peers.iter();
            catalog.horizon().contains(&fence)
                || peers.any(|peer| peer.region == region && peer.vector.contains(&fence))
        };
        reign.has_deposed_home(region) || reign.fences_of(region).any(|fence| !has_seen(fence))
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::VersionVector;
    use tombolo_datatypes::DataType;
    use tombolo_resolvers::ResolverKind;

    use super::*;
    use crate::fixtures::{founding, region, replica, replica_id, upto, vector};
    use crate::read_router::{Hop, ReadCandidate};
    use crate::reign::ReignEnd;
    use crate::{Consistency, Strategy, TableDefinition, TableId, TableName, TableShape};

    /// One table was at home in `a`, until the change 1 of `b` fenced it. The next home had its changes up to 5.
    fn catalog(deposed: &[&str]) -> Catalog {
        let shape = TableShape {
            data_type: DataType::Counter,
            resolver: ResolverKind::Merge,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: std::sync::Arc::default(),
        };
        let id = TableId(Dot::new(replica("a"), 1));
        let mut table = TableDefinition::new(id, TableName::new("t").unwrap(), shape);
        let fenced_by = Some(Dot::new(replica("b"), 1));
        let end = ReignEnd { epoch: 1, replica: replica("a"), accepted: 5, fenced_by, cut: None };
        table.reign.ends.push(end);
        table.reign.deposed = deposed.iter().copied().map(region).collect();
        let mut catalog = Catalog::default();
        catalog.define(table);
        catalog
    }

    fn peer(name: &str, is_usable: bool, vector: VersionVector) -> ReadCandidate {
        let replica = Some(replica(name));
        ReadCandidate { region: region(name), replica, vector, is_usable, rtt_us: None }
    }

    /// Returns the streams that region `b`, which has the changes of `a` up to 4, shortens.
    fn waived(
        required: VersionVector,
        deposed: &[&str],
        peers: [ReadCandidate; 2],
    ) -> Vec<(ReplicaId, u64)> {
        let members = founding(&["a", "b", "c"]);
        let visible = upto(4);
        let context = RoutingContext {
            own: replica("b"),
            visible: &visible,
            members: &members,
            peers: peers.into(),
        };
        let mut router = ReadRouter::new(required, 0, Hop::First);
        let is_any = router.waive_stranded(&context, &catalog(deposed));
        assert_eq!(is_any, !router.last_seqs().is_empty());
        router.last_seqs().clone().into_iter().collect()
    }

    #[test]
    fn only_changes_that_no_reachable_region_has_are_waived() {
        let peers = |held| [peer("a", false, upto(9)), peer("c", true, upto(held))];
        assert_eq!(waived(upto(9), &["a"], peers(3)), [(replica("a"), 5)]);
        assert_eq!(waived(upto(9), &["a"], peers(7)), [(replica("a"), 7)]);
        assert_eq!(waived(upto(9), &["a"], peers(9)), []);
    }

    #[test]
    fn every_incarnation_of_the_deposed_home_is_waived() {
        let restarted = replica_id("a", 2);
        let peers = [peer("a", false, upto(5)), peer("c", true, upto(5))];
        assert_eq!(waived([(restarted, 2)].into_iter().collect(), &["a"], peers), [(restarted, 0)]);
    }

    #[test]
    fn a_home_stays_deposed_when_its_table_changes_its_strategy() {
        let peers = [peer("a", false, upto(5)), peer("c", true, upto(5))];
        assert_eq!(waived(upto(9), &[], peers), [(replica("a"), 5)]);
    }

    #[test]
    fn a_home_that_is_reachable_or_has_returned_is_waited_for() {
        let returned = || vector(&[("a", 5), ("b", 1)]);
        let peers = |is_usable| [peer("a", is_usable, returned()), peer("c", true, upto(5))];
        assert_eq!(waived(upto(9), &["a"], peers(true)), []);
        assert_eq!(waived(upto(9), &[], peers(false)), []);
    }

    #[test]
    fn a_deposed_home_counts_after_its_reign_is_forgotten() {
        let mut reign = catalog(&["c"]).iter().next().unwrap().reign.clone();
        assert!(!reign.has_deposed_home(region("c")));
        reign.ends = vec![reign.ends[0]; Reign::ENDS_MAX];
        assert!(reign.has_deposed_home(region("c")));
    }

    #[test]
    fn a_deposed_follower_is_waited_for() {
        let peers = [peer("a", true, upto(5)), peer("c", false, upto(5))];
        assert_eq!(waived(vector(&[("c", 2)]), &["c"], peers), []);
    }
}
