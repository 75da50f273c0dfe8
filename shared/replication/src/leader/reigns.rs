//! One change takes a step in the reigns of many tables, so that they all cost one agreement.

use tombolo_causality::Dot;

use super::{Leader, WriteRefusal};
use crate::{Body, Change, Reconfiguration, TableDefinition, TableId};

/// One step in the reign of one table.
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
    pub(super) fn decide_reigns(
        &mut self,
        now_ms: u64,
        steps: Vec<ReignStep>,
    ) -> Result<Option<Change>, WriteRefusal> {
        let take = |ReignStep { table, version, change }| {
            let present = self.catalog().by_id(&table)?;
            let is_current = version.is_none_or(|version| version == present.last_changed_by());
            // A table that has lost its home refuses the step.
            let next = self.in_recorded_protocol(present.reconfigured(change).ok()?);
            (is_current && next != **present).then_some(next)
        };
        let mut tables: Vec<_> = steps.into_iter().filter_map(take).collect();
        if tables.is_empty() {
            return Ok(None);
        }
        let written = self.allocate_dot(now_ms, None)?;
        for table in &mut tables {
            self.redefine(table, written.dot);
        }
        let body = match <[_; 1]>::try_from(tables) {
            Ok([table]) => Body::Redefine(Box::new(table)),
            Err(tables) => Body::RedefineMany(tables),
        };
        Ok(Some(self.change(written, body)))
    }
}
