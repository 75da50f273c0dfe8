//! The tables of a group share one strategy, one declared home and one reign, so one change can write them all.
//!
//! A step of any of them is a step of all, in one catalog change. They end an epoch at the same sequence and
//! with the same cut, so a failover keeps or voids a transaction as a whole. Each table keeps its own list of
//! former reigns, because it may have had other homes before it joined.
//!
//! No table leaves the others. Its unconfirmed transactions would then be decided table by table.

use std::sync::Arc;

use super::{Reconfiguration, Reign, Takeover};
use crate::leader::WriteRefusal;
use crate::{Catalog, TableDefinition, TableGroupName};

/// The most tables of a group. This limit and the next two let their definitions fit one agreed change.
const GROUP_TABLES_MAX: usize = 16;
/// The most bytes of a group's schemas, in which the first indexes of each table count again. So do its first
/// fields, once it has more.
const GROUP_SCHEMA_BYTES_MAX: usize = 32 << 10;
/// The most cuts that a group's tables keep together. With that many, a failover merges stranded writes.
const GROUP_CUTS_MAX: usize = 320;

/// The reason why a table cannot be in a group, or cannot leave it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("group {group:?} {cause}")]
pub struct TableGroupRefusal {
    /// The group.
    pub group: TableGroupName,
    /// The rule that the call breaks.
    pub cause: TableGroupRule,
}

/// A rule of groups that a call breaks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableGroupRule {
    /// The table's strategy differs from the group's.
    #[error("has {setting}; all its tables must have the same strategy")]
    OtherStrategy {
        /// The first setting that differs, with the group's value.
        setting: String,
    },
    /// The table and the group are not served alike.
    #[error(
        "takes a table only while both serve at the same home with the same `acks` and deposed \
         regions; give the table that strategy first, and wait for any takeover"
    )]
    OtherReign,
    /// The table would leave the others.
    #[error("has other tables, so this one cannot leave it or lose its home")]
    Shared,
    /// The group has too many tables.
    #[error("cannot have more than {GROUP_TABLES_MAX} tables")]
    TooManyTables,
    /// The group's schemas are too large.
    #[error("cannot have more than {GROUP_SCHEMA_BYTES_MAX} bytes of `fields` and `indexes`")]
    TooLarge,
    /// The group would keep too many cuts.
    #[error("cannot keep this table's failovers until every member has caught up")]
    TooManyCuts,
}

impl TableDefinition {
    /// Returns its group, if it has one.
    pub fn group(&self) -> Option<TableGroupName> {
        self.shape.strategy.leader_follower()?.group
    }

    /// Returns true if one change at a home may write both: they are one table, or in one reign of a group.
    pub fn shares_reign_with(&self, other: &Self) -> bool {
        self.id == other.id
            || self.group().is_some()
                && self.shape.strategy == other.shape.strategy
                && self.reign.epoch == other.reign.epoch
                && self.reign.is_served_like(&other.reign)
    }
}

impl Reign {
    /// Returns true if one replica serves both, and their writes have the same copies.
    fn is_served_like(&self, other: &Self) -> bool {
        let holder = |it: &Self| it.holder.map(|holder| (holder.replica, holder.redundancy));
        (self.takeover, holder(self), &self.deposed)
            == (other.takeover, holder(other), &other.deposed)
    }
}

impl Catalog {
    /// Iterates over the tables of `group` in name order.
    pub fn tables_of(&self, group: TableGroupName) -> impl Iterator<Item = &Arc<TableDefinition>> {
        self.iter().filter(move |table| table.group() == Some(group))
    }

    /// Returns the other tables of the group that `table` names.
    fn others_of(&self, table: &TableDefinition) -> Vec<TableDefinition> {
        let all = table.group().into_iter().flat_map(|group| self.tables_of(group));
        all.filter(|it| it.id != table.id).map(|it| TableDefinition::clone(it)).collect()
    }

    /// Gives a new table the reign of its group, if that has tables.
    ///
    /// The table may name their declared home, or one with which one of them was created. So an application can
    /// define it after a failover.
    pub(crate) fn adopt_reign(&self, table: &mut TableDefinition) -> Result<(), WriteRefusal> {
        let others = self.others_of(table);
        let Some(first) = others.first() else { return Ok(()) };
        let requested = table.shape.strategy;
        let shared = first.shape.strategy;
        let known = others.iter().map(TableDefinition::original).chain(first.shape_before_moves());
        if known.map(|shape| shape.strategy.home()).any(|home| home == requested.home()) {
            table.shape.strategy = requested.with_home(shared.home());
        }
        check_strategy(table, first)?;
        table.created_with = (requested != shared).then_some((requested, table.shape.consistency));
        table.reign = Reign { ends: Vec::new(), forgotten: 0, ..first.reign.clone() };
        table.declaration = first.declaration;
        check_size(table, &others)
    }

