//! The leader decides table definitions on a copy of its catalog, for a [draft](Leader::draft).
//!
//! A draft is agreed only if no other change came first, so a condition that holds here holds in the whole cluster.

use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_resolvers::ResolverKind;

use super::{Condition, Leader, WriteRefusal, condition};
use crate::idempotency::{IdempotencyRecord, RecordedBody, RecordedResponse, RequestIdentity};
use crate::{
    Body, Catalog, Change, Consistency, Reconfiguration, TableDefinition, TableId, TableName,
    TableShape,
};

/// A client's operation on one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableCommand {
    /// The table's name.
    pub name: TableName,
    /// The operation.
    pub operation: TableOperation,
    /// The precondition, if any.
    pub condition: Option<Condition>,
    /// The identity of an idempotent request, which is executed only once.
    pub request: Option<RequestIdentity>,
}

/// An operation on a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableOperation {
    /// Define it, unless it exists with this shape or was created with it.
    Define(TableShape),
    /// Set its default consistency, if one is given.
    Alter(Option<Consistency>),
    /// Drop it with its items.
    Drop,
    /// Change its strategy, its schema, its home or its reign.
    Reconfigure(Box<Reconfiguration>),
}

impl Leader {
    /// Decides a table command. Returns `Ok(None)` if it changes nothing.
    ///
    /// For an idempotent request, the caller must check [`Leader::repeated`] first.
    pub fn decide_table(
        &mut self,
        now_ms: u64,
        command: TableCommand,
    ) -> Result<Option<Change>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let TableCommand { name, operation, condition, request } = command;
        let present = self.catalog().by_name(name.as_str());
        let existed = present.is_some();
        if !existed && !matches!(operation, TableOperation::Define(_)) {
            return Err(WriteRefusal::NoSuchTable);
        }
        let version = present.map(|table| table.version()).unwrap_or_default();
        // Tables have no siblings, so the version must match exactly.
        let is_present = |named: &VersionVector| *named == version;
        let present = (&version, &is_present as condition::IsPresent<'_>);
        condition::check(condition, ResolverKind::LastWriteWins, present, existed)?;
        let decided = match operation {
            TableOperation::Define(shape) => self.define(now_ms, &name, &shape)?,
            TableOperation::Alter(None) => None,
            TableOperation::Alter(Some(consistency)) => {
                self.alter(now_ms, name.as_str(), consistency)?
            }
            TableOperation::Reconfigure(change) => {
                self.reconfigure(now_ms, name.as_str(), *change)?
            }
            TableOperation::Drop => Some(self.drop_table(now_ms, name.as_str())?),
        };
        let Some(mut change) = decided else { return Ok(None) };
        if let Some(RequestIdentity { request, .. }) = request {
            // After a drop, another table may have taken the name.
            let is_drop = matches!(change.body, Body::Drop(_));
            let table = self.catalog().by_name(name.as_str()).filter(|_| !is_drop).map(Arc::clone);
            let body = table.map_or(RecordedBody::Empty, RecordedBody::Table);
            let response = RecordedResponse { existed, body, ..RecordedResponse::default() };
            change.idempotency =
                Some(IdempotencyRecord { request, response, life_s: None, place: None });
        }
        Ok(Some(change))
    }

    /// Defines a table. Returns `Ok(None)` if the definition is a repetition.
    pub fn define(
        &mut self,
        now_ms: u64,
        name: &TableName,
        shape: &TableShape,
    ) -> Result<Option<Change>, WriteRefusal> {
        if let Some(existing) = self.catalog().by_name(name.as_str()) {
            return if existing.is_repeated_by(shape) {
                Ok(None)
            } else {
                Err(WriteRefusal::TableExists)
            };
        }
        shape.check_strategy()?;
        if self.catalog().len() >= Catalog::TABLES_MAX {
            return Err(WriteRefusal::TooManyTables);
        }
        // The group may refuse the table, so the dot is allocated afterwards.
        let id = TableId(Dot::new(self.replica, self.applied().get(&self.replica) + 1));
        let mut definition = TableDefinition::new(id, name.clone(), shape.clone());
        self.catalog().check_function(&definition)?;
        self.catalog().adopt_reign(&mut definition)?;
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.define(definition.clone());
        Ok(Some(self.change(written, Body::Define(Box::new(definition)))))
    }

