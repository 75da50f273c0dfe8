//! A client gets these errors when an index cannot answer its query.

use tombolo_replication::TableName;
use tombolo_replication::request::ErrorCode;

/// The reason why a query of an index was refused.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The table has no index of that name.
    #[error("index {name:?} not found in table {:?}", table.as_str())]
    NotFound {
        /// The table.
        table: TableName,
        /// The start of the name.
        name: String,
    },
    /// This region has not finished building the index.
    #[error("index {name:?} is still being built in this region")]
    Building {
        /// The index's name.
        name: String,
    },
    /// The query constrains more fields than the index has.
    #[error("`equal`, `from` and `to` cover more fields than the {fields} of index {name:?}")]
    TooManyValues {
        /// The index's name.
        name: String,
        /// The number of its fields.
        fields: usize,
    },
    /// The query has not reached an entry of the token's keys in time.
    #[error(
        "the range has too many entries outside the token's `key_prefix`; narrow it with `equal`, `from` or `to`"
    )]
    TooBroad,
}

impl IndexError {
    pub(super) fn code(&self) -> ErrorCode {
        match self {
            Self::NotFound { .. } => ErrorCode::NoSuchIndex,
            Self::Building { .. } => ErrorCode::IndexBuilding,
            Self::TooManyValues { .. } | Self::TooBroad => ErrorCode::BadParameter,
        }
    }
}
