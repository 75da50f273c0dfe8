//! These modules connect a region to its peers, and record what it knows of each.

pub(crate) mod connection;
pub(crate) mod deciders;
pub(crate) mod endpoint;
pub mod forwarding;
pub(crate) mod handshake;
pub(crate) mod lag_recorder;
pub(crate) mod links;
pub(crate) mod pubsub;
pub(crate) mod quarantine_announcer;
pub(crate) mod shared_log;
pub(crate) mod tunnel;
