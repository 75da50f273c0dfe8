//! This module exports each unshipped change that the journal holds.

use std::collections::BTreeMap;

use serde_json::json;
use tombolo_actors::StoppedRegion;
use tombolo_datatypes::WriteId;
use tombolo_replication::space::SpaceRecord;
use tombolo_replication::{Body, Change, ItemKey, TableDefinition, TableId, TableName};
use tombolo_storage::View;

use crate::unshipped::counters::Amounts;
use crate::unshipped::coverage::ExportCoverage;
use crate::unshipped::delta::UnshippedWrite;
use crate::unshipped::effect::ExportedEffect;
use crate::unshipped::output::{ExportWriter, LineHeader, LineSource};
use crate::unshipped::{LivingCluster, UnshippedError, changes};

pub(crate) fn export(
    region: &StoppedRegion,
    coverage: &ExportCoverage,
    cluster: &mut dyn LivingCluster,
    output: &mut ExportWriter<'_>,
) -> Result<(), UnshippedError> {
    let view = &*region.view;
    let amounts = Amounts::new(view, coverage, cluster);
    let mut walk = JournalScan { view, coverage, amounts, dropped: BTreeMap::new() };
    changes::for_each(region, &mut |change| walk.visit(change, output))
}

struct JournalScan<'a> {
    view: &'a View,
    coverage: &'a ExportCoverage,
    amounts: Amounts<'a>,
    /// The tables that the journal defines, and the last catalog lacks.
    dropped: BTreeMap<TableId, TableName>,
}

impl JournalScan<'_> {
    fn visit(
        &mut self,
        change: &Change,
        output: &mut ExportWriter<'_>,
    ) -> Result<(), UnshippedError> {
        if let Body::Define(table) = &change.body
            && self.view.catalog().by_id(&table.id).is_none()
        {
            self.dropped.insert(table.id, table.name.clone());
        }
        if !self.coverage.has_unshipped(&change.dot.replica) {
            return Ok(());
        }
        if self.coverage.is_shipped(&change.dot) {
            for item in change.deltas() {
                self.amounts.record(change.dot, item, None)?;
            }
            return Ok(());
        }
        let lines_before = output.summary.writes;
        self.write_items(change, output)?;
        for (table, effect) in catalog_effects(&change.body)? {
            let name = table.map(|table| self.name(&table));
            output.write(LineHeader { table: name.as_deref(), ..header(change) }, &effect)?;
        }
        if output.summary.writes == lines_before {
            output.summary.internal_changes += 1;
        }
        Ok(())
    }

    fn write_items(
        &mut self,
        change: &Change,
        output: &mut ExportWriter<'_>,
    ) -> Result<(), UnshippedError> {
        let written = WriteId { stamp: change.stamp, dot: change.dot };
        for (index, item) in change.deltas().iter().enumerate() {
            // Only a tentative change states its amounts.
            let stated = change.tentative.as_ref().map(|mark| mark.item(index).increment);
            let increment = self.amounts.record(change.dot, item, stated)?;
            let write = UnshippedWrite {
                item: &ItemKey { table: item.table, key: item.key.clone() },
                delta: &item.delta,
                dot: change.dot,
                deps: &change.deps,
                increment,
            };
            let name = self.name(&item.table);
            let header = LineHeader {
                table: Some(&name),
                item: Some((item.key.as_str(), item.delta.body.data_type())),
                change_items: change.deltas().len(),
                is_void: change.tentative.is_some()
                    && self.coverage.is_void(self.view.catalog(), &item.table, written),
                ..header(change)
            };
            for effect in write.effects(self.view)? {
                output.write(header, &effect)?;
            }
        }
        Ok(())
    }

    /// Returns the name of a table, or its id if it was dropped and the journal has released its definition.
    fn name(&self, table: &TableId) -> String {
        let defined = self.view.catalog().by_id(table).map(|definition| &definition.name);
        let name = defined.or(self.dropped.get(table));
        name.map_or_else(|| table.to_string(), ToString::to_string)
    }
}

fn header(change: &Change) -> LineHeader<'static> {
    LineHeader { stamp: Some(change.stamp), ..LineHeader::new(LineSource::Journal, change.dot) }
}

/// Describes a change of the catalog. Each effect comes with its table, if it has one.
fn catalog_effects(body: &Body) -> Result<Vec<(Option<TableId>, ExportedEffect)>, UnshippedError> {
    let altered = |table: &TableDefinition| -> Result<_, UnshippedError> {
        Ok((Some(table.id), ExportedEffect::of_table("alter_table", table)?))
    };
    let effect = match body {
        Body::Define(table) => (Some(table.id), ExportedEffect::of_table("define_table", table)?),
        Body::Redefine(table) => altered(table)?,
        Body::RedefineMany(tables) => return tables.iter().map(altered).collect(),
        Body::Alter { table, consistency } => {
            let value = json!({"consistency": consistency.name()});
            (Some(*table), ExportedEffect::with_value("alter_table", &value)?)
        }
        Body::Drop(table) => (Some(*table), ExportedEffect::new("drop_table")),
        Body::Install(function) => (None, ExportedEffect::of_function(function)?),
        Body::DeleteFunction(name) => {
            (None, ExportedEffect::with_value("delete_function", &json!({"name": name.as_str()}))?)
        }
        Body::Members(members) => {
            let names: Vec<_> =
                members.listed().iter().map(|member| member.region.as_str()).collect();
            (None, ExportedEffect::with_value("change_members", &names)?)
        }
        Body::Spaces(records) => {
            let effect =
                |record: &SpaceRecord| Ok((None, ExportedEffect::of_space(&record.space)?));
            return records.iter().map(effect).collect();
        }
        Body::Items(_)
        | Body::Collect(..)
        | Body::Upgrade(_)
        | Body::ClaimTerm(_)
        | Body::Start { .. }
        | Body::Loss(_)
        | Body::Announce(_)
        | Body::Stub(_) => return Ok(Vec::new()),
    };
    Ok(vec![effect])
}
