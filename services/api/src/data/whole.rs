//! These handlers export a table whole, and import the lines of such an export.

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
