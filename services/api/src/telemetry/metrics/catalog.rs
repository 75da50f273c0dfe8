//! The catalog holds the metrics that a scrape reads or computes, by topic.

pub(crate) mod capacity;
pub(crate) mod data;
pub(crate) mod links;
pub(crate) mod nodes;
pub(crate) mod region;
pub(crate) mod requests;
pub(crate) mod security;
pub(crate) mod spaces;
pub(crate) mod transfer;
