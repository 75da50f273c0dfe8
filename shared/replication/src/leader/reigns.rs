//! One change takes a step in the reigns of many tables, so that they all cost one agreement.
//!
//! The change carries the resulting definitions, and not the step. A state transfer can bring a catalog that is ahead
//! of its stream, and a step would then be applied twice. The price is a limit on the tables in one change.

use std::collections::BTreeSet;

use tombolo_causality::Dot;

use super::{Leader, WriteRefusal};
use crate::{Change, Reconfiguration, TableDefinition, TableId};

/// One step in the reign of one table, and so of its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReignStep {
    /// The table.
    pub table: TableId,
    /// The change that must still be the table's last, if the step depends on it.
    pub version: Option<Dot>,
    /// The step.
    pub change: Reconfiguration,
}

impl ReignStep {
    /// A step that holds only for this version of `table`.
    pub fn after(table: &TableDefinition, change: Reconfiguration) -> Self {
        Self { table: table.id, version: Some(table.last_changed_by()), change }
    }
}

impl Leader {
    /// Decides the steps that still apply, and skips the others. Returns `Ok(None)` if none is left.
    ///
    /// A group takes the first step that any of its tables has.
    pub(crate) fn decide_reigns(
        &mut self,
        now_ms: u64,
        steps: Vec<ReignStep>,
    ) -> Result<Option<Change>, WriteRefusal> {
        let mut tables = Vec::new();
        let mut groups = BTreeSet::new();
        for ReignStep { table, version, change } in steps {
            let Some(present) = self.catalog().by_id(&table) else { continue };
            if version.is_none_or(|version| version == present.last_changed_by())
                && present.group().is_none_or(|group| groups.insert(group))
            {
                // A table that has lost its home refuses the step.
                tables.extend(self.changed_by(present, change).unwrap_or_default());
            }
        }
        self.redefine(now_ms, tables)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{HybridTimestamp, VersionVector};
    use tombolo_datatypes::DataType;
    use tombolo_resolvers::ResolverKind;

    use super::*;
    use crate::fixtures::{region, replica};
    use crate::leader::Applier;
    use crate::{
        Acks, Catalog, Consistency, LeaderFollower, Strategy, TableName, TableShape, Takeover,
    };

    #[test]
    fn the_steps_that_still_apply_share_one_change() {
        let empty =
            Applier::resume(VersionVector::new(), HybridTimestamp::default(), Catalog::default());
        let mut leader = Leader::resume(replica("a"), empty);
        let settings = LeaderFollower {
            home: region("a"),
            acks: Acks::Sync,
            failover_after_ms: None,
            group: None,
        };
        let shape = TableShape {
            data_type: DataType::Counter,
            resolver: ResolverKind::Merge,
            strategy: Strategy::LeaderFollower(settings),
            consistency: Consistency::Eventual,
            schema: std::sync::Arc::default(),
        };
        let steps = ["altered", "dropped", "one", "two"].map(|name| {
            leader.define(1, &TableName::new(name).unwrap(), &shape).unwrap();
            let moved = Reconfiguration::Home(region("b"), Takeover::Planned);
            ReignStep::after(leader.catalog().by_name(name).unwrap(), moved)
        });
        leader.alter(1, "altered", Consistency::Session).unwrap();
        leader.drop_table(1, "dropped").unwrap();
        let mut follower = leader.applier.clone();

        let change = leader.decide_reigns(1, steps.to_vec()).unwrap().unwrap();
        follower.apply(&change, |_| Ok::<_, ()>(None)).unwrap();
        assert_eq!(follower.catalog(), leader.catalog());
        let tables = follower.catalog().iter();
        let moved: Vec<_> =
            tables.map(|it| (it.reign.epoch, it.altered == Some(change.dot))).collect();
        assert_eq!(moved, [(1, false), (2, true), (2, true)]);
        assert_eq!(leader.decide_reigns(1, steps.to_vec()), Ok(None));
    }
}
