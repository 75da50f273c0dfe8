//! This module merges the file and the environment before any value is parsed.
//!
//! The environment overrides the file, setting by setting. Every name is checked before the merge. At most
//! [`FILE_BYTES_MAX`] of a file are read.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use config::{Config, ConfigError, Environment, FileFormat, Value, ValueKind};
use tombolo_replication::space::SpaceName;

use super::cluster::SESSION_SECRET;
use super::error::{Origin, SettingsError, readable};
use super::field::Field;
use super::names;
use super::raw::RawSetting;
use super::reference::{Fact, PREFIX, SEPARATOR, variable};
use super::space::section::SPACES;

/// The size limit of a settings file. A normal one has a few kilobytes.
pub(super) const FILE_BYTES_MAX: u64 = 1 << 20;

/// File and environment, merged; all names in it are known.
#[derive(Debug)]
pub(super) struct Layers {
    merged: Value,
    path: PathBuf,
    /// The text before each key in the name of its variable.
    prefix: String,
}

impl Layers {
    pub(super) fn load(
        path: &Path,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Self, SettingsError> {
        Self::parse(&read(path)?, path, environment)
    }

    /// Merges `environment` into `text`, the content of `path`. Skips a leading byte order mark.
    pub(super) fn parse(
        text: &str,
        path: &Path,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Result<Self, SettingsError> {
        let not_toml = |cause: &dyn std::fmt::Display| SettingsError::NotToml {
            path: path.to_owned(),
            cause: readable(&cause.to_string(), 1_000),
        };
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let table: toml::Table = text.parse().map_err(|error| not_toml(&describe(&error, text)))?;
        names::check_file(&table, path)?;
        let variables = Environment::with_prefix(PREFIX)
            .separator(SEPARATOR)
            .source(Some(names::known_variables(environment)?));
        let merged = Config::builder()
            .add_source(config::File::from_str(text, FileFormat::Toml))
            .add_source(variables)
            .build()
            .map_err(|e: ConfigError| not_toml(&e))?;
        Ok(Self { merged: merged.cache, path: path.to_owned(), prefix: String::new() })
    }

    /// Returns the part of each space that has a section.
    pub(super) fn spaces(&self) -> impl Iterator<Item = (SpaceName, Self)> {
        let sections = self.find(SPACES).and_then(|spaces| spaces.members()).unwrap_or_default();
        sections.into_iter().filter_map(|(name, section)| {
            let prefix = format!("{SPACES}.{}.", name.replace('-', "_"));
            let layers = Self { merged: section.value.clone(), path: self.path.clone(), prefix };
            Some((name.parse().ok()?, layers))
        })
    }

    /// Returns the raw value of `section.setting`, if it is set.
    pub(super) fn find(&self, key: &str) -> Option<RawSetting<'_>> {
        let mut value = &self.merged;
        for part in key.split('.') {
            let ValueKind::Table(table) = &value.kind else { return None };
            value = table.get(part)?;
        }
        // Only environment variables carry an origin: the file is read from memory.
        let origin = match value.origin() {
            Some(_) => Origin::Environment(variable(&format!("{}{key}", self.prefix))),
            None => Origin::File(self.path.clone()),
        };
        Some(RawSetting { value, origin })
    }

    /// Parses a setting into `field`. Leaves `field` unchanged if the setting is absent.
    pub(super) fn set<T: Field>(&self, fact: &Fact, field: &mut T) -> Result<(), SettingsError> {
        if let Some(raw) = self.find(fact.key) {
            *field = raw.parse(fact, fact.key)?;
        }
        Ok(())
    }

    /// Parses a setting that has no default.
    pub(super) fn required<T: Field>(&self, fact: &Fact) -> Result<T, SettingsError> {
        let missing = || SettingsError::Missing {
            key: fact.key.to_owned(),
            path: self.path.clone(),
            variable: fact.variable(),
            allowed: fact.allowed(),
        };
        self.find(fact.key).ok_or_else(missing)?.parse(fact, fact.key)
    }
}

/// Describes a syntax error. It quotes the line, unless that may hold a secret.
fn describe(error: &toml::de::Error, text: &str) -> String {
    let quoting = error.to_string();
    if !quoting.contains(SESSION_SECRET.name()) && !quoting.contains("postgres") {
        return quoting;
    }
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    format!("line {}: {}", before.split('\n').count(), error.message())
}

fn read(path: &Path) -> Result<String, SettingsError> {
    let unreadable = |source| SettingsError::Unreadable { path: path.to_owned(), source };
    let file = File::open(path).map_err(unreadable)?;
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if !u64::try_from(bytes.len()).is_ok_and(|length| length <= FILE_BYTES_MAX) {
        return Err(SettingsError::TooLong { path: path.to_owned(), bytes_max: FILE_BYTES_MAX });
    }
    if is_utf_16(&bytes) {
        return Err(SettingsError::Encoding { path: path.to_owned(), encoding: "UTF-16" });
    }
    String::from_utf8(bytes).map_err(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = before.split(|byte| *byte == b'\n').count();
        let cause = format!("line {line} is not UTF-8; save the file as UTF-8");
        SettingsError::NotToml { path: path.to_owned(), cause }
    })
}

/// Returns true if the file starts with a UTF-16 byte order mark or a two-byte ASCII character.
fn is_utf_16(bytes: &[u8]) -> bool {
    matches!(
        bytes,
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] | [0, 1..=u8::MAX, ..] | [1..=u8::MAX, 0, ..]
    )
}
