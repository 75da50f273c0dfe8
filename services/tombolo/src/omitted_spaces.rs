//! `tombolo audit` shows only the space `default`, but an operator would take it for the whole cluster.
//!
//! So a command of [`SpaceScope::Default`] has a note that names the other spaces. The note goes to standard error,
//! and never changes the exit code.

use std::path::Path;

use tombolo_findings::format::list;
use tombolo_settings::Settings;
use tombolo_storage::with_causes;

use crate::cli::{CliCommand, ClientArgs, MembersArgs, MembersSubcommand, SpaceScope, SpaceSource};
use crate::client::{Address, CliClient, SpaceList};
use crate::failure::CliError;
use crate::health;
use crate::output::{plain, print_note};
use crate::stored_spaces::{StoredSpaceError, StoredSpaces};

/// The advice for most commands.
pub(crate) const REPEAT: &str = "repeat it with --space";

/// Returns the note of a command that must print it first: it runs until it is interrupted, or it changes the stored list.
///
/// A failure to read the list is left to the command, which needs the same region or storage.
pub(crate) fn before(
    command: &CliCommand,
    options: &ClientArgs,
    client: &CliClient,
) -> Option<String> {
    if is_noted_first(command) { note(command, options, client).ok()? } else { None }
}

/// Prints the note of any other command, once it has printed its result.
pub(crate) fn print_after(command: &CliCommand, options: &ClientArgs, client: &CliClient) {
    if is_noted_first(command) {
        return;
    }
    match note(command, options, client) {
        Ok(None) => {}
        Ok(Some(note)) => print_note(&note),
        Err(failure) => {
            print_note(&CliError::SpacesUnlisted { cause: with_causes(&failure) }.to_string());
        }
    }
}

/// Words the note for the omitted spaces `names`.
pub(crate) fn describe(names: &[String], advice: &str) -> Option<String> {
    let names = plain(&list(names));
    (!names.is_empty())
        .then(|| format!("this covers only the space default, and not {names}; {advice}"))
}

fn is_noted_first(command: &CliCommand) -> bool {
    match command {
        CliCommand::Changes(changes) => changes.follow,
        CliCommand::Watch(_) | CliCommand::RecoverFork(_) | CliCommand::StorageInit(_) => true,
        _ => false,
    }
}

fn note(
    command: &CliCommand,
    options: &ClientArgs,
    client: &CliClient,
) -> Result<Option<String>, CliError> {
    let (None, SpaceScope::Default(source)) = (options.space, command.space_scope()) else {
        return Ok(None);
    };
    let names = match source {
        SpaceSource::Admin(urls) => ask(urls, &options.admin(), |url| client.list_spaces(url))?,
        SpaceSource::Api(urls) => ask(urls, &options.url, |url| client.reported_spaces(url))?,
        SpaceSource::Probe(arguments) => health::held_spaces(arguments)?,
        SpaceSource::Storage(file) => stored(&load(file)?)?,
        SpaceSource::Sections(file) => with_own_database(&load(file)?),
        SpaceSource::Command => Vec::new(),
    };
    let advice = match command {
        CliCommand::Members(MembersArgs { action: Some(MembersSubcommand::Add { .. }) }) => {
            "`tombolo spaces alter` adds a region to a space"
        }
        _ => REPEAT,
    };
    Ok(describe(&names, advice))
}

/// Returns the spaces that the first answering region of `urls` lists. Without any, it asks `fallback`.
fn ask(
    urls: &[Address],
    fallback: &Address,
    read: impl Fn(&Address) -> Result<SpaceList, CliError>,
) -> Result<Vec<String>, CliError> {
    let mut answer = read(urls.first().unwrap_or(fallback));
    for url in urls.iter().skip(1) {
        answer = answer.or_else(|_| read(url));
    }
    Ok(answer?.spaces.into_iter().map(|space| space.name).collect())
}

fn load(file: &Path) -> Result<Settings, CliError> {
    Settings::load(file, std::env::vars_os()).map_err(CliError::Settings)
}

/// An empty region has no list, so only its settings know of spaces.
fn stored(settings: &Settings) -> Result<Vec<String>, CliError> {
    match StoredSpaces::read(settings) {
        Ok(stored) => Ok(stored.held().map(|space| space.name.to_string()).collect()),
        Err(StoredSpaceError::NoList) => {
            Ok(settings.spaces.keys().map(ToString::to_string).collect())
        }
        Err(error) => Err(error.into()),
    }
}

fn with_own_database(settings: &Settings) -> Vec<String> {
    let sections = settings.spaces.iter().filter(|(_, section)| section.storage.url.is_some());
    sections.map(|(name, _)| name.to_string()).collect()
}
