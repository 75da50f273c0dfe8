//! The arguments of `tombolo changes`.

use clap::Args;

/// The changes to print.
#[derive(Debug, Args)]
pub(crate) struct Changes {
    /// Include only the items of this table.
    #[arg(long, value_name = "TABLE")]
    pub(crate) table: Option<String>,
    /// Include only keys with this prefix.
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// Print values only of the items that match this selector, such as '{"status":"open"}'.
    #[arg(long, value_name = "SELECTOR")]
    pub(crate) filter: Option<String>,
    /// Print only this field of each value, such as /title. Repeat it for several.
    #[arg(long, value_name = "POINTER")]
    pub(crate) field: Vec<String>,
    /// Start after this position, or at the present.
    #[arg(long, value_name = "POSITION|now")]
    pub(crate) since: Option<String>,
    /// Stop after this many entries. A transaction or a batch is printed whole.
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u64>,
    /// Print an item once for each page of the feed, however often it has changed. Texts always are.
    #[arg(long)]
    pub(crate) latest: bool,
    /// Wait for further changes, and resume after a broken connection.
    #[arg(short, long)]
    pub(crate) follow: bool,
}
