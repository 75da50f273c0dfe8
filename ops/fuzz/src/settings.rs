//! Fuzzes a settings file and the environment variables that override it.
//!
//! One input holds both: the TOML comment `#env NAME=VALUE` sets a variable.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;

use tombolo_console::TypedTime;
use tombolo_settings::{Settings, password_in_passfile};

use crate::property::check_error;

const MARK: &str = "#env ";

/// Parses `bytes` as a settings file with its variables, as libpq's password file, and as a time typed into the
/// console with its zone in the next line.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn settings(bytes: &[u8]) {
    if let Some(password) = password_in_passfile(bytes, ["h", "1", "d", "u"]) {
        assert!(!password.contains(&b'\n'), "a password spans lines");
    }
    // Invalid UTF-8 never reaches the parser.
    let Ok(text) = core::str::from_utf8(bytes) else { return };
    let (time, zone) = text.split_once('\n').unwrap_or((text, ""));
    let read = |time: &str| TypedTime::parse(time, 1, 1_800_000_000_000, zone);
    assert_eq!(read(time), read(&time.to_ascii_uppercase()), "the case changes a time");
    let path = Path::new("tombolo.toml");
    let settings = match Settings::parse(text, path, variables(text)) {
        Ok(settings) => settings,
        Err(error) => return check_error(&error),
    };
    if let Err(error) = settings.check() {
        unreachable!("what was taken does not pass: {error}");
    }
    if let Some(url) = &settings.storage.url {
        let variables: BTreeMap<_, _> = variables(text).into_iter().collect();
        match url.options(None, &|name| variables.get(OsStr::new(name)).cloned()) {
            Ok(options) => assert!(!options.hosts.is_empty(), "a database has no host"),
            Err(error) => check_error(&error),
        }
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
