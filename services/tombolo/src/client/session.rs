//! A session token records the client's reads and writes across commands.
//!
//! Every response carries a newer token. A token from a file is saved back to it, so the next command sees
//! this one's effects in any region. A token belongs to one space, so each space has its own file.

use core::convert::Infallible;
use core::str::FromStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tombolo_replication::space::SpaceName;

use crate::failure::CliError;
use crate::output::print_note;

/// The source of the token, as given on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SessionSource {
    /// A literal token. The newer token is not saved.
    Token(String),
    /// A token file, which may not exist yet.
    File(PathBuf),
}

impl FromStr for SessionSource {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(match text.strip_prefix('@') {
            Some(file) => Self::File(file.into()),
            None => Self::Token(text.to_owned()),
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct CliSession {
    file: Option<PathBuf>,
    token: Mutex<Option<String>>,
    /// True if the latest response reported a loss.
    has_loss: AtomicBool,
}

/// The largest valid token file.
const TOKEN_BYTES_MAX: u64 = 64 << 10;

impl CliSession {
    /// Loads the token from `source`, or starts without one.
    pub(crate) fn load(
        source: Option<&SessionSource>,
        space: Option<SpaceName>,
    ) -> Result<Self, CliError> {
        let (file, token) = match source {
            None => (None, None),
            Some(SessionSource::Token(token)) => (None, Some(token.clone())),
            Some(SessionSource::File(file)) => {
                let mut file = file.clone();
                if let Some(space) = space {
                    file.as_mut_os_string().push(format!(".space-{space}"));
                }
                let token = read(&file)?;
                (Some(file), token)
            }
        };
        Ok(Self { file, token: Mutex::new(token), has_loss: AtomicBool::new(false) })
    }

    pub(crate) fn token(&self) -> Option<String> {
        self.token.lock().clone()
    }

    /// Returns the request header that carries the token.
    pub(crate) fn header(&self) -> Option<(&'static str, String)> {
        self.token().map(|token| (super::SESSION, token))
    }

    /// Stores the token of a response.
    pub(crate) fn advance(&self, token: &str) {
        *self.token.lock() = Some(token.to_owned());
    }

    /// Prints the `Tombolo-Session-Lost` of a response. Consecutive responses that have it cause one warning.
    pub(crate) fn report_loss(&self, header: Option<&[u8]>) {
        let is_reported = self.has_loss.swap(header.is_some(), Ordering::Relaxed);
        if let Some(authors) = header.filter(|_| !is_reported) {
            print_note(&format!(
                "warning: the session has lost writes that it had made or read, and goes on without \
                 them (Tombolo-Session-Lost: {})",
                authors.escape_ascii()
            ));
        }
    }

    /// Saves the token to its file atomically.
    pub(crate) fn save(&self) -> Result<(), CliError> {
        let (Some(file), Some(token)) = (&self.file, self.token()) else { return Ok(()) };
        let mut temporary = file.clone().into_os_string();
        temporary.push(".new");
        let saved = fs::write(&temporary, token + "\n").and_then(|()| fs::rename(&temporary, file));
        saved.map_err(|source| CliError::Session { file: file.clone(), source })
    }
}

fn read(file: &Path) -> Result<Option<String>, CliError> {
    let failed = |source| CliError::Session { file: file.to_owned(), source };
    match fs::metadata(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(error)),
        Ok(metadata) if metadata.len() > TOKEN_BYTES_MAX => {
            return Err(failed(io::Error::from(io::ErrorKind::InvalidData)));
        }
        Ok(_) => {}
    }
    let token = fs::read_to_string(file).map_err(failed)?.trim().to_owned();
    Ok(Some(token).filter(|token| !token.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_begins_a_session_and_then_holds_its_token() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("token");
        let source = SessionSource::File(file.clone());
        let session = CliSession::load(Some(&source), None).unwrap();
        assert_eq!(session.token(), None);
        session.save().unwrap();
        assert!(!file.exists());
        session.advance("AQ");
        session.save().unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "AQ\n");
        assert_eq!(CliSession::load(Some(&source), None).unwrap().token().as_deref(), Some("AQ"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);

        let in_eu = || CliSession::load(Some(&source), "eu".parse().ok()).unwrap();
        let session = in_eu();
        assert_eq!(session.token(), None);
        session.advance("EU");
        session.save().unwrap();
        assert_eq!(in_eu().token().as_deref(), Some("EU"));
        assert_eq!(fs::read_to_string(&file).unwrap(), "AQ\n");
    }

    #[test]
    fn a_leading_at_sign_names_a_token_file() {
        assert_eq!("AQ".parse(), Ok(SessionSource::Token("AQ".to_owned())));
        assert_eq!("@a".parse(), Ok(SessionSource::File("a".into())));
    }
}
