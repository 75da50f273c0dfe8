//! Sorts the failures of the driver and the server by what the caller can do about them.

use std::error::Error as _;
use std::io;

use tombolo_storage::database::DatabaseError;
use tombolo_storage::with_causes;

/// PostgreSQL reports nothing while a commit waits for its standbys.
pub(crate) const STANDBY_HINT: &str = "a commit may be waiting for a synchronous standby";

/// Sorts a statement's failure by its SQLSTATE. The text omits the server's detail, which may quote a row.
pub(crate) fn of_statement(error: &tokio_postgres::Error) -> DatabaseError {
    let Some(reported) = error.as_db_error() else {
        return DatabaseError::Unavailable(with_causes(error));
    };
    let code = reported.code().code();
    let text = format!("{} (SQLSTATE {code})", reported.message());
    // The outcome is unknown if the failure ended the session.
    let has_rolled_back =
        reported.parsed_severity() == Some(tokio_postgres::error::Severity::Error);
    match (code, code.get(..2).unwrap_or_default()) {
        // A failed fence sets the revision to NULL.
        ("23502", _) => DatabaseError::Fenced,
        ("53100", _) if has_rolled_back => DatabaseError::Full(text),
        ("55P03", _) => DatabaseError::Unavailable(format!("{text}; {STANDBY_HINT}")),
        // Unsupported features, bad data, credentials, unknown databases, syntax or privileges, and limits.
        (_, "0A" | "22" | "28" | "3D" | "42" | "54") => DatabaseError::Refused(text),
        _ => DatabaseError::Unavailable(text),
    }
}

/// Sorts a login's failure. The driver itself refuses a missing password or an unknown method.
pub(crate) fn of_login(error: &tokio_postgres::Error) -> DatabaseError {
    match error.source() {
        Some(cause) if error.code().is_none() && !cause.is::<io::Error>() => {
            DatabaseError::Refused(with_causes(error))
        }
        _ => of_statement(error),
    }
}

/// Sorts the failure of a socket or of its TLS handshake.
pub(crate) fn of_socket(error: &io::Error) -> DatabaseError {
    match error.kind() {
        io::ErrorKind::InvalidData => {
            DatabaseError::Refused(format!("{error}; check sslmode and storage.ca_file"))
        }
        _ => DatabaseError::Unavailable(error.to_string()),
    }
}
