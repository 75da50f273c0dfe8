//! Reads and writes files of items: JSON in any layout, tables, and saved responses of a region.
//!
//! An [`ItemFile`] can be read several times, so a load checks the whole file before it writes. Memory is
//! bounded by the longest entry, not by the length of the file.

mod cell;
mod columns;
mod document;
mod expiry;
mod fault;
mod formula;
mod header;
mod incoming;
mod item;
mod json_reader;
mod members;
mod position;
mod redis;
mod rows;
mod seen_keys;
mod source;
mod table;
mod text;

pub use self::columns::Columns;
pub use self::expiry::ItemExpiry;
pub use self::fault::{FileFault, LocatedFault, NamedFileError};
pub use self::item::{FLOOR_MEMBER, FileItem, ItemContent};
pub use self::members::push_quoted;
pub use self::position::TextPosition;
pub use self::seen_keys::SeenKeys;
pub use self::source::{FileItems, ItemFile, ReadOptions};
pub use self::table::Cells;
pub use self::text::{DecodingReader, Detection};
