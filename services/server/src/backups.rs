//! Schedules backups, and keeps them in a directory and in S3-compatible storage.
//!
//! ```text
//!  schedule ─▶ region writes ─▶ directory (pruned) ─▶ upload ─▶ bucket (pruned) ─▶ download ─▶ restore
//! ```
//!
//! With `backup.archive_interval_s`, the archiver adds the later changes to the newest backups, in both places.
//!
//! In both places a backup is a folder whose manifest is written last and removed first.

mod archiver;
mod background;
mod bucket;
mod client;
mod connector;
mod credentials;
mod failure;
mod listing;
mod pieces;
mod placements;
mod relation;
mod repository;
mod retry;
mod schedule;
mod series;

pub use self::bucket::{Bucket, DownloadError};
pub(crate) use self::client::check_endpoints;
pub use self::pieces::{FolderPieces, PieceSizes};
pub use self::placements::read_placements;
pub use self::repository::{BackupFault, LocalRepository, Repository};
pub use self::retry::RetryTime;
pub(crate) use self::schedule::Schedule;
pub use self::series::ScheduledName;
