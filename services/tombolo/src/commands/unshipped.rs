//! `tombolo export-unshipped` lists the writes that a stopped region holds and its cluster lacks.

mod cluster;
mod survey;

use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use serde_json::json;
use tombolo_postgres::Postgres;
use tombolo_region::{StartError, StoppedRegion};
use tombolo_replication::space::{CopyState, SpaceName};
use tombolo_server::unshipped::{ExportSummary, UnshippedError, export};
use tombolo_settings::Settings;
use tombolo_storage::disk::{CopyOnWriteDisk, DiskOpenError};
use tombolo_storage::{RefusedWrites, StorageError};

use self::cluster::ReportedCluster;
use super::CommandContext;
use crate::cli::{ExportUnshipped, OutputFormat};
use crate::failure::CliError;
use crate::omitted_spaces;
use crate::output::{plain, print_note, with_spinner};
use crate::stored_spaces::StoredSpaces;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &ExportUnshipped,
) -> Result<(), CliError> {
    let settings = arguments.config.as_ref().map(|file| Settings::load(file, std::env::vars_os()));
    let settings = settings.transpose().map_err(CliError::Settings)?;
    let (place, region) = with_spinner("opening the region's data", || match cx.options.space() {
        Some(space) => open_space(arguments.data_dir.as_deref(), settings.as_ref(), space),
        None => open(arguments.data_dir.as_deref(), settings.as_ref()),
    })?;
    let region = region.ok_or_else(|| CliError::NoRegionData { place: place.clone() })?;
    let refused = RefusedWrites::read(&*region.files).map_err(|error| failed(&place, error))?;
    let mut members = ReportedCluster::ask(&cx.client, cx.options.admin(), &region, refused)?;
    if cx.options.space.is_none() {
        members.warnings.extend(other_copies(&region));
    }

    let mut write = || export(&region, &mut members, cx.printer.out());
    // A spinner would mix with lines on the same terminal.
    let exported =
        if io::stdout().is_terminal() { write() } else { with_spinner("exporting", write) };
    let summary = exported.map_err(|error| failed(&place, error))?;
    cx.printer.flush()?;
    report(cx.printer.format, &region, &summary, &members.warnings);
    match summary.incomplete {
        0 => Ok(()),
        lines => Err(CliError::IncompleteExport { lines }),
    }
}

/// Returns a warning if the region has copies of other spaces. Their writes would be deleted with its data.
fn other_copies(region: &StoppedRegion) -> Option<String> {
    let own = region.identity.replica.region;
    let spaces = region.view.catalog().spaces().live();
    let held =
        spaces.filter(|space| space.copy(own).is_some_and(|copy| copy.state != CopyState::Erased));
    let names: Vec<_> = held.map(|space| space.name.to_string()).collect();
    omitted_spaces::describe(&names, omitted_spaces::REPEAT)
}

/// Opens the region's data, and names its place.
fn open(
    data_dir: Option<&Path>,
    settings: Option<&Settings>,
) -> Result<(String, Option<StoppedRegion>), CliError> {
    let directory = match (data_dir, settings) {
        (Some(directory), _) => directory,
        (None, Some(settings)) if let Some(url) = &settings.storage.url => {
            let place = format!("the database {url}");
            let region = open_database(&place, settings)?;
            return Ok((place, region));
        }
        (None, Some(settings)) => &settings.region.data_dir,
        (None, None) => {
            return Err(CliError::Usage { detail: "pass --data-dir or --config".to_owned() });
        }
    };
    let place = directory.display().to_string();
    let region = open_directory(&place, directory, settings)?;
    Ok((place, region))
}

/// Works like [`open`], for the region's copy of `space`.
fn open_space(
    data_dir: Option<&Path>,
    settings: Option<&Settings>,
    space: SpaceName,
) -> Result<(String, Option<StoppedRegion>), CliError> {
    let stored = match (data_dir, settings) {
        (Some(directory), _) => StoredSpaces::in_directory(directory, settings)?,
        (None, Some(settings)) => StoredSpaces::read(settings)?,
        (None, None) => return open(None, None),
    };
    let space = stored.identity(space)?;
    let directory =
        data_dir.map(|root| root.join(Settings::SPACES_FOLDER).join(space.id.to_string()));
    open(directory.as_deref(), settings.map(|settings| settings.for_stored_space(space)).as_ref())
}

fn open_directory(
    place: &str,
    directory: &Path,
    settings: Option<&Settings>,
) -> Result<Option<StoppedRegion>, CliError> {
    match CopyOnWriteDisk::open(directory) {
        Ok(disk) => {
            StoppedRegion::in_directory(disk, settings).map_err(|error| failed(place, error))
        }
        Err(DiskOpenError::Locked { .. }) => Err(still_runs(place)),
        Err(error) => Err(failed(place, StartError::from(error))),
    }
}

fn open_database(place: &str, settings: &Settings) -> Result<Option<StoppedRegion>, CliError> {
    let unusable = |error| failed(place, StorageError::from(error));
    let Some(database) = Postgres::open(settings).map_err(unusable)? else { return Ok(None) };
    if database.idle_lease().map_err(unusable)?.is_none() {
        return Err(still_runs(place));
    }
    StoppedRegion::in_database(Arc::new(database), settings).map_err(|error| failed(place, error))
}

fn still_runs(place: &str) -> CliError {
    CliError::ExportRefused { detail: format!("a region still runs on {place}; stop it first") }
}

fn failed(place: &str, error: impl Into<UnshippedError>) -> CliError {
    match error.into() {
        UnshippedError::Output(error) => CliError::Output(error),
        error => CliError::Export { place: place.to_owned(), source: Box::new(error) },
    }
}

/// Prints the summary on standard error, because standard output holds the lines.
fn report(
    format: OutputFormat,
    region: &StoppedRegion,
    summary: &ExportSummary,
    warnings: &[String],
) {
    let name = region.identity.replica.region;
    if format == OutputFormat::Json {
        let mut report = json!(summary);
        report["region"] = name.as_str().into();
        report["warnings"] = warnings.into();
        writeln!(io::stderr(), "{report}").ok();
        return;
    }
    for warning in warnings {
        print_note(&plain(warning));
    }
    let ExportSummary {
        changes, changes_not_in_journal, writes, void, from_state, incomplete, ..
    } = *summary;
    if changes == 0 {
        return print_note(&format!("the cluster has every change of {name}"));
    }
    if changes_not_in_journal > 0 {
        print_note(&format!(
            "the journal of {name} no longer holds {changes_not_in_journal} of the unshipped changes, so \
             lines with \"source\":\"state\" show their items as {name} left them"
        ));
    }
    print_note(&format!(
        "unshipped changes: {changes}, of which internal: {}; exported writes: {writes}, of which void: \
         {void}, from the state: {from_state}, incomplete: {incomplete}; nothing was applied",
        summary.internal_changes
    ));
}
