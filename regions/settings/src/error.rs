//! Settings errors tell an operator what to fix.
//!
//! Each gives the setting, its value, its source and the allowed values. Input is truncated and escaped, so
//! that an error stays readable whatever the file holds.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use tombolo_replication::space::SpaceName;

use super::{Listener, MEMORY_BYTES_MIN};

/// The source of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    /// This settings file.
    File(PathBuf),
    /// This environment variable.
    Environment(String),
    /// The program itself: a default, or a value set by a test or a demonstration.
    Program,
    /// The memory or the disk that the region may use, or another setting.
    Derived,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "in {}", path.display()),
            Self::Environment(variable) => write!(f, "from the environment variable {variable}"),
            Self::Program => f.write_str("set by the program"),
            Self::Derived => f.write_str("derived from the memory, the disk or another setting"),
        }
    }
}

/// The reason why settings were refused.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SettingsError {
    /// The file is missing or cannot be read.
    #[error("cannot read the settings file {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file exceeds the size limit.
    #[error("the settings file {} exceeds the limit of {bytes_max} bytes", path.display())]
    TooLong {
        /// The file.
        path: PathBuf,
        /// The limit.
        bytes_max: u64,
    },
    /// The file is not TOML.
    #[error("the settings file {} is not valid TOML: {cause}", path.display())]
    NotToml {
        /// The file.
        path: PathBuf,
        /// The parser's message, with line and column if known.
        cause: String,
    },
    /// The file is text, but not UTF-8.
    #[error("the settings file {} is {encoding}; save it as UTF-8", path.display())]
    Encoding {
        /// The file.
        path: PathBuf,
        /// Its encoding.
        encoding: &'static str,
    },
    /// A variable that names a setting does not hold Unicode.
    #[error("the environment variable {variable} is not valid UTF-8")]
    NotUnicode {
        /// The variable.
        variable: String,
    },
    /// There is no such setting.
    #[error("unknown setting {name} ({origin}){}", did_you_mean(*nearest))]
    Unknown {
        /// The name as it was given.
        name: String,
        /// The source of the name.
        origin: Origin,
        /// The most similar known setting, if any.
        nearest: Option<&'static str>,
    },
    /// A setting without a default was not given.
    #[error(
        "{key} is required; set it in {} or with {variable}; allowed: {allowed}",
        path.display()
    )]
    Missing {
        /// The setting.
        key: String,
        /// The file that was read.
        path: PathBuf,
        /// The environment variable that can also set it.
        variable: String,
        /// The allowed values.
        allowed: String,
    },
    /// An entry of a list lacks one of its settings.
    #[error("{key} is required ({origin}); allowed: {allowed}")]
    MissingInList {
        /// The setting, with the entry's position from 0.
        key: String,
        /// The source of the list.
        origin: Origin,
        /// The allowed values.
        allowed: String,
    },
    /// The value has the wrong type, form or size.
    #[error("{key} = {given} ({origin}) is invalid; allowed: {allowed}")]
    NotAllowed {
        /// The setting.
        key: String,
        /// The value, shortened.
        given: String,
        /// The source of the value.
        origin: Origin,
        /// The allowed values.
        allowed: String,
    },
    /// One part of a value is at fault.
    #[error("{key} ({origin}) is invalid: {fault}")]
    InvalidPart {
        /// The setting.
        key: String,
        /// The source of the value.
        origin: Origin,
        /// The part, and its fault.
        fault: String,
    },
    /// A setting is given that the rules for JWTs replace.
    #[error("{key} cannot be combined with jwt.rules; move it into the rules")]
    BesideRules {
        /// The setting.
        key: &'static str,
    },
    /// The value is in range, but too small for another setting.
    #[error("{key} = {given} must be at least {needed} ({beside}), because {reason}")]
    BelowDerivedMinimum {
        /// The setting that is too small.
        key: &'static str,
        /// Its value, in the unit of its name.
        given: u64,
        /// The required minimum, in the same unit.
        needed: u64,
        /// The formula that derives the minimum from other settings.
        beside: &'static str,
        /// The reason for the rule.
        reason: &'static str,
    },
    /// A region cannot work within the memory bound.
    #[error(
        "region.memory_bytes_max = {given} is too small; a region needs at least {MEMORY_BYTES_MIN} ({} MiB)",
        MEMORY_BYTES_MIN >> 20
    )]
    TooLittleMemory {
        /// The bound, in bytes.
        given: usize,
    },
    /// Two listeners would contend for one port.
    #[error("{first} and {second} both use port {port} on the same address; change one of them")]
    ListenersCollide {
        /// One setting.
        first: &'static str,
        /// The other.
        second: &'static str,
        /// The port.
        port: u16,
    },
    /// One setting cannot work without another.
    #[error("{key} is not set, but {by} needs it")]
    NeededBy {
        /// The missing setting.
        key: &'static str,
        /// The setting or the feature that needs it.
        by: &'static str,
    },
    /// A listener is open to other machines, although security is required.
    #[error(
        "security.required is true, but listen.{} ({address}) is unprotected beyond loopback; set {}",
        listener.name(),
        listener.protection()
    )]
    Unprotected {
        /// The listener.
        listener: Listener,
        /// Its address.
        address: SocketAddr,
    },
    /// The cluster has no members, or too many.
    #[error("cluster.regions lists {count} regions; allowed: 1 to {max}")]
    RegionCount {
        /// The number of listed regions.
        count: usize,
        /// The limit.
        max: usize,
    },
    /// One region is listed twice.
    #[error("cluster.regions and cluster.witnesses may list {name} only once")]
    RegionTwice {
        /// The region.
        name: String,
    },
    /// This region is not a member of its own cluster.
    #[error("cluster.regions does not list this region, {name}; add it, or correct region.name")]
    SelfNotListed {
        /// This region.
        name: String,
    },
    /// A joining region lists no peer.
    #[error(
        "cluster.joins is true, but cluster.regions lists no other region; add a region of the \
         cluster to join"
    )]
    NoPeerToJoin,
    /// A peer's address cannot be dialled.
    #[error("the replication address of {name} in cluster.regions has port 0; allowed: 1 to 65535")]
    PeerWithoutPort {
        /// The peer.
        name: String,
    },
    /// The section of a space is at fault.
    #[error("in [spaces.{space}], {cause}")]
    InSpace {
        /// The space.
        space: SpaceName,
        /// The fault.
        cause: Box<Self>,
    },
    /// Two spaces would contend for one port.
    #[error("{key} uses port {port}, as the space {space} does; change one of them")]
    RedisPortTaken {
        /// The listener's setting.
        key: &'static str,
        /// The other space.
        space: SpaceName,
        /// The port.
        port: u16,
    },
}

