//! `tombolo backup` makes a running region write a backup, and with `--all` one of each space that it holds.
//!
//! The region writes each space's backup into that space's `backup.directory`. A space that fails stops no other.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use serde_json::{Value, json};
use tombolo_bodies::backups::BackupBody;
use tombolo_bodies::settings::SettingsBody;
use tombolo_bodies::spaces::SpacesBody;
use tombolo_replication::space::SpaceName;
use tombolo_storage::with_causes;

use super::spaces;
use crate::cli::{Backup, OutputFormat};
use crate::client::{ProblemReply, RestCall, RestReply, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{Grid, plain, print_note};

const WRITTEN: &str = "has written a backup on its own machine";

pub(crate) fn back_up(cx: &mut CommandContext<'_>, arguments: &Backup) -> Result<(), CliError> {
    if arguments.all {
        return back_up_all(cx, &arguments.path);
    }
    let reply = write(cx, None, &arguments.path)?;
    cx.printer.note_action(&reply, WRITTEN);
    let backup: BackupBody = reply.read()?;
    if cx.options.space.is_none() && !backup.omitted_spaces.is_empty() {
        print_note(&plain(&format!(
            "warning: this backup holds only the space default, and not {}; pass --all, in a region of each",
            backup.omitted_spaces.join(", ")
        )));
    }
    match cx.printer.format {
        OutputFormat::Json => Ok(cx.printer.line(&reply.body)?),
        OutputFormat::Table => print_rows(cx, [("", &backup)]),
    }
}

fn back_up_all(cx: &mut CommandContext<'_>, path: &str) -> Result<(), CliError> {
    spaces::refuse_chosen(cx)?;
    let reply = write(cx, None, path)?;
    cx.printer.note_action(&reply, WRITTEN);
    let mut default: BackupBody = reply.read()?;
    let mut taken = Vec::new();
    let mut failure_code = None;
    // A release without spaces omits none, and gets no further call.
    for name in std::mem::take(&mut default.omitted_spaces) {
        match back_up_space(cx, &name, path) {
            Ok(Some(backup)) => {
                taken.push((name, backup));
                continue;
            }
            Ok(None) => print_note(&plain(&format!(
                "warning: this region is outside the space {name}; back it up in one of its regions"
            ))),
            Err(failure) => {
                print_note(&format!(
                    "cannot back up the space {}: {}",
                    plain(&name),
                    with_causes(&failure)
                ));
                failure_code = failure_code.max(Some(failure.code()));
            }
        }
        default.omitted_spaces.push(name);
    }
    let printed = print_all(cx, &default, &taken);
    failure_code.map_or(printed, |code| Err(CliError::PartialBackup { code }))
}

/// Backs up a space under the name that `path` has for `default`. Returns `None` if the region does not hold it.
fn back_up_space(
    cx: &CommandContext<'_>,
    name: &str,
    path: &str,
) -> Result<Option<BackupBody>, CliError> {
    let SpacesBody { spaces } = get(cx, SpaceName::default(), "/v1/spaces")?.read()?;
    // An outsider would relay the call to another region. The list lacks a space that the token may not see.
    let listed = spaces.iter().find(|space| space.name == name && !space.is_dropped());
    if listed.is_some_and(|space| space.here.role != "member") {
        return Ok(None);
    }
    let space = name.parse::<SpaceName>().map_err(|error| CliError::Repository(error.into()))?;
    let path = Path::new(path);
    // A token with only the scope `operate` cannot read the settings. The region refuses a wrong guess.
    let root = directory(cx, SpaceName::default())?;
    let root = root.as_deref().or(path.parent()).unwrap_or(path);
    let folder = directory(cx, space)?.unwrap_or_else(|| spaces::below(root, space));
    let relative = path.strip_prefix(root);
    let relative =
        relative.map_err(|_| CliError::Repository(anyhow!("backup.directory has changed")))?;
    write(cx, Some(space), &folder.join(relative).to_string_lossy())?.read().map(Some)
}

/// Returns the `backup.directory` of a space, or `None` if the token may not read it.
fn directory(cx: &CommandContext<'_>, space: SpaceName) -> Result<Option<PathBuf>, CliError> {
    let SettingsBody { settings } = match get(cx, space, "/v1/settings") {
        Err(CliError::Refused(ProblemReply { status: 403, .. })) => return Ok(None),
        reply => reply?.read()?,
    };
    let directory = settings.into_iter().find(|setting| setting.key == "backup.directory");
    Ok(directory.map(|setting| setting.value.into()))
}

fn get(cx: &CommandContext<'_>, space: SpaceName, path: &str) -> Result<RestReply, CliError> {
    cx.client.send(RestCall::new("GET", &cx.options.admin(), RestTarget::at(path)).in_space(space))
}

/// Writes a backup of `space`, or else of the command's space.
fn write(
    cx: &CommandContext<'_>,
    space: Option<SpaceName>,
    path: &str,
) -> Result<RestReply, CliError> {
    let admin = cx.options.admin();
    let body = json!({"path": path}).to_string();
    let call =
        RestCall::new("POST", &admin, RestTarget::at("/v1/backups")).json(body).without_timeout();
    cx.client.send(space.into_iter().fold(call, RestCall::in_space))
}

fn print_all(
    cx: &mut CommandContext<'_>,
    default: &BackupBody,
    others: &[(String, BackupBody)],
) -> Result<(), CliError> {
    if cx.printer.format == OutputFormat::Table {
        let others = others.iter().map(|(name, backup)| (name.as_str(), backup));
        return print_rows(cx, [(SpaceName::DEFAULT, default)].into_iter().chain(others));
    }
    let entry = |(name, backup): &(String, BackupBody)| -> Value {
        let mut entry = json!(backup);
        entry["space"] = json!(name);
        entry
    };
    let mut line = json!(default);
    line["spaces"] = others.iter().map(entry).collect();
    Ok(cx.printer.line(&line.to_string())?)
}

fn print_rows<'a>(
    cx: &mut CommandContext<'_>,
    backups: impl IntoIterator<Item = (&'a str, &'a BackupBody)>,
) -> Result<(), CliError> {
    let columns = ["SPACE", "TAKEN AT", "ITEMS", "BYTES", "DURATION MS", "PATH"];
    let mut grid = Grid::new(columns).optional("SPACE");
    for (space, BackupBody { path, items, bytes, taken_at, duration_ms, .. }) in backups {
        let [items, bytes, duration_ms] = [items, bytes, duration_ms].map(u64::to_string);
        grid.row([plain(space), plain(taken_at), items, bytes, duration_ms, plain(path)]);
    }
    Ok(cx.printer.grid(&mut grid)?)
}
