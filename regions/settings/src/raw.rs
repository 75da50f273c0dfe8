//! A raw setting pairs an unparsed value with its source.

use config::{Value, ValueKind};

use super::DatabaseUrl;
use super::cluster::SESSION_SECRET;
use super::database::URL_KEY;
use super::effective::HIDDEN;
use super::error::{Origin, SettingsError, quoted, readable};
use super::field::Field;
use super::reference::{Allowed, Fact};

#[derive(Debug, Clone)]
pub(super) struct RawSetting<'a> {
    pub(super) value: &'a Value,
    pub(super) origin: Origin,
}

impl<'a> RawSetting<'a> {
    /// Parses the value and checks its range. An error refers to it as `key`.
    pub(super) fn parse<T: Field>(&self, fact: &Fact, key: &str) -> Result<T, SettingsError> {
        let allowed = match fact.allowed {
            Allowed::Range { .. } | Allowed::Around { .. } => {
                // Only an optional number parses from an empty string.
                self.text() == Some("") || self.integer().is_some_and(|n| fact.allowed.contains(n))
            }
            Allowed::OneOf(_) | Allowed::Form(_) => true,
        };
        let value = if allowed { T::parse(self, fact.unit) } else { None };
        if value.is_none()
            && let Some(fault) = T::fault(self)
        {
            let origin = self.origin.clone();
            return Err(SettingsError::InvalidPart { key: key.to_owned(), origin, fault });
        }
        value.ok_or_else(|| match self.text() {
            // The error hides the URL, so it must say what is wrong with it.
            Some(text)
                if key == URL_KEY
                    && let Err(cause) = text.parse::<DatabaseUrl>() =>
            {
                self.refuse(key, format!("{}, but {cause}", fact.allowed()))
            }
            _ => self.refuse(key, fact.allowed()),
        })
    }

    /// Builds the error that lists the allowed values.
    pub(super) fn refuse(&self, key: &str, allowed: String) -> SettingsError {
        let given = match &self.value.kind {
            _ if key == SESSION_SECRET.key || key == URL_KEY => HIDDEN.to_owned(),
            ValueKind::String(text) => quoted(text),
            ValueKind::Table(_) => "a table".to_owned(),
            ValueKind::Array(_) => "an array".to_owned(),
            _ => readable(&self.value.to_string(), 80),
        };
        SettingsError::NotAllowed {
            key: key.to_owned(),
            given,
            origin: self.origin.clone(),
            allowed,
        }
    }

    /// Reads an integer, also from text: variables are text, and files may quote numbers.
    pub(super) fn integer(&self) -> Option<i64> {
        match &self.value.kind {
            ValueKind::I64(number) => Some(*number),
            ValueKind::String(digits) => digits.trim().parse().ok(),
            _ => None,
        }
    }

    /// Reads a boolean, also from text in any letter case.
    pub(super) fn boolean(&self) -> Option<bool> {
        match &self.value.kind {
            ValueKind::Boolean(value) => Some(*value),
            ValueKind::String(word) => word.trim().to_ascii_lowercase().parse().ok(),
            _ => None,
        }
    }

    pub(super) fn text(&self) -> Option<&'a str> {
        match &self.value.kind {
            ValueKind::String(text) => Some(text),
            _ => None,
        }
    }

    pub(super) fn elements(&self) -> Option<impl Iterator<Item = RawSetting<'a>>> {
        let ValueKind::Array(elements) = &self.value.kind else { return None };
        let origin = self.origin.clone();
        Some(elements.iter().map(move |value| RawSetting { value, origin: origin.clone() }))
    }

    /// Returns the entries of a table, sorted by name.
    pub(super) fn members(&self) -> Option<Vec<(&'a str, RawSetting<'a>)>> {
        let ValueKind::Table(table) = &self.value.kind else { return None };
        let given = |value| RawSetting { value, origin: self.origin.clone() };
        let mut members: Vec<_> =
            table.iter().map(|(name, value)| (name.as_str(), given(value))).collect();
        members.sort_by_key(|(name, _)| *name);
        Some(members)
    }
}
