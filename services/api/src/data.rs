//! These handlers serve applications' data: items, scans, conflicts and tables.

pub(crate) mod conflicts;
pub(crate) mod history;
pub(crate) mod item_json;
pub(crate) mod items;
pub(crate) mod scan;
pub(crate) mod tables;
