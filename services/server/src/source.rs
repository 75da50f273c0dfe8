//! Loads a region's settings from its file, or else those of the local region, which needs no file.
//!
//! The local region is for development. A service that has lost its `--config` must not become one, because it
//! would found an empty cluster. So every sign of a forgotten file is an error.

use std::env;
use std::path::Path;

use anyhow::bail;
use tombolo_settings::{Settings, SettingsError};

use crate::logging;

/// The settings of the local region. The demo has another directory.
const LOCAL: &str = "
region.name = 'local'
region.data_dir = 'tombolo-local'
security.required = true";

/// The file that `tombolo init` writes into a region's folder.
const FOLDER_FILE: &str = "tombolo.toml";
/// The file of the Debian package and of the image.
const SYSTEM_FILE: &str = "/etc/tombolo/tombolo.toml";

/// The starts of the variables that only a deployed region has.
const DEPLOYED: [&str; 2] = ["TOMBOLO__CLUSTER__", "TOMBOLO__STORAGE__"];
const IDENTITY: [&str; 2] = ["TOMBOLO__REGION__NAME", "TOMBOLO__REGION__DATA_DIR"];

/// Loads the file `config`, or the settings of the local region. The environment overrides both.
pub fn load_settings(config: Option<&Path>) -> Result<Settings, SettingsError> {
    match config {
        Some(file) => Settings::load(file, env::vars_os()),
        None => Settings::parse(LOCAL, Path::new("(built in)"), env::vars_os()),
    }
}

/// Refuses a start without a file where one seems to be forgotten.
pub(crate) fn check_no_file_is_meant() -> anyhow::Result<()> {
    if Path::new(FOLDER_FILE).exists() {
        bail!("this directory has a settings file; pass --config {FOLDER_FILE}");
    }
    let mut names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let deployed = names.find(|name| DEPLOYED.iter().any(|start| name.starts_with(start)));
    let missing = IDENTITY.into_iter().find(|name| env::var_os(name).is_none());
    if let (Some(deployed), Some(missing)) = (deployed, missing) {
        bail!("{deployed} is set, but {missing} is not; set it too, or pass --config");
    }
    let directory = load_settings(None)?.region.data_dir;
    let system = load_settings(Some(Path::new(SYSTEM_FILE)));
    if system.is_ok_and(|system| system.region.data_dir == directory) {
        bail!(
            "{} belongs to this machine's region; pass --config {SYSTEM_FILE}",
            directory.display()
        );
    }
    Ok(())
}

/// Tells the user where a region without a file keeps its data, and whether it has any.
pub(crate) fn announce_directory(directory: &Path) -> std::io::Result<()> {
    let has_data = directory.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    let action = if has_data { "using the data" } else { "starting an empty region" };
    let directory = std::path::absolute(directory)?;
    logging::print_note(&format!("no --config: {action} in {}", directory.display()));
    Ok(())
}
