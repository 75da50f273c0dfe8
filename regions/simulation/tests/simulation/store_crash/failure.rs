//! A step fails with a store error or a failed check.

use std::{error::Error, fmt};

/// A failed call or a violated guarantee.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The store returned an error. Only a crashed disk excuses it.
    Refused(String),
    /// The store differs from the model. No crash excuses it.
    Wrong(String),
    /// Acknowledged changes are gone. No crash excuses it.
    Lost {
        /// The number of changes found.
        found: usize,
        /// The number of changes required.
        acknowledged: usize,
    },
}

impl Failure {
    /// Fails with the given message unless `holds`.
    pub(crate) fn unless(holds: bool, message: impl FnOnce() -> String) -> Result<(), Self> {
        if holds { Ok(()) } else { Err(Self::Wrong(message())) }
    }
}

impl<E: Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Refused(format!("{error} ({error:?})"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(why) => write!(f, "refused: {why}"),
            Self::Wrong(message) => write!(f, "wrong: {message}"),
            Self::Lost { found, acknowledged } => {
                write!(f, "lost: {found} changes are there, {acknowledged} were acknowledged")
            }
        }
    }
}
