//! The arguments of `tombolo backup` and `tombolo restore`.

use std::path::PathBuf;

use clap::Args;

/// The arguments of `tombolo backup`.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// An absolute path on the region's machine, below its setting backup.directory. It must not exist yet.
    pub(crate) path: String,
}

/// Restore a data directory from a backup.
///
/// The region continues under a new incarnation. Its peers send back the writes that it made after the
/// backup. Exits with 3 if there is no backup, and with 4 if the directory is not empty or the backup is
/// another region's.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The directory of the backup.
    #[arg(long, value_name = "DIR")]
    pub(crate) from: PathBuf,
    /// The data directory, which must be empty or absent. Defaults to that of --config.
    #[arg(long, value_name = "DATA_DIR", required_unless_present = "config")]
    pub(crate) to: Option<PathBuf>,
    /// The settings of the region that will use the directory. Another region's backup is refused.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Accept a backup of another region or cluster for the region of --config.
    #[arg(long, requires = "config")]
    pub(crate) foreign: bool,
}
