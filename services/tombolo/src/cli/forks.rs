//! The arguments of `tombolo recover-fork`.

use std::path::PathBuf;

use clap::Args;
use tombolo_causality::RegionId;

/// Recover a region that was written to after its data was rolled back.
///
/// A region's history forks if it starts on an old copy of its data directory and accepts writes before it
/// reaches its peers. The peers then refuse it. Stop the region, leave the peers running, and run this
/// command. It keeps the writes made since the copy, under a new replica id, and renames the old directory.
/// At its next start the region copies all other data from its peers.
///
/// Exits with 4 if there is no fork or it cannot be recovered safely, and with 5 if a peer does not
/// answer.
#[derive(Debug, Args)]
pub(crate) struct RecoverFork {
    /// The settings file of the forked region.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Skip these peers, because they are permanently lost or have forked too.
    #[arg(long, value_delimiter = ',', value_name = "A,B")]
    pub(crate) without: Vec<RegionId>,
}
