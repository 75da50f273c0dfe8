//! `tombolo backup` copies a region's data, `tombolo backups` lists the copies, and `tombolo restore` creates a
//! data directory or a table from one.
//!
//! A restore first [chooses](choice) and verifies a backup, and only then writes a [copy] or a [table].

mod all;
mod choice;
mod copy;
mod history;
mod latest;
mod listing;
mod placement;
mod replay;
mod search;
mod source;
mod spaces;
mod table;
mod table_export;
mod taking;
mod until;

use std::path::Path;

use tombolo_settings::Settings;

use self::choice::Wanted;
use self::history::ListAtBackup;
pub(super) use self::listing::list;
use self::table::TargetTable;
pub(super) use self::taking::back_up;
use super::CommandContext;
use crate::cli::Restore;
use crate::failure::CliError;
use crate::stored_spaces::{StoredSpaces, copy_settings, section_settings};

pub(super) fn restore(cx: &mut CommandContext<'_>, arguments: &Restore) -> Result<(), CliError> {
    let space = cx.options.space();
    if space.is_some() && arguments.to.is_some() {
        let detail = "the settings decide where a space is stored; pass --config instead of --to";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    let mut region = load_settings(arguments.config.as_deref())?;
    if let Some(region) = &mut region {
        tombolo_server::fit_command_memory(region);
    }
    let settings = match region.clone() {
        Some(settings) if arguments.all => return all::restore(cx, arguments, &settings),
        Some(settings) if arguments.table.is_some() => Some(section_settings(settings, space)),
        Some(settings) => Some(copy_settings(settings, space)?),
        None => None,
    };
    let settings = settings.as_ref();
    let new_name = arguments.new_name.as_ref();
    let target = new_name.map(|name| TargetTable::check(cx, name, arguments)).transpose()?;
    let from = spaces::folder(&arguments.from, space.filter(|_| arguments.searches()));
    let running = &search::RunningCluster::ask(cx, arguments)?;
    let wanted = Wanted { from: &from, settings, space, cluster: None, running };
    let backup = choice::choose(arguments, wanted)?;
    if let Some((target, table)) = target.zip(arguments.table.as_ref()) {
        target.restore(cx, &backup, table)?;
    } else {
        if let Some((region, settings)) = region.zip(settings)
            && let Some(list) = ListAtBackup::read(arguments, &backup, settings)?
        {
            list.check_join(StoredSpaces::read(&region)?.catalog.spaces())?;
        }
        let restored = copy::restore(&backup, arguments, settings, &[])?;
        if cx.options.space.is_none() {
            spaces::note_unrestored(&backup, &restored.identity);
        }
        restored.print(cx)?;
    }
    backup.shortfall().map_or(Ok(()), Err)
}

fn load_settings(file: Option<&Path>) -> Result<Option<Settings>, CliError> {
    let settings = file.map(|file| Settings::load(file, std::env::vars_os()));
    settings.transpose().map_err(CliError::Settings)
}
