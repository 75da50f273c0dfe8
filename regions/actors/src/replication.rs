//! Replication ships changes to each peer and receives theirs. It opens a link for each member.

pub(crate) mod actor;
pub(crate) mod connector;
pub(crate) mod inbound;
pub(crate) mod listener;
pub(crate) mod membership_watcher;
pub(crate) mod outbound;
mod padding;
