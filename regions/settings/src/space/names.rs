//! This module refuses unknown names below `[spaces]`, in the file and in the environment.

use tombolo_replication::space::{SpaceName, SpaceNameError};

use super::section::{SPACES, space_facts};
use crate::error::{Origin, SettingsError, readable};
use crate::facts;
use crate::nearest::nearest;
use crate::reference::variable;

/// Checks the value of `spaces` in a file.
pub(crate) fn check_file(spaces: &toml::Value, origin: &Origin) -> Result<(), SettingsError> {
    for (name, sections) in table(SPACES, spaces, origin)? {
        let name = space_name(name, origin)?;
        for (section, settings) in table(&format!("{SPACES}.{name}"), sections, origin)? {
            let prefix = format!("{section}.");
            let is_known = space_facts().any(|fact| fact.key.starts_with(&prefix));
            let Some(settings) = settings.as_table().filter(|all| is_known || !all.is_empty())
            else {
                return Err(unknown(section, origin).in_space(name));
            };
            for setting in settings.keys() {
                check_key(name, &format!("{prefix}{setting}"), origin)?;
            }
        }
    }
    Ok(())
}

/// Checks the variable `given`, whose key is `spaces.` and `rest`. Returns its name with the dashes of the space's
/// name, for which a variable has underscores.
pub(crate) fn check_variable(given: &str, rest: &str) -> Result<String, SettingsError> {
    let origin = Origin::Environment(readable(given, 120));
    // Two dashes in a name look like a separator, so the key is found from the end.
    let rest = rest.replace('.', "__");
    let mut parts = rest.rsplitn(3, "__");
    let (Some(setting), Some(section), Some(name)) = (parts.next(), parts.next(), parts.next())
    else {
        return Err(unknown(&format!("{SPACES}.{}", rest.replace("__", ".")), &origin));
    };
    let name = space_name(&name.replace('_', "-"), &origin)?;
    let key = format!("{section}.{setting}");
    check_key(name, &key, &origin)?;
    Ok(variable(&format!("{SPACES}.{name}.{key}")))
}

fn table<'a>(
    key: &str,
    value: &'a toml::Value,
    origin: &Origin,
) -> Result<&'a toml::Table, SettingsError> {
    value.as_table().ok_or_else(|| SettingsError::NotAllowed {
        key: key.to_owned(),
        given: format!("a value of type {}", value.type_str()),
        origin: origin.clone(),
        allowed: format!("a section, [{SPACES}.NAME]"),
    })
}

fn space_name(text: &str, origin: &Origin) -> Result<SpaceName, SettingsError> {
    let fault = match text.parse::<SpaceName>() {
        Ok(name) if name.is_default() => "the space default uses the region's own sections".into(),
        Ok(name) => return Ok(name),
        Err(cause @ SpaceNameError) => cause.to_string(),
    };
    let key = format!("{SPACES}.{}", readable(text, 80));
    Err(SettingsError::InvalidPart { key, origin: origin.clone(), fault })
}

fn check_key(name: SpaceName, key: &str, origin: &Origin) -> Result<(), SettingsError> {
    if space_facts().any(|fact| fact.key == key) {
        return Ok(());
    }
    Err(unknown(key, origin).in_space(name))
}

fn unknown(key: &str, origin: &Origin) -> SettingsError {
    let origin = origin.clone();
    let fault = if matches!(key, "regions" | "witness" | "outside") {
        "the cluster keeps the list of spaces; use `tombolo spaces`"
    } else if facts().any(|fact| fact.key == key) {
        "a space inherits it, and can set only its database, its backups and its Redis address"
    } else {
        let nearest = nearest(key, space_facts().map(|fact| fact.key));
        return SettingsError::Unknown { name: readable(key, 120), origin, nearest };
    };
    SettingsError::InvalidPart { key: key.to_owned(), origin, fault: fault.to_owned() }
}