    /// Sets a table's default consistency. Returns `Ok(None)` if it is unchanged.
    pub fn alter(
        &mut self,
        now_ms: u64,
        name: &str,
        consistency: Consistency,
    ) -> Result<Option<Change>, WriteRefusal> {
        let definition = self.catalog().by_name(name).ok_or(WriteRefusal::NoSuchTable)?;
        if definition.shape.consistency == consistency {
            return Ok(None);
        }
        if !consistency.fits(definition.shape.strategy) {
            return Err(WriteRefusal::NoHome);
        }
        let mut next = TableDefinition::clone(definition);
        next.shape.consistency = consistency;
        if self.with_origin(next).created_with != definition.created_with {
            // Only a whole definition can record what the table was created with.
            let change = Reconfiguration::Strategy(definition.shape.strategy, Some(consistency));
            return self.reconfigure(now_ms, name, change);
        }
        let table = definition.id;
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.alter(&table, consistency, written.dot);
        Ok(Some(self.change(written, Body::Alter { table, consistency })))
    }

    /// Decides a reconfiguration. Returns `Ok(None)` if it changes nothing.
    fn reconfigure(
        &mut self,
        now_ms: u64,
        name: &str,
        change: Reconfiguration,
    ) -> Result<Option<Change>, WriteRefusal> {
        let present = self.catalog().by_name(name).ok_or(WriteRefusal::NoSuchTable)?;
        let tables = self.changed_by(present, change)?;
        tables.iter().try_for_each(|next| self.catalog().check_function(next))?;
        self.redefine(now_ms, tables)
    }

    /// Returns the next versions of the tables that `change` of `table` alters.
    pub(super) fn changed_by(
        &self,
        table: &TableDefinition,
        change: Reconfiguration,
    ) -> Result<Vec<TableDefinition>, WriteRefusal> {
        let catalog = self.catalog();
        let all = catalog.reconfigured(table, change)?.into_iter();
        let all = all.map(|next| self.with_origin(next));
        Ok(all.filter(|next| catalog.by_id(&next.id).is_some_and(|it| **it != *next)).collect())
    }

    /// Makes `tables` the definitions, in one change. They lose the cuts that are no longer needed.
    pub(super) fn redefine(
        &mut self,
        now_ms: u64,
        mut tables: Vec<TableDefinition>,
    ) -> Result<Option<Change>, WriteRefusal> {
        if tables.is_empty() {
            return Ok(None);
        }
        let written = self.allocate_dot(now_ms, None)?;
        for table in &mut tables {
            table.altered = Some(written.dot);
            if let Some(collected) = self.catalog().collected() {
                table.reign.collect_cuts(collected);
            }
            self.applier.redefine(table);
        }
        let body = match <[_; 1]>::try_from(tables) {
            Ok([table]) => Body::Redefine(Box::new(table)),
            Err(tables) => Body::RedefineMany(tables),
        };
        Ok(Some(self.change(written, body)))
    }

    /// Lets the next version of a table remember what the table was created with.
    fn with_origin(&self, mut next: TableDefinition) -> TableDefinition {
        if let Some(present) = self.catalog().by_id(&next.id) {
            let original = present.original();
            if original != next.original() || !original.is_like(&next.shape) {
                next.created_with = Some((original.strategy, original.consistency));
            }
        }
        next
    }

    /// Drops a table.
    pub fn drop_table(&mut self, now_ms: u64, name: &str) -> Result<Change, WriteRefusal> {
        let id = self.catalog().by_name(name).ok_or(WriteRefusal::NoSuchTable)?.id;
        let written = self.allocate_dot(now_ms, None)?;
        self.applier.drop_table(&id);
        Ok(self.change(written, Body::Drop(id)))
    }
}
