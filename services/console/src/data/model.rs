//! The contract's answers about tables, items and conflicts, and the calls that read them.

pub(super) use self::index::Index;
pub(super) use self::item::{Conflict, History, Item, Replaced, Sibling, label};
pub(super) use self::table::{Count, Counts, Strategy, Table};

mod index;
mod item;
mod table;
