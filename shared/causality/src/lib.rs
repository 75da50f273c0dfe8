//! This crate tracks the author, time and causal history of changes.
//!
//! It defines identities (`RegionId`, `ReplicaId`, `Dot`, `StartId`), histories (`VersionVector`, `Session`) and time
//! (`HybridTimestamp`, `HybridClock`). All are plain data: the caller supplies wall time and randomness.

mod clock;
mod collect;
mod dot;
mod region;
mod replica;
pub mod rfc3339;
mod session;
mod start;
mod vector;

pub use clock::{Epoch, HybridClock, HybridTimestamp};
pub use collect::CollectFew;
pub use dot::Dot;
pub use region::{RegionId, RegionIdError};
pub use replica::{Incarnation, ParseReplicaError, Partition, ReplicaId};
pub use session::Session;
pub use start::{StartId, StartTag, StartTags, TaggedVector};
pub use vector::VersionVector;
