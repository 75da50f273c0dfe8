//! `tombolo storage-check` runs the storage contract in tables of its own, and removes them.

use std::io::Write as _;

use anyhow::{Context as _, anyhow, ensure};
use tombolo_postgres::Postgres;
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Settings, Storage};
use tombolo_storage::database::{Database as _, contract};

use crate::cli::{StorageCheck, exit_with_usage_error};
use crate::output::{LossyStdout, print_note};
use crate::stored_spaces::section_settings;

pub(crate) fn run(arguments: &StorageCheck, space: Option<SpaceName>) -> anyhow::Result<()> {
    let region = format!("r{:016x}", getrandom::u64()?);
    let mut settings = Settings::for_region(region.parse()?, "");
    settings.cluster.id = "storage-check".parse()?;
    settings.storage = storage(arguments, space)?;

    let database = Postgres::scratch(&settings)?;
    database.lease()?;
    let mut printed = Ok(());
    let mut report = |name: &str, has_passed| {
        if printed.is_ok() {
            printed =
                writeln!(LossyStdout, "{:6} {name}", if has_passed { "ok" } else { "FAILED" });
        }
    };
    report("the server accepts the login and the schema", true);
    let checked = contract::check(&database, &mut report);
    let removal = database.removal();
    let removed = database.remove();
    report("the schema is removed", removed.is_ok());
    if removed.is_err() {
        print_note(&format!("run this by hand: {removal}"));
    }
    checked?;
    removed?;
    printed.context("cannot write to standard output")
}

fn storage(arguments: &StorageCheck, space: Option<SpaceName>) -> anyhow::Result<Storage> {
    if let Some(file) = &arguments.config {
        let storage = section_settings(Settings::load(file, std::env::vars_os())?, space).storage;
        ensure!(storage.url.is_some(), "storage.url is not set");
        return Ok(storage);
    }
    if space.is_some() {
        exit_with_usage_error(&anyhow!("--space needs --config, which names the space's database"));
    }
    // The parser of the command line would print an invalid URL with its password.
    let url = arguments.database.as_deref().unwrap_or_default().parse().context("invalid URL");
    Ok(Storage {
        url: Some(url.unwrap_or_else(|error| exit_with_usage_error(&error))),
        password_file: arguments.password_file.clone(),
        ca_file: arguments.ca_file.clone(),
        single_copy: arguments.single_copy,
        ..Storage::default()
    })
}
