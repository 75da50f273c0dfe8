//! Writes one table of a backup as `tombolo export --whole` would, and collects what such a file cannot hold.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use anyhow::Context as _;
use tombolo_datatypes::{ItemState, JsonText};
use tombolo_files::whole::{
    ExportCursor, ExportHeader, ExportPage, ExportWriter, is_more_than_value,
};
use tombolo_files::{FileItem, ItemContent, ItemExpiry, Omissions, TextPosition};
use tombolo_functions::QuickJs;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{Function, ItemKey, TableDefinition};
use tombolo_resolvers::{Engine as _, Input, TextEngine as _};
use tombolo_storage::{KeyRange, View};
use tombolo_text::Yrs;

use super::choice::ChosenBackup;
use super::source;
use crate::commands::export;
use crate::failure::CliError;
use crate::output::{print_note, with_spinner};

/// The room for a function's result. A region with default settings takes no longer value.
const RESULT_BYTES: usize = 1 << 20;
const RESOLVED_INPUTS: &str = "the inputs of items that the function has resolved";

/// The part of each item that the file holds.
#[derive(Clone, Copy)]
pub(super) enum ItemForm {
    Whole,
    /// The file holds only the item's value, for a cluster with members of an earlier release.
    Values,
}

/// Writes the items of the table `name` to `file`. Returns the table's definition and function, and what the file lacks.
pub(super) fn write(
    backup: &ChosenBackup,
    name: &str,
    file: &Path,
    form: ItemForm,
) -> Result<(ExportHeader, Omissions), CliError> {
    let copy = source::scratch()?;
    let failed = |error| CliError::Restore {
        from: backup.location.clone(),
        to: copy.path().to_owned(),
        source: Box::new(error),
    };
    let taken_at_ms = backup.manifest.taken_at_ms;
    let store = with_spinner("checking the backup", || {
        tombolo_region::open_backup(backup.directory(), copy.path())
    });
    let store = store.map_err(failed)?;
    let view = store.overlay.views().load_full();
    let taken_at = tombolo_api::rfc3339(taken_at_ms);
    // The copy counts as another cluster, so its own catalog has lost the members.
    let Some(table) = backup.catalog.by_name(name) else {
        let tables = view.catalog().iter().map(|table| table.name.as_str().to_owned()).collect();
        return Err(CliError::TableNotInBackup { name: name.to_owned(), taken_at, tables });
    };
    print_note(&format!("restoring {name} as of {taken_at}"));
    let written = with_spinner("reading the table", || {
        let shape = table.declared_shape(backup.catalog.members().map(|members| &**members));
        let definition = tombolo_api::bodies::write_definition(&shape)?.parse()?;
        let source = view.catalog().function_of(table).map(|function| function.source.to_string());
        let header = ExportHeader::new(name, definition, source);
        let out = BufWriter::new(File::create(file)?);
        let mut omissions = match form {
            ItemForm::Whole => write_whole(&view, table, taken_at_ms, &header, out)?,
            ItemForm::Values => write_values(&view, table, taken_at_ms, out)?,
        };
        for void in view.void_writes(&table.id)? {
            omissions.add("writes that a failover has voided", void?.item.key.as_str());
        }
        anyhow::Ok((header, omissions))
    });
    let failed = format!("cannot copy the table to {}", file.display());
    written.context(failed).map_err(CliError::Repository)
}

