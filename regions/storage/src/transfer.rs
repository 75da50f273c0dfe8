//! A region that cannot catch up from the log takes the states of items from a peer.
//!
//! The importer joins those states, and the spool keeps the changes that arrive meanwhile.

pub(crate) mod importer;
pub(crate) mod spool;
