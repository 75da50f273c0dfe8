//! Defines the arguments of `tombolo demo`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use tombolo_causality::RegionId;

/// The arguments of `tombolo demo`.
#[derive(Debug, Args)]
pub(crate) struct Demo {
    #[command(flatten)]
    pub(crate) tour: TourArgs,
    /// The regions to run: 1 to 9 of the names that --list shows.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "us-east,eu-west,ap-southeast",
        value_name = "A,B,C"
    )]
    pub(crate) regions: Vec<RegionId>,
    /// The first region listens on PORT+1 (API), PORT+2 (admin), PORT+3 (replication) and PORT+4 (Redis).
    /// Each further region adds 10.
    #[arg(long, default_value_t = 7400, value_name = "PORT")]
    pub(crate) base_port: u16,
    /// The directory for each region's data and its settings file, REGION.toml, which you can edit.
    #[arg(long, default_value = "tombolo-data", value_name = "DIR")]
    pub(crate) data_dir: PathBuf,
    /// The latency of the links between regions.
    #[arg(long, value_enum, default_value_t = DemoLatency::Real)]
    pub(crate) wan: DemoLatency,
    /// Restart a region when its process exits.
    #[arg(long)]
    pub(crate) restart: bool,
    /// Use TLS and tokens. Prints the file of the CA as ca=FILE, and a new token as token=TOKEN.
    ///
    /// `. DIR/env` gives both to the commands of a shell.
    #[arg(long)]
    pub(crate) secure: bool,
    /// Keep the regions in this database, which needs no standby.
    #[arg(long, value_name = "URL")]
    pub(crate) postgres: Option<String>,
    /// The nodes of each region, from 1 to 9. Each further node adds 100 to its region's ports.
    #[arg(long, default_value_t = 1, value_name = "N", requires = "postgres", value_parser = clap::value_parser!(u16).range(1..=9))]
    pub(crate) nodes: u16,
    /// The regions of --space. The default is the last two. Its Redis port follows each one's own.
    #[arg(long, value_delimiter = ',', value_name = "A,B")]
    pub(crate) space_regions: Vec<RegionId>,
    /// List the available regions and exit.
    #[arg(long)]
    pub(crate) list: bool,
}

/// The arguments of `tombolo demo --tour`.
#[derive(Debug, Default, Args)]
#[group(conflicts_with_all = [
    "regions", "data_dir", "wan", "restart", "secure", "postgres", "nodes", "space_regions", "list"
])]
pub(crate) struct TourArgs {
    /// Show the replication strategies, a network partition and a conflict, and exit.
    ///
    /// It takes about 20 seconds, on three regions with temporary data. It prints each command with its result, and
    /// exits with 1 if a result is wrong. If the ports of --base-port are in use, it takes free ones.
    #[arg(id = "tour", long = "tour")]
    pub(crate) is_wanted: bool,
    /// Take the full tour, with read levels, data types and all conflict rules. It takes about a minute.
    #[arg(long, requires = "tour")]
    pub(crate) full: bool,
    /// Wait for Enter between the chapters of the tour.
    #[arg(long, requires = "tour")]
    pub(crate) pause: bool,
}

/// The latency between the regions of a demo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DemoLatency {
    /// Add the latency measured between the real locations.
    Real,
    /// Add no latency.
    None,
}