/// Writes the items that were visible at `taken_at_ms`. The load counts those that have expired since.
fn write_whole(
    view: &View,
    table: &TableDefinition,
    taken_at_ms: u64,
    header: &ExportHeader,
    mut out: BufWriter<File>,
) -> anyhow::Result<Omissions> {
    let mut writer = ExportWriter::begin(&mut out, header)?;
    let mut omissions = Omissions::default();
    let function = view.catalog().function_of(table);
    let resolver = table.shape.resolver;
    for entry in view.scan(&table.id, &KeyRange::all())? {
        let (key, state) = entry?;
        let mut next = Some(ExportCursor::before(&key));
        while let Some(start) = next.take() {
            let mut page = ExportPage::default();
            if is_more_than_value(table.shape.data_type) {
                next = page.add_state(&key, &state, &table.shape, &start, taken_at_ms)?;
            } else {
                let id = ItemKey { table: table.id, key: key.clone() };
                let mut item = Item::at(id, &state, resolver, taken_at_ms);
                if item.value.is_some()
                    && let Some(result) = function.and_then(|function| fold(function, &state))
                    && let Some(input) = state.writes(1).first()
                {
                    page.omit(RESOLVED_INPUTS, &key);
                    item.value = Some(ItemValue::Json(result, input.written));
                }
                page.add_item(&item)?;
            }
            omissions.add_all(&page.omitted);
            page.lines.iter().try_for_each(|line| writer.add(&mut out, line))?;
        }
    }
    writer.end(&mut out)?;
    Ok(omissions)
}

/// Works like [`write_whole`], but writes a plain export.
fn write_values(
    view: &View,
    table: &TableDefinition,
    taken_at_ms: u64,
    mut out: BufWriter<File>,
) -> anyhow::Result<Omissions> {
    let mut omissions = Omissions::default();
    let function = view.catalog().function_of(table);
    for entry in view.scan(&table.id, &KeyRange::all())? {
        let (key, state) = entry?;
        let item =
            Item::at(ItemKey { table: table.id, key }, &state, table.shape.resolver, taken_at_ms);
        let key = item.id.key.as_str();
        if let Some(omitted) = export::beside_values(table.shape.data_type) {
            omissions.add(&format!("{omitted}, which need all regions upgraded"), key);
        }
        if item.conflicts > 0 {
            omissions.add("the losing values of items with open conflicts", key);
        }
        let Some(value) = item.value else { continue };
        let content = match (function.and_then(|function| fold(function, &state)), value) {
            (Some(result), _) => {
                omissions.add(RESOLVED_INPUTS, key);
                ItemContent::Value(result)
            }
            (None, _) if let Some(text) = state.text() => {
                ItemContent::Value(JsonText::string(&Yrs.load(text, 0)?.string()?))
            }
            (None, ItemValue::Json(value, _)) if table.shape.data_type.is_redis() => {
                ItemContent::Value(redis_text(key, &value)?)
            }
            (None, ItemValue::Json(value, _)) => ItemContent::Value(value),
            (None, ItemValue::Clamped(nearest, _)) => {
                omissions.add("the excess of clamped counters", key);
                ItemContent::Value(nearest.into())
            }
            (None, ItemValue::Siblings(values)) => {
                ItemContent::Siblings(values.into_iter().map(|(value, _)| value).collect())
            }
        };
        let item = FileItem {
            at: TextPosition::START,
            key: key.to_owned(),
            content,
            expiry: item.expires_at_ms.map_or(ItemExpiry::Never, ItemExpiry::At),
            floor: item.bounds.map(|bounds| bounds.floor),
            redis: Vec::new(),
        };
        writeln!(out, "{}", item.to_json().as_str())?;
    }
    out.flush()?;
    Ok(omissions)
}

/// Returns a Redis string as JSON. REST can write no other value.
fn redis_text(key: &str, value: &JsonText) -> anyhow::Result<JsonText> {
    let text = value.as_str().strip_prefix(r#"{"type":"string","value":"#);
    text.and_then(|rest| rest.strip_suffix('}')).map(JsonText::from_checked).with_context(|| {
        format!(
            "key {key:?} is no string of UTF-8 text, so nothing was restored; upgrade all regions first"
        )
    })
}

/// Returns the value that readers saw. New siblings would have other regions and times, and so perhaps
/// another result. If the function fails, readers saw the siblings.
fn fold(function: &Function, state: &ItemState) -> Option<JsonText> {
    QuickJs.fold(&function.source, &Input::contested(state)?, RESULT_BYTES, || false).ok()?
}
