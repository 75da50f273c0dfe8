//! The arguments of `tombolo export-unshipped`.

use std::path::PathBuf;

use clap::Args;

/// List the writes that a stopped region holds and its cluster lacks, as JSON lines.
///
/// Stop the region, and run this command on its machine, with --url naming a running member. It changes
/// neither the region's data nor the cluster. The lines go to standard output, and a summary goes to standard
/// error. A line with "void":true describes a write that a failover discarded, or whose confirmation
/// the region did not see.
///
/// Exits with 3 if it finds no region's data, and with 4 if the region still runs or --url names no member of
/// its cluster. It also exits with 4, after all lines, if a line is incomplete.
#[derive(Debug, Args)]
pub(crate) struct ExportUnshipped {
    /// The data directory of the stopped region, or a copy of it. It overrides that of --config.
    #[arg(long, value_name = "DIR", required_unless_present = "config")]
    pub(crate) data_dir: Option<PathBuf>,
    /// The settings file of the stopped region. A region in a database needs it.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}
