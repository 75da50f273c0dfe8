//! `tombolo backups` lists the backups in a folder, and then those of each other space.
//!
//! A space's folder that cannot be listed causes a warning, so that it hides no other backup.

use std::path::Path;

use serde_json::{Value, json};
use tombolo_replication::space::SpaceName;
use tombolo_settings::Settings;
use tombolo_storage::with_causes;

use super::source::{self, ListedBackup};
use super::{load_settings, spaces};
use crate::cli::{BackupsArgs, OutputFormat};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};
use crate::stored_spaces::section_settings;

/// Backups, oldest first.
type Backups = Vec<ListedBackup>;

pub(crate) fn list(cx: &mut CommandContext<'_>, arguments: &BackupsArgs) -> Result<(), CliError> {
    let region = load_settings(arguments.config.as_deref())?;
    let space = cx.options.space();
    let settings = region.clone().map(|region| section_settings(region, space));
    let mut backups = source::list(&spaces::folder(&arguments.location, space), settings.as_ref())?;
    backups.retain(|backup| space.is_none() || spaces::is_space(&backup.manifest.cluster));
    let others = cx
        .options
        .space
        .is_none()
        .then(|| of_spaces(&arguments.location, region.as_ref(), &backups));
    if cx.printer.format == OutputFormat::Json {
        let entry = |(name, backups): &(SpaceName, Backups)| json!({"space": name, "backups": to_json(backups)});
        let mut line = json!({"backups": to_json(&backups)});
        if let Some(others) = &others {
            line["spaces"] = others.iter().map(entry).collect();
        }
        return Ok(cx.printer.line(&line.to_string())?);
    }
    let others = others.unwrap_or_default();
    let columns = ["TAKEN AT", "UNTIL", "CLUSTER", "REGION", "ITEMS", "BYTES", "PATH", "SPACE"];
    let mut grid = Grid::new(columns).optional("SPACE");
    for backup in &backups {
        let is_named = !others.is_empty() && !spaces::is_space(&backup.manifest.cluster);
        grid.row(row(backup, is_named.then(SpaceName::default)));
    }
    for (name, backups) in &others {
        for backup in backups {
            grid.row(row(backup, Some(*name)));
        }
    }
    Ok(cx.printer.grid(&mut grid)?)
}

/// Returns the spaces that have backups, if `root` holds those of `default`. The `listed` ones are left out.
fn of_spaces(
    root: &Path,
    region: Option<&Settings>,
    listed: &Backups,
) -> Vec<(SpaceName, Backups)> {
    let warn = |what: &str, failure: &CliError| {
        print_note(&plain(&format!("warning: this list omits {what}: {}", with_causes(failure))));
    };
    let stored = spaces::stored_below(root, region);
    let mut names =
        stored.inspect_err(|failure| warn("the other spaces", failure)).unwrap_or_default();
    names.extend(region.iter().flat_map(|region| region.spaces.keys()));
    let mut spaces = Vec::new();
    for name in names {
        let settings = region.map(|region| section_settings(region.clone(), Some(name)));
        let mut backups = Vec::new();
        for folder in spaces::folders(root, name, region) {
            match source::list(&folder, settings.as_ref()) {
                Ok(found) => backups.extend(found),
                Err(failure) => warn(&format!("backups of the space {name}"), &failure),
            }
        }
        let is_listed = |backup: &ListedBackup| listed.iter().any(|it| it.path == backup.path);
        backups.retain(|backup| spaces::is_space(&backup.manifest.cluster) && !is_listed(backup));
        backups.sort_by_key(|backup| backup.manifest.taken_at_ms);
        if !backups.is_empty() {
            spaces.push((name, backups));
        }
    }
    spaces
}

fn to_json(backups: &Backups) -> Value {
    let object = |ListedBackup { path, manifest, until_ms }: &ListedBackup| {
        json!({
            "taken_at": tombolo_api::rfc3339(manifest.taken_at_ms),
            "until": until_ms.map(tombolo_api::rfc3339),
            "cluster": manifest.cluster,
            "region": manifest.author.region.as_str(),
            "items": manifest.items,
            "bytes": manifest.state_bytes,
            "path": path.to_string_lossy(),
        })
    };
    backups.iter().map(object).collect()
}

fn row(backup: &ListedBackup, space: Option<SpaceName>) -> [String; 8] {
    let ListedBackup { path, manifest, until_ms } = backup;
    [
        tombolo_api::rfc3339(manifest.taken_at_ms),
        until_ms.map_or_else(|| "-".to_owned(), tombolo_api::rfc3339),
        plain(&manifest.cluster),
        manifest.author.region.to_string(),
        manifest.items.to_string(),
        manifest.state_bytes.to_string(),
        plain(&path.to_string_lossy()),
        space.map(|space| space.to_string()).unwrap_or_default(),
    ]
}
