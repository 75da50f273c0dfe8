//! A command that destroys data asks a person first. A script has no terminal, and is not asked.

use std::io::{self, IsTerminal as _, Write as _};

use crate::failure::CliError;

pub(super) fn has_person() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Returns true if the person answers yes.
pub(super) fn ask(question: &str) -> Result<bool, CliError> {
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    let read = io::stdin().read_line(&mut answer);
    read.map_err(|source| CliError::Input { what: "standard input".to_owned(), source })?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
