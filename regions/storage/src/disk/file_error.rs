//! The operating system's errors name no file, so every call on a real file adds the path.

use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", path.display())]
struct FileError {
    path: PathBuf,
    source: io::Error,
}

/// Adds a path to the error of a file operation.
pub(crate) trait AtPath {
    /// Keeps the error's kind. [`original`] returns the rest.
    #[must_use]
    fn at(self, path: &Path) -> Self;
}

impl<T> AtPath for io::Result<T> {
    fn at(self, path: &Path) -> Self {
        self.map_err(|source| {
            io::Error::new(source.kind(), FileError { path: path.into(), source })
        })
    }
}

/// Returns the error without its path, and so with its number.
pub(crate) fn original(error: &io::Error) -> &io::Error {
    let named = error.get_ref().and_then(|inner| inner.downcast_ref::<FileError>());
    named.map_or(error, |named| &named.source)
}
