//! `tombolo backup` copies a region's data; `tombolo restore` creates a data directory from the copy.

use std::path::PathBuf;

use serde::Deserialize;
use serde_json::{Map, json};
use tombolo_topology::Settings;

use super::CommandContext;
use crate::cli::{Backup, Format, Restore};
use crate::client::{Resource, RestCall};
use crate::failure::CliError;
use crate::output::{Grid, plain};

/// The displayed fields of a backup.
#[derive(Debug, Deserialize)]
struct Written {
    path: String,
    items: u64,
    bytes: u64,
    taken_at: String,
    duration_ms: u64,
}

pub(super) fn back_up(cx: &mut CommandContext<'_>, arguments: &Backup) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let body = json!({"path": arguments.path}).to_string();
    let call =
        RestCall::new("POST", &admin, Resource::at("/v1/backups")).json(body).without_timeout();
    let reply = cx.client.send(call)?;
    if cx.printer.format == Format::Json {
        return Ok(cx.printer.line(&reply.body)?);
    }
    let Written { path, items, bytes, taken_at, duration_ms } = reply.read()?;
    let mut grid = Grid::new(["TAKEN AT", "ITEMS", "BYTES", "DURATION MS", "PATH"]);
    let numbers = [items, bytes, duration_ms].map(|number| number.to_string());
    let [items, bytes, duration_ms] = numbers;
    grid.row([plain(&taken_at), items, bytes, duration_ms, plain(&path)]);
    Ok(cx.printer.grid(&mut grid)?)
}

pub(super) fn restore(cx: &mut CommandContext<'_>, arguments: &Restore) -> Result<(), CliError> {
    let Restore { from, to, config, foreign } = arguments;
    let settings = config.as_ref().map(|file| Settings::load(file, std::env::vars_os()));
    let settings = settings.transpose().map_err(CliError::Settings)?;
    let configured_dir = || settings.as_ref().map(|settings| settings.region.data_dir.clone());
    let to: PathBuf = to.clone().or_else(configured_dir).unwrap_or_default();
    let restored = tombolo_actors::restore(from, &to, settings.as_ref(), *foreign);
    let failed =
        |error| CliError::Restore { from: from.clone(), to: to.clone(), source: Box::new(error) };
    let (manifest, identity) = restored.map_err(failed)?;
    let replica = identity.replica;
    let taken_at = tombolo_api::rfc3339(manifest.taken_at_ms);
    if cx.printer.format == Format::Json {
        let seqs = manifest.vector.iter().map(|(replica, seq)| (replica.to_string(), json!(seq)));
        let line = json!({
            "data_dir": to.display().to_string(),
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
    let mut grid = Grid::new(["REGION", "INCARNATION", "AS OF", "ITEMS", "DATA DIRECTORY"]);
    grid.row([
        replica.region.to_string(),
        replica.incarnation.to_string(),
        taken_at,
        manifest.items.to_string(),
        plain(&to.display().to_string()),
    ]);
    Ok(cx.printer.grid(&mut grid)?)
}