impl SettingsError {
    pub(super) fn in_space(self, space: SpaceName) -> Self {
        Self::InSpace { space, cause: Box::new(self) }
    }
}

fn did_you_mean(nearest: Option<&str>) -> String {
    nearest.map(|name| format!("; did you mean {name}?")).unwrap_or_default()
}

/// Replaces control characters and truncates `text` to `chars_max`. Keeps line ends, because parsers point at
/// columns.
pub(super) fn readable(text: &str, chars_max: usize) -> String {
    let shown = |c: char| if c.is_control() && c != '\n' { '\u{fffd}' } else { c };
    let mut readable: String = text.chars().take(chars_max).map(shown).collect();
    if text.chars().nth(chars_max).is_some() {
        readable.push('…');
    }
    readable
}

/// Quotes and escapes the first 80 characters of `text`.
pub(super) fn quoted(text: &str) -> String {
    format!("{:?}", readable(text, 80))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_outside_is_shortened_and_cannot_drive_a_terminal() {
        assert_eq!(readable("a\u{1b}[2Jb\nc", 80), "a\u{fffd}[2Jb\nc");
        assert_eq!(readable("abcdef", 3), "abc…");
        assert_eq!(readable("abc", 3), "abc");
        assert_eq!(quoted("a\"b"), r#""a\"b""#);
    }
}
