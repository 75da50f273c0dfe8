//! The arguments of the commands on links, members, regions and conflicts.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::choice::Choice;
use crate::client::Address;

/// The action on links. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct LinksArgs {
    #[command(subcommand)]
    pub(crate) action: Option<LinksSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinksSubcommand {
    /// List the region's links, with their state and lag.
    List,
    /// Show each circuit breaker's state, and when and why it last changed.
    Breakers,
    /// Show when the circuit breakers opened and closed, oldest first.
    History,
    /// Stop all traffic with a peer.
    Pause {
        /// The name of the peer region.
        peer: String,
    },
    /// Resume traffic with a peer.
    Resume {
        /// The name of the peer region.
        peer: String,
    },
    /// Start comparing all data with a peer and repairing differences.
    Resync {
        /// The name of the peer region.
        peer: String,
    },
}

/// The action on members. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct MembersArgs {
    #[command(subcommand)]
    pub(crate) action: Option<MembersSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MembersSubcommand {
    /// List the members of the cluster.
    List,
    /// Add a region to the cluster. The region must start with an empty data directory.
    Add {
        /// The region's name.
        region: String,
        /// The replication address that other regions connect to.
        #[arg(value_name = "HOST:PORT")]
        replication: String,
    },
    /// Remove a region.
    Remove {
        /// The region's name.
        region: String,
        /// Declare the region and its disk permanently lost, and do not wait for its unreplicated writes.
        #[arg(long)]
        lost: bool,
    },
    /// Form a new majority from the reachable regions.
    ///
    /// Use this after a majority of the regions was lost. First make sure that they are down, and not just
    /// partitioned from this one. They remain members.
    Promote,
}

/// The regions to describe.
#[derive(Debug, Args)]
pub(crate) struct RegionsArgs {
    /// The addresses of the regions. Defaults to --url.
    #[arg(value_name = "URL")]
    pub(crate) urls: Vec<Address>,
}

/// The action on conflicts. The default lists them.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct ConflictsArgs {
    /// List only conflicts in this table.
    #[arg(long, value_name = "TABLE")]
    pub(crate) table: Option<String>,
    /// List only conflicts on this key.
    #[arg(long, value_name = "KEY")]
    pub(crate) key: Option<String>,
    /// List only conflicts in this state.
    #[arg(long, value_name = "STATE", value_parser = Choice::of(["open", "restored", "dismissed"]))]
    pub(crate) state: Option<String>,
    /// The maximum number of conflicts. Defaults to all.
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u64>,
    #[command(subcommand)]
    pub(crate) action: Option<ConflictsSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConflictsSubcommand {
    /// Write the value that lost the conflict again, in place of the present one.
    ///
    /// `undo` brings the present value back, until the item is written again. It cannot do so under the resolvers
    /// `max` and `min`, or in a revisions table.
    Restore {
        /// The conflict's ID, as `tombolo conflicts` lists it.
        id: String,
    },
    /// Undo a restore or a dismissal.
    Undo {
        /// The conflict's ID, as `tombolo conflicts` lists it.
        id: String,
    },
    /// Keep the current value and close the conflict.
    Dismiss {
        /// The conflict's ID, as `tombolo conflicts` lists it.
        id: String,
    },
}

/// Show the status of regions and their links, continuously updated.
///
/// Polls each region's status and links once per interval, and redraws the screen. If standard output is not
/// a terminal, each result is appended.
#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    /// The admin listeners of the regions. Defaults to --admin-url.
    #[arg(value_name = "URL")]
    pub(crate) urls: Vec<Address>,
    /// The polling interval.
    #[arg(long, default_value = "1000", value_name = "MS", value_parser = milliseconds)]
    pub(crate) interval_ms: Duration,
    /// Exit after this many polls. By default, run until Ctrl-C.
    #[arg(long, value_name = "N")]
    pub(crate) count: Option<u64>,
}

/// Parses an interval between 100 ms and one hour.
fn milliseconds(text: &str) -> Result<Duration, String> {
    let number = text.parse().ok().filter(|number| (100..=3_600_000).contains(number));
    number
        .map(Duration::from_millis)
        .ok_or_else(|| "expected a number from 100 to 3600000".to_owned())
}
