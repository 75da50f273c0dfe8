//! These modules read tables, items and conflicts, and put them into words.

pub(super) use self::item::{
    Conflict, ConflictExt, History, Item, ItemExt, Labelled, Replaced, label,
};
pub(super) use self::table::{CountExt, Table, count_of, read_counts};

pub(super) mod index;
pub(super) mod item;
mod table;
