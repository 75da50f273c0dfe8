//! The arguments of `tombolo recover-fork`.

use std::path::PathBuf;

use clap::Args;
use tombolo_causality::RegionId;

/// Recover a region whose writes the members refuse.
///
/// The members refuse a region whose history has forked, because two copies of its data directory took writes.
/// They also refuse the writes that it took on an old snapshot while it reached no peer. Stop the region, leave
/// the peers running, and run this command. It lists every write that the members lack, keeps those that it can
/// under a new replica id, and renames the old directory. At its next start the region copies all other data
/// from its peers. A recovered write can bring back an item that the members have deleted.
///
/// Exits with 4 if it has recovered the region but left writes out. It also exits with 4, and changes nothing, if
/// there is no fork or it cannot be recovered safely. Exits with 5 if a peer does not answer.
#[derive(Debug, Args)]
pub(crate) struct RecoverFork {
    /// The settings file of the refused region.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Skip these peers, because they are permanently lost or must be recovered too.
    #[arg(long, value_delimiter = ',', value_name = "A,B")]
    pub(crate) without: Vec<RegionId>,
}