    /// Returns `table` after `change`, followed by the other tables of its group.
    pub fn reconfigured(
        &self,
        table: &TableDefinition,
        mut change: Reconfiguration,
    ) -> Result<Vec<TableDefinition>, WriteRefusal> {
        let mut others = self.others_of(table);
        if let Reconfiguration::Open(opening) = &mut change
            && let Some(end) = &mut opening.end
            && table.group().is_some()
            && cuts(table, &others) + others.len() >= GROUP_CUTS_MAX
        {
            end.cut = None;
        }
        let mut next = table.reconfigured(change.clone())?;
        next.declaration = self.declaration_after(table, &change, next.shape.strategy.home());
        if next.group() == table.group() {
            for other in &mut others {
                if let Some(step) = change.clone().shared_with(other) {
                    *other = other.reconfigured(step)?;
                }
                other.declaration = next.declaration;
            }
        } else if others.is_empty() {
            others = self.others_of(&next);
            join(&mut next, &mut others)?;
        } else {
            refuse(table, TableGroupRule::Shared)?;
        }
        if change.strategy().is_some() || matches!(change, Reconfiguration::Schema { .. }) {
            check_size(&next, &others)?;
        }
        others.insert(0, next);
        Ok(others)
    }
}

impl Reconfiguration {
    /// Returns the part of this change that concerns `other`, a further table of the group.
    fn shared_with(mut self, other: &TableDefinition) -> Option<Self> {
        match &mut self {
            Self::Strategy(..) | Self::Schema { .. } | Self::Declare(_) => {
                return self.strategy().map(|strategy| Self::Strategy(strategy, None));
            }
            // The epochs that end differ if a table is joining.
            Self::Open(opening) => {
                if let (Some(end), Some(former)) = (&mut opening.end, other.reign.holder) {
                    end.epoch = former.epoch;
                }
            }
            Self::Home(..) | Self::Depose(..) | Self::Readmit(_) | Self::Replicated(_) => {}
        }
        Some(self)
    }
}

/// Begins an epoch for `table` and its new group that is later than any of theirs, so that no stamp goes back.
///
/// The group's cuts must not apply to the table. It has used their epoch numbers for other reigns, so they would void
/// its committed writes.
fn join(table: &mut TableDefinition, others: &mut [TableDefinition]) -> Result<(), WriteRefusal> {
    let (Some(first), Some(home)) = (others.first(), table.shape.strategy.home()) else {
        return Ok(());
    };
    check_strategy(table, first)?;
    if table.reign.takeover.is_some() || !table.reign.is_served_like(&first.reign) {
        return refuse(table, TableGroupRule::OtherReign);
    }
    table.declaration = first.declaration;
    let latest = table.reign.epoch.max(first.reign.epoch);
    for member in others.iter_mut().chain([table]) {
        member.reign.epoch = latest;
        member.reign.begin(home, Takeover::Planned);
    }
    Ok(())
}

fn check_strategy(table: &TableDefinition, member: &TableDefinition) -> Result<(), WriteRefusal> {
    let [ours, theirs] = [table, member].map(|it| it.shape.strategy.leader_follower());
    let Some((ours, theirs)) = ours.zip(theirs).filter(|(ours, theirs)| ours != theirs) else {
        return Ok(());
    };
    let acks = theirs.acks.policy();
    let delay = theirs.failover_after_ms;
    let setting = if ours.home != theirs.home {
        format!("`home` {}", theirs.home)
    } else if ours.acks.policy().name() != acks.name() {
        format!("`acks` {}", acks.name())
    } else if ours.acks != theirs.acks {
        format!("`followers` {}", acks.followers(usize::MAX))
    } else {
        format!("`failover_after_ms` {}", delay.map_or("null".to_owned(), |ms| ms.to_string()))
    };
    refuse(table, TableGroupRule::OtherStrategy { setting })
}

fn check_size(table: &TableDefinition, others: &[TableDefinition]) -> Result<(), WriteRefusal> {
    let schemas = others.iter().chain([table]).map(|table| {
        let first_fields = table.first_fields().map_or(0, |fields| fields.to_json().as_str().len());
        table.shape.schema.bytes() + table.original().schema.index_bytes() + first_fields
    });
    if table.group().is_none() {
        Ok(())
    } else if others.len() >= GROUP_TABLES_MAX {
        refuse(table, TableGroupRule::TooManyTables)
    } else if schemas.sum::<usize>() > GROUP_SCHEMA_BYTES_MAX {
        refuse(table, TableGroupRule::TooLarge)
    } else if cuts(table, others) > GROUP_CUTS_MAX {
        refuse(table, TableGroupRule::TooManyCuts)
    } else {
        Ok(())
    }
}

fn cuts(table: &TableDefinition, others: &[TableDefinition]) -> usize {
    let ends = others.iter().chain([table]).flat_map(|it| &it.reign.ends);
    ends.filter(|end| end.cut.is_some()).count()
}

/// Refuses on behalf of the group of `table`, if it has one.
fn refuse(table: &TableDefinition, cause: TableGroupRule) -> Result<(), WriteRefusal> {
    table.group().map_or(Ok(()), |group| Err(Box::new(TableGroupRefusal { group, cause }).into()))
}

#[cfg(test)]
mod tests;
