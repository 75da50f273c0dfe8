//! The regions decide these things together: tables, members, homes and quorums.

pub(crate) mod admission;
pub(crate) mod agreement;
pub(crate) mod catalog_order;
pub(crate) mod homes;
pub(crate) mod horizon_proposer;
pub(crate) mod loss_recorder;
pub(crate) mod members;
pub(crate) mod replicas;
pub(crate) mod roster;
mod space_reports;
pub(crate) mod tables;
pub(crate) mod witness;
