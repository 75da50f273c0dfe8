//! An item can hold more than its value: REST shows `{"n":1}`, and a device gets a tree of revisions with attachments.
//!
//! A *whole export* has all that the clients of an item's type can read, as lines of JSON:
//!
//! ```text
//! a region's view ─┬─▶ ExportPage ─▶ ExportWriter ─▶ file ─▶ ExportReader ─▶ WholeLine ─▶ an ordinary write
//! a backup ────────┘
//! ```
//!
//! A stored row names the changes of its cluster. Another cluster has never seen those, so its sessions would wait for
//! them, and its horizon would never pass them. A line therefore holds no dot or stamp, and a load makes ordinary
//! writes. The price is the losing values of conflicts, because one region cannot make concurrent writes. Revision
//! trees and Yjs documents lose nothing, because their ids belong to their clients.
//!
//! Each line fits one write, and is harmless the second time. Idempotency keys would expire, and fill the ledger.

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
