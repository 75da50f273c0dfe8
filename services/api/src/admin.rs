//! These handlers let operators inspect and control the region and its cluster.

pub(crate) mod agreement;
pub(crate) mod audit;
pub(crate) mod backups;
pub(crate) mod cluster;
pub(crate) mod console;
pub(crate) mod counts;
pub(crate) mod digests;
pub(crate) mod events;
pub(crate) mod explain;
pub(crate) mod homes;
pub(crate) mod links;
pub(crate) mod members;
pub(crate) mod redis_key;
pub(crate) mod region;
pub(crate) mod rehearsal;
pub(crate) mod resolvers;
pub(crate) mod settings;
pub(crate) mod spaces;
pub(crate) mod tokens;
pub(crate) mod verify;
