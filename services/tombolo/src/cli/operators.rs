//! The arguments of the commands on tables, links, members, regions and conflicts.

use std::time::Duration;

use clap::{Args, Subcommand};

use super::StrategyArgs;
use crate::client::Address;

/// The action on tables. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct TablesArgs {
    #[command(subcommand)]
    pub(crate) action: Option<TablesSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TablesSubcommand {
    /// List all tables.
    List,
    /// Show a table's definition.
    Show {
        /// The table's name.
        name: String,
    },
    /// Define a table. Repeating the same definition changes nothing.
    Define(Define),
    /// Change a table's strategy or default consistency while it is in use.
    Alter(Alter),
    /// Drop a table and all its items.
    Drop {
        /// The table's name.
        name: String,
    },
}

/// A table's definition. The region chooses the defaults.
#[derive(Debug, Args)]
pub(crate) struct Define {
    /// The table's name.
    pub(crate) name: String,
    /// The data type of its items: register, counter, …
    #[arg(long, value_name = "TYPE")]
    pub(crate) r#type: String,
    /// The resolver for concurrent writes: `last_write_wins`, merge, …
    #[arg(long, value_name = "NAME")]
    pub(crate) resolver: Option<String>,
    /// The regions that hold it.
    #[arg(long, value_delimiter = ',', value_name = "A,B,C")]
    pub(crate) regions: Option<Vec<String>>,
    /// The default consistency of reads.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) consistency: Option<String>,
    /// The resolvers of a document's fields, a JSON object.
    #[arg(long, value_name = "JSON")]
    pub(crate) fields: Option<String>,
    #[command(flatten)]
    pub(crate) strategy: StrategyArgs,
}

/// The changes to a table. Everything else stays as it is.
#[derive(Debug, Args)]
pub(crate) struct Alter {
    /// The table's name.
    pub(crate) name: String,
    /// The default consistency of reads.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) consistency: Option<String>,
    #[command(flatten)]
    pub(crate) strategy: StrategyArgs,
}

/// The action on links. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct LinksArgs {
    #[command(subcommand)]
    pub(crate) action: Option<LinksSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinksSubcommand {
    /// List the links of the region.
    List,
    /// Show every circuit breaker: its state, since when, and why.
    Breakers,
    /// Show when the circuit breakers opened and closed, oldest first.
    History,
    /// Stop all traffic with a peer.
    Pause {
        /// The other region.
        peer: String,
    },
    /// Resume traffic with a peer.
    Resume {
        /// The other region.
        peer: String,
    },
    /// Start comparing all data with a peer and repairing differences.
    Resync {
        /// The other region.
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
    /// Add a region; it starts with an empty directory.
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
        /// The region and its disk are permanently gone: do not wait for changes that only it may hold.
        #[arg(long)]
        lost: bool,
    },
    /// Let this region and those it reaches agree alone, after the majority was lost.
    ///
    /// Make sure first that the other regions are down, and not only cut off. They stay members.
    Promote,
}

/// The regions to describe.
#[derive(Debug, Args)]
pub(crate) struct RegionsArgs {
    /// The regions. Defaults to --url.
    #[arg(value_name = "URL")]
    pub(crate) urls: Vec<Address>,
}

/// The action on conflicts. The default lists them.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct ConflictsArgs {
    /// Only conflicts in this table.
    #[arg(long, value_name = "TABLE")]
    pub(crate) table: Option<String>,
    /// Only conflicts of items with this key.
    #[arg(long, value_name = "KEY")]
    pub(crate) key: Option<String>,
    /// Only conflicts in this state: open, restored or dismissed.
    #[arg(long, value_name = "STATE")]
    pub(crate) state: Option<String>,
    /// The maximum number of conflicts. Defaults to all.
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u64>,
    #[command(subcommand)]
    pub(crate) action: Option<ConflictsSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConflictsSubcommand {
    /// Restore the value that lost.
    Restore {
        /// The conflict.
        id: String,
    },
    /// Undo a restore or a dismissal.
    Undo {
        /// The conflict.
        id: String,
    },
    /// Keep the current value and close the conflict.
    Dismiss {
        /// The conflict.
        id: String,
    },
}

/// Watch regions and their links.
///
/// Polls each region's status and links once per interval, and redraws the screen. If standard output is not
/// a terminal, each result is appended.
#[derive(Debug, Args)]
pub(crate) struct Watch {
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
    number.map(Duration::from_millis).ok_or_else(|| "from 100 to 3600000".to_owned())
}
