//! A token comes from an argument, the environment or a file. It never appears in an error or in `Debug`.

use core::convert::Infallible;
use core::fmt;
use core::str::FromStr;
use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;

use ureq::http::HeaderValue;

use crate::failure::CliError;

/// The most bytes that are read of a token's file.
const FILE_BYTES_MAX: u64 = 64 << 10;

#[derive(Clone)]
pub(crate) enum TokenSource {
    Text(String),
    File(PathBuf),
}

impl FromStr for TokenSource {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(text
            .strip_prefix('@')
            .map_or_else(|| Self::Text(text.into()), |file| Self::File(file.into())))
    }
}

impl TokenSource {
    /// Returns the token, which may be empty.
    pub(crate) fn read(&self) -> Result<String, CliError> {
        let mut token = String::new();
        match self {
            Self::Text(text) => token.clone_from(text),
            Self::File(path) => {
                let read = File::open(path)
                    .and_then(|file| file.take(FILE_BYTES_MAX).read_to_string(&mut token));
                read.map_err(|source| CliError::Input {
                    what: path.display().to_string(),
                    source,
                })?;
            }
        }
        Ok(token.trim_start_matches('\u{feff}').trim().to_owned())
    }

    /// Returns the value of `Authorization`. An empty token gives none.
    pub(super) fn header(&self) -> Result<Option<HeaderValue>, CliError> {
        let token = self.read()?;
        let value = HeaderValue::try_from(format!("Bearer {token}"));
        let mut value = value.map_err(|_| CliError::Header { name: "authorization" })?;
        value.set_sensitive(true);
        Ok((!token.is_empty()).then_some(value))
    }
}

impl fmt::Debug for TokenSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}
