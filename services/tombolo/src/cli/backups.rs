//! The arguments of `tombolo backup` and `tombolo restore`.

use std::path::PathBuf;

use clap::Args;

/// The arguments of `tombolo backup`.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The directory to create: an absolute path on the region's machine, inside its backup.directory.
    pub(crate) path: String,
}

/// Restore a data directory from a backup.
///
/// Run this while the region is stopped. When it starts again, its peers send it the writes made since the
/// backup. Exits with 3 if there is no backup, and with 4 if the directory is not empty or the backup is
/// another region's.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The directory of the backup.
    #[arg(long, value_name = "DIR")]
    pub(crate) from: PathBuf,
    /// The data directory, which must be empty or absent. Defaults to `region.data_dir` of --config.
    #[arg(long, value_name = "DATA_DIR", required_unless_present = "config")]
    pub(crate) to: Option<PathBuf>,
    /// The settings file of the region to restore. A backup of another region is then refused.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Accept a backup that was taken from another region or cluster.
    #[arg(long, requires = "config")]
    pub(crate) foreign: bool,
}
