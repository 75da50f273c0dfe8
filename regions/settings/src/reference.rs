//! The reference holds each setting's key, unit, allowed values and meaning as data.
//!
//! Each section declares its settings in one table (see `section.rs`). The structs, defaults, validation,
//! example file and printed reference all derive from it, so they cannot disagree.

use std::fmt;

use super::default_sections;
use super::error::{Origin, SettingsError};

/// The unit of a number. The key repeats it: `_bytes`, `_ms`, `_s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// Not a quantity: a name, an address, a level.
    None,
    /// A count of the things in the key.
    Count,
    /// Bytes.
    Bytes,
    /// Milliseconds.
    Milliseconds,
    /// Seconds.
    Seconds,
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::None | Self::Count => "",
            Self::Bytes => "bytes",
            Self::Milliseconds => "ms",
            Self::Seconds => "s",
        })
    }
}

/// The allowed values of a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Allowed {
    /// A whole number, both ends included.
    Range {
        /// The minimum.
        min: u64,
        /// The maximum.
        max: u64,
    },
    /// A whole number from `-max` to `max`.
    Around {
        /// The largest absolute value.
        max: u64,
    },
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// A text of the described form.
    Form(&'static str),
}

impl Allowed {
    /// Returns true if this is a range that contains `number`.
    pub(super) fn contains(&self, number: i64) -> bool {
        match self {
            Self::Range { min, max } => {
                u64::try_from(number).is_ok_and(|number| (*min..=*max).contains(&number))
            }
            Self::Around { max } => number.unsigned_abs() <= *max,
            Self::OneOf(_) | Self::Form(_) => false,
        }
    }
}

impl fmt::Display for Allowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range { min, max } => write!(f, "{min} to {max}"),
            Self::Around { max } => write!(f, "-{max} to {max}"),
            Self::OneOf(words) => write!(f, "{}", words.join(", ")),
            Self::Form(form) => f.write_str(form),
        }
    }
}

/// One setting, for documentation.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SettingDoc {
    /// `section.setting`; within `[[cluster.regions]]`, `cluster.regions.setting`.
    pub key: &'static str,
    /// The unit.
    pub unit: Unit,
    /// The default as TOML, or `None` if the setting is required.
    pub default: Option<String>,
    /// The allowed values.
    pub range: Allowed,
    /// A short description.
    pub meaning: &'static str,
}

/// Returns every setting, in the order of the example file.
pub fn reference() -> impl Iterator<Item = SettingDoc> {
    default_sections().into_iter().flat_map(|section| section.entries).map(|entry| SettingDoc {
        key: entry.fact.key,
        unit: entry.fact.unit,
        default: entry.value.map(|value| value.to_string()),
        range: entry.fact.allowed,
        meaning: entry.fact.meaning,
    })
}

/// One setting as its section declares it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Fact {
    pub(super) key: &'static str,
    pub(super) unit: Unit,
    pub(super) allowed: Allowed,
    pub(super) meaning: &'static str,
}

impl Fact {
    /// Returns the key without its section.
    pub(super) fn name(&self) -> &'static str {
        self.key.rsplit('.').next().unwrap_or(self.key)
    }

    pub(super) fn variable(&self) -> String {
        variable(self.key)
    }

    /// Refuses an out-of-range number set by the program. Other types cannot hold invalid values.
    pub(super) fn check(&self, value: &toml::Value) -> Result<(), SettingsError> {
        match value {
            toml::Value::Integer(number) if !self.allowed.contains(*number) => {
                Err(SettingsError::NotAllowed {
                    key: self.key.to_owned(),
                    given: number.to_string(),
                    origin: Origin::Program,
                    allowed: self.allowed(),
                })
            }
            _ => Ok(()),
        }
    }

    /// Describes the allowed values, with their unit.
    pub(super) fn allowed(&self) -> String {
        format!("{} {}", self.allowed, self.unit).trim_end().to_owned()
    }
}

pub(super) fn variable(key: &str) -> String {
    format!("{PREFIX}{SEPARATOR}{}", key.replace('.', SEPARATOR)).to_ascii_uppercase()
}

/// The prefix of all settings variables, before the first [`SEPARATOR`].
pub(super) const PREFIX: &str = "TOMBOLO";
/// The separator between prefix, section and setting in a variable.
pub(super) const SEPARATOR: &str = "__";
