//! These handlers export a table whole, and import the lines of such an export.
//!
//! The command line could speak each type's own protocol instead. But the Redis listener may be off, and reaches only
//! sixteen tables. A REST write names a lifetime, so each load would move every deadline. With one route for each
//! direction, the command only copies lines, and a restore of a table shares its code with an export.

pub(crate) mod export;
pub(crate) mod import;

use tombolo_files::whole::{ExportError, LineError};
use tombolo_replication::request::ErrorCode;

use crate::problem::Problem;

impl From<LineError> for Problem {
    fn from(error: LineError) -> Self {
        let code = match error {
            LineError::TooLong { .. } => ErrorCode::ValueTooLarge,
            _ => ErrorCode::BadEntry,
        };
        Self::coded(code, error.to_string())
    }
}

impl From<ExportError> for Problem {
    fn from(error: ExportError) -> Self {
        match error {
            ExportError::Memory(error) => error.into(),
            error => Self::coded(ErrorCode::StorageUnreadable, error.to_string()),
        }
    }
}
