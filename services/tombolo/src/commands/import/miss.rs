//! A key can fail by itself, while the command goes on with the others.

use crate::failure::CliError;
use crate::output::plain;

/// The reason why a key was not read or not written.
pub(super) enum Miss {
    /// The key has expired or was deleted.
    Gone,
    /// A read was answered with this error.
    Unreadable(String),
    /// The target cannot hold the key.
    Refused(String),
    /// No other key can be copied either.
    Stopped(CliError),
}

impl From<String> for Miss {
    fn from(error: String) -> Self {
        Self::Unreadable(error)
    }
}

impl From<CliError> for Miss {
    fn from(failure: CliError) -> Self {
        Self::Stopped(failure)
    }
}

/// Returns a line about a key. The name and the text are escaped, so that neither can control a terminal.
pub(super) fn about_key(database: u32, name: &[u8], text: &str) -> String {
    format!("database {database}, key \"{}\": {}", name.escape_ascii(), plain(text))
}
