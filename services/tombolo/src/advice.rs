//! A failure says what happened, and the `help:` line below it says what to do.
//!
//! A region's remedy must suit every client, so it speaks of headers and idempotency keys. This module replaces it
//! where the command line has a flag or a command for the job. It makes no call, and changes no exit code.

mod connection;
mod refusal;

use std::io;

use tombolo_server::logging;
use tombolo_storage::disk::DiskOpenError;

use crate::cli::{CliCommand, ClientArgs};
use crate::failure::CliError;
use crate::output::plain;

/// Adds the next step to the failure of a client command, if there is one.
pub(crate) fn add(options: &ClientArgs, command: &CliCommand, failure: CliError) -> CliError {
    let advice = connection::advice(options, &failure).or_else(|| match &failure {
        CliError::Refused(problem) => refusal::advice(options, command, problem.body()?),
        CliError::NotCompared { .. } => Some(
            "`tombolo status` shows which regions are reachable. Repeat the command when all are."
                .to_owned(),
        ),
        CliError::NoBackups { .. } => Some(
            "`tombolo backups` lists a folder. To use a backup of another space or region, name it in --from."
                .to_owned(),
        ),
        _ => None,
    });
    match advice {
        Some(advice) => CliError::Advised { failure: Box::new(failure), advice },
        None => failure,
    }
}

/// Describes the failure of one of several regions, with that region's own remedy.
pub(crate) fn with_remedy(failure: &CliError) -> String {
    let CliError::Refused(problem) = failure else { return failure.to_string() };
    match problem.body().and_then(|body| body.remedy.as_deref()) {
        Some(remedy) => format!("{failure}\nhelp: {}", plain(remedy)),
        None => failure.to_string(),
    }
}

/// Prints the next step after a region or a demo has failed to start, if there is one.
pub(crate) fn print_for_start(command: &CliCommand, error: &anyhow::Error) {
    let is_port_taken = error
        .chain()
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(|cause| cause.kind() == io::ErrorKind::AddrInUse);
    let is_locked = matches!(error.downcast_ref(), Some(DiskOpenError::Locked { .. }));
    let advice = match command {
        // A demo reports the last line of its region as the failure.
        CliCommand::Serve(serve) if is_port_taken && !serve.end_with_parent => {
            "Stop the process that uses the port, or give that setting another address."
        }
        CliCommand::Demo(_) if is_port_taken => {
            "Stop the process that uses the port, or pass another --base-port."
        }
        CliCommand::Demo(_) if is_locked => {
            "Stop the demo that uses it, or pass another --data-dir."
        }
        _ => return,
    };
    logging::print_note(&format!("help: {advice}"));
}
