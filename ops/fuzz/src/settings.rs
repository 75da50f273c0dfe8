//! Fuzzes a settings file and the environment variables that override it.
//!
//! One input holds both: the TOML comment `#env NAME=VALUE` sets a variable.

use std::ffi::OsString;
use std::path::Path;

use tombolo_settings::Settings;

use crate::property::check_error;

const MARK: &str = "#env ";

/// Parses `bytes` as a settings file with its variables.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn settings(bytes: &[u8]) {
    // Invalid UTF-8 never reaches the parser.
    let Ok(text) = core::str::from_utf8(bytes) else { return };
    let path = Path::new("tombolo.toml");
    let settings = match Settings::parse(text, path, variables(text)) {
        Ok(settings) => settings,
        Err(error) => return check_error(&error),
    };
    if let Err(error) = settings.check() {
        unreachable!("what was taken does not pass: {error}");
    }
    for written in [settings.to_toml(), settings.to_explained_toml()] {
        match Settings::parse(&written, path, []) {
            Ok(again) => assert_eq!(again, settings, "other settings come back"),
            Err(error) => unreachable!("what was written is refused: {error}: {written}"),
        }
    }
}

fn variables(text: &str) -> Vec<(OsString, OsString)> {
    let lines = text.lines().filter_map(|line| line.strip_prefix(MARK)?.split_once('='));
    lines.map(|(name, value)| (name.into(), value.into())).collect()
}
