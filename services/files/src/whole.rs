//! An item can hold more than its value: REST shows `{"n":1}`, and a device gets a tree of revisions with attachments.
//!
//! A *whole export* has all that the clients of an item's type can read, as lines of JSON:
//!
//! ```text
//! a region's view ─┬─▶ ExportPage ─▶ ExportWriter ─▶ file ─▶ ExportReader ─▶ WholeLine ─▶ an ordinary write
//! a backup ────────┘
//! ```
//!
//! Each line fits one write, and can be written again. No line holds a dot or a stamp, so any cluster takes it.

mod bytes;
mod file;
mod line;
mod page;
mod redis;
mod revisions;
#[cfg(test)]
mod tests;
mod text;
mod values;

pub use self::file::{ExportFileError, ExportHeader, ExportReader, ExportWriter};
pub use self::line::{LineError, LineHead, LineWrite, WholeLine};
pub use self::page::{ExportCursor, ExportError, ExportPage, is_more_than_value};

/// The longest line that a file or a page can have. No settings admit an item with a longer one.
pub const WHOLE_LINE_BYTES_MAX: usize = 1 << 30;
