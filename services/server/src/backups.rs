//! Schedules backups, and keeps them in a directory and in S3-compatible storage.
//!
//! ```text
//!  schedule ─▶ region writes ─▶ directory (pruned) ─▶ upload ─▶ bucket (pruned) ─▶ download ─▶ restore
//! ```
//!
//! In both places a backup is a folder whose manifest is written last and removed first.

mod bucket;
mod connector;
mod credentials;
mod repository;
mod schedule;
mod series;

pub use self::bucket::Bucket;
pub use self::repository::{FoundManifest, LocalRepository, Repository};
pub(crate) use self::schedule::Schedule;
