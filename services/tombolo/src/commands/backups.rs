//! `tombolo backup` copies a region's data, `tombolo backups` lists the copies, and `tombolo restore` creates a
//! data directory or a table from one.

mod latest;
mod placement;
mod source;
mod spaces;
mod table;
mod table_export;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Map, json};
use tempfile::TempDir;
use tombolo_bodies::backups::BackupBody;
use tombolo_postgres::Postgres;
use tombolo_region::{RegionRestoreError, StartError, restore_to_database};
use tombolo_settings::Settings;
use tombolo_storage::backup::{BackupManifest, RestoreError};
use tombolo_storage::{Identity, StorageError};

use self::table::TargetTable;
use super::CommandContext;
use crate::cli::{Backup, BackupsArgs, OutputFormat, Restore};
use crate::client::{RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{Grid, plain, with_spinner};
use crate::stored_spaces::{StoredSpaces, copy_settings, section_settings};

pub(super) fn back_up(cx: &mut CommandContext<'_>, arguments: &Backup) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let body = json!({"path": arguments.path}).to_string();
    let call =
        RestCall::new("POST", &admin, RestTarget::at("/v1/backups")).json(body).without_timeout();
    let reply = cx.client.send(call)?;
    let BackupBody { path, items, bytes, taken_at, duration_ms, omitted_spaces, .. } =
        reply.read()?;
    spaces::note_omitted(&omitted_spaces);
    if cx.printer.format == OutputFormat::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let mut grid = Grid::new(["TAKEN AT", "ITEMS", "BYTES", "DURATION MS", "PATH"]);
    let numbers = [items, bytes, duration_ms].map(|number| number.to_string());
    let [items, bytes, duration_ms] = numbers;
    grid.row([plain(&taken_at), items, bytes, duration_ms, plain(&path)]);
    Ok(cx.printer.grid(&mut grid)?)
}

pub(super) fn list(cx: &mut CommandContext<'_>, arguments: &BackupsArgs) -> Result<(), CliError> {
    let settings = load_settings(arguments.config.as_deref())?;
    let space = cx.options.space();
    let settings = settings.map(|settings| section_settings(settings, space));
    let mut backups = source::list(&spaces::folder(&arguments.location, space), settings.as_ref())?;
    backups.retain(|(_, manifest)| space.is_none() || spaces::is_space(&manifest.cluster));
    let mut grid = Grid::new(["TAKEN AT", "CLUSTER", "REGION", "ITEMS", "BYTES", "PATH"]);
    let mut objects = Vec::new();
    for (path, manifest) in backups {
        let BackupManifest { cluster, author, items, state_bytes: bytes, taken_at_ms, .. } =
            manifest;
        let path = path.display().to_string();
        let region = author.region.to_string();
        let taken_at = tombolo_api::rfc3339(taken_at_ms);
        objects.push(json!({
            "taken_at": taken_at, "cluster": cluster, "region": region,
            "items": items, "bytes": bytes, "path": path,
        }));
        grid.row([
            taken_at,
            plain(&cluster),
            region,
            items.to_string(),
            bytes.to_string(),
            plain(&path),
        ]);
    }
    match cx.printer.format {
        OutputFormat::Json => Ok(cx.printer.line(&json!({"backups": objects}).to_string())?),
        OutputFormat::Table => Ok(cx.printer.grid(&mut grid)?),
    }
}

pub(super) fn restore(cx: &mut CommandContext<'_>, arguments: &Restore) -> Result<(), CliError> {
    let space = cx.options.space();
    let from = spaces::folder(&arguments.from, space.filter(|_| arguments.latest));
    let arguments = &Restore { from, ..arguments.clone() };
    let Restore { from, config, new_name, .. } = arguments;
    if space.is_some() && arguments.to.is_some() {
        let detail = "the settings decide where a space is stored; pass --config instead of --to";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    let settings = match load_settings(config.as_deref())? {
        Some(settings) if new_name.is_some() => Some(section_settings(settings, space)),
        Some(settings) => Some(copy_settings(settings, space)?),
        None => None,
    };
    let settings = settings.as_ref();
    let target =
        new_name.as_ref().map(|name| TargetTable::check(cx, name, arguments)).transpose()?;
    let running = latest::RunningCluster::ask(cx, arguments)?;
    let mut restore =
        |from: &Path| restore_from(cx, from.to_owned(), arguments, settings, target.as_ref());
    if arguments.latest {
        latest::restore(arguments, settings, space, &running, restore)
    } else {
        restore(from)
    }
}

fn restore_from(
    cx: &mut CommandContext<'_>,
    from: PathBuf,
    arguments: &Restore,
    settings: Option<&Settings>,
    target: Option<&TargetTable<'_>>,
) -> Result<(), CliError> {
    let Restore { to, foreign, table, .. } = arguments;
    let download = source::download(&from, settings)?;
    let local = download.as_ref().map_or(&*from, TempDir::path);
    placement::check(&from, local, arguments, settings)?;
    if let (Some(target), Some(table)) = (target, table) {
        return target.restore(cx, local, table);
    }
    if let (None, Some(settings)) = (to, settings)
        && let Some(url) = &settings.storage.url
    {
        let to = PathBuf::from(url.to_string());
        return match with_spinner("restoring", || restore_database(local, settings, *foreign)) {
            Ok((manifest, identity)) => {
                if settings.space.is_none() {
                    spaces::note_unrestored(StoredSpaces::read(settings));
                }
                print_restored(cx, ("database", "DATABASE", &to), &manifest, &identity)
            }
            Err(error) => Err(CliError::Restore { from, to, source: Box::new(error) }),
        };
    }
    let configured_dir = || settings.map(|settings| settings.region.data_dir.clone());
    let to = to.clone().or_else(configured_dir).unwrap_or_default();
    match with_spinner("restoring", || tombolo_region::restore(local, &to, settings, *foreign)) {
        Ok((manifest, identity)) => {
            spaces::note_unrestored(StoredSpaces::in_directory(&to, settings));
            print_restored(cx, ("data_dir", "DATA DIRECTORY", &to), &manifest, &identity)
        }
        Err(error) => Err(CliError::Restore { from, to, source: Box::new(error) }),
    }
}

fn load_settings(file: Option<&Path>) -> Result<Option<Settings>, CliError> {
    let settings = file.map(|file| Settings::load(file, std::env::vars_os()));
    settings.transpose().map_err(CliError::Settings)
}

fn print_restored(
    cx: &mut CommandContext<'_>,
    (member, heading, to): (&str, &'static str, &Path),
    manifest: &BackupManifest,
    identity: &Identity,
) -> Result<(), CliError> {
    let replica = identity.replica;
    let taken_at = tombolo_api::rfc3339(manifest.taken_at_ms);
    if cx.printer.format == OutputFormat::Json {
        let seqs = manifest.vector.iter().map(|(replica, seq)| (replica.to_string(), json!(seq)));
        let line = json!({
            member: to.display().to_string(),
            "cluster": identity.cluster,
            "region": replica.region.as_str(),
            "incarnation": replica.incarnation.to_string(),
            "taken_at": taken_at,
            "items": manifest.items,
            "digest": manifest.digest.to_string(),
            "vector": seqs.collect::<Map<_, _>>(),
        });
        return Ok(cx.printer.line(&line.to_string())?);
    }
    let mut grid = Grid::new(["REGION", "INCARNATION", "AS OF", "ITEMS", heading]);
    grid.row([
        replica.region.to_string(),
        replica.incarnation.to_string(),
        taken_at,
        manifest.items.to_string(),
        plain(&to.display().to_string()),
    ]);
    Ok(cx.printer.grid(&mut grid)?)
}

/// Restores a region into the database of its settings. The backup is unpacked below the data directory.
fn restore_database(
    from: &Path,
    settings: &Settings,
    allows_foreign: bool,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    // A wrong path must leave no schema, which would be in the way of pg_restore.
    BackupManifest::read(from)?;
    let database = Postgres::open_or_create(settings)
        .map_err(|error| StartError::from(StorageError::from(error)))?;
    let directory = &settings.region.data_dir;
    let scratch =
        fs::create_dir_all(directory).and_then(|()| TempDir::with_prefix_in("restore-", directory));
    let scratch = scratch.map_err(|error| RestoreError::from(StorageError::Disk(error)))?;
    actix::System::new().block_on(restore_to_database(
        from,
        scratch.path(),
        Arc::new(database),
        settings,
        allows_foreign,
    ))
}
