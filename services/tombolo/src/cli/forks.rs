//! The arguments of `tombolo recover-fork`.

use std::path::PathBuf;

use clap::Args;
use tombolo_causality::RegionId;

/// Recover a region from a fork.
///
/// A region forks if its data directory is replaced by a copy and written to before it connects to its peers.
/// The peers then refuse it. The region must be stopped and the peers running. Its writes since the copy are
/// kept under a new name, beside the peers' data. The region starts empty and receives all data again. The
/// old directory is kept beside the new one.
///
/// Exits with 4 if there is nothing to recover or recovery cannot be decided, and with 5 if a peer does not
/// answer.
#[derive(Debug, Args)]
pub(crate) struct RecoverFork {
    /// The settings of the region.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Do not consult these peers: they are permanently gone, or have forked too.
    #[arg(long, value_delimiter = ',', value_name = "A,B")]
    pub(crate) without: Vec<RegionId>,
}
