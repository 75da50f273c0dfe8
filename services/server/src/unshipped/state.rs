//! This module exports what the state shows of the changes that the journal has released.
//!
//! Registers, revision trees and undo logs keep single writes. Any other item is exported whole if a released change
//! may have touched it. Its version names only each replica's last write, so a later write does not rule that out.

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{self as datatypes, ItemState, TentativeWrite};
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{ItemKey, TableDefinition};
use tombolo_storage::{KeyRange, View};

use crate::unshipped::coverage::ExportCoverage;
use crate::unshipped::delta::UnshippedWrite;
use crate::unshipped::effect::ExportedEffect;
use crate::unshipped::output::{ExportWriter, LineHeader, LineSource};
use crate::unshipped::{LivingCluster, UnshippedError, counters};

pub(crate) fn export(
    view: &View,
    coverage: &ExportCoverage,
    cluster: &mut dyn LivingCluster,
    output: &mut ExportWriter<'_>,
) -> Result<(), UnshippedError> {
    for function in view.catalog().functions() {
        if coverage.is_released(&function.installed_by) {
            let header = LineHeader::new(LineSource::State, function.installed_by);
            output.write(header, &ExportedEffect::of_function(function)?)?;
        }
    }
    for record in view.catalog().space_records() {
        if coverage.is_released(&record.changed_by) {
            let header = LineHeader::new(LineSource::State, record.changed_by);
            output.write(header, &ExportedEffect::of_space(&record.space)?)?;
        }
    }
    for table in view.catalog().iter() {
        TableScan { view, coverage, table, cluster, output }.run()?;
    }
    Ok(())
}

/// The export of one table.
struct TableScan<'a, 'out> {
    view: &'a View,
    coverage: &'a ExportCoverage,
    table: &'a TableDefinition,
    cluster: &'a mut dyn LivingCluster,
    output: &'a mut ExportWriter<'out>,
}

impl TableScan<'_, '_> {
    fn run(&mut self) -> Result<(), UnshippedError> {
        let view = self.view;
        let table = self.table;
        self.write_definition()?;
        for entry in view.scan(&table.id, &KeyRange::all())? {
            let (key, state) = entry?;
            if !table.shape.data_type.is_internal_key(key.as_str()) {
                self.write_item(&ItemKey { table: table.id, key }, &state)?;
            }
        }
        for void in view.void_writes(&table.id)? {
            let void = void?;
            self.write_tentative(&void.item, &void.write, true)?;
        }
        Ok(())
    }

    fn write_definition(&mut self) -> Result<(), UnshippedError> {
        let (operation, change) = if self.coverage.is_released(&self.table.id.0) {
            ("define_table", self.table.id.0)
        } else if self.coverage.is_released(&self.table.last_changed_by()) {
            ("alter_table", self.table.last_changed_by())
        } else {
            return Ok(());
        };
        let table = Some(self.table.name.as_str());
        let header = LineHeader { table, ..LineHeader::new(LineSource::State, change) };
        self.output.write(header, &ExportedEffect::of_table(operation, self.table)?)
    }

    fn write_item(&mut self, item: &ItemKey, state: &ItemState) -> Result<(), UnshippedError> {
        let committed = state.committed();
        let mut last_writes =
            committed.context().iter().map(|(replica, seq)| Dot::new(replica, seq));
        if let Some(change) = last_writes.find(|dot| self.coverage.reaches_released(dot)) {
            self.write_committed(item, committed, change)?;
        }
        for write in state.undo_log().into_iter().flat_map(|undo| &undo.writes) {
            let is_void = self.coverage.is_void(self.view.catalog(), &item.table, write.written);
            self.write_tentative(item, write, is_void)?;
        }
        Ok(())
    }

    fn write_committed(
        &mut self,
        item: &ItemKey,
        state: &ItemState,
        change: Dot,
    ) -> Result<(), UnshippedError> {
        let header = header(self.table, item, change);
        // An expired item is shown too, with its deadline.
        let shown = Item::at(item.clone(), state, self.table.shape.resolver, 0);
        if let Some(tree) = state.revisions() {
            for leaf in tree.leaves().filter(|leaf| self.coverage.is_released(&leaf.written.dot)) {
                let effect =
                    ExportedEffect::of_revision(item.key.as_str(), tree, &leaf.id, &leaf.body)?;
                self.output.write(header.written(leaf.written), &effect)?;
            }
        } else if state.register().is_some() {
            let mut writes = state.writes(usize::MAX);
            writes.retain(|write| self.coverage.is_released(&write.written.dot));
            for write in writes {
                let effect = if let datatypes::Effect::Value(value) = write.effect {
                    ExportedEffect::with_json("put", value.to_json().as_str())?
                        .expiring(shown.expires_at_ms)
                } else {
                    ExportedEffect::new("delete")
                };
                self.output.write(header.written(write.written), &effect)?;
            }
        } else {
            let effect = self.whole_value(&shown, state)?.expiring(shown.expires_at_ms);
            self.output.write(LineHeader { stamp: state.latest_stamp(), ..header }, &effect)?;
        }
        Ok(())
    }

    fn whole_value(
        &mut self,
        shown: &Item,
        state: &ItemState,
    ) -> Result<ExportedEffect, UnshippedError> {
        let json = match &shown.value {
            Some(ItemValue::Json(json, _)) => json.clone(),
            Some(ItemValue::Clamped(nearest, _)) => (*nearest).into(),
            // Only a register has siblings.
            Some(ItemValue::Siblings(_)) | None => return Ok(ExportedEffect::new("delete")),
        };
        if let Some(text) = state.text() {
            return ExportedEffect::of_text("put", text);
        }
        if state.redis().is_some() {
            return ExportedEffect::of_redis_value(&json);
        }
        if let Some(bounds) = &shown.bounds {
            let creation = format!(r#"{{"floor":{},"value":{}}}"#, bounds.floor, json.as_str());
            // The cluster shows no author's total of a bounded counter.
            return Ok(ExportedEffect::with_json("put", &creation)?.missing(None));
        }
        let effect = ExportedEffect::with_json("put", json.as_str())?;
        if state.shares().is_none() {
            return Ok(effect);
        }
        let Some(totals) = self.cluster.totals(self.table.name.as_str(), shown.id.key.as_str())
        else {
            return Ok(effect.missing(None));
        };
        Ok(effect.missing(counters::missing_amount(state, self.coverage, &totals)))
    }

    fn write_tentative(
        &mut self,
        item: &ItemKey,
        tentative: &TentativeWrite,
        is_void: bool,
    ) -> Result<(), UnshippedError> {
        let TentativeWrite { written, delta, increment, .. } = tentative;
        if !self.coverage.is_released(&written.dot) {
            return Ok(());
        }
        let deps = &VersionVector::new();
        let write =
            UnshippedWrite { item, delta, dot: written.dot, deps, increment: Some(*increment) };
        let header =
            LineHeader { is_void, ..header(self.table, item, written.dot).written(*written) };
        for effect in write.effects(self.view)? {
            self.output.write(header, &effect)?;
        }
        Ok(())
    }
}

fn header<'a>(table: &'a TableDefinition, item: &'a ItemKey, change: Dot) -> LineHeader<'a> {
    LineHeader {
        table: Some(table.name.as_str()),
        item: Some((item.key.as_str(), table.shape.data_type)),
        ..LineHeader::new(LineSource::State, change)
    }
}
