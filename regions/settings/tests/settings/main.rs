//! These tests use settings as an operator does: through a file, the environment and error messages.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]

mod disk;
mod hostile;
mod loading;
mod memory;
mod reference;
mod refusals;
mod spaces;

use std::fs;

use tombolo_causality::RegionId;
use tombolo_settings::{Settings, SettingsError};

const REQUIRED: &str = "[region]\nname = \"us-east\"\ndata_dir = \"/data\"\n";

fn us_east() -> RegionId {
    RegionId::new("us-east").unwrap()
}

fn load_bytes(file: &[u8], variables: &[(&str, &str)]) -> Result<Settings, SettingsError> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("tombolo.toml");
    fs::write(&path, file).unwrap();
    let variables = variables.iter().map(|(name, value)| (name.into(), value.into()));
    Settings::load(&path, variables)
}

fn load(more: &str, variables: &[(&str, &str)]) -> Result<Settings, SettingsError> {
    load_bytes(format!("{REQUIRED}{more}").as_bytes(), variables)
}
