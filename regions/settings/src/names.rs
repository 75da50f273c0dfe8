//! This module refuses unknown setting names and suggests the intended one.
//!
//! It also protects the merge of layers, which would read `a[4000000000]` as an index and allocate for it.

use std::ffi::OsString;
use std::path::Path;

use super::error::{Origin, SettingsError, readable};
use super::nearest::nearest;
use super::reference::{PREFIX, SEPARATOR};
use super::space::section::SPACES;
use super::{facts, section_names, space};

/// Refuses a file with an unknown section or setting.
pub(super) fn check_file(file: &toml::Table, path: &Path) -> Result<(), SettingsError> {
    for (section, value) in file {
        let origin = || Origin::File(path.to_owned());
        let known = section_names().any(|known| known == section);
        match value {
            spaces if section == SPACES => space::names::check_file(spaces, &origin())?,
            toml::Value::Table(settings) if known || !settings.is_empty() => {
                let mut keys = settings.keys().map(|setting| format!("{section}.{setting}"));
                if let Some(key) = keys.find(|key| !facts().any(|fact| fact.key == key)) {
                    return Err(unknown(&key, origin()));
                }
            }
            value if known => {
                return Err(SettingsError::NotAllowed {
                    key: section.clone(),
                    given: format!("a value of type {}", value.type_str()),
                    origin: origin(),
                    allowed: format!("a section, [{section}]"),
                });
            }
            _ => return Err(unknown(section, origin())),
        }
    }
    Ok(())
}

/// Collects the variables of known settings. Refuses others with the prefix, so that a typo cannot pass for a
/// default.
pub(super) fn known_variables(
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Result<config::Map<String, String>, SettingsError> {
    let mut known = config::Map::new();
    for (name, value) in environment {
        let name = name.to_string_lossy();
        let Some(rest) = name.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix(SEPARATOR))
        else {
            continue;
        };
        let key = rest.replace(SEPARATOR, ".").to_ascii_lowercase();
        let variable = match key.split_once('.') {
            Some((SPACES, rest)) => space::names::check_variable(&name, rest)?,
            _ if facts().any(|fact| fact.variable() == *name) => name.to_string(),
            _ => return Err(unknown(&key, Origin::Environment(readable(&name, 120)))),
        };
        let value = value
            .into_string()
            .map_err(|_| SettingsError::NotUnicode { variable: name.clone().into_owned() })?;
        known.insert(variable, value);
    }
    Ok(known)
}

fn unknown(name: &str, origin: Origin) -> SettingsError {
    let nearest = nearest(name, facts().map(|fact| fact.key));
    SettingsError::Unknown { name: readable(name, 120), origin, nearest }
}
