//! A reconfiguration changes the strategy, the schema, the home or the reign of a table while it is in use.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_resolvers::ResolverKind;

use super::{Holder, Redundancy, Reign, ReignEnd, Takeover};
use crate::leader::WriteRefusal;
use crate::{Consistency, LeaderFollower, Schema, Strategy, TableDefinition};

/// A change to a table's replication. A home requests one on the condition that the table's version is
/// unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reconfiguration {
    /// Sets the strategy, and the default consistency if one is named.
    Strategy(Strategy, Option<Consistency>),
    /// Sets the schema, and the strategy and the default consistency if they are named.
    Schema {
        /// The schema. Its `fields` include the table's. A function moves the table to the resolver `custom`.
        schema: Arc<Schema>,
        /// The strategy.
        strategy: Option<Strategy>,
        /// The default consistency.
        consistency: Option<Consistency>,
    },
    /// Makes that change of the strategy or the schema, and declares the acting home. Alone, it would keep the
    /// declared one.
    Declare(Box<Self>),
    /// Begins a takeover by that region.
    Home(RegionId, Takeover),
    /// Completes the takeover.
    Open(Opening),
    /// Stops waiting for these followers. From this change on, writes may have only that many copies.
    Depose(BTreeSet<RegionId>, Redundancy),
    /// Counts a deposed region as a follower again.
    Readmit(RegionId),
    /// Records that all acknowledged writes have this many copies.
    Replicated(Redundancy),
}

/// The findings of a takeover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opening {
    /// The new holder.
    pub replica: ReplicaId,
    /// The copies of the writes that it inherits.
    pub redundancy: Redundancy,
    /// The regions that stay deposed.
    pub deposed: BTreeSet<RegionId>,
    /// The end of the former reign, if there was one.
    pub end: Option<ReignEnd>,
}

impl Reconfiguration {
    /// Returns the strategy that it sets, if it names one.
    pub fn strategy(&self) -> Option<Strategy> {
        match self {
            Self::Strategy(strategy, _) => Some(*strategy),
            Self::Schema { strategy, .. } => *strategy,
            Self::Declare(change) => change.strategy(),
            Self::Home(..)
            | Self::Open(_)
            | Self::Depose(..)
            | Self::Readmit(_)
            | Self::Replicated(_) => None,
        }
    }
}

impl TableDefinition {
    /// The table after `change`, without regard to its group and its declared home.
    pub fn reconfigured(&self, change: Reconfiguration) -> Result<Self, WriteRefusal> {
        let mut table = self.clone();
        let settings = self.shape.strategy.leader_follower().ok_or(WriteRefusal::NoHome);
        match change {
            Reconfiguration::Strategy(strategy, consistency) => {
                table.set_strategy(strategy, consistency)?;
            }
            Reconfiguration::Schema { schema, strategy, consistency } => {
                table.set_strategy(strategy.unwrap_or(self.shape.strategy), consistency)?;
                if schema.function.is_some() && self.shape.resolver != ResolverKind::Custom {
                    table.created_resolver = Some(self.shape.resolver);
                    table.shape.resolver = ResolverKind::Custom;
                }
                if schema != self.shape.schema {
                    let before = core::mem::replace(&mut table.shape.schema, schema);
                    table.created_schema.get_or_insert(before);
                }
            }
            Reconfiguration::Declare(change) => return self.reconfigured(*change),
            Reconfiguration::Home(home, takeover) => {
                let settings = settings?;
                if takeover != Takeover::Planned {
                    table.reign.deposed.insert(settings.home);
                }
                table.shape.strategy =
                    Strategy::LeaderFollower(LeaderFollower { home, ..settings });
                // The table may have become `sync` or `semi_sync` after its last reign was opened. The new home must
                // then find that reign's writes too, although they may have one copy.
                let must_wait = takeover == Takeover::Unplanned
                    && self.shape.strategy.survives_failover()
                    && self.reign.may_strand(takeover);
                table.reign.begin(home, if must_wait { Takeover::Planned } else { takeover });
            }
            Reconfiguration::Open(opening) => table.reign.open(opening, settings?),
            Reconfiguration::Depose(regions, left) => {
                let holder = table.reign.holder.as_mut().ok_or(WriteRefusal::NoHome)?;
                // The bound must hold for the earlier writes too.
                holder.redundancy = Redundancy {
                    copies: holder.redundancy.copies.min(left.copies),
                    members: holder.redundancy.members.max(left.members),
                };
                table.reign.deposed.extend(regions);
            }
            Reconfiguration::Readmit(region) => {
                table.reign.deposed.remove(&region);
            }
            Reconfiguration::Replicated(redundancy) => {
                table.reign.holder.as_mut().ok_or(WriteRefusal::NoHome)?.redundancy = redundancy;
            }
        }
        table.assert_follows(self);
        Ok(table)
    }

    fn assert_follows(&self, before: &Self) {
        assert!(self.reign.epoch >= before.reign.epoch, "a table's epoch never falls");
        let home = self.shape.strategy.home();
        if home != before.shape.strategy.home() {
            let next_epoch = before.reign.epoch.saturating_add(1);
            assert_eq!(self.reign.epoch, next_epoch, "a new epoch fences the former home");
            assert!(home.is_none() || self.reign.takeover.is_some(), "a new home takes over first");
        }
    }

    fn set_strategy(
        &mut self,
        strategy: Strategy,
        consistency: Option<Consistency>,
    ) -> Result<(), WriteRefusal> {
        let before = core::mem::replace(&mut self.shape.strategy, strategy);
        self.shape.check_strategy()?;
        if self.shape.consistency == Consistency::default_of(before) {
            self.shape.consistency = Consistency::default_of(strategy);
        }
        self.shape.consistency = consistency.unwrap_or(self.shape.consistency);
        if !self.shape.consistency.fits(strategy) {
            return Err(WriteRefusal::NoHome);
        }
        let promise = |of: Strategy| of.leader_follower().map(|it| (it.home, it.acks));
        if promise(before) == promise(strategy) {
            return Ok(());
        }
        if let Some(home) = strategy.home() {
            self.reign.begin(home, Takeover::Planned);
        } else {
            let Reign { epoch, ends, forgotten, .. } = core::mem::take(&mut self.reign);
            self.reign =
                Reign { epoch: epoch.saturating_add(1), ends, forgotten, ..Reign::default() };
        }
        Ok(())
    }
}

impl Reign {
    pub(super) fn begin(&mut self, home: RegionId, takeover: Takeover) {
        self.epoch = self.epoch.saturating_add(1);
        self.deposed.remove(&home);
        // A table that no home has served has no writes to wait for.
        if self.takeover != Some(Takeover::First) {
            self.takeover = Some(takeover);
        }
    }

    fn open(&mut self, opening: Opening, settings: LeaderFollower) {
        let Opening { replica, redundancy, deposed, end } = opening;
        let survives_failover = settings.acks.policy().survives_failover();
        self.holder = Some(Holder { replica, epoch: self.epoch, redundancy, survives_failover });
        self.takeover = None;
        self.deposed = deposed;
        if let Some(end) = end {
            self.record_end(end);
        }
    }
}
