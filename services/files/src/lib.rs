//! Reads and writes files of items: JSON in any layout, tables, saved responses of a region, and the exports of
//! other stores. A [`whole`] export also holds what a value does not show, such as revisions.
//!
//! An [`ItemFile`] can be read several times, so a load checks the whole file before it writes. Memory is
//! bounded by the longest entry, not by the length of the file.

mod cell;
mod columns;
mod document;
mod expiry;
mod fault;
mod formula;
mod gzip;
mod header;
mod incoming;
mod item;
mod item_reader;
mod json_reader;
mod key_fields;
mod layout;
mod members;
mod omissions;
mod position;
mod quoting;
mod record_items;
mod records;
mod redis;
mod rows;
mod seen_keys;
mod source;
mod stores;
mod table;
mod text;
mod time;
mod unknown_members;
mod unsupported;
pub mod whole;

pub use self::columns::Columns;
pub use self::expiry::ItemExpiry;
pub use self::fault::{FileFault, LocatedFault, NamedFileError};
pub use self::item::{FLOOR_MEMBER, FileItem, ItemContent};
pub use self::item_reader::read_json;
pub use self::members::push_quoted;
pub use self::omissions::Omissions;
pub use self::position::TextPosition;
pub use self::quoting::Quoting;
pub use self::seen_keys::SeenKeys;
pub use self::source::{FileItems, InputFormat, ItemFile, ReadOptions};
pub use self::stores::ForeignStore;
pub use self::table::Cells;
pub use self::text::{DecodingReader, Detection};
pub use self::time::{TimeError, TimeSyntax};
pub use self::unsupported::UnsupportedFormat;
