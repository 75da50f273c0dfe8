//! The deadline of an item in a file: the member `expires_at` in JSON, or a column of its own in a table.

use tombolo_causality::rfc3339;
use tombolo_datatypes::JsonText;

use crate::fault::FileFault;
use crate::members::quoted;
use crate::time::TimeSyntax;

/// The member of an item that holds its deadline.
pub(crate) const EXPIRY_MEMBER: &str = "expires_at";
/// The column that holds the deadline. A column `expires_at` belongs to the value.
pub(crate) const EXPIRY_COLUMN: &str = "expires_at:deadline";

/// An item's deadline, as its file gives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemExpiry {
    /// The table's default applies.
    Unnamed,
    /// The item has no deadline.
    Never,
    /// Milliseconds since 1970.
    At(u64),
}

impl ItemExpiry {
    /// Reads a time or `null`.
    pub(crate) fn from_json(json: &JsonText) -> Result<Self, FileFault> {
        let time: Option<String> =
            serde_json::from_str(json.as_str()).map_err(|_| FileFault::Expiry)?;
        time.as_deref().map_or(Ok(Self::Never), Self::from_time)
    }

    /// Reads a time or an empty cell.
    pub(crate) fn from_cell(cell: &str) -> Result<Self, FileFault> {
        match cell.trim() {
            "" => Ok(Self::Never),
            time => Self::from_time(time),
        }
    }

    fn from_time(time: &str) -> Result<Self, FileFault> {
        TimeSyntax::Deadline.unix_ms(time).map(Self::At).map_err(|_| FileFault::Expiry)
    }

    pub(crate) fn to_json(self) -> Option<JsonText> {
        match self {
            Self::Unnamed => None,
            Self::Never => Some(JsonText::from_checked("null")),
            Self::At(ms) => Some(quoted(&rfc3339::text(ms))),
        }
    }

    /// The time, or an empty text.
    pub fn to_cell(self) -> String {
        if let Self::At(ms) = self { rfc3339::text(ms) } else { String::new() }
    }
}
