//! Each setting type converts from a raw value and back to TOML.

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use tombolo_causality::RegionId;

use super::Origin;
use super::raw::RawSetting;
use super::reference::Unit;

/// At the start of a path in a settings file, this stands for the folder of that file.
pub const CONFIG_DIR: &str = "$CONFIG_DIR";

pub(super) trait Field: Sized {
    /// Parses the value, or returns `None` if its type is wrong. Does not check ranges.
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self>;

    /// Says which part of a refused value is at fault, if it has parts.
    fn fault(_: &RawSetting<'_>) -> Option<String> {
        None
    }

    fn value(&self, unit: Unit) -> toml::Value;
}

macro_rules! whole_number {
    ($($type:ty),+) => {$(
        impl Field for $type {
            fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
                raw.integer()?.try_into().ok()
            }

            fn value(&self, _: Unit) -> toml::Value {
                // TOML's integers end at i64; no range here comes near.
                toml::Value::Integer(i64::try_from(*self).unwrap_or(i64::MAX))
            }
        }
    )+};
}
whole_number!(i32, i64, u32, u64, usize);

/// A number that may be left out as an empty string.
impl Field for Option<u64> {
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self> {
        if raw.text() == Some("") { Some(None) } else { u64::parse(raw, unit).map(Some) }
    }

    fn value(&self, unit: Unit) -> toml::Value {
        self.map_or_else(|| "".into(), |number| number.value(unit))
    }
}

impl Field for bool {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        raw.boolean()
    }

    fn value(&self, _: Unit) -> toml::Value {
        toml::Value::Boolean(*self)
    }
}

impl Field for Duration {
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self> {
        let number = raw.integer()?.try_into().ok()?;
        Some(if unit == Unit::Seconds {
            Self::from_secs(number)
        } else {
            Self::from_millis(number)
        })
    }

    fn value(&self, unit: Unit) -> toml::Value {
        let number = if unit == Unit::Seconds { self.as_secs().into() } else { self.as_millis() };
        toml::Value::Integer(i64::try_from(number).unwrap_or(i64::MAX))
    }
}

impl Field for PathBuf {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let path = Self::from(raw.text().filter(|path| !path.is_empty() && !path.contains('\0'))?);
        match (path.strip_prefix(CONFIG_DIR), &raw.origin) {
            (Ok(rest), Origin::File(file)) => {
                Some(file.with_file_name(rest)).filter(|_| rest.file_name().is_some())
            }
            (Ok(_), _) => None,
            (Err(_), _) => Some(path),
        }
    }

    fn value(&self, _: Unit) -> toml::Value {
        toml::Value::String(self.display().to_string())
    }
}

/// A path that may be left out as an empty string.
impl Field for Option<PathBuf> {
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self> {
        if raw.text()?.is_empty() { Some(None) } else { PathBuf::parse(raw, unit).map(Some) }
    }

    fn value(&self, unit: Unit) -> toml::Value {
        self.clone().unwrap_or_default().value(unit)
    }
}

/// An address that may be left out as an empty string.
impl Field for Option<SocketAddr> {
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self> {
        if raw.text()?.is_empty() { Some(None) } else { SocketAddr::parse(raw, unit).map(Some) }
    }

    fn value(&self, _: Unit) -> toml::Value {
        self.map(|address| address.to_string()).unwrap_or_default().into()
    }
}

/// A region that may be left out as an empty string.
impl Field for Option<RegionId> {
    fn parse(raw: &RawSetting<'_>, unit: Unit) -> Option<Self> {
        if raw.text()?.is_empty() { Some(None) } else { RegionId::parse(raw, unit).map(Some) }
    }

    fn value(&self, _: Unit) -> toml::Value {
        self.map(|region| region.to_string()).unwrap_or_default().into()
    }
}

pub(super) const ELEMENTS_MAX: usize = 64;

/// A list: an array of texts, or one text with commas between them.
impl<T: FromStr + Display> Field for Vec<T> {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let texts = match raw.elements() {
            Some(elements) => elements.map(|element| element.text()).collect::<Option<Vec<_>>>()?,
            None => raw.text()?.split(',').map(str::trim).filter(|text| !text.is_empty()).collect(),
        };
        let is_short = texts.len() <= ELEMENTS_MAX;
        is_short.then(|| texts.into_iter().map(|text| text.parse().ok()).collect())?
    }

    fn value(&self, _: Unit) -> toml::Value {
        toml::Value::Array(self.iter().map(|element| element.to_string().into()).collect())
    }
}

macro_rules! written_as_text {
    ($($type:ty),+) => {$(
        impl $crate::field::Field for $type {
            fn parse(
                raw: &$crate::raw::RawSetting<'_>,
                _: $crate::reference::Unit,
            ) -> Option<Self> {
                raw.text()?.parse().ok()
            }

            fn value(&self, _: $crate::reference::Unit) -> toml::Value {
                toml::Value::String(self.to_string())
            }
        }
    )+};
}
pub(super) use written_as_text;

/// Converts between enum variants and words. Parsing ignores letter case.
macro_rules! words {
    ($name:ident: $($variant:ident = $word:literal),+) => {
        impl $name {
            /// All words.
            pub const WORDS: &'static [&'static str] = &[$($word),+];

            /// Returns the word used in the settings.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $word),+ }
            }
        }

        impl ::core::str::FromStr for $name {
            type Err = $crate::UnknownWord;

            fn from_str(word: &str) -> Result<Self, Self::Err> {
                match word.trim() {
                    $(word if word.eq_ignore_ascii_case($word) => Ok(Self::$variant),)+
                    _ => Err($crate::UnknownWord),
                }
            }
        }

        impl ::core::fmt::Display for $name {
            fn fmt(&self, f: &mut ::core::fmt::Formatter<'_>) -> ::core::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}
pub(super) use words;

written_as_text!(RegionId, SocketAddr, String);
