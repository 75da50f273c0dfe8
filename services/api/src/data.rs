//! These handlers serve applications' data: items, scans, indexes, conflicts and tables.

pub(crate) mod backlog;
pub(crate) mod changes;
pub(crate) mod conflicts;
pub(crate) mod entries;
pub(crate) mod form;
pub(crate) mod history;
pub(crate) mod indexes;
pub(crate) mod item_json;
pub(crate) mod items;
mod metered;
pub(crate) mod scan;
pub(crate) mod tables;
pub(crate) mod versions;
pub(crate) mod whole;
