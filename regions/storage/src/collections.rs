//! A write to a sorted set of a million members must cost what it touches. So a large item stays decoded in a cache,
//! and both engines store it as a head and pages.
//!
//! ```text
//!  reader ─ row ─▶ RowSource ─ fingerprint ─▶ CollectionCache ◀─ stored state, directory ─▶ PageWriter
//!                      └─ on a miss: all pages ─────▲                      changed pages, head ◀─┘
//! ```
//!
//! The *head* takes the place of the row, so that a listing of keys loads no page. The *root row* is the item
//! without its leaves, so the head stays small beside a long string or undo log. A revision tree or a text has only
//! a root row, because revisions share their attachments and a text has no paths.
//!
//! Nothing here knows an engine or a data type. docs/design/storage.md gives the alternatives.

mod cache;
mod directory;
mod page_writer;
mod row_source;

pub(crate) use self::cache::SnapshotGuard;
pub use self::cache::{CachePool, CollectionCache, CollectionUse, ItemPin};
pub(crate) use self::directory::PageKeys;
pub(crate) use self::page_writer::PageWriter;
pub use self::row_source::{Found, Unloaded};
pub(crate) use self::row_source::{Retention, RowSource, head_of};

#[cfg(test)]
mod tests;
