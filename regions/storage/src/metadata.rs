//! A region must remember some facts that its journal does not hold, such as its identity and its paused links.
//!
//! Each module keeps one of them in a file of the data directory. Most files are small, and [`small_file`]
//! replaces them atomically.

pub(crate) mod anomalies;
pub mod applied_at;
pub mod audit;
pub(crate) mod decider_file;
pub(crate) mod identity;
pub(crate) mod known_region;
pub(crate) mod last_caught_up;
pub mod loss_evidence;
pub(crate) mod marker;
pub(crate) mod outage;
pub(crate) mod paused_links;
pub(crate) mod pending_transfer;
pub(crate) mod reauthored;
pub(crate) mod refused_writes;
pub(crate) mod removal;
pub(crate) mod small_file;
pub mod token_file;
pub mod voter_state;
