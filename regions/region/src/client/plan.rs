//! A request takes all that it needs to know of its tables from one view, without awaiting.
//!
//! At ordinary rates a request finds its code outside the processor's caches, so the usual path must be short. The
//! usual read is answered from that view, and the usual write waits only for the leader. A request that must wait for
//! anything else does so in a boxed call, and plans again afterwards, because its tables may have changed.

use std::sync::Arc;

use tombolo_actors::RequestError;
use tombolo_causality::VersionVector;
use tombolo_replication::leader::{Condition, PerItem, WriteCommand};
use tombolo_replication::request::{Guarantees, ItemWrite, WriteOptions};
use tombolo_replication::{Consistency, Strategy, TableId};
use tombolo_storage::View;

use super::call::{ClientCall, Served};
use super::change_memory::{Building, estimate};
use super::data_types::TypeNeeds;
use super::write::{empty_command, item_command, refused};
use super::{ClientContext, find_table};

/// The plan of one change.
pub(super) struct WritePlan {
    pub(super) command: WriteCommand,
    /// The command's tables, each once.
    pub(super) tables: PerItem<TableId>,
    pub(super) strategy: Strategy,
    pub(super) needs: TypeNeeds,
    /// The memory of the change, unless that takes long to estimate, or may change while other regions are asked.
    pub(super) change_bytes: Option<usize>,
}

impl ClientContext {
    /// Returns true if the changes `visible` have all that the session has written and read.
    pub fn is_shown_by(&self, visible: &VersionVector) -> bool {
        visible.descends(self.session.written()) && visible.descends(self.session.read())
    }
}

impl ClientCall<'_> {
    /// Returns the current view if it shows the session, and neither the request nor its table requires a guarantee.
    pub(super) fn plan_read(&self, table: Option<&str>) -> Option<Arc<View>> {
        let view = self.region.data().view();
        let table_level = || Some(view.catalog().by_name(table?)?.shape.consistency);
        let Guarantees { consistency, r, staleness_ms_max, .. } = self.guarantees;
        let is_plain = r.is_none()
            && staleness_ms_max.is_none()
            && consistency.or_else(table_level).unwrap_or_default() == Consistency::Eventual;
        (is_plain && self.context.is_shown_by(view.vector())).then_some(view)
    }

    /// Plans `writes` once this region has the session and the versions that they name, and is their decider.
    pub(super) async fn plan_write_in_order(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Served<WritePlan>, RequestError> {
        if let Some(reply) = self.await_session_for_writes(writes).await? {
            return Ok(Served::Elsewhere(reply));
        }
        self.plan_write(writes, options).map(Served::Here)
    }

    /// Works like [`Self::plan_write_in_order`] if that need not wait, and does not fail.
    pub(super) fn plan_write_at_once(
        &self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Option<WritePlan> {
        let view = self.region.data().borrow_view();
        let names_version = |it: &ItemWrite| matches!(it.condition, Some(Condition::Versions(_)));
        if !self.context.is_shown_by(view.vector()) || writes.iter().any(names_version) {
            return None;
        }
        let plan = self.plan_in(&view, writes, options).ok()?;
        // A home decides every attempt, and so does the consensus leader for a claim.
        let is_claim = self.guarantees.is_global || plan.needs.is_claim;
        let has_decider = self.attempt.is_none_or(|attempt| {
            plan.strategy.home().is_some() || !is_claim && self.choose_here(attempt)
        });
        has_decider.then_some(plan)
    }

    /// Returns the plan of `writes`. Refuses items that one change cannot write together.
    pub(super) fn plan_write(
        &self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<WritePlan, RequestError> {
        self.plan_in(&self.region.data().borrow_view(), writes, options)
    }

    fn plan_in(
        &self,
        view: &View,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<WritePlan, RequestError> {
        let mut command = empty_command(options);
        let mut needs = TypeNeeds::default();
        for (index, write) in writes.iter().enumerate() {
            let table = find_table(view, &write.table);
            let table = table.map_err(|error| error.among(index, writes.len()))?;
            command.items.push(item_command(table.id, write));
            needs.add(table, &write.operation, writes.len());
        }
        let mut tables: PerItem<_> = command.tables().collect();
        tables.sort_unstable();
        tables.dedup();
        let strategy = command.governing_table(view.catalog()).map_err(refused)?.shape.strategy;
        let mut change_bytes = None;
        if strategy == Strategy::MultiLeader && !self.context.memory.has_long_request() {
            let building = Building::AtOnce(options.returns);
            let size = estimate(self.region, view, command.items.iter(), building)?;
            command.operation_bytes = Some(size.operation_bytes).filter(|_| writes.len() == 1);
            change_bytes = Some(size.bytes);
        }
        Ok(WritePlan { command, tables, strategy, needs, change_bytes })
    }
}
